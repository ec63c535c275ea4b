"""CORS: what --cors-allow-origin lets the pages of another origin do."""

from steps.access import basic


def test_pages_of_an_allowed_origin_and_a_token_as_user(new_node):
    node = new_node("--cors-allow-origin=https://shop.example", "--max-body-bytes=2MiB")
    origin = {"origin": "https://shop.example"}
    asked = {
        "access-control-request-method": "GET",
        "access-control-request-headers": "baggage,last-event-id,sentry-trace",
    }
    answer = node.request("OPTIONS", "//api/events", None, {**origin, **asked})
    assert answer.headers["access-control-allow-headers"] == "baggage,last-event-id,sentry-trace"
    large = node.post("/api/messages", b"", {**origin, "content-length": "3000000"})
    for refused, status in [(node.get("/api/nothing", headers=origin), 404), (large, 413)]:
        assert refused.status == status
        assert refused.headers["access-control-allow-origin"] == "https://shop.example"

    token = node.post("/api/tokens", {"name": "a", "role": "admin"}).json()["data"]["token"]
    assert node.get("/api/topics", headers=basic("", user=token)).status == 200
    assert node.get("/api/topics", headers=basic("wrong", user=token)).status == 401
