"""The quick start of README.md, word for word, on a Debian 12 that has git and nothing
else."""

import os
import re
import shutil
import signal
import socket
import subprocess
import time
import urllib.request

import pytest

from node import ROOT, wait_until

MINUTES = 60
# Without the variables of these tests.
ENVIRONMENT = {"HOME": "/root", "PATH": os.environ["PATH"], "LC_ALL": "C.UTF-8"}
ENTER = """
mount --rbind /dev "$0/dev" && mount -t proc proc "$0/proc" &&
mount --bind "$1" "$0/repository" && exec chroot "$0" /bin/bash -euc "$2"
"""


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def why_not():
    if "POSTOFFICE_SLOW" not in os.environ:
        return "takes minutes: scripts/test --slow"
    if os.geteuid() != 0 or shutil.which("debootstrap") is None:
        return "needs root and debootstrap"
    for port in (4000, 8000):
        if listens(port):
            return f"port {port} of this machine is in use"
    return None


pytestmark = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))


def blocks():
    """The quick start's commands: clone and run, receiver, first message."""
    text = (ROOT / "README.md").read_text().partition("## Quick start")[2]
    return re.findall("```sh\n(.*?)```", text, re.DOTALL)[:3]


def debian(tree, *packages):
    include = [f"--include={','.join(packages)}"] if packages else []
    subprocess.run(
        ["debootstrap", "--variant=minbase", *include, "bookworm", tree],
        check=True, capture_output=True, timeout=30 * MINUTES,
    )  # fmt: skip
    (tree / "repository").mkdir()
    shutil.copy("/etc/resolv.conf", tree / "etc/resolv.conf")


@pytest.fixture
def machine(tmp_path):
    tree = tmp_path / "tree"
    debian(tree, "git", "ca-certificates")
    repository = tmp_path / "repository"
    subprocess.run(["git", "clone", "--quiet", "--bare", ROOT, repository], check=True)
    (tree / "root" / ".gitconfig").write_text("[safe]\n\tdirectory = *\n")
    running = []

    def run(command, tree=tree):
        log = tmp_path / f"{len(running)}.log"
        with log.open("wb") as output:
            running.append(
                subprocess.Popen(
                    ["unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-c", ENTER,
                     tree, repository, f"cd /root; {command}"],
                    stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=ENVIRONMENT,
                )
            )  # fmt: skip
        return running[-1], log

    yield run
    for process in running:
        process.send_signal(signal.SIGKILL)
        process.wait()
    for made in (tree, tmp_path / "bare"):
        shutil.rmtree(made, ignore_errors=True)


def answers():
    try:
        return urllib.request.urlopen("http://127.0.0.1:4000/readyz", timeout=5).status == 200
    except OSError:
        return False


def test_quick_start(machine, record_property, tmp_path):
    start, receive, send = blocks()
    began = time.monotonic()
    node, log = machine(start.replace("REPOSITORY", "/repository"))
    wait_until(
        lambda: node.poll() is not None or answers(), "the node is ready", timeout=30 * MINUTES
    )
    assert node.poll() is None, log.read_text()[-4000:]
    _, received = machine(f"cd postoffice; {receive}")
    wait_until(lambda: listens(8000), "the receiver listens")
    sender, told = machine(f"cd postoffice; {send}")
    assert sender.wait(60) == 0, told.read_text()
    wait_until(lambda: '{"hello": "world"}' in received.read_text(), "it arrives")
    seconds = round(time.monotonic() - began)
    record_property("seconds", seconds)
    print(f"from git clone to the first message: {seconds} s")

    # What was built is installed, and goes to a machine that has nothing.
    installer, told = machine("cd postoffice; cmake --install build --prefix /root/installed")
    assert installer.wait(60) == 0, told.read_text()
    bare = tmp_path / "bare"
    debian(bare)
    shutil.copytree(tmp_path / "tree/root/installed", bare / "usr/local", dirs_exist_ok=True)
    (libraries,) = re.findall("(apt install .*)\n```", (ROOT / "README.md").read_text())
    update = "apt-get -qq update; export DEBIAN_FRONTEND=noninteractive"
    user, told = machine(f"{update}; {libraries.strip()} -y; postoffice version", tree=bare)
    assert user.wait(10 * MINUTES) == 0, told.read_text()
