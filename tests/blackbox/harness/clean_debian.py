"""A Debian that has next to nothing, in a folder: commands run in it on this machine's network."""

import os
import re
import shlex
import shutil
import socket
import subprocess
import urllib.request

from node import ROOT, wait_until

MINUTES = 60


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def why_not():
    if "POSTOFFICE_SLOW" not in os.environ:
        return "takes minutes: scripts/test --release"
    if os.geteuid() != 0 or shutil.which("debootstrap") is None:
        return "needs root and debootstrap"
    for port in (4000, 8000):
        if listens(port):
            return f"port {port} of this machine is in use"
    return None


def quick_start():
    """README's commands: run and test, receiver, first message."""
    text = (ROOT / "README.md").read_text().partition("## Quick start")[2]
    return re.findall("```sh\n(.*?)```", text, re.DOTALL)[:3]


def is_ready():
    try:
        return urllib.request.urlopen("http://127.0.0.1:4000/readyz", timeout=5).status == 200
    except OSError:
        return False


class CleanDebian:
    def __init__(self, folder, version, *packages):
        self._folder = folder
        self._running = []
        self.tree = folder / "tree"
        self.user = "root"
        include = [f"--include={','.join(packages)}"] if packages else []
        done = subprocess.run(
            [ROOT / "scripts/debian", "create", str(version), self.tree, *include],
            capture_output=True, text=True, check=False, timeout=30 * MINUTES,
        )  # fmt: skip
        assert done.returncode == 0, done.stderr[-4000:]

    def start(self, command):
        """Returns the process, and the file of its output."""
        log = self._folder / f"{len(self._running)}.log"
        as_user = f"exec runuser --login {self.user} -s /bin/bash -c {shlex.quote(command)}"
        with log.open("wb") as output:
            self._running.append(
                subprocess.Popen(
                    [ROOT / "scripts/debian", "run", self.tree, as_user],
                    stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                )
            )  # fmt: skip
        return self._running[-1], log

    def run(self, command):
        process, log = self.start(f"set -e; {command}")
        assert process.wait(60 * MINUTES) == 0, log.read_text()[-8000:]
        return log.read_text()

    def first_message(self, start, program="build/postoffice", folder="."):
        """Starts a node by this command, follows the quick start, and ends all again."""
        receive, send = (
            f"cd {folder}; " + block.replace("build/postoffice", program)
            for block in quick_start()[1:]
        )
        node, log = self.start(f"set -e; {start}")
        wait_until(lambda: node.poll() is not None or is_ready(), "it is ready", 30 * MINUTES)
        assert node.poll() is None, log.read_text()[-4000:]
        _, received = self.start(receive)
        wait_until(lambda: listens(8000), "the receiver listens")
        # Installing curl there would bring the libraries that the archive must do without.
        before, curl, after = re.split(r"(?m)^(curl (?:.*\\\n)*.*)\n", send)
        self.run(before)
        subprocess.run(["bash", "-c", curl], check=True, timeout=MINUTES)
        self.run(f"cd {folder}; {after}")
        wait_until(lambda: '{"hello": "world"}' in received.read_text(), "it arrives")
        self.end_all()

    def end_all(self):
        for process in self._running:
            process.kill()
            process.wait()
        wait_until(lambda: not listens(4000) and not listens(8000), "the ports are free")

    def close(self):
        self.end_all()
        shutil.rmtree(self.tree)
