"""A search, retry or discard selects only what it names."""

import json
import re
import urllib.parse

import pytest

from receiver import fail, ok
from steps.api import on_terminal
from steps.cli import good, run_at
from steps.monitoring import ROOMY
from steps.upgrade import wait_level


@pytest.fixture
def node(new_node):
    made = new_node(ROOMY)
    wait_level(made)
    made.topic()
    return made


def replay(node, **body):
    return node.post("/api/publishers/1/replay", body)


def test_an_empty_selector_is_refused(node):
    node.publisher("https://crm.example/", active=False)
    node.publish(1)
    for name in ("from", "to", "state", "class", "status", "key", "q", "filter"):
        for value in ("", [], {}, {"attributes": {}}):
            for action in ("send", "discard"):
                assert name in replay(node, action=action, **{name: value}).errors
        counted = replay(node, action="discard", dry_run=True, **{name: None}).json()["data"]
        assert counted["states"] == {"pending": 1}
        for command in ("publisher discard", "replay start"):
            assert f"--{name} is empty" in run_at(node, *command.split(), "1", f"--{name}=").stderr
    for verb in ("retry", "discard"):
        assert "--publisher is empty" in run_at(node, "message", verb, "1", "--publisher=").stderr
    assert "--topic is empty" in run_at(node, "message", "erase", "--key=a", "--topic=").stderr
    assert "would be discarded" in good(run_at(node, "publisher", "discard", "1", "--dry-run"))
    assert node.publisher_state(1)["backlog"] == 1


def test_a_retry_takes_discarded_deliveries_last(node, receiver):
    receiver.behaviour = fail(422)
    node.publisher("https://billing.example/", active=False)
    node.publisher(receiver.url, dead_statuses=[422])
    node.publish(1)
    node.wait_backlog(2)
    node.post("/api/messages/1/discard", {"publisher": 1})
    receiver.behaviour = ok
    for publisher, discarded in (("2", 1), ("1", 0)):
        told = on_terminal(node, "message", "retry", "1")
        assert node.publisher_state(1)["discarded"] == discarded
        assert re.findall(r"sent again to \S+ by publisher (\d)", told) == [publisher]
        node.wait_backlog(2)


def test_a_piece_of_a_payload_is_found_in_any_layout(node, seed):
    value = {"order": 4711, "note": 'a, "b": c', "city": "Köln", "lines": [{"n": 1}, [], None]}
    layouts = [{"separators": (",", ":")}, {}, {"indent": 2}]
    for layout in layouts:
        node.post("/api/messages", f'{{"topic":"orders","payload":{json.dumps(value, **layout)}}}')

    def found(text):
        return len(node.messages(f"q={urllib.parse.quote(text)}"))

    value["note"] = "@"  # A piece has its escapes either decoded or not.
    for _ in range(100):
        text = json.dumps(value, ensure_ascii=seed.random() < 0.5, **seed.choice(layouts))
        part = seed.choice(text.split("@"))
        start, end = sorted(seed.sample(range(len(part) + 1), 2))
        assert found(part[start:end].strip() or "{") == 3, part[start:end]
    assert found(r'"note" : "a, \"b\": c"') == 3
    assert [found(text) for text in (r'a,\"b', '"order": 47 11', '"order": 1')] == [0, 0, 0]


def test_a_discard_takes_its_text_as_a_search_does(node):
    node.publisher("https://crm.example/", active=False)
    payloads = ['{"id":7,"to":"a, b"}', '{"id": 7}', '{"id" : 70}']
    for payload in payloads:
        node.post("/api/messages", f'{{"topic":"orders","payload":{payload}}}')
    for text, count in {'"id": 7': 3, '"id":7': 3, "7 }": 1, "a, b": 1, "a,b": 0, "7 0": 0}.items():
        counted = replay(node, action="discard", q=text, dry_run=True).json()["data"]
        assert counted["matched"] == count, text
