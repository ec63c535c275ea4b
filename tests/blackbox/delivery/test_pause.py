"""Pausing and resuming a publisher."""

import pytest

from busy import busy_processors
from node import wait_next_millisecond, wait_until
from receiver import fail, ok
from steps.api import assert_problem
from steps.publishers import create, patch


def test_active_pauses_and_resumes(shared, name):
    shared.topic(name)
    identity = create(shared, name).json()["data"]["id"]
    paused = patch(shared, identity, {"active": False, "max_attempts": 4}).json()["data"]
    assert (paused["state"], paused["active"], paused["max_attempts"]) == ("paused", False, 4)
    assert patch(shared, identity, {"active": "true"}).json()["data"]["state"] == "active"


def test_pause_tells_its_reason(shared, name):
    shared.topic(name)
    identity = create(shared, name).json()["data"]["id"]
    answer = shared.post(f"/api/publishers/{identity}/pause", {"reason": "holiday"})
    assert answer.status == 200
    assert answer.json()["data"]["state_reason"] == "holiday"
    assert shared.publisher_state(identity)["state_since"].endswith("Z")
    assert_problem(shared.post(f"/api/publishers/{identity}/pause", {"why": 1}), 400)
    resumed = shared.post(f"/api/publishers/{identity}/resume").json()["data"]
    assert (resumed["state"], resumed["state_reason"]) == ("active", None)


def test_a_reason_may_be_as_long_as_described(shared, name):
    shared.topic(name)
    path = f"/api/publishers/{create(shared, name).json()['data']['id']}/pause"
    described = shared.get("/openapi.json").json()["paths"]["/api/publishers/{id}/pause"]["post"]
    schema = described["requestBody"]["content"]["application/json"]["schema"]
    longest = "x" * schema["properties"]["reason"]["maxLength"]
    answer = shared.post(path, {"reason": longest})
    assert answer.status == 200 and answer.json()["data"]["state_reason"] == longest
    for reason in (longest + "x", longest[1:] + "\u00e9"):
        problem = assert_problem(shared.post(path, {"reason": reason}), 400)
        assert "reason" in problem["data"]["errors"]
        assert f"up to {len(longest)} bytes" in problem["detail"]


def test_empty_bodies_are_of_no_type(shared, name):
    """As `curl -d ''` sends them."""
    shared.topic(name)
    identity = create(shared, name).json()["data"]["id"]
    headers = {"content-type": "application/x-www-form-urlencoded"}
    for what in ("pause", "resume", "rotate-secret"):
        path = f"/api/publishers/{identity}/{what}"
        assert shared.post(path, "", headers).status == 200
        assert_problem(shared.post(path, "a=b", headers), 415)


@pytest.mark.solo
def test_a_failure_right_after_resuming_waits_for_its_retry(new_node, new_receiver):
    """Resuming ends the waits from before it. On busy processors their search comes late."""
    receiver = new_receiver(fail())
    waits = {"active": False, "seconds_retry": 600, "retry_max_seconds": 600}
    with busy_processors(2, loops=4, nice=10):
        node = new_node()
        for n in range(30):
            node.topic(f"t{n}")
            publisher = node.publisher(receiver.url, f"t{n}", **waits)["id"]
            message = node.publish(1, f"t{n}")["id"]
            assert node.message(message)["state"] == "pending"
            node.post(f"/api/publishers/{publisher}/resume")
            receiver.wait_messages([message])
            node.wait_state(message, "retrying")
    assert len(receiver.arrived()) == 30


@pytest.mark.sanitize
@pytest.mark.parametrize("refusal", [fail(500), fail(429, headers={"retry-after": "3600"})])
def test_resume_ends_every_wait(node, new_receiver, refusal):
    receiver = new_receiver(refusal)
    node.topic()
    publisher = node.publisher(receiver.url, seconds_retry=3600, retry_max_seconds=3600)["id"]
    node.publish_many(range(2))
    wait_until(lambda: node.publisher_state(publisher)["retrying"] == 2, "both wait")
    wait_next_millisecond()
    receiver.behaviour = ok
    assert node.post(f"/api/publishers/{publisher}/resume").status == 200
    node.wait_backlog(publisher)
