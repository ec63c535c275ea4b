"""A customer can only read the vendor's own publishers, whichever route it calls."""

import contextlib
import itertools
import json

import pytest

import openapi
from node import wait_until
from receiver import fail
from steps.access import bearer, limited, new_token, patch

# The routes with which a customer acts on a publisher, a delivery or a replay that exists.
ACTS = {
    "PATCH /api/publishers/{id}",
    "DELETE /api/publishers/{id}",
    "DELETE /api/replays/{id}",
    "GET /api/messages/{id}/request",
    "POST /api/messages/{id}/retry",
    "POST /api/messages/{id}/discard",
    *(
        f"POST /api/publishers/{{id}}/{action}"
        for action in ("pause", "resume", "test", "compare", "preview", "rotate-secret", "replay")
    ),
}


def prepare(node, receiver, whose):
    """Makes publisher 1 with the dead message 1, the waiting message 2 and the replay 1."""
    node.token = new_token(node, "admin", "admin")
    node.topic()
    node.publisher(receiver.url, bearer_token="the-vendors", max_attempts=1, of_customer=whose)
    node.wait_state(node.publish("dead")["id"], "dead")
    assert node.post("/api/publishers/1/pause").status == 200
    node.publish("waits")
    assert node.post("/api/publishers/1/replay", {"state": "dead"}).status == 202
    return limited(node, "orders")


def statuses(customer, operation):
    """Aims the route at what prepare() has made, with its examples and with plain bodies."""
    path = operation.path.replace("{name}", "orders").replace("{topic}", "orders")
    if "publisher" in [each["name"] for each in operation.parameters]:
        path += "?publisher=1"
    bodies = [None]
    if operation.method in ("POST", "PATCH"):
        bodies = [{}, {"publisher": 1}, *(body for _, body in operation.bodies() if body)]
    found = set()
    for identity, body in itertools.product("12" if "/messages/" in path else "1", bodies):
        headers = {"content-type": "application/json", **bearer(customer.token)}
        with contextlib.closing(customer.connect()) as connection:
            text = None if body is None else json.dumps(body)
            connection.request(operation.method, path.replace("{id}", identity), text, headers)
            found.add(connection.getresponse().status)
    return found


def call_all(customer):
    """Returns the statuses by route. Deletions come last, and that of the publisher at the end."""
    operations = [each for each in openapi.load().operations if each.path != "/api/pull"]
    operations.sort(key=lambda each: (each.method == "DELETE", "publishers" in each.path))
    return {f"{each.method} {each.path}": statuses(customer, each) for each in operations}


def vendors_state(node):
    fields = ("target", "active", "backlog", "dead", "discarded", "updated_at", "of_customer")
    publisher = node.publisher_state(1)
    return (
        [publisher[each] for each in fields],
        [node.message(each)["deliveries"][0]["state"] for each in (1, 2)],
        [(each["id"], each["state"]) for each in node.get("/api/replays").json()["data"]],
        node.get("/api/audit?subject=publisher/1").json()["data"],
    )


@pytest.mark.parametrize("whose", ["no", "confined", "unsigned"])
def test_no_route_lets_a_customer_act_on_the_vendors_publisher(node, new_receiver, whose):
    receiver = new_receiver(fail(422))
    customer = prepare(node, receiver, whose)
    wait_until(lambda: node.publisher_state(1)["dead"] == 0, "the replay has taken the message")
    before = vendors_state(node)
    found = call_all(customer)
    for route in ACTS:
        assert 403 in found[route] and found[route] <= {400, 403}, (route, found[route])
    assert found["GET /api/publishers/{id}"] == {200}
    assert customer.post("/api/pull", {"wait_seconds": 0}).status == 200
    assert vendors_state(node) == before
    assert len(receiver.arrived()) == 1


def test_a_customer_acts_on_a_publisher_that_is_marked_as_its_own(node, new_receiver):
    found = call_all(prepare(node, new_receiver(fail(422)), "yes"))
    assert [route for route in ACTS if found[route] <= {400, 403}] == []


def test_a_decision_beside_the_vendors_publisher_must_name_the_customers(node, new_receiver):
    customer = prepare(node, new_receiver(fail(422)), "no")
    own = customer.publisher("http://127.0.0.1:9/", active=False)["id"]
    refused = customer.post("/api/messages/2/discard", {})
    assert refused.status == 403 and b"name one of those" in refused.body
    assert customer.post("/api/messages/2/discard", {"publisher": own}).status == 200
    states = [each["state"] == "discarded" for each in node.message(2)["deliveries"]]
    assert states == [False, True]
    assert patch(node, own, of_customer="no").status == 200
    assert patch(customer, own, description="mine").status == 403
