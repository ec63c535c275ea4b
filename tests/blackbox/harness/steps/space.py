"""Filling a store."""

import time

from node import wait_until
from steps.delivery import used_bytes

SMALL = "--max-store-bytes=16MiB"
NOWHERE = "http://127.0.0.1:1/"
LONG = 240
NOTHING = {"attributes": {"kind": "none"}}  # This filter settles messages without a request.


def send(node, topic, size=1):
    return node.post("/api/messages", {"topic": topic, "payload": "x" * size}, quiet=True)


def fill(node, topic, size=100_000):
    """Publishes until the topic is refused, and stays so. Returns the refusal."""
    while True:
        answer = send(node, topic, size)
        if answer.status == 201:
            node.message(answer.json()["id"])  # A read makes the store commit.
            continue
        time.sleep(0.6)  # The node measures its store four times a second.
        if answer.status == send(node, topic, size).status == 507:
            return answer


def publish_settled(node, count, size, most_bytes):
    """Waits for the node, so that the machine's speed decides nothing. No message is refused."""
    for _ in range(count):
        wait_until(lambda: used_bytes(node) < most_bytes, "there is space", LONG)
        last = node.message(node.publish("x" * size, "busy", quiet=True)["id"])["id"]
    return last
