"""The options rate_limit_per_second and rate_limit_per_minute."""

import pytest


def test_a_rate_limit_leaves_no_message_behind(node, receiver):
    node.topic()
    publisher = node.publisher(receiver.url, rate_limit_per_second=10, active=False)["id"]
    node.publish_many(range(100))
    assert node.post(f"/api/publishers/{publisher}/resume").status == 200
    arrived = {each.message_id for each in receiver.wait_requests(40)[:40]}
    assert arrived >= set(range(1, 11))


@pytest.mark.sanitize
def test_a_limit_per_minute_leaves_the_next_message_pending(node, receiver):
    node.topic()
    publisher = node.publisher(receiver.url, rate_limit_per_minute=1)["id"]
    node.publish_many(range(3))
    node.wait_backlog(publisher, 2)
    state = node.publisher_state(publisher)
    assert (state["state"], state["state_reason"]) == ("throttled", "rate_limit_per_minute")
    assert node.message(2)["state"] == "pending" and len(receiver.arrived()) == 1
    node.request("PATCH", f"/api/publishers/{publisher}", {"rate_limit_per_minute": 600})
    node.wait_backlog(publisher)
