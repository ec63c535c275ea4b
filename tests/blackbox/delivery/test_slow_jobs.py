"""Requests that run for long are no problem, and hold up no other publisher."""

import threading
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait

import pytest

from node import wait_until
from receiver import Reply, hang
from steps.cli import run_at
from steps.monitoring import counts


def diagnosis(node):
    return node.publisher_state(1)["diagnosis"] or {}


def test_a_request_within_its_timeout_is_no_problem(node, new_receiver):
    node.topic()
    node.publisher(new_receiver(hang).url, seconds_timeout=900)
    node.publish(1)
    wait_until(lambda: diagnosis(node).get("cause") == "unanswered", "it has run for long")
    assert counts(node) == {}


@pytest.mark.parametrize("ordering", ["none", "strict"])
def test_a_receiver_that_works_on_its_first_job_is_not_unreachable(node, new_receiver, ordering):
    receiver = new_receiver(hang)
    receiver.down()
    node.topic()
    node.publisher(receiver.url, seconds_timeout=900, seconds_retry=1,
                   ordering=ordering)
    node.publish_many(range(8))
    wait_until(lambda: node.publisher_state(1)["state"] == "circuit_open", "it is an outage")
    assert "cannot be reached" in diagnosis(node)["text"]
    receiver.up()
    receiver.wait_requests(1)
    assert diagnosis(node)["cause"] == "unanswered"
    assert list(counts(node)) == ["publisher_late"]


def begin_slow_and_quick(leader, slow, quick):
    for topic, receiver in ("slow", slow), ("quick", quick):
        leader.topic(topic)
        leader.publisher(receiver.url, topic, seconds_timeout=900)
    leader.publish(0, "quick")
    leader.wait_backlog(2)
    leader.publish_many(range(3), "slow")
    slow.wait_requests(3)


def test_a_quick_publisher_goes_on_while_a_transfer_waits(new_cluster, new_receiver, receiver):
    cluster = new_cluster("--drain-seconds=600")
    leader, may_end = cluster.wait_leader(), threading.Event()
    slow = new_receiver(lambda _request: Reply(200 if may_end.wait(300) else 500))
    begin_slow_and_quick(leader, slow, receiver)
    with ThreadPoolExecutor() as pool:
        try:
            both = [pool.submit(leader.post, "/api/cluster/transfer") for _ in range(2)]
            (refused,), (waiting,) = wait(both, return_when=FIRST_COMPLETED)
            assert b"already in progress" in refused.result().body
            leader.publish("must wait", "slow")
            for number in range(2, 30):
                leader.publish(number, "quick")
                receiver.wait_requests(number)
            assert (len(slow.arrived()), waiting.done()) == (3, False)
        finally:
            may_end.set()
    assert (waiting.result().status, waiting.result().json().get("warnings", [])) == (200, [])
    cluster.wait_leader(other_than=leader).wait_backlog(1)
    assert [each.marked for each in slow.arrived() + receiver.arrived()] == [False] * 33


def test_a_transfer_and_a_stop_say_how_many_deliveries_they_repeat(new_cluster, new_receiver):
    cluster, slow = new_cluster("--drain-seconds=1"), new_receiver(hang)
    leader = cluster.wait_leader()
    leader.topic()
    leader.publisher(slow.url, seconds_timeout=900)
    leader.publish_many(range(3))
    slow.wait_requests(3)
    successor = cluster.followers()[0]
    done = run_at(leader, "cluster", "transfer", str(cluster.id_of(successor)))
    assert done.returncode == 0 and "3 deliveries were still running" in done.stderr, done
    assert all(each.marked for each in slow.wait_requests(6)[3:])
    assert successor.stop() == 0
    (line,) = (each for each in successor.log().splitlines() if "in flight at shutdown" in each)
    assert "deliveries=3" in line
