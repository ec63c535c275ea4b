"""A publisher's body_template. Its grammar: tests/unit/base/test_json_template.c."""

import base64
import hmac
import json
import socket

import pytest

from node import run_program, wait_until
from puller import fetch, settle
from steps.cli import apply
from steps.targets import faults_of
from steps.upgrade import wait_level

pytestmark = pytest.mark.sanitize

TEMPLATE = '{"text": "{{/topic}}: {{/payload/who}}{{/payload/no}}", "total": "{{/payload/total}}"}'


@pytest.fixture
def orders(node):
    wait_level(node)
    node.topic()
    return node


def test_push_and_pull_get_the_filled_template_with_its_signature(orders, receiver):
    key = b"k" * 32
    secret = "whsec_" + base64.b64encode(key).decode()
    for target in (receiver.url, "pull://anonymous/hook"):
        orders.publisher(target, body_template=TEMPLATE, secret=secret)
    orders.kill()
    orders.start().publish({"who": '", "{{/id}}', "total": 10**30 + 1})
    [request] = receiver.wait_requests(1)
    assert json.loads(request.body) == {"text": 'orders: ", "{{/id}}', "total": 10**30 + 1}
    signed = f"{request.headers['webhook-id']}.{request.headers['webhook-timestamp']}."
    digest = hmac.digest(key, signed.encode() + request.body, "sha256")
    assert request.headers["webhook-signature"] == "v1," + base64.b64encode(digest).decode()
    assert fetch(orders)[0]["body"].encode() == request.body


@pytest.mark.parametrize("way", ["push", "pull"])
def test_a_result_above_the_limit_fails_its_message_alone(orders, receiver, way):
    target = receiver.url if way == "push" else "pull://anonymous/hook"
    orders.publisher(target, body_template=json.dumps(["{{/payload}}"] * 1000))
    large = [orders.publish("x" * 2000)["id"] for _ in range(8)]
    small = orders.publish(1)["id"]
    if way == "pull":
        settle(orders, fetch(orders))
    orders.wait_state(small, "delivered")
    for each in large:
        assert "more than 1 MiB" in json.dumps(orders.wait_state(each, "dead"))


@pytest.mark.parametrize("on_poison", ["dead_letter", "block"])
def test_a_result_above_the_limit_is_not_blamed_on_the_address(orders, on_poison):
    orders.publish_many(["x" * 2000, 1])
    with socket.create_server(("127.0.0.1", 0)) as silent:
        orders.publisher(f"http://127.0.0.1:{silent.getsockname()[1]}/", ordering="strict",
                         on_poison=on_poison, body_template=json.dumps(["{{/payload}}"] * 1000))
        wait_until(lambda: orders.publisher_state(1)["last_error"], "the first one fails")
        assert "address" not in json.dumps(orders.publisher_state(1)["diagnosis"])


def test_definitions_say_that_a_template_is_a_string(orders, tmp_path):
    entry = {"topic": "orders", "target": "http://127.0.0.1:9/", "body_template": {"a": "{{/id}}"}}
    said = apply(orders, tmp_path, {"publishers": [entry]}).stderr
    assert "body_template: give the template as a string" in said


def test_a_test_shows_the_body(orders, receiver):
    made = run_program("publisher", "create", "-t", "orders", "--target", receiver.url,
                       "--body-template", "\ufeff" + TEMPLATE, "--url", orders.url)
    assert made.returncode == 0, made
    shown = run_program("publisher", "test", "1", '{"total": 1.50}', "--url", orders.url).stdout
    assert receiver.requests[0].body == b'{"text": "orders: ", "total": 1.50}'
    assert receiver.requests[0].body.decode() in shown


def test_a_bad_template_or_publisher_is_refused(orders):
    for options, words in [
        ({"body_template": '{\n"é": "{{id}}"}'}, "line 2, column 7: a JSON pointer"),
        ({"body_template": '{"a": {{/id}}}'}, "line 1, column 8"),
        ({"body_template": json.dumps("x" * 16384)}, "16384"),
        ({"body_format": "envelope"}, "body_format"),
        ({"type": "postoffice"}, "type http"),
        ({"type": "pubsub", "target": "projects/shop-1/topics/orders"}, "type http"),
    ]:
        body = {"topic": "orders", "target": "http://127.0.0.1:9/api/topics/a", "active": False,
                "body_template": TEMPLATE, **options}
        assert words in faults_of(orders.post("/api/publishers", body))["body_template"]


def test_what_can_never_match_is_refused(orders, receiver):
    orders.topic("in", inbox="token")
    orders.publisher(receiver.url, body_format="envelope")
    orders.publish(1)
    every_field = [f"{{{{/{name}}}}}" for name in json.loads(receiver.wait_requests(1)[0].body)]
    upper_case = {"body_template": '"{{/attributes/X-Id}}"',
                  "filter": {"attributes": {"X-Id": "1"}}}
    for number, (topic, options, warned) in enumerate([
        ("in", {"body_template": json.dumps([*every_field, "{{}}", "{{/payload/A/b}}"])}, []),
        ("orders", {"body_template": '"{{/total}}"'}, ["/body_template"]),
        ("orders", {"body_template": '"{{/id}} {{/payload.id}}"'}, ["/body_template"]),
        ("orders", {"body_template": '"{{/topic/name}}"'}, ["/body_template"]),
        ("orders", {"headers": {"x-id": "{{/id}}"}}, ["/headers"]),
        ("orders", {"target": receiver.url + "/{{/id}}"}, ["/target"]),
        ("orders", upper_case, []),
        ("in", upper_case, ["/filter", "/body_template"]),
    ]):
        body = {"topic": topic, "target": f"{receiver.url}/{number}", "active": False, **options}
        answer = orders.post("/api/publishers", body)
        assert answer.status == (400 if warned else 201), answer
        assert [each["pointer"] for each in answer.json().get("errors", [])] == warned


@pytest.mark.release_only("the sanitizer keeps freed memory")
def test_silent_endpoints_hold_a_bounded_memory_and_no_healthy_one(orders, receiver):
    large = json.dumps(["{{/payload}}"] * 1000)
    before = orders.anonymous_kib()
    orders.topic("silent")
    with socket.create_server(("127.0.0.1", 0), backlog=1000) as silent:
        for number in range(100):
            orders.publisher(f"http://127.0.0.1:{silent.getsockname()[1]}/{number}", "silent",
                             body_template=large, seconds_timeout=600)
        orders.publish_many(["x" * 1000] * 16, "silent")
        healthy = orders.publisher(receiver.url, body_template=large)["id"]
        orders.publish_many(["x" * 1000] * 70)  # It needs its own memory back.
        orders.wait_backlog(healthy)
        assert orders.anonymous_kib() - before < 128 * 1024
