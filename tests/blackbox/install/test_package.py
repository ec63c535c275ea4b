"""The Debian packages in the folder POSTOFFICE_RELEASE, each in a Debian of its own."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from debian_system import ADDRESS, DebianSystem, run
from manual import blocks, replace
from node import PATIENCE, ROOT, wait_until

RELEASE = os.environ.get("POSTOFFICE_RELEASE")
DATA = "/var/lib/postoffice"
# Prints the body of each request.
RECEIVER = """
import http.server
class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        print(self.rfile.read(int(self.headers["content-length"])).decode(), flush=True)
        self.send_response(200)
        self.end_headers()
http.server.HTTPServer(("", 8000), Receiver).serve_forever()
"""


def why_not():
    if RELEASE is None:
        return "needs the Debian package: scripts/test --release"
    if os.geteuid() != 0:
        return "needs root, to start a Debian of its own"
    if shutil.which("debootstrap") is None:
        return "debootstrap is not installed: scripts/setup package"
    return None


pytestmark = [
    pytest.mark.skipif(why_not() is not None, reason=str(why_not())),
    pytest.mark.own_suite,
]


@pytest.fixture(params=[12, 13])
def version(request):
    return request.param


@pytest.fixture
def package(version):
    (file,) = Path(RELEASE).glob(f"*+deb{version}_*.deb")
    return file


@pytest.fixture
def system(version, package):
    """With what the package depends on, from that Debian alone."""
    depends = run("dpkg-deb", "--field", package, "Depends")
    made = DebianSystem([clause.split()[0] for clause in depends.split(",")], version)
    yield made
    made.close()


@pytest.fixture
def receiver(system):
    process = subprocess.Popen(
        system.on_its_network("/usr/bin/python3", "-c", RECEIVER),
        stdout=subprocess.PIPE,
        text=True,
    )
    yield process.stdout
    process.kill()
    process.wait(PATIENCE)


def install(system, package):
    shutil.copy(package, system.tree / "root" / "postoffice.deb")
    return system.run("dpkg", "--install", "/root/postoffice.deb")


def newer(package, folder):
    """The same package with a higher version."""
    run("dpkg-deb", "--raw-extract", package, folder / "newer")
    control = folder / "newer" / "DEBIAN" / "control"
    control.write_text(re.sub("(?m)^Version: .*", r"\g<0>+newer", control.read_text()))
    run("dpkg-deb", "--root-owner-group", "--build", folder / "newer", folder / "newer.deb")
    return folder / "newer.deb"


def told(system, name):
    return system.run("systemctl", "show", "--value", f"--property={name}", "postoffice").strip()


def follow(system, package, block, token=""):
    """Runs a block of the manual in root's home, where the package is."""
    shutil.copy(package, system.tree / "root" / "postoffice_0_amd64.deb")
    commands = f"exec 2>&1; cd /root\n{block}"
    return system.run("env", f"POSTOFFICE_TOKEN={token}", "sh", "-e", "-c", commands)


def deliver(system, client, receiver, payload):
    system.run(*client, "send", "--topic=orders", payload)
    assert receiver.readline().strip() == payload


def test_its_life(system, package, receiver, tmp_path):
    (first,) = (each for each in blocks("docs/install.md") if each.startswith("apt install"))
    upgrade = blocks("docs/upgrade.md")[0]
    installing, starting = first.split("\n", 1)
    follow(system, package, installing)
    assert told(system, "ActiveState") == "inactive"

    token = re.search(r"po_\S+", follow(system, package, replace(starting, editor="true")))[0]
    client = ["env", f"POSTOFFICE_TOKEN={token}", "postoffice"]
    assert told(system, "ActiveState") == "active"
    assert "401" in system.run("sh", "-c", "! postoffice topic list")
    system.run(*client, "topic", "create", "orders", "--origin-host=example.com")
    system.run(
        *client, "publisher", "create", "--topic=orders", f"--target=http://{ADDRESS}:8000/"
    )
    deliver(system, client, receiver, '{"number": 1}')

    process = told(system, "MainPID")
    package = newer(package, tmp_path)
    installing, restarting = upgrade.split("\n", 1)
    assert "systemctl restart postoffice" in follow(system, package, installing)
    assert told(system, "MainPID") == process, "an upgrade leaves the node running"
    follow(system, package, restarting, token)
    assert told(system, "MainPID") != process
    process = told(system, "MainPID")
    wait_until(
        lambda: "delivered" in system.run(*client, "message", "show", "1"),
        "it has the message",
    )
    deliver(system, client, receiver, '{"number": 2}')
    assert not (system.tree / "bin" / "kill").exists()
    system.run("systemctl", "reload", "postoffice")
    assert told(system, "MainPID") == process

    system.run("systemctl", "stop", "postoffice")
    install(system, package)
    assert told(system, "UnitFileState") == "enabled"
    assert told(system, "ActiveState") == "inactive", "an upgrade starts no node that was stopped"
    assert told(system, "NeedDaemonReload") == "no"
    system.run("systemctl", "start", "postoffice")
    process = told(system, "MainPID")

    system.run("dpkg", "--remove", "postoffice")
    assert process not in system.run("ls", "/proc").split()
    words = system.run("dpkg", "--purge", "postoffice")
    assert f"{DATA} is kept" in words
    assert (system.tree / DATA[1:] / "store" / "data.mdb").stat().st_size > 0
    assert not (system.tree / "etc" / "postoffice" / "postoffice.env").exists()


