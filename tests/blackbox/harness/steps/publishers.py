"""Requests that create and change publishers, and may be refused."""

import base64

TARGET = "http://127.0.0.1:9/"
SECRET = "whsec_" + base64.b64encode(bytes(range(32))).decode()


def create(node, topic, **more):
    body = {"topic": topic, "target": TARGET, "type": "http", "active": True}
    return node.post("/api/publishers", {**body, **more})


def patch(node, identity, body):
    return node.request("PATCH", f"/api/publishers/{identity}", body)
