"""Publishers with the option `batch`, and what their receivers get."""

import json

from steps.upgrade import wait_level


def items_of(request):
    if request.headers["content-type"] == "application/x-ndjson":
        return [json.loads(line) for line in request.body.splitlines()]
    body = json.loads(request.body)
    return body if request.headers["webhook-id"].startswith("batch_") else [body]


def all_items(requests):
    return [item for request in requests for item in items_of(request)]


def deliver_backlog(node, url, payloads, topic="orders", **options):
    """Creates the topic, and a publisher that finds these payloads waiting. Returns its id."""
    wait_level(node)
    node.topic(topic)
    publisher = node.publisher(url, topic, **{"batch": "array", "active": False, **options})["id"]
    node.publish_many(payloads, topic)
    assert node.post(f"/api/publishers/{publisher}/resume").status == 200
    return publisher
