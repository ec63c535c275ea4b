"""Filling a store."""

import time

from node import wait_until
from puller import metric
from steps.delivery import used_bytes

SMALL = "--max-store-bytes=16MiB"
NOWHERE = "http://127.0.0.1:1/"
LONG = 240
FIGURES_SECONDS = 0.4  # A node's figures of its store can be this old.
NOTHING = {"attributes": {"kind": "none"}}  # This filter settles messages without a request.


def send(node, topic, size=1):
    return node.post("/api/messages", {"topic": topic, "payload": "x" * size}, quiet=True)


def fill(node, topic, size=100_000):
    """Publishes until the topic is refused, and stays so. Returns the refusal."""
    unmeasured = 0  # How much more may be sent before the node must have measured its store.
    while True:
        if unmeasured <= 0:  # A quick machine would pass a topic's share between two measurements.
            time.sleep(FIGURES_SECONDS)
            unmeasured = 0.8 * metric(node, "store_limit_bytes") - used_bytes(node)
        answer = send(node, topic, size)
        if answer.status == 201:
            node.message(answer.json()["id"])  # A read makes the store commit.
            unmeasured -= size
            continue
        time.sleep(0.6)  # The node measures its store four times a second.
        if answer.status == send(node, topic, size).status == 507:
            return answer


def publish_settled(node, count, size, most_bytes):
    """Waits for the node, so that the machine's speed decides nothing. No message is refused."""
    unmeasured = most_bytes - used_bytes(node)
    for _ in range(count):
        if unmeasured <= 0:
            time.sleep(FIGURES_SECONDS)
            unmeasured = wait_until(
                lambda: max(most_bytes - used_bytes(node), 0), "there is space", LONG
            )
        last = node.message(node.publish("x" * size, "busy", quiet=True)["id"])["id"]
        unmeasured -= size
    return last
