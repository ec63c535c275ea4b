"""A member is behind, and its disk has no space for a second copy of the state.

Finds a member that deletes its data for a copy too early, or in vain.
"""

import os

import pytest

from node import wait_until
from steps.behind import has, is_rebuilt, leave_free, on_own_disk, strand
from steps.clustering import members_of, voters
from volume import MIB

KEPT = 1
DELETES = "deleting this node's outdated state"

pytestmark = pytest.mark.large_entries  # The new log needs the space of the old one.


@pytest.fixture
def stranded(volumes, new_cluster):
    """Returns the cluster, its stopped member, and a message that the member lacks."""
    cluster = new_cluster(make=on_own_disk(volumes))
    cluster.wait_leader().topic()
    assert cluster.wait_leader().publish("kept")["id"] == KEPT
    missed = strand(cluster)
    leave_free(cluster.nodes[2], 4 * MIB)
    return cluster, cluster.nodes[2], missed


@pytest.mark.sanitize
def test_a_member_is_rebuilt_in_place_of_its_data(stranded):
    cluster, node, missed = stranded
    node.start(wait=False)
    wait_until(lambda: is_rebuilt(cluster, missed) and node.ready(), "it is rebuilt")
    cluster.wait_agreement()
    assert has(node, KEPT) and DELETES in node.log()
    assert not {"outdated", "set-aside", "replaced"} & set(os.listdir(node.directory))


@pytest.mark.long
def test_a_member_that_is_needed_keeps_its_data_and_its_vote(stranded):
    cluster, node, missed = stranded
    cluster.followers()[0].kill()
    node.start(wait=False)
    node.wait_log("a copy fits only in place")
    node.wait_log("waiting for a member that can say")
    assert has(node, KEPT) and not node.ready()
    leave_free(node, 1024 * MIB)
    wait_until(lambda: is_rebuilt(cluster, missed), "the two are a majority")
    assert DELETES not in node.log() and not (node.directory / "outdated").exists()


def test_a_member_whose_copy_cannot_fit_keeps_its_data_and_can_be_removed(stranded):
    cluster, node, _ = stranded
    for segment in (node.directory / "log" / "log").iterdir():
        os.link(segment, node.directory.parent / segment.name)  # Deleting it frees nothing.
    node.start(wait=False)
    node.wait_log("this node cannot be rebuilt")
    leader = cluster.wait_leader()
    wait_until(lambda: "too little space" in str(members_of(leader)[3]), "the status says why")
    assert has(node, KEPT) and voters(leader) == {1, 2, 3}
    wait_until(lambda: leader.delete("/api/cluster/members/3").status == 200, "it is removed")
    node.wait_log("it does nothing until the cluster adds it again")
    assert b"kept" in (node.directory / "store" / "data.mdb").read_bytes()


def test_a_member_without_a_free_byte_waits_for_space(stranded):
    cluster, node, missed = stranded
    leave_free(node, 0)
    node.start(wait=False)
    wait_until(lambda: not node.ready() and "too little space" in node.log(), "it says why")
    leave_free(node, 1024 * MIB)
    wait_until(lambda: is_rebuilt(cluster, missed) and node.ready(), "it is rebuilt")
