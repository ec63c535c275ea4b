"""A test with `changes` uses options that are not saved, under the rules of saving them.

Finds a stored credential that follows a new URL, and a test that disturbs real deliveries.
"""

import pytest

from steps.access import limited, new_token
from steps.cli import run_at
from steps.targets import CLIENT, SECRET, TokenServer
from steps.upgrade import wait_level

pytestmark = pytest.mark.sanitize


@pytest.fixture
def orders(node):
    wait_level(node)
    node.topic()
    return node


def try_changes(node, publisher, changes, **message):
    return node.post(f"/api/publishers/{publisher}/test", {"changes": changes, **message})


def test_changes_are_sent_and_not_saved(orders, receiver):
    made = orders.publisher(receiver.url, bearer_token="stored")
    changes = {"method": "PUT", "body_template": '{"n":"{{/payload/n}}"}', "active": False}
    data = try_changes(orders, made["id"], changes, payload={"n": 7}).json()["data"]
    assert (data["test_method"], data["test_body"]) == ("PUT", '{"n":7}')
    [request] = receiver.arrived()
    assert (request.body, request.headers["authorization"]) == (b'{"n":7}', "Bearer stored")
    stored = orders.publisher_state(made["id"])
    assert all(stored[name] == made[name] for name in (*changes, "updated_at"))
    assert try_changes(orders, made["id"], [1]).status == 400
    assert try_changes(orders, 99, changes).status == 404


@pytest.mark.parametrize("role", ["operate", "subscribe"])
def test_a_test_is_refused_exactly_if_saving_is(orders, receiver, new_receiver, role):
    orders.token = new_token(orders, "boss", "admin")
    user = limited(orders, "orders", role)
    other = new_receiver(receiver.behaviour)
    credentials = [{"bearer_token": "s3cret"}, {"basic_auth": "a:s3cret"}]
    credentials += [{"headers": {"x-key": "s3cret"}}]
    statuses = set()
    for kind, stored in enumerate(credentials):
        for number, changes in enumerate([
            {"target": f"{other.url}/a{kind}"},
            {"target": f"{other.url}/b{kind}", **dict.fromkeys(stored)},
            {"target": f"{other.url}/c{kind}", "headers": {"x-key": "***"}},
            {"target": f"{receiver.url}/moved{kind}"},
            {"of_customer": "no"},
            {"seconds_timeout": 10**6},
        ]):
            identity = user.publisher(f"{receiver.url}/{kind}/{number}", **stored)["id"]
            tried = try_changes(user, identity, changes)
            saved = user.request("PATCH", f"/api/publishers/{identity}", changes)
            assert tried.status == saved.status, (stored, changes, tried)
            statuses.add(tried.status)
    assert {200, 400} <= statuses
    assert len(other.arrived()) == len(credentials)
    for request in other.arrived():
        assert "authorization" not in request.headers and "x-key" not in request.headers


def test_a_test_has_an_access_token_of_its_own(orders, new_receiver):
    ours, theirs = TokenServer().up(), TokenServer().up()
    try:
        target = new_receiver(ours.judges)
        oauth = {"oauth_client_id": CLIENT, "oauth_client_secret": SECRET}
        identity = orders.publisher(target.url, oauth_token_url=ours.token_url, **oauth)["id"]
        target.wait_messages([orders.publish(1)["id"]])
        changes = {"oauth_token_url": theirs.token_url, **oauth}
        assert try_changes(orders, identity, changes).status == 200
        target.wait_messages([orders.publish(2)["id"]])
        assert (len(ours.arrived()), len(theirs.arrived())) == (1, 1)
    finally:
        ours.down()
        theirs.down()


def test_a_test_says_that_the_filter_excludes_it(orders, receiver):
    identity = orders.publisher(receiver.url, filter={"payload": {"/paid": True}})["id"]
    path = f"/api/publishers/{identity}/test"
    assert "/paid" in orders.post(path).json()["data"]["test_exclusion"]
    assert "test_exclusion" not in orders.post(path, {"payload": {"paid": True}}).json()["data"]
    assert "test_exclusion" not in try_changes(orders, identity, {"filter": None}).json()["data"]
    done = run_at(orders, "publisher", "test", str(identity))
    assert done.returncode == 0 and "the filter excludes it" in done.stderr
