"""Both commands of README.md, word for word, on a Debian that has only git, GCC and CMake."""

import contextlib
import subprocess
import time

import pytest

from clean_debian import CleanDebian, quick_start, why_not
from node import ROOT

pytestmark = [
    pytest.mark.skipif(why_not() is not None, reason=str(why_not())),
    pytest.mark.own_suite,
]


@contextlib.contextmanager
def timed(what):
    began = time.monotonic()
    yield
    print(f"{what}: {time.monotonic() - began:.0f} s")


@pytest.mark.parametrize("version, user", [(12, "ada"), (13, "root")])
def test_both_commands_pass(version, user, tmp_path, request):
    machine = CleanDebian(tmp_path, version, "git", *(["sudo"] if user != "root" else []))
    request.addfinalizer(machine.close)
    subprocess.run([ROOT / "scripts/toolchain", machine.tree], check=True)
    subprocess.run(["git", "clone", "-q", "--bare", ROOT, machine.tree / "srv/git"], check=True)
    machine.run("git config --system safe.directory '*'")
    if user != "root":
        machine.run(f"useradd -m {user}; echo '{user} ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/it")
        machine.user = user
    sources_before = machine.run("cat /etc/apt/sources.list; ls /etc/apt/sources.list.d")

    run, test = quick_start()[0].splitlines()
    with timed("from git clone to the first message"):
        start = f"git clone file:///srv/git postoffice; cd postoffice; {run}"
        machine.first_message(start, folder="postoffice")
    with timed("scripts/test"):
        print(machine.run(f"cd postoffice; {test}")[-1200:])
    assert machine.run("cat /etc/apt/sources.list; ls /etc/apt/sources.list.d") == sources_before
    assert machine.run("git -C postoffice status --short") == ""

    machine.run(f"cd postoffice; {'sudo' if user != 'root' else ''} cmake --install build")
    machine.first_message("postoffice serve", program="postoffice")
    if (version, user) == (13, "root"):
        machine.run(
            "apt-get -qq install python3-h2 iproute2 nginx-light; cd postoffice; "
            "POSTOFFICE_BINARY=$PWD/build/postoffice "
            "/usr/bin/python3 -m pytest -q -n 4 -m libraries tests/blackbox"
        )
