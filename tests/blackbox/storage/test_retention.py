"""The setting --retention, and the option retention_seconds of topics."""

import pytest

from node import wait_until

pytestmark = pytest.mark.quick


def test_retention(new_node, receiver):
    """What is settled goes after its time; what is not stays."""
    node = new_node("--retention=1")
    node.topic()
    node.topic("kept", retention_seconds=3600)
    publisher = node.publisher(receiver.url)["id"]
    first = node.publish(1)["id"]
    unwanted = node.publish(1, "kept")["id"]
    node.wait_backlog(publisher)
    node.post(f"/api/publishers/{publisher}/pause")
    waiting = node.publish(2)["id"]
    wait_until(lambda: node.get(f"/api/messages/{first}").status == 404, "it is gone")
    assert node.message(waiting)["state"] == "pending"
    assert node.message(unwanted)["state"] == "stored"
    assert node.get("/api/topics/orders").json()["data"]["messages"] == 1
    node.post(f"/api/publishers/{publisher}/resume")
    receiver.wait_messages([first, waiting])
    node.wait_backlog(publisher)
