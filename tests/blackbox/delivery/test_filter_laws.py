"""Generated filters select what a naive model of docs/ordering.md selects."""

import json
import operator
import re
from decimal import Decimal
from pathlib import Path

import pytest

from manual import blocks
from node import wait_until
from puller import metric
from released_data import VERSIONS
from steps.upgrade import FOLDER, needs_released, wait_level

pytestmark = pytest.mark.sanitize

MISSING = object()
RANGES = {"gt": operator.gt, "gte": operator.ge, "lt": operator.lt, "lte": operator.le}
PARTS = {"prefix": str.startswith, "suffix": str.endswith, "contains": operator.contains}
TEXTS = ["", "a", "ab", "bab", "A", 'é"\n', "aé", "3", "3.0", "-1e1", " 3", "03", "1e-7"]
NUMBERS = [0, -0.0, 3, 3.0, 3.5, 30, -10, -9.5, 1e-7, 2**64, 2**64 + 1, 1e30]
SCALARS = [*TEXTS, *NUMBERS, True, False, None]

# ---- The model ----


def number_of(value):
    text = value if isinstance(value, str) else repr(value)
    return Decimal(text) if re.fullmatch(r"-?(0|[1-9]\d*)(\.\d+)?(e[-+]?\d+)?", text) else None


def at(value, pointer):
    for part in pointer.split("/")[1:]:
        if isinstance(value, list):
            value = {str(index): each for index, each in enumerate(value)}
        value = value.get(part, MISSING) if isinstance(value, dict) else MISSING
    return value


def member_holds(name, operand, value):
    if name in PARTS:
        return isinstance(value, str) and PARTS[name](value, operand)
    if name in RANGES:
        return number_of(value) is not None and RANGES[name](number_of(value), number_of(operand))
    if name == "exists":
        return operand == (value is not MISSING)
    if name == "not":
        return not holds(operand, value)
    if name == "and":
        return all(holds(each, value) for each in operand)
    if name == "any":
        return isinstance(value, list) and any(holds(operand, each) for each in value)
    return holds(operand, at(value, name))


def holds(condition, value):
    if isinstance(condition, list):
        return any(holds(each, value) for each in condition)
    if isinstance(condition, dict):
        return all(member_holds(name, operand, value) for name, operand in condition.items())
    return isinstance(condition, bool) == isinstance(value, bool) and condition == value


def selects(wanted, attributes, payload):
    by_name, by_pointer = (wanted.get(part, {}).items() for part in ("attributes", "payload"))
    return (
        all(holds(each, attributes.get(name, MISSING)) for name, each in by_name)
        and all(holds(each, at(payload, pointer)) for pointer, each in by_pointer)
        and ("or" not in wanted or any(selects(each, attributes, payload) for each in wanted["or"]))
    )


# ---- Generated input ----


def random_value(seed, depth):
    kind = seed.choice(["scalar", "list", "object"]) if depth else "scalar"
    if kind == "list":
        return [random_value(seed, depth - 1) for _ in range(seed.randrange(4))]
    if kind == "object":
        return {name: random_value(seed, depth - 1) for name in "ab" if seed.random() < 0.8}
    return seed.choice(SCALARS)


def random_condition(seed, in_payload, depth, parent=None):
    def inner(name):
        return random_condition(seed, in_payload, depth - 1, name)

    def operand(name):
        if name in PARTS or name in RANGES:
            return seed.choice(TEXTS if name in PARTS else NUMBERS)
        if name == "exists":
            return seed.random() < 0.5
        return [inner(name), inner(name)] if name == "and" else inner(name)

    if seed.random() < 0.25:
        return seed.choice(SCALARS if in_payload else TEXTS)
    if depth and parent != "list" and seed.random() < 0.2:
        return [inner("list"), inner("list")]
    names = [*PARTS, *RANGES, "exists"]
    if depth:
        names += ["and"] + ["not"] * 3 * (parent not in ("list", "not"))
        names += ["any", "any", "any", "any", "/a", "/b", "/0"] * in_payload
    return {name: operand(name) for name in seed.sample(names, seed.choice([1, 1, 1, 2]))}


def random_filter(seed, parts=("attributes", "payload", "payload", "payload", "or")):
    made = {}
    for part in seed.sample(parts, seed.choice([1, 1, 2])):
        if part == "or":
            made[part] = [random_filter(seed, parts[:-1]) for _ in range(2)]
            continue
        names = ["", "/a", "/a", "/b", "/a/b", "/a/0"] if part == "payload" else "ab"
        condition = random_condition(seed, part == "payload", 3)
        made.setdefault(part, {})[seed.choice(names)] = condition
    return made


