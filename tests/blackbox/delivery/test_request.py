"""GET /api/messages/{id}/request tells what the target would get; attempts keep what it got."""

import base64
import json

import pytest

from node import run_program, wait_next_millisecond, wait_until
from receiver import fail_first
from steps.api import assert_problem

# What differs from one moment to the next.
MOMENT = {"webhook-timestamp", "webhook-signature"}


def told(node, message, publisher, **options):
    answer = node.get(
        f"/api/messages/{message}/request?publisher={publisher}", **options
    )
    assert answer.status == 200, answer
    return answer.json()["data"]


def attempts_when_delivered(node, message):
    wait_until(lambda: node.message(message)["state"] == "delivered", "it is delivered")
    return node.message(message)["deliveries"][0]["history"]


def same(request, arrived):
    sent = {name.lower(): value for name, value in arrived.headers.items()}
    shown = {name.lower(): value for name, value in request["headers"].items()}
    assert set(shown) == set(sent)
    assert request["method"] == "POST"
    assert request["body"].encode() == arrived.body
    for name in set(sent) - MOMENT - {"authorization"}:
        own = name == "x-a" or sent[name] == "x"
        assert shown[name] == ("***" if own else sent[name]), name
    return sent, shown


@pytest.mark.parametrize(
    "options",
    [
        {},
        {"body_format": "cloudevents", "bearer_token": "s3cret"},
        {"body_format": "envelope", "basic_auth": "me:s3cret"},
        {"body_format": "payload_with_attributes", "headers": {"Accept": "x", "X-A": ""}},
        {"headers": {"Authorization": "Key s3cret"}},
    ],
)
def test_is_what_is_sent(node, new_receiver, options):
    """Before the first attempt, and before one that follows a failure."""
    receiver = new_receiver(fail_first(1))
    node.topic()
    publisher = node.publisher(
        receiver.url + "/é?a=b", active=False, seconds_retry=600, retry_max_seconds=600,
        secret="whsec_" + base64.b64encode(b"k" * 24).decode(), **options,
    )["id"]
    message = node.publish({"ö": [1.50, "\n"]}, attributes={"kind": "ä"})["id"]
    first = told(node, message, publisher)
    assert told(node, message, publisher)["url"] == node.publisher_state(publisher)["target"]
    assert "s3cret" not in json.dumps(first)
    node.post(f"/api/publishers/{publisher}/resume")
    sent, shown = same(first, receiver.wait_requests(1)[0])
    if "authorization" in sent:
        assert shown["authorization"] == sent["authorization"].split()[0] + " ***"
    wait_until(
        lambda: node.message(message)["deliveries"][0]["state"] == "retrying",
        "the first attempt has failed",
    )
    second = told(node, message, publisher)
    assert second["headers"]["postoffice-attempt"] == "2"
    wait_next_millisecond()
    node.post(f"/api/publishers/{publisher}/resume")  # It ends the wait.
    same(second, receiver.wait_requests(2)[1])
    history = attempts_when_delivered(node, message)
    assert len(receiver.arrived()) == len(history) == 2
    for attempt, arrived in zip(history, receiver.arrived()):
        sent, shown = same({**second, "headers": attempt["headers"]}, arrived)
        assert all(shown[name] == sent[name] for name in MOMENT)
    assert "s3cret" not in json.dumps(history)


def test_which_attempts_keep_headers_and_who_sees_them(node, new_receiver):
    receiver = new_receiver(fail_first(1))
    node.topic()
    names = {f"x-{i}-{'n' * 100}": "s3cret" for i in range(32)}
    secret = "whsec_" + base64.b64encode(b"k" * 24).decode()
    publisher = node.publisher(receiver.url, seconds_retry=1, secret=secret, headers=names)
    retried = node.publish(1)["id"]
    failed = attempts_when_delivered(node, retried)[0]["headers"]
    assert 0 < len(set(failed) & set(names)) < len(names)
    assert sum(len(name + value) for name, value in failed.items()) <= 2048

    done = run_program("message", "show", retried, "--headers", f"--url={node.url}")
    assert "attempt 1 was sent with\n  host: 127." in done.stdout, done
    assert "\n  postoffice-attempt: 2\n" in done.stdout, done
    tested = node.post(f"/api/publishers/{publisher['id']}/test").json()["data"]["test"]
    assert tested["headers"]["postoffice-test"] == "true"

    node.topic("other")
    node.publisher(new_receiver(fail_first(0)).url, "other")
    node.publisher("http://127.0.0.1:1/", "other")
    other = node.publish(1, topic="other")["id"]
    wait_until(
        lambda: all(d["history"] for d in node.message(other)["deliveries"]),
        "one is delivered at once, one finds no server",
    )
    assert [d["history"][0]["headers"] for d in node.message(other)["deliveries"]] == [None] * 2

    node.kill()
    node.start()
    assert attempts_when_delivered(node, retried)[0]["headers"] == failed
    node.token = node.post("/api/tokens", {"name": "a", "role": "admin"}).json()["data"]["token"]
    node.token = node.post("/api/tokens", {"name": "r", "role": "read"}).json()["data"]["token"]
    seen = attempts_when_delivered(node, retried)[0]["headers"]
    assert seen == {**failed, "webhook-signature": "***"} != failed


def test_who_may_and_what_is_there(node, receiver):
    node.topic()
    node.topic("other")
    publisher = node.publisher(receiver.url, active=False)["id"]
    stranger = node.publisher(receiver.url, "other")["id"]
    message = node.publish(1)["id"]
    path = f"/api/messages/{message}/request"
    assert_problem(node.get(path), 400)
    assert_problem(node.get(f"{path}?publisher={stranger}"), 404)
    assert_problem(node.get(f"{path}?publisher=99"), 404)
    assert_problem(node.get(f"/api/messages/99/request?publisher={publisher}"), 404)
    done = run_program(
        "message", "request", message, f"--publisher={publisher}", f"--url={node.url}"
    )
    assert done.stdout.startswith(f"POST {receiver.url}\nhost: "), done
    assert done.stdout.endswith("\n\n1\n"), done
    admin = node.post("/api/tokens", {"name": "root", "role": "admin"})
    node.token = admin.json()["data"]["token"]
    reader = node.post("/api/tokens", {"name": "r", "role": "read"}).json()["data"]
    headers = {"authorization": f"Bearer {reader['token']}"}
    assert_problem(node.get(f"{path}?publisher={publisher}", headers=headers), 403)
