"""The manual's recipes for a lost quorum, a restore and a replacement work as they stand."""

import json
import os
import re
import signal

import pytest

from manual import blocks, replace
from marks import release_only
from node import ROOT, wait_until
from sandbox import is_there, why_not

pytestmark = [release_only, pytest.mark.skipif(why_not() is not None, reason=str(why_not()))]

SET_UP, SERVE, CHECK, RECOVER, _ = blocks("docs/cluster.md")


def directory(number):
    return f"/var/lib/postoffice-{number}"


def quoted(page, start):
    """The command in the text of a page that begins with these words."""
    return re.search(f"`({re.escape(start)}[^`]*)`", (ROOT / page).read_text())[1]


class Site:
    """The cluster of docs/cluster.md, with the topic `orders`."""

    def __init__(self, machine):
        self.machine = machine
        self.token = machine.run(SET_UP).split()[-1]
        self.running = {}
        self.sent = 0
        self.start(1, 2, 3)
        self.wait_voters(1, 2, 3)
        self.run("postoffice topic create orders")

    def start(self, *numbers):
        for number in numbers:
            own = {
                "--node-id 1": f"--node-id {number}",
                "--listen 0.0.0.0": f"--listen 127.0.0.{number}",
                "/var/lib/postoffice": directory(number),
                "--raft-listen 0.0.0.0": f"--raft-listen 127.0.0.{number}",
                "--raft-advertise node1": f"--raft-advertise node{number}",
            }
            self.running[number] = self.machine.start(replace(SERVE, **own))[0]

    def stop(self, *numbers):
        for number in numbers:
            self.machine.end(self.running.pop(number))

    def kill(self, *numbers):
        for process in [self.running.pop(number) for number in numbers]:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
            wait_until(lambda: not is_there(process.pid), "it has ended")

    def run(self, commands, at=None):
        urls = ",".join(f"http://127.0.0.{each}:4000" for each in ([at] if at else self.running))
        settings = f"POSTOFFICE_URL={urls} POSTOFFICE_TOKEN={self.token}"
        return self.machine.run(f"export {settings}\n{commands}")

    def send(self, count):
        """One at a time, so that each has an entry of the log."""
        numbers = f"$(seq {self.sent} {self.sent + count - 1})"
        self.run(f"for n in {numbers}; do postoffice send -t orders $n; done")
        self.sent += count

    def wait_voters(self, *numbers):
        def voters():
            told = self.run("postoffice status --json 2>/dev/null || true")
            data = json.loads(told).get("data", {}) if told else {}
            members = data.get("members", []) if data.get("leader") else []
            up = [each for each in members if each["state"] in ("leader", "follower")]
            return up == members and {each["id"] for each in up if each["role"] == "voter"}

        wait_until(lambda: voters() == set(numbers), f"the voters are {numbers}")

    def stored_at(self, number):
        url = f"http://127.0.0.{number}:4000/api/topics/orders?consistency=local"
        shown = self.run(f"curl -s -H 'authorization: Bearer {self.token}' '{url}' || echo {{}}")
        return json.loads(shown).get("data", {}).get("messages")

    def check_has_all(self, *numbers):
        self.wait_voters(*numbers)
        for number in numbers:
            wait_until(lambda: self.stored_at(number) == self.sent, f"node {number} has all")
        self.send(1)


@pytest.fixture
def site(machine):
    return Site(machine)


def newest(machine, numbers):
    """Step 2. A damaged directory makes the command fail, but it has the figures all the same."""
    found = []
    for number in numbers:
        for command in replace(CHECK, DIR=directory(number)).splitlines():
            folder = re.search(r"--data-dir (\S+)", command)[1]
            told = machine.run(f"test -d {folder} || exit 0\n(\n{command}\n) || true")
            figures = re.findall(r"^ *(?:log\.)?last_index +(\d+)", told, re.M)
            figures += re.findall(r"^ *(?:store\.)?applied_index +(\d+)", told, re.M)
            assert len(figures) == 2 or told == "", told
            found += [(int(each), number) for each in figures]
    return max(found)[1]


DAMAGE = {
    "nothing": None,
    "vote": "rm log/vote",
    "log": "for each in log/log/segment-*; do shred -n 1 -s 4096 $each; done",
}


@pytest.mark.parametrize("damaged", DAMAGE)
def test_quorum_recovery_finds_the_newest_data(machine, site, damaged):
    """Node 2 lags, and the disk of node 1 is lost. Damage makes node 3 set its data aside."""
    site.send(5)
    site.stop(2)
    site.send(10)
    if damaged == "log":  # Then only the store counts, so it must have all messages.
        wait_until(lambda: site.stored_at(3) == site.sent, "node 3 has applied all")
        site.stop(3)
    site.kill(*site.running)
    machine.run(f"rm -r {directory(1)}")
    if DAMAGE[damaged] is not None:
        machine.run(f"cd {directory(3)}; {DAMAGE[damaged]}")
        site.start(1, 2, 3)
        advice = "find the newest data with `postoffice check`"
        wait_until(lambda: advice in site.run("postoffice status || true", at=2), "status advises")
        site.stop(1, 2, 3)
        assert "set-aside" in machine.run(f"postoffice check --data-dir {directory(3)}")
        refused = replace(RECOVER, DIR=f"{directory(3)}/set-aside").strip()
        assert "Name the directory above it" in machine.run(f"! {refused}")

    assert newest(machine, (1, 2, 3)) == 3
    address = " --raft-advertise node3.example:4001" if damaged == "log" else ""
    machine.run(replace(RECOVER, DIR=directory(3)).strip() + address)
    machine.run(f"rm -rf {directory(1)}; mv {directory(2)} {directory(2)}.old")
    site.start(1, 2, 3)
    site.check_has_all(1, 2, 3)


def test_a_cluster_is_restored(machine, site):
    take, restore, *_ = blocks("docs/backup.md")
    site.run("postoffice publisher create -t orders --target http://127.0.0.1:8000/")
    site.send(5)
    site.run(take)
    site.kill(1, 2, 3)
    machine.run("rm -r /var/lib/postoffice-?")
    machine.run(replace(restore.splitlines()[0], restored=directory(1)))
    site.start(3, 2, 1)
    site.check_has_all(1, 2, 3)
    assert "1 publishers are resumed" in site.run(
        quoted("docs/backup.md", "postoffice publisher resume")
    )


def test_a_machine_is_replaced_at_its_address_and_at_another(machine, site):
    site.send(5)
    site.kill(2)
    machine.run(f"rm -r {directory(2)}")
    site.start(2)
    site.check_has_all(1, 2, 3)

    site.run(replace(quoted("docs/cluster.md", "postoffice cluster remove"), ID="3"))
    site.stop(3)
    machine.run("echo 127.0.0.4 node4.example >> /etc/hosts")
    site.start(4)
    site.check_has_all(1, 2, 4)
