"""A message has one public id: from publishing, from a repetition, at targets and behind links."""

import json
from pathlib import Path

import pytest

from link_line import Line, link, listed
from node import BINARY, wait_next_millisecond, wait_until
from released_data import since
from steps.links import copies_of
from steps.upgrade import FOLDER, level, needs_released, wait_level

LINES = {"content-type": "application/x-ndjson"}


def generated(seed):
    return {
        "topic": "orders",
        "payload": seed.choice([1, "é" * seed.randrange(3000), {"a": [seed.random()]}]),
        **seed.choice([{}, {"key": "k\n"}]),
        **seed.choice([{}, {"attributes": {"b": "ü", "a": ""}}]),
        **seed.choice([{}, {"schedule_at": "2001-01-01T00:00:00Z"}]),
    }


def publish(node, messages, key):
    """Publishes them by each route that returns public ids, and returns those."""
    answers = [
        node.post("/api/messages", each, {"idempotency-key": f"{key}-{number}"})
        for number, each in enumerate(messages)
    ]
    keyed = [{**each, "idempotency_key": f"{key}+{n}"} for n, each in enumerate(messages)]
    for query, lines in (("", messages), ("?group=topic", messages), ("", keyed)):
        headers = {**LINES, "idempotency-key": key + query}
        body = "\n".join(map(json.dumps, lines))
        answers.append(node.post(f"/api/messages/batch{query}", body, headers))
    return [json.loads(line)["public_id"] for each in answers for line in each.body.splitlines()]


def headers(receiver, name, count):
    return sorted(each.headers[name] for each in receiver.wait_requests(count))


def started(new_node, version):
    node = new_node(start=False)
    node.binary = Path(f"{FOLDER}/{version}/postoffice") if version else BINARY
    node.start().topic()
    wait_until(lambda: level(node) >= 5, "the level is up")
    return node


@pytest.mark.sanitize
def test_every_answer_and_request_has_the_id_from_publishing(new_node, receiver, seed):
    node = started(new_node, None)
    publisher = node.publisher(receiver.url)["id"]
    messages = [generated(seed) for _ in range(6)]
    ids = publish(node, messages, "a")
    assert headers(receiver, "webhook-id", len(ids)) == sorted(ids)
    node.kill()
    assert publish(node.start(), messages, "a") == ids
    assert [each["public_id"] for each in listed(node, "orders")] == ids
    for each in ids:
        shown = node.get(f"/api/messages/{each}/request?publisher={publisher}").json()["data"]
        assert shown["headers"]["webhook-id"] == node.message(each)["public_id"] == each
    assert node.delete(f"/api/messages/{ids[0]}").status == 200
    assert publish(node, messages, "a") == ids


def test_the_id_of_a_copy_names_no_message_here(new_node):
    one, other = copies_of(started(new_node, None), new_node, 2)
    own = one.publish(1)["public_id"]
    wait_next_millisecond()  # The messages differ only in their time.
    foreign = other.publish(1)["public_id"]
    path = f"/api/messages/{foreign}"
    for answer in (one.get(path), one.post(f"{path}/discard", {}), one.delete(path)):
        assert answer.status == 404
    assert one.message(own)["payload"] == 1


def released(version):
    return pytest.param(version, marks=[needs_released, pytest.mark.own_suite])


@pytest.mark.parametrize("version", [None, *map(released, since("0.4.0"))])
def test_the_origin_id_is_the_id_from_publishing(new_node, receiver, seed, request, version):
    """The link has met a centre of today's first."""
    site, centre = started(new_node, None), started(new_node, version)
    line = Line(started(new_node, None) if version else centre).up()
    request.addfinalizer(line.down)
    link(site, line.base, "orders")
    wait_until(lambda: line.answers, "the link has reported")
    line.centre = centre
    centre.publisher(receiver.url)
    ids = publish(site, [generated(seed) for _ in range(4)], "a")
    assert headers(receiver, "postoffice-origin-id", len(ids)) == sorted(ids)
    assert [each["link"]["public_id"] for each in listed(centre, "orders")] == ids
    if version != "0.4.0":
        assert headers(receiver, "postoffice-origin-public-id", len(ids)) == sorted(ids)


@pytest.mark.parametrize("version", [released(each) for each in since("0.4.0")])
def test_stored_messages_and_keys_keep_their_ids_over_an_upgrade(new_node, seed, version):
    def origins():
        return [each["link"]["origin_id"] for each in listed(centre, "orders")]

    site, centre = started(new_node, version), started(new_node, None)
    publisher = site.publisher(f"{centre.url}/api/topics/orders", type="postoffice")["id"]
    messages = [generated(seed) for _ in range(3)]
    ids = publish(site, messages, "a")
    site.wait_backlog(publisher)
    before = origins()
    assert site.stop() == 0
    site.binary = BINARY
    wait_level(site.start())
    assert publish(site, messages, "a") == [site.message(each)["public_id"] for each in ids] == ids
    assert site.post(f"/api/publishers/{publisher}/replay", {}).status == 202
    expected = sorted(before * 2 + publish(site, messages, "b"))
    wait_until(lambda: sorted(origins()) == expected, "all have arrived")
