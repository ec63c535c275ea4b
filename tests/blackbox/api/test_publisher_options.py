"""Options of publishers: kept, changed, and refused by name."""

import base64
import threading

import pytest

from steps.api import assert_problem
from steps.publishers import TARGET, create, patch

OPTIONS = {
    "seconds_timeout": 7,
    "seconds_retry": 8,
    "retry_max_seconds": 9,
    "chunk_size": 10,
    "max_in_flight": 11,
    "max_attempts": 12,
    "guarantee": "at_most_once",
    "description": "what it is for",
    "expire_after_seconds": 13,
    "rate_limit_per_second": 14,
    "ordering": "key",
    "on_poison": "block",
    "body_format": "envelope",
    "method": "PATCH",
    "filter": {"attributes": {"kind": ["a", "b"]}, "payload": {"/n": 3}},
    "headers": {"X-One": "1", "x-two": "two words"},
}
SHOWN = {**OPTIONS, "headers": {"X-One": "***", "x-two": "***"}}


def test_every_option_is_kept(node):
    node.topic()
    made = create(node, "orders", **OPTIONS)
    assert made.status == 201
    identity = made.json()["data"]["id"]
    assert {key: made.json()["data"][key] for key in OPTIONS} == SHOWN
    assert node.stop() == 0
    node.start()
    kept = node.publisher_state(identity)
    assert {key: kept[key] for key in OPTIONS} == SHOWN


@pytest.mark.parametrize(
    "field, value, pointer",
    [
        ("seconds_timeout", 0, "/seconds_timeout"),
        ("seconds_timeout", "x", "/seconds_timeout"),
        ("max_in_flight", 1025, "/max_in_flight"),
        ("guarantee", "exactly_once", "/guarantee"),
        ("ordering", ["key"], "/ordering"),
        ("on_poison", "eat", "/on_poison"),
        ("body_format", "xml", "/body_format"),
        ("rate_limit_per_second", -1, "/rate_limit_per_second"),
        ("expire_after_seconds", 0, "/expire_after_seconds"),
        ("filter", [], "/filter"),
        ("filter", {"colour": {}}, "/filter/colour"),
        ("filter", {"attributes": {"kind": 1}}, "/filter/attributes/kind"),
        ("filter", {"payload": {"a": 1}}, "/filter/payload/a"),
        ("headers", ["a"], "/headers"),
        ("headers", {"host": "x"}, "/headers/host"),
        ("headers", {"Content-Length": "1"}, "/headers/Content-Length"),
        ("headers", {"Connection": "close"}, "/headers/Connection"),
        ("headers", {"webhook-id": "1"}, "/headers/webhook-id"),
        ("headers", {"x": "a\r\nb: c"}, "/headers/x"),
        ("headers", {"x y": "z"}, "/headers/x y"),
        ("headers", {"a/b~c": 7}, "/headers/a~1b~0c"),
        ("secret", "whsec_short", "/secret"),
        ("secret", base64.b64encode(b"x" * 32).decode(), "/secret"),
        ("basic_auth", "no colon", "/basic_auth"),
        ("basic_auth", "a:b\n", "/basic_auth"),
        ("bearer_token", "a b", "/bearer_token"),
        ("target", "http://169.254.169.254/latest", "/target"),
        ("target", "http://[fe80::1]/", "/target"),
        ("target", "http://[::ffff:169.254.169.254]/", "/target"),
        ("target", "http://2852039166/", "/target"),
    ],
)
def test_wrong_options_are_named(shared, name, field, value, pointer):
    shared.topic(name)
    problem = assert_problem(create(shared, name, **{field: value}), 400)
    assert [error["pointer"] for error in problem["errors"]] == [pointer]


def test_all_errors_at_once(shared, name):
    answer = create(shared, name, target="http://169.254.1.1/", type="tcp",
                    max_attempts=0, secret="x", headers={"host": "a"})
    assert_problem(answer, 400)
    assert set(answer.errors) == {"target", "type", "max_attempts", "secret", "headers"}


def test_only_what_is_given_changes(shared, name):
    shared.topic(name)
    before = create(shared, name, **OPTIONS).json()["data"]
    answer = patch(shared, before["id"], {"max_attempts": 3, "filter": None})
    assert answer.status == 200
    after = answer.json()["data"]
    assert after["max_attempts"] == 3 and after["filter"] is None
    same = set(OPTIONS) - {"max_attempts", "filter"}
    assert {key: after[key] for key in same} == {key: SHOWN[key] for key in same}
    assert after["updated_at"] > before["updated_at"]
    assert shared.publisher_state(before["id"])["max_attempts"] == 3


@pytest.mark.parametrize(
    "body, field",
    [
        ({"topic": "other"}, "topic"),
        ({"type": "http"}, "type"),
        ({"colour": "red"}, "colour"),
        ({"target": None}, "target"),
        ({"target": "ftp://x"}, "target"),
        ({"max_attempts": 0}, "max_attempts"),
        ({"headers": {"te": "x"}}, "headers"),
        ({"active": "perhaps"}, "active"),
    ],
)
def test_wrong_changes_are_named(shared, name, body, field):
    shared.topic(name)
    identity = create(shared, name).json()["data"]["id"]
    answer = patch(shared, identity, body)
    assert_problem(answer, 400)
    assert list(answer.errors) == [field]


def test_target_can_move_but_not_onto_another(shared, name):
    shared.topic(name)
    create(shared, name, target=TARGET + "a")
    identity = create(shared, name, target=TARGET + "b").json()["data"]["id"]
    answer = patch(shared, identity, {"target": TARGET + "a"})
    assert_problem(answer, 409)
    assert answer.errors == {"target": ["has already been taken"]}
    assert patch(shared, identity, {"target": TARGET + "b"}).status == 200
    assert patch(shared, identity, {"target": TARGET + "c"}).status == 200


def test_two_kinds_of_authorization_do_not_stand_together(shared, name):
    shared.topic(name)
    identity = create(shared, name, basic_auth="a:b").json()["data"]["id"]
    answer = patch(shared, identity, {"bearer_token": "t"})
    assert_problem(answer, 400)
    assert "bearer_token" in answer.errors
    answer = patch(shared, identity, {"bearer_token": "t", "basic_auth": None})
    assert answer.status == 200


def test_changes_at_once_do_not_undo_each_other(shared, name):
    """Twenty clients change one option each of the same publisher."""
    shared.topic(name)
    identity = create(shared, name).json()["data"]["id"]
    wanted = {"seconds_timeout": 2, "seconds_retry": 3, "retry_max_seconds": 4,
              "chunk_size": 5, "max_in_flight": 6, "max_attempts": 7,
              "expire_after_seconds": 8, "rate_limit_per_second": 9,
              "ordering": "key", "on_poison": "block", "description": "d",
              "guarantee": "at_most_once", "body_format": "envelope"}
    answers = []

    def change(field):
        answers.append(patch(shared, identity, {field: wanted[field]}).status)

    threads = [threading.Thread(target=change, args=(each,)) for each in wanted]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert answers == [200] * len(wanted)
    state = shared.publisher_state(identity)
    assert {key: state[key] for key in wanted} == wanted
