"""A message shows the type of its event, wherever its sender puts it."""

import json
import re
from urllib.parse import urlencode

import pytest

from node import ROOT
from steps.api import on_terminal
from steps.cli import good, run_at
from steps.inbox import SECRET, change, inbox, post, send
from terminal import Terminal, plain
from vendors import NAMED, open_inbox

# Parts of each sender's own example: the type, the body's fields and the headers.
EXAMPLES = {
    "github": ("pull_request", {"action": "opened"}, {"x-github-event": "pull_request"}),
    "stripe": ("invoice.paid", {"data": {"object": {"type": "card"}}, "type": "invoice.paid"}, {}),
    "shopify": ("orders/paid", {}, {}),
    "slack": ("app_mention", {"type": "event_callback", "event": {"type": "app_mention"}}, {}),
    "standard": ("contact.created", {"type": "contact.created"}, {}),
    "bitbucket": ("repo:push", {}, {}),
    "calendly": ("invitee.created", {"event": "invitee.created"}, {}),
    "docusign": ("envelope-completed", {"event": "envelope-completed"}, {}),
    "grafana": ("firing", {"alerts": [{"status": "resolved"}], "status": "firing"}, {}),
    "intercom": (
        "conversation.user.created",
        {"type": "notification_event", "topic": "conversation.user.created"},
        {},
    ),
    "jira": ("jira:issue_updated", {"webhookEvent": "jira:issue_updated"}, {}),
    "lemonsqueezy": ("order_created", {}, {}),
    "meta": ("messages", {"entry": [{"changes": [{"value": {}, "field": "messages"}]}]}, {}),
    "notion": ("page.created", {"entity": {"type": "page"}, "type": "page.created"}, {}),
    "paddle": ("transaction.completed", {"event_type": "transaction.completed"}, {}),
    "pagerduty": ("incident.resolved", {"event": {"event_type": "incident.resolved"}}, {}),
    "razorpay": ("payment.captured", {"event": "payment.captured"}, {}),
    "sentry": ("issue", {"action": "created"}, {}),
    "square": ("customer.created", {"type": "customer.created"}, {}),
    "twitch": ("channel.follow", {}, {"twitch-eventsub-subscription-type": "channel.follow"}),
    "typeform": ("form_response", {"event_type": "form_response"}, {}),
    "vercel": ("deployment.created", {"type": "deployment.created"}, {}),
    "woocommerce": ("order.created", {}, {"x-wc-webhook-topic": "order.created"}),
    "zendesk": ("zen:event-type:user.created", {"type": "zen:event-type:user.created"}, {}),
    "zoom": ("meeting.started", {"event": "meeting.started"}, {}),
}


def webhook(sender):
    """Returns the type, the body and the headers."""
    vendor = NAMED[sender]
    if sender == "hubspot":
        body = b'[{"eventId":1,"subscriptionType":"contact.creation"}]'
        headers = vendor.event()[1]
        headers[vendor.header] = vendor.signature(body, headers[vendor.clock], "")
        return "contact.creation", body, headers
    wanted, fields, more = EXAMPLES[sender]
    body, headers = vendor.event(**fields)
    return wanted, body, {**headers, **more}


def like(message):
    """Returns the search that the web admin links a type to."""
    place = message["event_type_from"]
    name = f"field.{place}" if place[0] == "/" else f"attr.{place}"
    return urlencode({"topic": message["topic"], name: message["event_type"]})


@pytest.mark.sanitize
def test_every_named_sender_has_a_type_that_a_search_finds(node):
    for sender in NAMED:
        open_inbox(node, sender, sender)
        wanted, body, headers = webhook(sender)
        assert send(node, sender, body, headers).status // 100 == 2, sender
        [listed] = node.messages(f"topic={sender}")
        assert listed["event_type"] == node.message(listed["id"])["event_type"] == wanted, sender
        assert [each["id"] for each in node.messages(like(listed))] == [listed["id"]], sender
    for wanted in {each["event_type"] for each in node.messages()}:
        found = node.messages(urlencode({"event_type": wanted}))
        assert found == [each for each in node.messages() if each["event_type"] == wanted]
    assert good(run_at(node, "search", "--event-type=invoice.paid")).count("invoice.paid") > 0
    assert node.get("/api/messages?event_type=").status == 400


