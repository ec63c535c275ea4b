"""A filter holds for replays and retries, and what it excludes keeps no message stored."""

import json
import re

import pytest

from node import run_program
from receiver import fail, ok
from steps.delivery import publish, replay, tenants


def got(receiver):
    return "".join(sorted(json.loads(request.body)["tenant"] for request in receiver.arrived()))


def change(node, publisher, **options):
    assert node.request("PATCH", f"/api/publishers/{publisher}", options).status == 200


@pytest.fixture
def publisher(node, receiver):
    """It has delivered a, and filtered b and c out."""
    node.topic()
    made = node.publisher(receiver.url, filter=tenants("a"))["id"]
    for tenant in "abc":
        publish(node, tenant)
    node.wait_backlog(made)
    return made


def test_a_replay_follows_the_present_filter(node, receiver, publisher):
    replay(node, publisher, **{"from": "2020-01-01"})
    assert got(receiver) == "aa"
    change(node, publisher, filter=tenants("b"))
    replay(node, publisher, state="delivered")
    replay(node, publisher)
    assert got(receiver) == "aab"


@pytest.mark.parametrize("options", [{}, {"ordering": "strict"}, {"batch": "array"}])
def test_a_narrowed_filter_stops_retries_and_supersedes_none(node, receiver, options):
    node.topic()
    receiver.behaviour = fail(500)
    made = node.publisher(receiver.url, seconds_retry=1, **options)["id"]
    for tenant in "baba":
        publish(node, tenant)
    node.wait_state(1, "retrying")
    node.post(f"/api/publishers/{made}/pause")
    change(node, made, filter=tenants("a"))
    receiver.behaviour = lambda request: (fail(500) if b'"b"' in request.body else ok)(request)
    node.post(f"/api/publishers/{made}/resume")
    node.wait_backlog(made)
    state = node.publisher_state(made)
    assert (state["delivered"], state["filtered"], state["dead"]) == (2, 2, 0)
    assert not re.search(rb"superseded_total\{.*\} [1-9]", node.get("/metrics").body)


def test_a_replay_sends_a_discarded_message_only_by_that_state(node, receiver):
    node.topic()
    made = node.publisher(receiver.url, active=False)["id"]
    for tenant in "abc":
        publish(node, tenant)
    assert node.post("/api/messages/2/discard").status == 200
    node.post(f"/api/publishers/{made}/resume")
    node.wait_backlog(made)
    replay(node, made)
    assert got(receiver) == "aacc"
    replay(node, made, state="discarded")
    assert got(receiver) == "aabcc"


def test_only_the_state_filtered_passes_it(node, receiver, publisher):
    change(node, publisher, filter=tenants("a", "b"))
    start = ("replay", "start", str(publisher), f"--url={node.url}", "-s", "filtered", "--dry-run")
    said = run_program(*start, "--action", "send")
    assert said.stdout.startswith("2 messages") and "excludes 1 of" in said.stderr
    said = run_program(*start, "--apply-filter")
    assert said.stdout.startswith("1 messages") and said.stderr == ""
    started = replay(node, publisher, state="filtered", apply_filter=True)
    assert started["request"]["apply_filter"] and started["outside_filter"] == 0
    assert got(receiver) == "ab"
    assert replay(node, publisher, state="filtered")["outside_filter"] == 1
    assert got(receiver) == "abc"
    wrong = {"action": "discard", "apply_filter": True}
    assert "apply_filter" in node.post(f"/api/publishers/{publisher}/replay", wrong).errors
    wrong = {"action": "discard", "force": True}
    assert "force" in node.post(f"/api/publishers/{publisher}/replay", wrong).errors


def test_a_retry_for_all_follows_each_filter(node, receiver, publisher, new_receiver):
    other = new_receiver(ok)
    node.publisher(other.url, filter=tenants("d"))
    message = publish(node, "d", schedule_at="2099-01-01")
    assert node.post(f"/api/messages/{message}/discard").status == 200
    node.wait_state(publish(node, "a"), "delivered")
    assert node.post(f"/api/messages/{message}/retry").status == 200
    other.wait_messages([message])
    node.wait_backlog(publisher)
    assert got(receiver) == "aa"


@pytest.mark.parametrize("hold", ["paused", "down", "parked"])
def test_what_is_excluded_fills_no_topic(node, receiver, hold):
    node.topic(max_backlog_bytes=200_000)
    options = {"active": hold != "paused", "ordering": "key" if hold == "parked" else "strict"}
    held = node.publisher(receiver.url, filter={"payload": {"/tenant": "a"}}, **options)["id"]
    receiver.behaviour = fail(422)
    if hold == "down":
        receiver.down()
    wanted = []
    for _ in range(5):
        wanted.append(publish(node, "a", key="k"))
        for _ in range(10):
            publish(node, "b", 10_000, key="k")
    receiver.behaviour = ok
    if hold == "down":
        receiver.up()
    assert node.post(f"/api/publishers/{held}/resume").status == 200
    node.wait_backlog(held)
    state = node.publisher_state(held)
    assert (state["delivered"], state["filtered"], state["discarded"]) == (5, 50, 0)
    assert list(receiver.counts()) == wanted


def test_it_is_filtered_only_when_retention_removes_it(node, receiver):
    node.topic(retention_seconds=1)
    held = node.publisher(receiver.url, filter=tenants("a"), active=False)["id"]
    for tenant in "abab":
        publish(node, tenant)
    node.wait_backlog(held, 2)
    assert len(node.messages()) == 2
    assert node.request("PATCH", "/api/topics/orders", {"retention_seconds": 3600}).status == 200
    publish(node, "b")
    node.kill()
    node.start()
    change(node, held, filter=tenants("a", "b"), active=True)
    node.wait_backlog(held)
    assert got(receiver) == "aab" and node.publisher_state(held)["filtered"] == 2
