"""The vendor's own publishers do not exist for a customer, whichever route it calls."""

import contextlib
import itertools
import json
import re

import pytest

import openapi
from node import wait_until
from receiver import fail
from steps.access import bearer, limited, new_token, patch
from steps.upgrade import differences

# Publisher 1 is the customer's. These follow it.
VENDORS = (
    {"of_customer": "no"},
    {"of_customer": "confined"},
    {"of_customer": "unsigned"},
    {"of_customer": "yes", "google_audience": "https://billing.example", "active": False},
)
IDS = range(1, len(VENDORS) + 2)
STATES = ("pending", "dead", "delivered", "discarded")
QUERIES = {
    "publisher": IDS,
    "topic": ["orders"],
    "state": (*STATES, "paused", "active"),
    "q": ["billing", "127"],
    "host": ["127.0.0.1"],
    "name": ["billing-2"],
    "sort": ["dead", "backlog"],
    "deliveries": ["true"],
    "limit": [1, 2],
}
# What differs between any two clusters: times, rates, random values, and places in the log.
VARYING = re.compile(
    r"(.*_)?(at|ms|seconds|second|until|since|index|cursor|secret|time)"
    r"|request_id|public_id|points|(response_)?headers|body|from|to"
)


def prepare(node, receiver, vendors):
    """Gives each publisher the dead message 1, the waiting message 2, and the replay of its id."""
    node.token = new_token(node, "admin", "admin")
    node.topic()
    node.publisher(f"{receiver.url}/own", max_attempts=1, of_customer="yes")
    for number, options in enumerate(vendors, 2):
        node.publisher(
            f"{receiver.url}/billing-{number}", name=f"billing-{number}", max_attempts=1, **options
        )
    active = range(1, 2 + sum("active" not in each for each in vendors))
    node.publish("dead")
    for each in active:
        wait_until(lambda: node.publisher_state(each)["dead"] == 1, "the message is dead")
        assert node.post(f"/api/publishers/{each}/pause").status == 200
    node.publish("waits")
    for each in active:
        assert node.post(f"/api/publishers/{each}/replay", {"state": "dead"}).status == 202
        wait_until(lambda: node.publisher_state(each)["dead"] == 0, "the replay has taken it")
    return limited(node, "orders")


def steady(value):
    if isinstance(value, dict):
        return {name: steady(each) for name, each in value.items() if not VARYING.fullmatch(name)}
    if isinstance(value, list):
        return [steady(each) for each in value]
    if isinstance(value, str):
        return re.sub(r"\d{4}-[\d\-T:. ]+Z?|\d+(\.\d+)? ?(ms|s|seconds?)\b", "TIME", value)
    return value


def call(customer, method, path, body):
    headers = {"content-type": "application/json", **bearer(customer.token)}
    with contextlib.closing(customer.connect()) as connection:
        connection.request(method, path, None if body is None else json.dumps(body), headers)
        answer = connection.getresponse()
        if "json" not in answer.getheader("content-type", "") or "/openapi" in path:
            return answer.status, None
        told = steady(json.loads(answer.read() or "null"))
    if path.startswith("/api/history") and answer.status == 200:
        told["data"] = [{**each, "id": None} for each in told["data"]]
    if answer.status == 201:  # The vendor has used up some ids.
        told["data"] |= {"id": None, "diagnosis": None}
    if "publisher_id" in (told or {}):  # A conflict names the one that the customer has created.
        assert customer.get(f"/api/publishers/{told['publisher_id']}").status == 200
        told["publisher_id"] = None
    return answer.status, told


def harmless(example):
    """Keeps an example of a publisher from sending anything."""
    is_publisher = isinstance(example, dict) and str(example.get("target")).startswith("http")
    paused = {"target": "http://127.0.0.1:9/", "active": False}
    return {**example, **paused} if is_publisher else example


def requests_of(operation):
    """Aims the route at everything that prepare() has made."""
    path = operation.path.replace("{name}", "orders").replace("{topic}", "orders")
    names = [each["name"] for each in operation.parameters]
    queries = ["", *(f"?{n}={v}" for n in names for v in QUERIES.get(n, ()) if n not in path)]
    if "publisher" in names:
        queries += [f"?publisher={each}" for each in IDS]
    if "topic" in names:
        queries += [f"?topic=orders&{each[1:]}" for each in queries[1:]]
    bodies = [None]
    if operation.method in ("POST", "PATCH"):
        bodies = [{}, {"dry_run": True}, *({"publisher": each} for each in IDS)]
        bodies += [harmless(body) for _, body in operation.bodies() if body]
    ids = [0] if "{id}" not in path else (1, 2) if "/messages/" in path else reversed(IDS)
    for identity, query, body in itertools.product(ids, dict.fromkeys(queries), bodies):
        yield operation.method, path.replace("{id}", str(identity)) + query, body


