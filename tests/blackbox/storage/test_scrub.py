"""Damage that nobody reads is found while the node runs.

Finds a member that has diverged, too.
"""

import shutil
import socket
from pathlib import Path

import pytest

from node import PATIENCE, wait_until
from steps.api import metric
from steps.check import flip
from steps.storage import wait_scrubbed

pytestmark = pytest.mark.on_disk


def test_a_sound_store(node):
    node.topic()
    wait_scrubbed(node)
    assert metric(node, "postoffice_scrub_errors_total") == 0
    assert metric(node, "postoffice_scrub_read_bytes_total") > 0


def test_a_node_alone_goes_on(node):
    """What is damaged is refused, the rest is served."""
    node.topic()
    node.publish("find-this-payload")
    assert node.stop() == 0
    flip(node.directory / "store" / "data.mdb", b"find-this-payload")
    node.start()
    wait_until(
        lambda: metric(node, "postoffice_scrub_errors_total") == 1, "it is found"
    )
    wait_until(lambda: "this node's state is damaged" in node.log(), "it is told")
    node.wait_log("database msg")
    node.publish("another")


def test_a_member_is_rebuilt(tmp_path, cluster):
    """Its process begins anew, which a service manager does not take for an end."""
    manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    manager.bind(str(tmp_path / "notify"))
    manager.settimeout(PATIENCE)
    leader = cluster.wait_leader()
    leader.topic()
    damaged = cluster.others(leader)[0]
    identity = leader.publish("find-this-payload")["id"]
    local = f"/api/messages/{identity}?consistency=local"
    wait_until(lambda: damaged.get(local).status == 200, "it has the message")
    assert damaged.stop() == 0
    flip(damaged.directory / "store" / "data.mdb", b"find-this-payload")
    damaged.prefix = ["env", f"NOTIFY_SOCKET={tmp_path / 'notify'}"]
    damaged.start()
    wait_until(lambda: "rebuilt from the other members" in damaged.log(), "it is found")
    wait_until(
        lambda: damaged.ready() and damaged.get(local).status == 200,
        "it has the message again",
    )
    name = Path(f"/proc/{damaged.process.pid}/comm").read_text()
    assert name == "postoffice\n"
    assert [manager.recv(100) for _ in range(2)] == [b"READY=1"] * 2
    assert damaged.stop() == 0
    manager.setblocking(False)
    while (told := manager.recv(100)) == b"READY=1":
        pass
    assert told == b"STOPPING=1"


def hashes(cluster, node):
    return {member["state_hash"] for member in cluster.told_by(node)["members"]}


def test_another_state_is_noticed(node, cluster):
    """The store of another cluster, at an entry that the log still has: every record in
    it is sound."""
    node.topic()
    node.publish("of another cluster")
    assert node.stop() == 0
    leader = cluster.wait_leader()
    leader.topic()
    for number in range(50):
        leader.publish(number)
    wrong = cluster.others(leader)[0]
    assert wrong.stop() == 0
    shutil.rmtree(wrong.directory / "store")
    shutil.copytree(node.directory / "store", wrong.directory / "store")
    wrong.start(wait=False)
    wait_until(
        lambda: "a majority of the voters has another state" in wrong.log(),
        "it is noticed",
    )
    wait_until(lambda: len(hashes(cluster, leader)) == 1, "it has the same state again")
    assert leader.publish("and on")["id"] == 51
