"""A target's Retry-After holds its publisher back."""

from node import wait_until
from receiver import Reply


def test_retry_after_throttles(node, receiver):
    node.topic()
    publisher = node.publisher(receiver.url)
    receiver.behaviour = lambda _: Reply(503, {"retry-after": "3600"})
    identity = node.publish(1)["id"]
    state = wait_until(
        lambda: (found := node.publisher_state(publisher["id"]))["state"] == "throttled"
        and found,
        "the publisher is throttled",
    )
    assert "Retry-After" in state["state_reason"]
    assert state["next_attempt_at"] > state["created_at"]
    told = node.get(f"/api/messages/{identity}/explain?publisher={publisher['id']}")
    assert told.json()["data"]["reason"] == "retry_after"
