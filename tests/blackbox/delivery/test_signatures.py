"""A publisher's secret, its rotation, and the signatures that receivers get."""

import base64
import re

from steps.delivery import verify
from steps.publishers import SECRET, create, patch


def test_secrets_show_once(shared, name):
    shared.topic(name)
    made = create(shared, name, secret=SECRET, basic_auth="user:pass word")
    assert made.status == 201
    publisher = made.json()["data"]
    assert publisher["secret"] == SECRET
    assert publisher["basic_auth"] == "***"
    shown = shared.get(f"/api/publishers/{publisher['id']}")
    assert shown.json()["data"]["secret"] == "***"
    assert b"whsec_" not in shown.body and b"pass" not in shown.body
    assert SECRET not in shared.log()
    rotated = shared.post(f"/api/publishers/{publisher['id']}/rotate-secret")
    assert rotated.status == 200
    fresh = rotated.json()["data"]["secret"]
    assert re.fullmatch(r"whsec_[A-Za-z0-9+/]{43}=", fresh) and fresh != SECRET
    again = shared.get("/api/publishers?limit=1000")
    assert fresh.encode() not in again.body


def test_receiver_sees_headers_and_signature(node, receiver):
    node.topic()
    publisher = node.publisher(
        receiver.url, secret=SECRET, headers={"X-One": "1"}, bearer_token="abc"
    )
    node.publish({"a": 1})
    [request] = receiver.wait_requests(1)
    assert request.headers["x-one"] == "1"
    assert request.headers["authorization"] == "Bearer abc"
    assert verify(request, SECRET)
    fresh = node.post(f"/api/publishers/{publisher['id']}/rotate-secret").json()["data"]["secret"]
    node.publish({"a": 2})
    request = receiver.wait_requests(2)[-1]
    assert verify(request, SECRET) and verify(request, fresh)
    third = "whsec_" + base64.b64encode(b"3" * 24).decode()
    changed = patch(node, publisher["id"], {"secret": third})
    assert changed.json()["data"]["secret"] == third
    node.publish({"a": 3})
    request = receiver.wait_requests(3)[-1]
    assert verify(request, third) and verify(request, fresh)
    assert patch(node, publisher["id"], {"secret": None}).json()["data"]["secret"] is None
    node.publish({"a": 4})
    assert "webhook-signature" not in receiver.wait_requests(4)[-1].headers