def test_a_webhook_gets_no_type_by_the_rule_of_a_later_inbox(node):
    inbox(node, "hooks", "github")
    post(node, "hooks", b'{"type":"User"}', headers={"x-github-event": "push"})
    change(node, "hooks", inbox="stripe", inbox_secret=SECRET)
    post(node, "hooks", b'{"id":"2","type":"invoice.paid"}', kind="stripe")
    assert [each["event_type"] for each in node.messages()] == ["invoice.paid", None]


def test_a_type_attribute_is_the_type_in_any_topic(node):
    node.topic()
    for attributes, wanted in [
        ({"type": "order.paid", "ce-type": "other"}, "order.paid"),
        ({"ce-type": "order.made"}, "order.made"),
        ({"kind": "order.made"}, None),
    ]:
        message = node.publish({"type": "in the payload"}, attributes=attributes)
        assert node.message(message["id"])["event_type"] == wanted


@pytest.mark.sanitize
def test_only_a_short_string_is_a_type(node):
    inbox(node, "pay", "stripe")
    others = [7, None, True, "", ["a"], {"a": "b"}, "x" * 100_000]
    bodies = [json.dumps({"id": i, "type": each}).encode() for i, each in enumerate(others)]
    for body in *bodies, b'["type"]', b'{"type":"cut', b"type=a", b"\xff\xfe":
        assert post(node, "pay", body, kind="stripe").status == 200
    assert [each["event_type"] for each in node.messages()] == [None] * (len(bodies) + 4)


def test_search_and_tail_end_with_the_type_as_text(node):
    inbox(node, "pay", "stripe")
    post(node, "pay", b'{"id":"1","type":"paid\\u001b[2J\\n"}', kind="stripe")
    for arguments in ["search"], ["tail", "--count=1"]:
        title, row = good(run_at(node, *arguments)).splitlines()
        assert title.endswith("  TYPE") and row.split()[-1].startswith("paid") and "\x1b" not in row


@pytest.mark.parametrize("columns", [80, 120])
def test_tail_brings_back_the_column_that_was_empty_at_first(node, columns):
    node.topic()
    node.publish("x" * 200)
    tail = Terminal("tail", "--count=2", f"--url={node.url}", columns=columns)
    tail.wait_for(lambda text: "xxx" in text, "first message")
    node.publish("y" * 200, attributes={"type": "order.paid"})
    assert tail.end() == 0
    *_, titles, row = plain(tail.text()).splitlines()
    assert row.index("order.paid") == titles.index("TYPE") and len(row) <= columns


def test_a_narrow_terminal_keeps_the_payload_rather_than_the_type(node):
    node.topic()
    node.publisher("http://127.0.0.1:1/", active=False)
    node.publish("x" * 200, attributes={"type": "customer.subscription.trial_will_end"})
    assert '"xxx' in on_terminal(node, "search", columns=50)


def test_the_manuals_filters_look_at_every_event_of_a_webhook(shared, name):
    def hubspot(*types):
        return [{"subscriptionType": each} for each in types]

    def meta(*entries):
        return {"entry": [{"changes": [{"field": one} for one in each]} for each in entries]}

    wanted = "contact.creation"
    webhooks = [
        [hubspot("deal.deletion"), hubspot(wanted), hubspot("deal.deletion", wanted)],
        [meta(["calls"]), meta(["calls", "messages"]), meta(["calls"], ["messages"])],
    ]
    section = (ROOT / "docs/senders.md").read_text().split("## Event types")[1].split("\n## ")[0]
    filters = re.findall(r"```json\n(.*)\n```", section)
    for number, (text, bodies) in enumerate(zip(filters, webhooks, strict=True)):
        topic = shared.topic(f"{name}-{number}")["name"]
        shared.publish_many(bodies, topic)
        body = {"topic": topic, "target": "http://127.0.0.1:9/", "filter": json.loads(text)}
        preview = shared.post("/api/publishers/preview", body).json()["data"]
        assert (preview["examined"], preview["matched"]) == (3, 2)