def rotate_key(systems, client):
    """As docs/security.md says, but one follower first gets a file that only root can read."""
    (rotate,) = blocks("docs/security.md", under="Rotate the key")
    (copy,) = re.findall("`(install [^`]*)`", (ROOT / "docs/security.md").read_text())
    first = systems[0]

    def status():
        return first.run(*client, "status")

    def key():
        return re.search(r"secrets\.key +(\w+)", status())[1]

    old = key()
    first.run(*client, "topic", "create", "hidden", "--origin-host=https://me:word@example.com/")
    leader = json.loads(first.run(*client, "status", "--json"))["data"]["leader"]
    number = 3 if leader == 2 else 2
    first.run("sh", "-ec", f"cd /etc/postoffice\n{rotate}")
    for each in systems[1:]:
        shutil.copy(first.tree / "etc/postoffice/secrets-key", each.tree / "root")
    systems[number - 1].run("install", "-m", "600", "/root/secrets-key", "/etc/postoffice")
    wait_until(lambda: f"node {number}: It cannot reload --secrets-key-file" in status(), "told")
    assert key() == old
    for each in systems[1:]:
        each.run("sh", "-ec", f"cd /root; {copy}")
    wait_until(lambda: key() != old and "is healthy" in status(), "the rotation is over")
    for each in systems:
        each.run("systemctl", "restart", "postoffice")
    wait_until(lambda: subprocess.run(first.inside(*client, "status")).returncode == 0, "all run")


def test_a_cluster_of_three(system, package):
    """As docs/cluster.md says: two files on each machine, and the lines under "A
    cluster". The settings file also asks for a key for stored secrets."""
    systems = [system, DebianSystem([], like=system), DebianSystem([], like=system)]
    try:
        names = "".join(f"10.1.0.{number} node{number}.example\n" for number in (1, 2, 3))
        system.become_switch("10.1.0.1")
        folder = system.tree / "root"
        system.run("sh", "-c", "head -c 32 /dev/urandom | base64 > /root/secret")
        system.run("sh", "-c", "head -c 32 /dev/urandom | base64 > /root/secrets-key")
        for number, each in enumerate(systems, 1):
            install(each, package)
            if number == 1:
                create = "postoffice token create --name me --role admin --file /root/tokens"
                token = system.run(*create.split()).split()[-1]
            else:
                each.plug_in(system, f"10.1.0.{number}")
            for file in ("secret", "secrets-key", "tokens"):
                if each is not system:
                    shutil.copy(folder / file, each.tree / "root")
            place = "install -o postoffice -m 600 secret secrets-key tokens /etc/postoffice"
            each.run("sh", "-c", f"cd /root && {place}")
            with (each.tree / "etc" / "hosts").open("a") as hosts:
                hosts.write(names)
            settings = each.tree / "etc" / "postoffice" / "postoffice.env"
            text = re.sub("(?m)^#(POSTOFFICE_)", r"\1", settings.read_text())
            text = text.replace("NODE_ID=1", f"NODE_ID={number}")
            settings.write_text(text.replace("ADVERTISE=node1", f"ADVERTISE=node{number}"))
        for each in reversed(systems):
            each.run("systemctl", "enable", "--now", "--no-block", "postoffice")
        client = ["env", f"POSTOFFICE_TOKEN={token}", "postoffice"]

        def members(each):
            done = subprocess.run(
                each.inside(*client, "cluster", "members", "--json"),
                capture_output=True, text=True, check=False, timeout=PATIENCE,
            )  # fmt: skip
            return done.stdout.count('"voter"') if done.returncode == 0 else 0

        wait_until(lambda: [members(each) for each in systems] == [3, 3, 3], "all are members")
        system.run(*client, "topic", "create", "orders", "--origin-host=example.com")
        wait_until(lambda: "secrets.key" in system.run(*client, "status"), "it has a key")
        rotate_key(systems, client)
        systems[1].run("systemctl", "stop", "postoffice")
        assert systems[2].run(*client, "send", "--topic=orders", "1").strip() == "1"
    finally:
        for each in systems[1:]:
            each.close()