def all_requests():
    """Reads come before and after the changes. Nothing is sent, so that both clusters rest."""
    operations = [each for each in openapi.load().operations if each.path != "/api/pull"]
    operations.sort(key=lambda each: (each.method == "DELETE", "publishers" in each.path))
    found = [request for each in operations for request in requests_of(each)]
    found = [each for each in found if not re.search(r"publishers/1/(resume|replay)", each[1])]
    found = [each for each in found if each[:2] != ("PATCH", "/api/publishers/1")]
    found.append(("POST", "/api/publishers/1/replay", {"dry_run": True}))
    reads = [each for each in found if each[0] == "GET"]
    changes = [each for each in found if each[0] not in ("GET", "DELETE")]
    creations = [each for each in changes if each[1] == "/api/publishers"]
    changes = [each for each in changes if each not in creations]
    deletions = [each for each in found if each[0] == "DELETE"]
    return reads + changes + reads + deletions + reads + creations


def is_about_all_publishers(method, path, body):
    """These would act on the vendor's publishers too, or count them."""
    decides = method == "POST" and re.fullmatch(r"/api/messages/\d+/(retry|discard)", path)
    return (decides and body == {}) or path == "/api/stats?topic=orders"


def vendors_state(node):
    fields = ("target", "active", "backlog", "dead", "discarded", "updated_at", "of_customer")
    return (
        [[node.publisher_state(each)[field] for field in fields] for each in IDS[1:]],
        [
            [each for each in node.message(one)["deliveries"] if each["publisher"] in IDS[1:]]
            for one in (1, 2)
        ],
        [node.get(f"/api/replays/{each}").json()["data"]["state"] for each in (2, 3, 4)],
    )


@pytest.mark.sanitize
def test_every_route_answers_as_if_the_vendor_had_no_publishers(new_node, new_receiver):
    receiver = new_receiver(fail(422))
    shared, alone = new_node(), new_node()
    beside, without = prepare(shared, receiver, VENDORS), prepare(alone, receiver, ())
    before = vendors_state(shared)
    different, served = [], set()
    for request in all_requests():
        seen = call(beside, *request)
        if is_about_all_publishers(*request):
            assert seen[0] == 403 and "one of yours" in seen[1]["detail"], (request, seen)
        elif seen != (wanted := call(without, *request)):
            different.append((request, differences(list(wanted), list(seen)) or seen))
        if seen[0] < 300:
            served.add((request[0], re.sub(r"\d+|\?.*", "", request[1])))
    assert not different, "\n".join(map(str, different[:10]))
    assert len(served) >= 24, sorted(served)
    assert vendors_state(shared) == before


def test_a_customer_gets_no_event_about_the_vendors_publisher(node, new_receiver):
    customer = prepare(node, new_receiver(fail(422)), VENDORS[:1])
    with contextlib.closing(customer.connect()) as connection:
        connection.request("GET", "/api/events?topic=orders", headers=bearer(customer.token))
        stream = connection.getresponse()
        assert node.post("/api/publishers/2/resume").status == 200
        wait_until(lambda: node.publisher_state(2)["dead"] == 2, "both messages are dead")
        made = node.publisher("http://127.0.0.1:9/", active=False)
        assert node.delete(f"/api/publishers/{made['id']}").status == 204
        assert patch(node, 1, description="last").status == 200
        line = b""
        while b'"publisher"' not in line:
            line = stream.readline()
    assert json.loads(line.removeprefix(b"data:"))["publisher"] == 1


def test_a_publisher_comes_and_goes_with_of_customer(node, new_receiver):
    customer = prepare(node, new_receiver(fail(422)), VENDORS[:1])
    assert customer.post("/api/messages/2/discard", {"publisher": 1}).status == 200
    assert [each["state"] == "discarded" for each in node.message(2)["deliveries"]] == [True, False]
    assert patch(node, 1, of_customer="no").status == 200
    assert patch(node, 2, of_customer="yes").status == 200
    assert patch(customer, 1, description="mine").status == 404
    assert patch(customer, 2, description="mine").status == 200
    assert [each["id"] for each in customer.get("/api/publishers").json()["data"]] == [2]


def test_a_customer_learns_what_to_do_if_a_hidden_publisher_has_its_url(node, new_receiver):
    receiver = new_receiver(fail(422))
    customer = prepare(node, receiver, VENDORS[2:3])
    taken = f"{receiver.url}/billing-2"
    for answer in (
        customer.post("/api/publishers", {"type": "http", "topic": "orders", "target": taken}),
        patch(customer, 1, target=taken),
        patch(customer, 1, name="billing-2"),
    ):
        assert answer.status == 409 and "ask the provider" in str(answer.errors), answer
