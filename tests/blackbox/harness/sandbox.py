"""This machine's programs and files, to be used freely: what is written goes to
memory, and the network is an own one with nothing but loopback."""

import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from node import BINARY, wait_until

SETUP = r"""
set -eu
mount -t tmpfs tmpfs "$0"
mkdir "$0/upper" "$0/work" "$0/root"
mount -t overlay overlay -o "lowerdir=/,upperdir=$0/upper,workdir=$0/work" "$0/root"
echo mounted
cd "$0/root"
mount --rbind /dev dev
mount -t proc proc proc
mount -t tmpfs tmpfs tmp
mkdir -p home/someone/build
cp "$1" usr/bin/postoffice
ln -s /usr/bin/postoffice home/someone/build/postoffice
printf '%s\n' "127.0.0.1 localhost $2" "127.0.0.2 node2.example" \
    "127.0.0.3 node3.example" > etc/hosts
ip link set lo up
exec chroot . bash -c "echo ready; while :; do sleep 1; done"  # Reaps what has ended.
"""
NAMES = """shop.example shop.example.com crm.example.com login.example.com host
    erp.example.com hooks.example.com node1.example"""
HOME = "/home/someone"
ENVIRONMENT = {"HOME": HOME, "PATH": f"{HOME}/bin:/usr/bin:/bin:/usr/sbin:/sbin", "TERM": "dumb"}


def is_there(group):
    try:
        os.killpg(group, 0)
    except ProcessLookupError:
        return False
    return True


class Sandbox:
    def __init__(self, folder):
        self._holder = subprocess.Popen(
            ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child",
             "sh", "-c", SETUP, folder, BINARY, " ".join(NAMES.split())],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
        )  # fmt: skip
        if (told := self._next_line()) != "mounted":
            self.close()
            pytest.skip(f"this machine does not let us: {told}")
        assert (told := self._next_line()) == "ready", told
        children = Path(f"/proc/{self._holder.pid}/task/{self._holder.pid}/children")
        self._inside = children.read_text().split()[0]
        self.home = Path(f"/proc/{self._inside}/root{HOME}")
        self._started = []

    def _next_line(self):
        return self._holder.stdout.readline().strip()

    def _enter(self, command):
        # What began in the background of a shell ignores Ctrl-C, and so do its children.
        return [
            "env", "--default-signal=INT", "nsenter", "--target", self._inside,
            "--mount", "--net", "--pid", "--root", f"--wd={self.home}",
            "bash", "-euo", "pipefail", "-c", command,
        ]  # fmt: skip

    def run(self, command, timeout=60):
        """Returns what the commands print; each must succeed."""
        done = subprocess.run(
            self._enter(command), env=ENVIRONMENT, stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=timeout,
            check=False,
        )  # fmt: skip
        assert done.returncode == 0, f"exit code {done.returncode}\n{command}\n{done.stdout}"
        return done.stdout

    def start(self, command):
        """Starts what goes on until it is ended; returns the process, and a function for
        what it has printed."""
        log = self.home / f"started-{len(self._started)}.log"
        with log.open("wb") as output:
            process = subprocess.Popen(
                self._enter(command), env=ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=output,
                stderr=subprocess.STDOUT, start_new_session=True,
            )  # fmt: skip
        self._started.append(process)
        return process, log.read_text

    def end(self, process):
        """Ends all of it, as Ctrl-C does."""
        os.killpg(process.pid, signal.SIGINT)
        process.wait(60)
        wait_until(lambda: not is_there(process.pid), "all of it has ended")

    def stand_in(self, name, script):
        """Puts a program that this machine may lack in front of all others."""
        place = self.home / "bin" / name
        place.parent.mkdir(exist_ok=True)
        place.write_text(f"#!/bin/bash\nset -eu\n{script}\n")
        place.chmod(0o755)

    def close(self):
        self._holder.kill()
        self._holder.wait()


def why_not():
    if os.geteuid() != 0 or shutil.which("nsenter") is None:
        return "needs root and nsenter"
    return None
