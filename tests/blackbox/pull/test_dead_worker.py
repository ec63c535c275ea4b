"""The long jobs of a dead worker go to another, and those of a living one stay where they are."""

import signal

import pytest

from node import PATIENCE, wait_until
from puller import delivery, fetch, poll, settle
from receiver import hang, ok

SILENCE = 30


@pytest.mark.long
def test_only_a_dead_worker_loses_its_jobs(cluster, new_receiver, new_forward):
    leader, follower = cluster.wait_leader(), cluster.followers()[0]
    leader.topic()
    leader.publisher("pull://anonymous/", seconds_timeout=3600, seconds_retry=600, max_in_flight=12)
    of_dead, of_living, of_next = new_receiver(hang), new_receiver(hang), new_receiver(ok)

    def take_jobs(service, count):
        worker = new_forward([follower], service.url, f"--max={count}")
        leader.publish_many(range(count))
        return worker, {request.message_id for request in service.wait_requests(count)}

    leader.publish("for a worker that promises no heartbeats")
    plain = fetch(follower)
    take_jobs(of_living, 3)
    dead, lost = take_jobs(of_dead, 8)
    dead.stop(signal.SIGKILL)
    new_forward([follower], of_next.url)

    again = of_next.wait_requests(len(lost), SILENCE + PATIENCE)
    assert {each.message_id for each in again} == lost and all(each.marked for each in again)
    wait_until(lambda: leader.publisher_state(1)["delivered"] == len(lost), "they are recorded")
    assert "its worker was silent" in str(delivery(leader, min(lost)))
    # The other jobs were fetched earlier, so their silence would have ended earlier too.
    state = leader.publisher_state(1)
    assert (state["in_flight"], state["state"], len(of_living.arrived())) == (4, "active", 3)
    settle(follower, plain)


@pytest.mark.parametrize("body", [{"working": True}, {"working": "yes", "fetcher": "a"}])
def test_a_heartbeat_needs_a_fetcher_and_a_boolean(node, body):
    assert poll(node, working=True, fetcher="a", max=0)["data"] == []
    answer = node.post("/api/pull", {"max": 0, **body})
    assert (answer.status, list(answer.errors)) == (400, ["working"])
