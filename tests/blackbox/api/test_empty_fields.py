"""A field that a script has left empty never makes an action or a token do more than was meant."""

import pytest

import openapi
from steps.access import new_token
from steps.upgrade import wait_level

# Each route with a body that it accepts, and the fields for which "" means no more than absent.
ROUTES = {
    "/api/topics/{name}/erase": ({"key": "k"}, set()),
    "/api/topics/{name}/cancel": ({"key": "k"}, set()),
    "/api/publishers/{id}/replay": ({}, set()),
    "/api/messages/{id}/retry": ({}, set()),
    "/api/messages/{id}/discard": ({}, set()),
    "/api/tokens": ({"name": "new", "role": "publish"}, {"may_cancel"}),
    "/api/tokens/{name}/rotate": ({}, set()),
}


def fields_of(path):
    document = openapi.load().content
    body = document["paths"][path]["post"]["requestBody"]["content"]["application/json"]["schema"]
    if "$ref" in body:
        body = document["components"]["schemas"][body["$ref"].split("/")[-1]]
    return set(body["properties"])


@pytest.fixture
def filled(node):
    wait_level(node)
    node.token = new_token(node, "boss", "admin")
    new_token(node, "orders", "read")
    node.topic()
    node.publisher("http://127.0.0.1:9/", active=False)
    node.post("/api/messages", {"topic": "orders", "payload": 1, "key": "k"})
    return node


def test_an_empty_field_is_refused_by_name_and_changes_nothing(filled):
    before = filled.get("/api/audit").body
    for path, (body, harmless) in ROUTES.items():
        for field in fields_of(path) - harmless:
            answer = filled.post(path.format(name="orders", id=1), {**body, field: ""})
            assert answer.status == 400 and list(answer.errors) == [field], (path, field, answer)
    assert filled.get("/api/audit").body == before


def test_null_still_means_absent(filled):
    for path in ("/api/tokens", "/api/tokens/{name}/rotate", "/api/publishers/{id}/replay",
                 "/api/topics/{name}/erase"):
        body = dict.fromkeys(fields_of(path)) | ROUTES[path][0]
        answer = filled.post(path.format(name="orders", id=1), body)
        assert answer.status < 300, (path, answer)
    assert filled.messages() == []
