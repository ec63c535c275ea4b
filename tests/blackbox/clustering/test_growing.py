"""One node becomes three by --initial-cluster alone, as when a StatefulSet gets more replicas."""

import pytest

from cluster import Cluster
from node import wait_until

WAITS = "waits until all others of --initial-cluster are reached and empty"


@pytest.fixture
def three():
    """None is started."""
    made = Cluster()
    yield made
    try:
        made.close()
    finally:
        for node in made.nodes:
            node.remove()


def start_alone(cluster, node, listed=True):
    """Its next start is with the list of three."""
    of_three = node.flags.pop()
    own = f"--initial-cluster={cluster.id_of(node)}={node.host}:{node.raft_port}"
    before, node.flags = node.flags, node.flags + [own] * listed
    node.start()
    node.flags = [*before, of_three]
    node.topic()
    return node.publish(1)["id"]


def wait_three_voters(cluster):
    def roles():
        told = cluster.told_by(cluster.nodes[0])
        return told and [member["role"] for member in told["members"]]

    wait_until(lambda: roles() == ["voter"] * 3, "all three vote")
    for node in cluster.nodes:
        wait_until(node.ready, "it is ready")
    cluster.wait_agreement()


def test_new_nodes_join_one_whose_list_names_only_itself(three):
    first, *new = three.nodes
    message = start_alone(three, first)
    for node in new:
        node.start(wait=False)
    wait_three_voters(three)
    assert first.stop() == 0
    three.wait_leader()
    first.start()
    three.wait_agreement()
    assert [node.message(message)["payload"] for node in three.nodes] == [1, 1, 1]


@pytest.mark.parametrize("listed", [True, False])
def test_a_node_that_gets_the_new_list_first_keeps_its_messages(three, listed):
    first, second, third = three.nodes
    message = start_alone(three, first, listed)
    assert first.stop() == 0
    first.start(wait=False)
    second.start(wait=False)
    wait_until(lambda: not first.ready() and "node 3 is not" in first.log(), "it names the third")
    assert WAITS in first.get("/readyz?verbose").body.decode()
    third.start(wait=False)
    wait_three_voters(three)
    assert [node.message(message)["payload"] for node in three.nodes] == [1, 1, 1]


def test_a_node_that_waits_gives_no_backup(three):
    """After a crash, its last messages may be only in the log, which it has not applied."""
    first = three.nodes[0]
    start_alone(three, first)
    first.kill()
    first.start(wait=False)
    wait_until(lambda: WAITS in first.log(), "it says why it waits")
    assert first.get("/api/backup").status == 503


def test_two_that_were_alone_both_wait(three):
    for node in three.nodes[:2]:
        start_alone(three, node)
        assert node.stop() == 0
    for node in three.nodes:
        node.start(wait=False)
    for node in three.nodes[:2]:
        wait_until(lambda: WAITS in node.log(), "it says why it waits")
    assert not any(node.ready() for node in three.nodes)


def test_nobody_joins_a_node_without_a_list_unasked(three):
    first, *new = three.nodes
    start_alone(three, first, listed=False)
    for node in new:
        node.start(wait=False)
    wait_until(lambda: "which will never join it" in first.log(), "it refuses")
    for node in new:
        wait_until(lambda: "cannot bootstrap the cluster yet" in node.log(), "it has waited")
    assert len(three.told_by(first)["members"]) == 1
