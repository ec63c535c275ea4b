"""The long jobs of a dead worker go to another, and those of a living one stay where they are."""

import json
import signal

import pytest

from node import PATIENCE, wait_until
from puller import delivery, fetch, poll, settle
from receiver import Reply, hang, ok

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


@pytest.mark.long
def test_a_worker_with_jobs_asks_often_during_an_outage(node, new_receiver, new_forward):
    """With the pauses of an idle worker, so many failures would take longer than the silence."""
    refusals, heartbeats = [], []

    def front(request):
        if refusals:
            return Reply(refusals.pop())
        if json.loads(request.body).get("working"):
            heartbeats.append(request)
        answer = node.post(request.path, json.loads(request.body))
        return Reply(answer.status, {"content-type": "application/json"}, answer.body)

    node.topic()
    node.publisher("pull://anonymous/", seconds_timeout=3600)
    node.publish(1)
    service = new_receiver(hang)
    new_forward([new_receiver(front).url.removesuffix("/hook")], service.url, "--max=1")
    service.wait_requests(1)
    refusals.extend([502] * 9)
    wait_until(lambda: heartbeats and not refusals, "it is heard again", SILENCE + PATIENCE)
    assert (delivery(node, 1)["last_error"], len(service.arrived())) == (None, 1)


@pytest.mark.parametrize("body", [{"working": True}, {"working": "yes", "fetcher": "a"}])
def test_a_heartbeat_needs_a_fetcher_and_a_boolean(node, body):
    assert poll(node, working=True, fetcher="a", max=0)["data"] == []
    answer = node.post("/api/pull", {"max": 0, **body})
    assert (answer.status, list(answer.errors)) == (400, ["working"])