def publish_random(node, seed):
    """Returns the attributes and the payload of each id."""
    messages = {}
    node.topic()
    for _ in range(80):
        attributes = {name: seed.choice(TEXTS) for name in "ab" if seed.random() < 0.8}
        payload = {name: random_value(seed, 2) for name in "ab"}
        messages[node.publish(payload, attributes=attributes)["id"]] = attributes, payload
    return messages


def selected(wanted, messages):
    return [identity for identity, message in messages.items() if selects(wanted, *message)]


def dry_run(node, wanted):
    body = {"action": "discard", "dry_run": True, "filter": wanted}
    return node.post("/api/publishers/1/replay", body)


# ---- Laws ----


def test_deliveries_and_replays_select_what_the_model_does(node, receiver, seed):
    wait_level(node)
    messages, telling = publish_random(node, seed), []
    node.publisher(receiver.url, active=False)
    for wanted in (random_filter(seed) for _ in range(600)):
        answer = dry_run(node, wanted)
        if answer.status == 400 and re.search(b"at most|more than", answer.body):
            continue
        count = len(selected(wanted, messages))
        assert answer.status == 200 and answer.json()["data"]["matched"] == count, (wanted, answer)
        telling += [wanted] * (0 < count < len(messages))
    assert len(telling) > 200
    for number, wanted in enumerate(telling[:20]):
        node.wait_backlog(node.publisher(f"{receiver.url}/{number}", filter=wanted)["id"])
        arrived = [each.message_id for each in receiver.arrived() if each.path == f"/hook/{number}"]
        assert sorted(arrived) == selected(wanted, messages), wanted


@pytest.mark.parametrize("flags", [[], ["--compress"]], ids=["plain", "compressed"])
def test_publishers_that_share_large_payloads_each_get_their_own(new_node, receiver, seed, flags):
    node = new_node(*flags)
    wait_level(node)
    topic = node.topic()["name"]
    filters, messages = {}, {}
    while len(filters) < 24:
        wanted = random_filter(seed)
        answer = node.post("/api/publishers", {
            "topic": topic, "filter": wanted,
            "target": f"{receiver.url}/{len(filters) + 1}", "active": len(filters) % 2 == 0,
            "ordering": seed.choice(["none", "key"]),
        }, quiet=True)  # fmt: skip
        if answer.status == 201:
            filters[answer.json()["data"]["id"]] = wanted
    for _ in range(40):
        attributes = {name: seed.choice(TEXTS) for name in "ab" if seed.random() < 0.8}
        members = [(name, random_value(seed, 2)) for name in "ab"]
        members += [(name, "x" * seed.choice([1, 300, 4000, 40_000])) for name in "yz"]
        payload = dict(seed.sample(members, len(members)))
        body = dict(topic=topic, payload=payload, attributes=attributes, key=seed.choice("kl"))
        messages[node.post("/api/messages", body).json()["id"]] = attributes, payload
    if flags:
        wait_until(lambda: metric(node, "compression_saved_bytes"), "it has compressed some")
    for number in filters:
        assert node.post(f"/api/publishers/{number}/resume").status == 200
    for number, wanted in filters.items():
        node.wait_backlog(number)
        arrived = [each for each in receiver.arrived() if each.path == f"/hook/{number}"]
        assert sorted(each.message_id for each in arrived) == selected(wanted, messages), wanted
        assert all(json.loads(each.body) == messages[each.message_id][1] for each in arrived)


@needs_released
def test_a_filter_of_the_last_release_keeps_its_result(new_node, seed):
    node = new_node(start=False)
    today, node.binary = node.binary, Path(FOLDER) / VERSIONS[-1] / "postoffice"
    publish_random(node.start(), seed)
    node.publisher("http://127.0.0.1:9/", active=False)
    filters = [random_filter(seed) for _ in range(2000)]
    answers = [dry_run(node, each) for each in filters]
    assert node.stop() == 0 and sum(each.status == 200 for each in answers) > 200
    node.binary = today
    node.start()
    for wanted, old in zip(filters, answers):
        if old.status == 200:
            assert dry_run(node, wanted).json()["data"]["matched"] == old.json()["data"]["matched"]


def test_the_example_of_the_manual_selects_for_a_replay(node, receiver):
    wait_level(node)
    node.topic()
    node.publisher(receiver.url)
    apart = [{"sku": "book-1", "count": 1}, {"sku": "pen", "count": 11}]
    together = [*apart, {"sku": "book-2", "count": 11}]
    node.publish_many([{"total": 499.99}, {"total": 500}, {"lines": apart}, {"lines": together}])
    node.wait_backlog(1)
    [example] = blocks("docs/ordering.md", "json")
    assert node.post("/api/publishers/1/replay", {"filter": json.loads(example)}).status == 202
    wait_until(lambda: node.get("/api/replays/1").json()["data"]["state"] == "done", "it is done")
    assert receiver.counts() == {1: 1, 2: 2, 3: 1, 4: 2}
