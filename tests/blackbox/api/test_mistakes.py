"""A misspelt field, or an option that can never work, is refused and changes nothing."""

import json
import random

import pytest

from node import run_program
from steps.inbox import inbox

TARGET = "http://127.0.0.1:9/"
MESSAGE = {"payload": [1], "attributes": {}, "key": "a", "schedule_at": "2099-01-01T00:00:00Z"}
MESSAGE_ROUTES = ["messages", "bulk_messages", "schedule_messages"]
FUTILE = [
    {"filter": {"attributes": {"type": "order.*"}}},
    {"filter": {"payload": {"/lines/*/sku": "a"}}},
    {"filter": {"attributes": {"X-Event": "push"}}},
    {"body_template": '{"total": "{{/total}}"}'},
    {"path_template": "/{{/attributes/X-Event}}"},
    {"headers": {"x-id": "{{/key}}"}},
    {"ordering": "key"},
]


def misspell(dice, name):
    """Doubles a letter, drops one, or swaps two."""
    at = dice.randrange(len(name) - 1)
    start, one, two, end = name[:at], name[at], name[at + 1], name[at + 2:]
    choices = [start + one + one + two + end, start + two + end, start + two + one + end]
    return dice.choice([each for each in choices if each != name])


@pytest.mark.parametrize("route", ["topics", "publishers", *MESSAGE_ROUTES])
def test_a_misspelt_field_is_refused_with_its_likely_name(shared, name, route):
    dice = random.Random(route)
    shared.topic(name)
    body = {
        "topics": {"name": f"{name}-2", "retention_seconds": 60, "when_full": "refuse"},
        "publishers": {"topic": name, "target": TARGET, "filter": {}, "ordering": "strict"},
    }.get(route, {"topic": name, **MESSAGE})
    for meant in [*body] * 5:
        wrong = misspell(dice, meant)
        sent = {wrong if field == meant else field: value for field, value in body.items()}
        answer = shared.post(f"/api/{route}", sent)
        assert answer.status == 400 and f'"{meant}" was meant' in answer.errors[wrong][0], sent
    topic = shared.get(f"/api/topics/{name}").json()["data"]
    assert (topic["messages"], topic["scheduled"], topic["publishers"]) == (0, 0, 0)
    assert shared.post(f"/api/{route}", body).status == 201


@pytest.mark.parametrize("route", MESSAGE_ROUTES)
def test_a_message_with_any_unknown_field_is_refused(shared, name, route, seed):
    shared.topic(name)
    made_up = ["".join(seed.sample("abcdefghijklmnopqrstuvwxyz_", 6)) for _ in range(10)]
    for field in ["delay_seconds", "send_at", "ordering_key", "id", "topic_id", *made_up]:
        answer = shared.post(f"/api/{route}", {field: 1, "topic": name, **MESSAGE})
        assert answer.status == 400 and [*answer.errors] == [field], answer
    topic = shared.get(f"/api/topics/{name}").json()["data"]
    assert (topic["messages"], topic["scheduled"]) == (0, 0)


def apply(node, path, file, *flags):
    path.write_text(json.dumps(file))
    return run_program("apply", path, f"--url={node.url}", *flags)


@pytest.mark.parametrize("option", FUTILE, ids=json.dumps)
def test_an_option_that_can_never_work_is_refused_by_every_interface(node, tmp_path, option):
    inbox(node, "in", "token")
    entry = {"topic": "in", "target": TARGET}
    answer = node.post("/api/publishers", {**entry, **option})
    assert (answer.status, [*answer.errors]) == (400, [*option])
    for exists in (False, True):
        if exists:
            before = node.publisher(TARGET, "in", active=False)
            assert node.request("PATCH", "/api/publishers/1", option).status == 400
        for flags in (["--dry-run"], []):
            done = apply(node, tmp_path / "file", {"publishers": [{**entry, **option}]}, *flags)
            assert done.returncode == 1 and next(iter(option)) in done.stderr, done
    assert all(node.publisher_state(1)[field] == before[field] for field in option)


def test_a_value_that_a_publisher_already_has_is_accepted(node, tmp_path):
    """The topic gets its inbox later, which makes these options futile."""
    options = {"ordering": "key", "filter": {"attributes": {"X-Event": "push"}}}
    node.topic("in")
    node.publisher(TARGET, "in", active=False, **options)
    assert node.request("PATCH", "/api/topics/in", {"inbox": "token"}).status == 200
    assert node.request("PATCH", "/api/publishers/1", {**options, "max_attempts": 5}).status == 200
    file = {"publishers": [{"topic": "in", "target": TARGET, **options}]}
    assert apply(node, tmp_path / "file", file).returncode == 0


def test_a_file_may_add_an_inbox_key_and_its_order_together(node, tmp_path):
    inbox(node, "in", "token")
    node.publisher(TARGET, "in", active=False)
    file = {
        "topics": [{"name": "in", "inbox": "token", "inbox_key": "/id"}],
        "publishers": [{"topic": "in", "target": TARGET, "ordering": "key"}],
    }
    for flags in (["--dry-run"], []):
        assert apply(node, tmp_path / "file", file, *flags).returncode == 0
    assert node.publisher_state(1)["ordering"] == "key"
