"""The option expire_after_seconds."""

import pytest

from node import free_port, wait_until

pytestmark = pytest.mark.sanitize


def test_expired_messages_die_while_the_circuit_is_open(node):
    node.topic()
    publisher = node.publisher(
        f"http://127.0.0.1:{free_port()}/",
        seconds_retry=3600,
        retry_max_seconds=3600,
        expire_after_seconds=2,
    )["id"]
    for _ in range(10):
        node.publish_many(range(1000))
    wait_until(lambda: node.publisher_state(publisher)["dead"] == 10_000, "all have expired")
    assert node.publisher_state(publisher)["state"] == "circuit_open"
