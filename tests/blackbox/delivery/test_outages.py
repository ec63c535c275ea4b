"""What an outage stores, and outages that return, with each kind of target."""

import json
import time
from datetime import datetime

import pytest

from google import PubSub, error
from link_line import Line, link
from node import wait_until
from puller import TARGET
from receiver import Reply, fail
from steps.delivery import DEFAULTS, used_bytes


def wait_open(node, publisher=1):
    wait_until(lambda: node.publisher_state(publisher)["state"] == "circuit_open", "it opens")


def test_a_probe_keeps_its_text_only_if_it_fails_in_a_new_way(node, new_receiver):
    def probe():
        message = node.publish(1)["id"]
        return wait_until(lambda: node.message(message)["deliveries"][0]["history"], "it failed")[0]

    receiver = new_receiver(lambda request: Reply(
        401 if request.message_id == 7 else 404, body=b"page %d" % request.message_id))
    node.topic()
    node.publisher(receiver.url, **DEFAULTS)
    node.publish_many(range(5))
    wait_open(node)
    attempt = probe()
    assert attempt["status"] == 404 and not attempt["response"] and not attempt["response_headers"]
    state = node.publisher_state(1)
    errors = node.get("/api/publishers/1/errors").json()
    for shown in state["last_error"], state["diagnosis"], errors:
        assert "page " in json.dumps(shown)
    assert probe()["response"] == "page 7"


@pytest.mark.nightly
def test_a_failed_probe_stores_under_350_bytes(node, new_receiver):
    """Its rows have about 170 bytes, in pages that are half full."""

    def used_after(messages):
        total = node.publish_many(range(messages))[-1]
        for each in publishers:
            wait_until(lambda n=each: node.publisher_state(n)["retrying"] == total, "all failed")
        assert node.stop() == 0
        return used_bytes(node.start())

    receiver = new_receiver(fail(404, body=b"x" * 3000))
    node.topic()
    publishers = [node.publisher(f"{receiver.url}/{n}", **DEFAULTS)["id"] for n in range(20)]
    before = used_after(20)
    assert (used_after(200) - before) / (200 * len(publishers)) < 350


@pytest.fixture(params=["http", "pull", "pubsub", "link"])
def gated(request, new_node, receiver, new_forward):
    """Returns a function that makes a node with one publisher. Its target takes a request unless
    `refusal` returns a reply."""

    def make(refusal, **options):
        options |= {"chunk_size": 1, "retry_max_seconds": 1}
        node = new_node(f"--pubsub-endpoint={google.endpoint}", "--pubsub-project=shop")
        node.topic()
        receiver.behaviour = lambda _: refusal() or Reply()
        if request.param == "pubsub":
            google.refusal = lambda _: refusal()
            node.publisher("orders", type="pubsub", **options)
        elif request.param == "link":
            line = Line(new_node())
            line.centre.topic()
            receiver.behaviour = lambda each: refusal() or line.behaviour(each)
            link(node, f"http://127.0.0.1:{receiver.port}", "orders", seconds_retry=1, **options)
        else:
            node.publisher(TARGET if request.param == "pull" else receiver.url, **options)
        if request.param == "pull":
            new_forward([node], receiver.url)
        return node

    google = PubSub().up()
    yield make
    google.down()


def test_a_relapse_opens_the_circuit_again_and_kills_nothing(gated):
    def refusal():
        try:
            return passes.pop()
        except IndexError:
            return error(500, "INTERNAL", "down")

    passes = []
    node = gated(refusal, max_attempts=4)
    node.publish_many(range(40))
    wait_open(node)
    if node.publisher_state(1)["type"] != "postoffice":  # A link probes with heartbeats.
        wait_until(lambda: node.publisher_state(1)["retrying"] == 40, "all have failed")
    passes += [None] * 4
    wait_until(lambda: not passes and node.publisher_state(1)["delivered"], "it has come back")
    wait_open(node)
    passes += [None] * 1000
    node.wait_backlog(1)
    assert node.publisher_state(1)["delivered"] == 40


@pytest.mark.parametrize("gated", ["http", "pull", "pubsub"], indirect=True)
def test_retry_after_is_obeyed_after_a_run_of_403s(gated):
    def waits():
        at = node.publisher_state(1)["next_attempt_at"]
        return at and datetime.fromisoformat(at).timestamp() > time.time() + 300

    reply = error(403, "PERMISSION_DENIED", "quota")
    reply.headers["retry-after"] = "600"
    node = gated(lambda: reply)
    node.publish_many(range(40))
    wait_until(waits, "the publisher waits")
    assert node.publisher_state(1)["dead"] == 0
