"""What a member keeps when it starts with corrupted data."""

import os
import shutil
from pathlib import Path

import pytest

from node import wait_until
from steps.clustering import recover
from steps.process import fails_to_start
from steps.storage import spoil_store


def test_a_damaged_member_keeps_its_id_and_no_deleted_file(cluster):
    cluster.wait_leader().topic()
    cluster.wait_agreement()
    for node in cluster.nodes:
        assert node.stop() == 0
    node = cluster.nodes[1]
    node.flags.remove("--node-id=2")
    shutil.rmtree(node.directory / "log" / "log")  # It finds that with its store open.
    node.start(wait=False)
    wait_until(lambda: "waiting to join the cluster" in node.log(), "it waits")
    held = [os.path.realpath(link) for link in Path(f"/proc/{node.process.pid}/fd").iterdir()]
    assert [path for path in held if "set-aside" in path or "deleted" in path] == []
    assert node.stop() == 0
    for each in cluster.nodes:
        each.start(wait=False)
    assert wait_until(lambda: cluster.told_by(node), "it answers")["node"] == 2
    wait_until(node.ready, "it is rebuilt")


@pytest.mark.parametrize("way", ["recover", "remove"])
def test_a_node_that_is_left_alone_keeps_its_state(cluster, way):
    """Its flags still name the others."""
    node = cluster.wait_leader()
    cluster.wait_agreement()
    for other in cluster.others(node):
        path = f"/api/cluster/members/{cluster.id_of(other)}"
        if way == "remove":
            wait_until(lambda: node.delete(path).status == 200, "it is removed")  # noqa: B023
        other.kill()
    assert node.stop() == 0
    if way == "recover":
        assert recover(node).returncode == 0
        again = recover(node)
        assert again.returncode == 0 and "nothing to recover" in again.stdout, again
    spoil_store(node.directory)
    fails_to_start(node)
    assert not (node.directory / "set-aside").exists()
