"""The senders' own libraries judge webhooks that have waited an hour. No sender is contacted."""

import json
import os
import subprocess
import time
import urllib.request

import pytest

from node import ROOT, free_port, wait_until
from senders import SECRET
from steps.inbox import before_an_outage, send
from steps.publishers import patch
from vendors import JUDGED, URL, VENDORS, open_inbox

MODULES = os.environ.get("POSTOFFICE_SENDER_MODULES")
HOUR = 3600
pytestmark = [
    pytest.mark.own_suite,
    pytest.mark.skipif(MODULES is None, reason="needs libraries: scripts/test --release senders"),
]


@pytest.fixture(scope="module")
def judge():
    port = free_port()
    command = ["node", ROOT / "tests/blackbox/clients/vendors.cjs", str(port), SECRET, URL]
    settings = {**os.environ, "NODE_PATH": MODULES}
    with subprocess.Popen(command, env=settings, stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout.readline() == b"ready\n"
            yield f"http://127.0.0.1:{port}"
        finally:
            process.kill()


def ask(url, body, headers):
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with direct.open(urllib.request.Request(url, body, headers)) as response:
            return response.status, response.read()
    except urllib.error.HTTPError as error:
        return error.code, error.read()


def delivered_and_dead(node, publisher):
    def counts():
        state = node.publisher_state(publisher["id"])
        return state["delivered"], state["dead"]

    wait_until(lambda: any(counts()), "it is judged")
    node.wait_backlog(publisher["id"])
    return counts()


@pytest.mark.parametrize("sender", JUDGED)
def test_a_library_takes_what_the_tests_sign_unless_it_is_changed_or_old(judge, sender):
    vendor, url = VENDORS[sender], f"{judge}/{sender}"
    body, headers = vendor.event()
    assert ask(url, body, headers) == (200, b"true")
    assert ask(url, body.replace(b"made", b"lost"), headers)[0] == 401
    ages = vendor.form and sender != "zoom"
    assert ask(url, *vendor.event(age=HOUR))[0] == (401 if ages else 200)


@pytest.mark.parametrize("way", ["push", "forward"])
def test_every_library_takes_a_webhook_that_has_waited(judge, new_node, new_forward, way):
    with before_an_outage(new_node, HOUR) as node:
        for sender in JUDGED:
            vendor = open_inbox(node, sender, sender)
            assert send(node, sender, *vendor.event(age=HOUR)).status == 200
    base, options = judge, {"body_format": "original", "max_attempts": 1}
    if way == "forward":
        base = "pull://anonymous"
    made = {sender: node.publisher(f"{base}/{sender}", sender, **options) for sender in JUDGED}
    if way == "forward":
        time.sleep(7)  # Paddle allows five seconds, so the signature must wait for the poll.
        new_forward([node], judge)
    verdicts = {sender: delivered_and_dead(node, each) for sender, each in made.items()}
    assert verdicts == dict.fromkeys(JUDGED, (1, 0))


def test_zooms_handshake_is_answered_as_by_its_library(judge, node):
    zoom = open_inbox(node, "in", "zoom")
    event = zoom.event(event="endpoint.url_validation", payload={"plainToken": "qgg8_x-A"})
    assert node.post("/in/in", *event).json() == json.loads(ask(f"{judge}/zoomAnswer", *event)[1])


def test_linear_refuses_an_old_body_but_the_publishers_signature_holds(judge, node):
    linear = open_inbox(node, "in", "linear")
    for age in 0, 90:
        event = linear.event(webhookTimestamp=int(time.time() - age) * 1000)
        assert send(node, "in", *event).status == 200
    options = {"body_format": "original", "max_attempts": 1, "secret": SECRET}
    for library, verdict in ("linear", (1, 1)), ("standard", (2, 0)):
        made = node.publisher(f"{judge}/{library}", "in", **options)
        assert delivered_and_dead(node, made) == verdict


OWN_HEADERS = {
    "stripe": {"stripe-signature": "t={{/signature/timestamp}},v1={{/signature/timed_hex}}"},
    "github": {"x-hub-signature-256": "sha256={{/signature/hex}}"},
    "shopify": {
        "x-shopify-hmac-sha256": "{{/signature/base64}}",
        "x-shopify-topic": "orders/create",
        "x-shopify-api-version": "2025-01",
        "x-shopify-shop-domain": "shop.example",
        "x-shopify-webhook-id": "{{/public_id}}",
    },
}


@pytest.mark.parametrize("form", ["", "text:"])
@pytest.mark.parametrize("library", OWN_HEADERS)
def test_a_library_takes_our_own_signature_also_during_a_rotation(judge, node, library, form):
    node.topic()
    made = node.publisher(f"{judge}/{library}", secret=form + SECRET, dead_statuses=[401],
                          header_templates=OWN_HEADERS[library])
    # The library keeps its secret, which is the present one, the old one, and the new one in turn.
    for round_number, secret in enumerate([SECRET, "text:other", form + SECRET], 1):
        if round_number > 1:
            assert patch(node, made["id"], {"secret": secret}).status == 200
        node.publish_many([{"é": number, "total": 9.9} for number in range(8)])
        assert delivered_and_dead(node, made) == (8 * round_number, 0)
