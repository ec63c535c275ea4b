"""Filtered deliveries, circuit breakers and signatures."""

import base64
import hashlib
import hmac
import json

from node import wait_until
from puller import metric

DEFAULTS = {"seconds_retry": 30, "retry_max_seconds": 3600}


def tenants(*names):
    return {"attributes": {"tenant": list(names)}}


def publish(node, tenant, size=0, **more):
    body = {"topic": "orders", "attributes": {"tenant": tenant}, **more}
    answer = node.post("/api/messages", {**body, "payload": {"tenant": tenant, "pad": "x" * size}})
    assert answer.status == 201, answer
    return answer.json()["id"]


def replay(node, publisher, **body):
    """Returns the answer to its start, once it is done."""
    answer = node.post(f"/api/publishers/{publisher}/replay", body)
    assert answer.status == 202, answer
    path = f"/api/replays/{answer.json()['data']['id']}"
    wait_until(lambda: node.get(path).json()["data"]["state"] == "done", "the replay is done")
    return answer.json()["data"]


def used_bytes(node):
    return metric(node, "store_file_bytes") - metric(node, "store_reusable_bytes")


def verify(request, secret):
    """Whether one of the signatures is this secret's: Standard Webhooks."""
    key = base64.b64decode(secret.removeprefix("whsec_"))
    signed = b"%s.%s.%s" % (
        request.headers["webhook-id"].encode(),
        request.headers["webhook-timestamp"].encode(),
        request.body,
    )
    digest = base64.b64encode(hmac.digest(key, signed, hashlib.sha256)).decode()
    return f"v1,{digest}" in request.headers["webhook-signature"].split(" ")


def circuits(node):
    return [row for row in node.get("/api/history").json()["data"] if "circuit" in json.dumps(row)]
