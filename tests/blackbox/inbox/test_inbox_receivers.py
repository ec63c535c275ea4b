"""Unchanged receivers behind an inbox: signatures are made anew, but not for everybody."""

import hmac
import os
import subprocess

import pytest

from link_line import link
from node import ROOT, free_port, wait_until
from receiver import Reply
from senders import SECRET, event, renamed, signed
from steps.access import limited, new_token, patch
from steps.clustering import library
from steps.delivery import verify
from steps.inbox import OTHER, before_an_outage, change, inbox, post, send

MODULES = os.environ.get("POSTOFFICE_NODE_MODULES")
OUTAGE_SECONDS = 600
needs_faketime = pytest.mark.skipif(library() is None, reason="libfaketime is missing")


@pytest.fixture
def makers():
    if MODULES is None:
        pytest.skip("POSTOFFICE_NODE_MODULES names no libraries of senders")
    port = free_port()
    command = ["node", ROOT / "tests/blackbox/clients/makers.cjs", str(port), SECRET]
    settings = {**os.environ, "NODE_PATH": MODULES}
    with subprocess.Popen(command, env=settings, stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout.readline() == b"ready\n"
            yield f"http://127.0.0.1:{port}"
        finally:
            process.kill()


@needs_faketime
@pytest.mark.release_only
def test_the_makers_libraries_take_old_and_new_events(new_node, makers):
    kinds = {each: each for each in ("github", "stripe", "slack", "standard")}
    kinds["svix"] = "standard"

    def post_all(identity, age):
        for name, kind in kinds.items():
            body = event(identity, text="é")
            headers = signed(kind, body, identity, age=age)
            headers |= {"content-type": "application/json", "x-github-event": "push"}
            headers = renamed(headers, "webhook-", "svix-") if name == "svix" else headers
            assert send(node, name, body, headers).status == 200

    with before_an_outage(new_node, OUTAGE_SECONDS) as node:
        for name, kind in kinds.items():
            inbox(node, name, kind)
        post_all("old", OUTAGE_SECONDS)
    post_all("new", 0)
    for name in kinds:
        node.publish({"id": "not through the inbox"}, name)
        made = node.publisher(f"{makers}/{name}", name, body_format="original", max_attempts=1)
        node.wait_backlog(made["id"])
        state = node.publisher_state(made["id"])
        assert (state["delivered"], state["dead"]) == (2, 1), state


@needs_faketime
@pytest.mark.release_only
def test_webhooks_that_are_refused_for_their_age_hold_no_new_one_back(new_node, new_receiver):
    receiver = new_receiver(lambda request: Reply(200 if request.body == b"new" else 401))
    with before_an_outage(new_node, OUTAGE_SECONDS) as node:
        inbox(node, "in")
        for number in range(150):
            assert post(node, "in", b"old", str(number)).status == 200
    assert post(node, "in", b"new", "new").status == 200
    made = node.publisher(receiver.url, "in", body_format="original", seconds_retry=3600)["id"]
    wait_until(lambda: node.publisher_state(made)["delivered"] == 1, "the new one arrives")
    assert node.publisher_state(made)["backlog"] == 150


def test_only_an_aged_signature_is_renewed_by_each_secret_that_holds(shared, name, receiver):
    inbox(shared, name, "stripe")
    assert change(shared, name, inbox_secret=OTHER).status == 200
    made = shared.publisher(receiver.url, name, body_format="original", ordering="strict")["id"]
    sent = [signed("stripe", b"{}", secret=OTHER, age=age) for age in (-15, 200)]
    assert [send(shared, name, b"{}", each).status for each in sent] == [200, 200]
    fresh, aged = receiver.wait_requests(2)
    assert fresh.headers.get_all("stripe-signature") == [sent[0]["Stripe-Signature"]]
    now = aged.headers["webhook-timestamp"]
    new, old = (hmac.digest(s.encode(), f"{now}.{{}}".encode(), "sha256") for s in (OTHER, SECRET))
    assert aged.headers.get_all("stripe-signature") == [f"t={now},v1={new.hex()},v1={old.hex()}"]
    shown = shared.get(f"/api/messages/{aged.message_id}/request?publisher={made}").json()["data"]
    assert shown["headers"]["stripe-signature"] == "***"


def test_a_publisher_keeps_its_own_signature_and_id(shared, name, receiver):
    inbox(shared, name, "standard")
    shared.publisher(receiver.url, name, body_format="original", secret=OTHER)
    assert post(shared, name, kind="standard", age=200).status == 200
    (request,) = receiver.wait_requests(1)
    identity = shared.message(request.message_id)["public_id"]
    now = request.headers["webhook-timestamp"]
    for header, value in signed("standard", b"{}", identity, OTHER, now=now).items():
        assert request.headers.get_all(header) == [value]


def test_nothing_is_signed_for_customers_tests_or_what_a_link_brings(node, shared, name, receiver):
    for each in (node, shared):
        inbox(each, name, "standard")
    node.token = new_token(node, "boss", "admin")
    customer = limited(node, name)
    own = node.publisher(f"{receiver.url}/own", name, body_format="original")["id"]
    customer.publisher(f"{receiver.url}/made", name, body_format="original")
    moved = customer.publisher(f"{receiver.url}/old", name, body_format="original")["id"]
    assert patch(customer, moved, target=f"{receiver.url}/moved").status == 200
    changed = node.publisher(f"{receiver.url}/changed", name, of_customer="yes")["id"]
    assert patch(customer, changed, body_format="original").status == 200
    link(shared, node.url, name, bearer_token=node.token)
    assert node.post(f"/api/publishers/{own}/test", {}).status == 200
    assert post(shared, name, b"linked", kind="standard").status == 200
    assert post(node, name, b"direct", kind="standard").status == 200
    requests = receiver.wait_requests(9)
    with_signature = [each for each in requests if "webhook-signature" in each.headers]
    by_inbox = [each for each in with_signature if verify(each, SECRET)]
    assert [(each.path, each.body) for each in by_inbox] == [("/hook/own", b"direct")]


def test_nothing_is_signed_that_the_senders_signature_did_not_cover(node, name, receiver):
    inbox(node, name, "token")
    node.token = new_token(node, "boss", "admin")
    assert send(node, f"{name}?token={node.token}", b"by token", {}).status == 200
    assert change(node, name, inbox="standard", inbox_secret=SECRET).status == 200
    for identity in ("1", "2"):
        svix = {"svix-id": "2", "svix-timestamp": "1"}
        assert post(node, name, identity=identity, kind="standard", headers=svix).status == 200
    node.publisher(receiver.url, name, body_format="original", ordering="strict")
    arrived = [each.headers for each in receiver.wait_requests(3)]
    assert ["webhook-signature" in each for each in arrived] == [False, True, True]
    assert ["svix-signature" in each for each in arrived] == [False, False, True]


@pytest.mark.parametrize("kind", ["stripe", "github"])
def test_a_signature_that_came_in_unchecked_is_not_made_valid(node, name, receiver, kind):
    forged = signed(kind, b"{}", secret=OTHER, age=200)
    inbox(node, name, "token", inbox_headers=[each.lower() for each in forged])
    node.token = new_token(node, "boss", "admin")
    assert send(node, f"{name}?token={node.token}", b"{}", forged).status == 200
    assert change(node, name, inbox=kind, inbox_secret=SECRET).status == 200
    node.publisher(receiver.url, name, body_format="original")
    (request,) = receiver.wait_requests(1)
    assert {each: request.headers[each] for each in forged} == forged
