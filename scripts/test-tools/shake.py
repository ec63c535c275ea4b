#!/usr/bin/python3
"""Runs a command, and now and then pauses it with all that it has started, as a busy host pauses
a virtual machine."""

import contextlib
import os
import random
import signal
import subprocess
import sys
import time
from pathlib import Path

PAUSE_SECONDS = 1.5
RUN_SECONDS = (1, 5)


def children(pid: int) -> list[int]:
    found: list[int] = []
    with contextlib.suppress(OSError):
        for thread in list(Path(f"/proc/{pid}/task").iterdir()):
            with contextlib.suppress(OSError):
                found += map(int, (thread / "children").read_text().split())
    return found


def is_stopped(pid: int) -> bool:
    """Also if the signal has yet to take effect."""
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    status = dict(line.split(":", 1) for line in lines)
    pending = int(status["ShdPnd"], 16) & 1 << (signal.SIGSTOP - 1)
    return bool(pending) or status["State"].split()[0] == "T"


def pause(root: int) -> None:
    """Parents stop first and go on last, so that they start nothing and notice nothing. What a test
    has stopped itself stays stopped."""
    stopped, generation = [], [root]
    end = time.monotonic() + PAUSE_SECONDS
    try:
        while generation:
            for pid in generation:
                with contextlib.suppress(OSError):
                    if not is_stopped(pid):
                        stopped.append(pid)
                        os.kill(pid, signal.SIGSTOP)
            time.sleep(0.01)
            generation = [child for pid in generation for child in children(pid)]
        time.sleep(max(0, end - time.monotonic()))
    finally:
        for pid in reversed(stopped):
            with contextlib.suppress(OSError):
                os.kill(pid, signal.SIGCONT)
    # script(1) stops itself when it hears that its child was stopped.
    time.sleep(0.2)
    for pid in filter(children, stopped):
        with contextlib.suppress(OSError):
            os.kill(pid, signal.SIGCONT)


def main() -> int:
    if not Path("/proc/thread-self/children").exists():
        sys.exit("cannot shake: this kernel does not list the children of a process")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    process = subprocess.Popen(sys.argv[1:])
    pauses = 0
    try:
        while process.poll() is None:
            try:
                process.wait(random.uniform(*RUN_SECONDS))
            except subprocess.TimeoutExpired:
                pause(process.pid)
                pauses += 1
    except KeyboardInterrupt:
        process.send_signal(signal.SIGINT)
    print(f"shake: {pauses} pauses of {PAUSE_SECONDS} s")
    return process.wait()


if __name__ == "__main__":
    sys.exit(main())
