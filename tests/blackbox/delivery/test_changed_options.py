"""A changed option applies to the messages that already wait."""

import json

from node import wait_next_millisecond, wait_until
from receiver import Reply, fail, ok
from steps.publishers import patch


def test_changes_count_for_queued_messages(node, receiver):
    node.topic()
    publisher = node.publisher(receiver.url)
    receiver.behaviour = lambda request: Reply(200 if "x-new" in request.headers else 500)
    identity = node.publish({"n": 1}, attributes={"kind": "a"})["id"]
    receiver.wait_requests(1)
    answer = patch(node, publisher["id"],
                   {"body_format": "envelope", "headers": {"x-new": "yes"}})
    assert answer.status == 200
    node.wait_state(identity, "delivered")
    request = receiver.arrived()[-1]
    assert request.headers["x-new"] == "yes"
    assert json.loads(request.body)["payload"] == {"n": 1}


def test_a_shorter_wait_counts_for_what_waits(node, receiver):
    """Be it for its own retry, or for the end of an outage."""
    node.topic()
    publisher = node.publisher(receiver.url, seconds_retry=600, retry_max_seconds=600)["id"]
    receiver.behaviour = fail(500)
    refused = node.publish(1)["id"]
    node.wait_state(refused, "retrying")
    wait_next_millisecond()
    receiver.behaviour = ok
    assert patch(node, publisher, {"seconds_retry": 1}).status == 200
    node.wait_state(refused, "delivered")
    receiver.down()
    assert patch(node, publisher, {"seconds_retry": 600}).status == 200
    node.publish_many(range(20))
    wait_until(
        lambda: node.publisher_state(publisher)["state"] == "circuit_open",
        "the circuit is open",
    )
    wait_next_millisecond()
    receiver.up()
    assert patch(node, publisher, {"seconds_retry": 1}).status == 200
    node.wait_backlog(publisher)
