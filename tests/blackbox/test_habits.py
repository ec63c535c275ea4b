"""What clients, their libraries and proxies send is understood where its meaning is certain."""

import gzip
import json

import pytest

from test_tokens import basic


@pytest.mark.parametrize(
    "path",
    [
        "//api/messages/",
        "/api//messages",
        "https://localhost/api/messages",
        "HTTP://localhost:4000//api/messages",
    ],
)
def test_spellings_of_a_path(shared, name, path):
    shared.topic(name)
    body = {"topic": name, "payload": 1, "attributes": {}}
    answer = shared.post(path, body, {"host": f"localhost:{shared.port}"})
    assert answer.status == 201, answer


@pytest.mark.parametrize("suffix", ["-gzip", "-br", "--gzip", ";gzip"])
def test_tags_that_a_proxy_has_changed(shared, name, suffix):
    shared.topic(name)
    path = f"/api/topics/{name}"

    def changed(address):
        return shared.get(address).headers["etag"][:-1] + suffix + '"'

    condition = {"if-match": changed(path)}
    statuses = [
        shared.request("PATCH", path, {"retention_seconds": n}, condition).status for n in (7, 8)
    ]
    assert statuses == [200, 412]
    assert shared.get("/app.css", headers={"if-none-match": changed("/app.css")}).status == 304


def test_habits_of_libraries(shared, name):
    shared.topic(name)
    publisher = shared.publisher("http://127.0.0.1:9/", name, active=False, headers=[])
    assert publisher["headers"] == {}
    assert shared.post(f"/api/publishers/{publisher['id']}/pause", "null").status == 200
    made = shared.post("/api/messages", {"topic": name, "payload": 1, "attributes": []})
    assert shared.message(made.json()["id"])["attributes"] == {}
    for query, count in [
        ("state[]=dead", 0),
        ("state%5B%5D=dead&state%5B%5D=pending", 1),
        ("state[0]=dead&state[1]=pending", 1),
        ("attr[kind]=paid", 0),
    ]:
        assert len(shared.get(f"/api/messages?topic={name}&{query}").json()["data"]) == count
    for query in ("topic[]=a", "state[x]=dead", "state[=dead", "attr[]=a", "attr[a=b", "[]=a"):
        assert shared.get(f"/api/messages?{query}").status == 400


def test_a_compressed_body_is_told_what_is_taken(shared):
    body = gzip.compress(json.dumps({}).encode())
    answer = shared.post("/api/messages", body, {"content-encoding": "gzip"})
    assert (answer.status, answer.headers["accept-encoding"]) == (415, "identity")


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
