"""From SIGTERM to the end: who asks meanwhile, and who signals twice."""

import signal
import time

import pytest

from node import wait_until

pytestmark = pytest.mark.sanitize


def test_member_answers_until_the_delay_is_over(new_cluster):
    """A load balancer learns of the end from /readyz; until it has, it sends new
    connections, and none may be refused."""
    cluster = new_cluster("--shutdown-delay-seconds=6")
    leaving = cluster.wait_leader()
    leaving.topic()
    leaving.terminate()
    wait_until(
        lambda: b"shutting down" in leaving.get("/readyz?verbose", quiet=True).body,
        "the node says that it is going",
    )
    assert leaving.get("/readyz").status == 503
    assert leaving.get("/livez").status == 200
    wait_until(
        lambda: cluster.leader() is not leaving, "another member leads meanwhile"
    )
    made = leaving.post(
        "/api/messages", {"topic": "orders", "payload": 1, "attributes": {}}
    )
    assert made.status == 201
    assert made.headers["connection"] == "close"
    assert leaving.wait_exit() == 0
    for node in cluster.up():
        node.process.send_signal(signal.SIGINT)  # It has no delay.
        assert node.wait_exit() == 0


def test_two_members_that_stop_together_do_not_hand_over_for_ever(new_cluster):
    cluster = new_cluster("--shutdown-delay-seconds=1")
    leader = cluster.wait_leader()
    other, away = (node for node in cluster.nodes if node is not leader)
    away.kill()
    leader.topic()
    leader.terminate()
    # The second signal must come just after the handover.
    other.wait_log("this node leads")
    other.terminate()
    assert (leader.wait_exit(), other.wait_exit()) == (0, 0)


def test_ctrl_c_waits_for_nobody(new_node):
    node = new_node("--shutdown-delay-seconds=600")
    node.process.send_signal(signal.SIGINT)
    assert node.wait_exit() == 0


def test_signal_that_comes_twice_at_once_is_one(new_node):
    """As from `timeout`, which signals its child and then the group."""
    node = new_node("--shutdown-delay-seconds=1")
    node.terminate()
    node.terminate()
    assert node.wait_exit() == 0


def test_second_signal_ends_at_once(new_node):
    node = new_node("--shutdown-delay-seconds=600")
    node.terminate()
    wait_until(lambda: "stopping" in node.log(), "the first signal was heeded")
    time.sleep(1.1)
    node.terminate()
    assert node.wait_exit() == 1
