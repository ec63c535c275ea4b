"""A replay, a failing key or a silent target holds up nobody else."""

import json
import socket
from datetime import UTC, datetime, timedelta

import pytest

from node import wait_until
from receiver import Reply, fail
from steps.batches import all_items, deliver_backlog
from steps.storage import backup, restore
from steps.upgrade import wait_level

MIB = 1024  # In KiB.


def publish_lines(node, messages):
    lines = "".join(json.dumps({"topic": "orders", **each}) + "\n" for each in messages)
    headers = {"content-type": "application/x-ndjson"}
    assert node.post("/api/messages/batch?group=topic", lines, headers).status == 200


def start_replay(node, **selectors):
    answer = node.post("/api/publishers/1/replay", selectors)
    assert answer.status == 202, answer
    return f"/api/replays/{answer.json()['data']['id']}"


def wait_done(node, path):
    wait_until(lambda: node.get(path).json()["data"]["state"] == "done", "the replay is done")
    return node.get(path).json()["data"]


@pytest.mark.solo
@pytest.mark.release_only("the sanitizer has a memory of its own")
def test_a_thousand_silent_targets_leave_memory_for_a_healthy_one(node, receiver):
    """Each reads its own copy, as it would in a topic of its own."""
    node.topic()
    for number in range(8):
        node.publish([number, "x" * 1_000_000])
    with socket.create_server(("127.0.0.1", 0), backlog=4096) as silent:
        url = f"http://127.0.0.1:{silent.getsockname()[1]}"
        for number in range(1000):
            node.publisher(f"{url}/{number}", seconds_timeout=3600, body_format="envelope")
        node.wait_backlog(node.publisher(receiver.url)["id"])
        assert len(receiver.arrived()) == 8
        assert node._memory_kib("VmHWM") < 750 * MIB
        node.kill()


@pytest.mark.solo
@pytest.mark.release_only("the sanitizer is too slow for so many")
def test_silent_targets_share_a_new_message_with_a_healthy_one(node, receiver):
    node.topic()
    with socket.create_server(("127.0.0.1", 0), backlog=4096) as silent:
        url = f"http://127.0.0.1:{silent.getsockname()[1]}"
        for number in range(1000):
            target = receiver.url if number == 500 else f"{url}/{number}"
            node.publisher(target, seconds_timeout=3600)
        node.publish("x" * 1_000_000)
        node.wait_backlog(501)
        node.kill()


def test_a_replay_of_one_key_finds_its_scheduled_messages_too(node, receiver):
    """The index knows ids, and a scheduled message has an earlier id than its place."""
    wait_level(node)
    node.topic()
    node.publisher(receiver.url, ordering="key", batch="array")
    soon = (datetime.now(UTC) + timedelta(seconds=2)).isoformat()
    body = {"topic": "orders", "key": "a", "payload": "scheduled", "schedule_at": soon}
    assert node.post("/api/messages", body).status == 201
    first = node.publish_keyed("first", "a")
    publish_lines(node, ({"key": "b" if n % 20 else "a", "payload": n} for n in range(3000)))
    wait_until(lambda: "scheduled" in all_items(receiver.arrived()), "it is released")
    node.publish_keyed("last", "a")
    node.wait_backlog(1)
    sent = [n for n in all_items(receiver.arrived()) if isinstance(n, str) or n % 20 == 0]
    if sent[0] == "scheduled":  # The machine has paused for two seconds.
        del sent[0]
    before = len(receiver.arrived())
    wait_done(node, start_replay(node, key="a", **{"from": first}))
    assert all_items(receiver.arrived()[before:]) == sent


def cpu_seconds(node):
    lines = node.get("/metrics").body.decode().splitlines()
    return next(float(each.split()[1]) for each in lines if each.startswith("process_cpu_seconds"))


@pytest.mark.release_only("the sanitizer is too slow for so many")
def test_the_check_for_outdated_messages_costs_little_after_an_outage(node, receiver):
    """Each key has many messages that were not sent, and only another key's was delivered later."""
    wait_level(node)
    node.topic()
    node.publisher(receiver.url, ordering="key", method="PUT", active=False)
    for _ in range(4):
        publish_lines(node, [{"payload": n, "key": f"k{n % 200}"} for n in range(10_000)])
    wait_done(node, start_replay(node, action="discard", state="pending"))
    node.publish_keyed("later", "other")
    assert node.request("PATCH", "/api/publishers/1", {"active": True}).status == 200
    node.wait_backlog(1)
    assert node.request("PATCH", "/api/publishers/1", {"active": False}).status == 200
    before = cpu_seconds(node)
    start_replay(node, state="discarded")
    node.wait_backlog(1, 40_000)
    assert cpu_seconds(node) - before < 10 * before


def test_a_replayed_dead_letter_blocks_only_until_it_expires(node, new_receiver):
    receiver = new_receiver(lambda request: Reply(422 if b"bad" in request.body else 200))
    wait_level(node)
    node.topic()
    quickly = {"seconds_retry": 1, "retry_max_seconds": 1}
    node.publisher(receiver.url, ordering="strict", expire_after_seconds=2, **quickly)
    node.publish("bad")
    wait_until(lambda: node.publisher_state(1)["dead"] == 1, "it has expired")
    assert wait_done(node, start_replay(node, state="dead"))["dead"] == 1


def test_batches_remember_the_bytes_that_a_receiver_takes(node, new_receiver):
    receiver = new_receiver(lambda request: Reply(413 if len(request.body) > 100_000 else 200))
    payloads = [[n, "x" * (60_000 if n % 100 in (7, 8) else 10)] for n in range(3000)]
    node.wait_backlog(deliver_backlog(node, receiver.url, payloads, ordering="strict"))
    assert len(receiver.arrived()) < 150  # At least 60 are needed.


def test_a_replay_that_a_restore_repeats_is_flagged(node, new_node, new_receiver, tmp_path):
    receiver = new_receiver(fail(200))
    wait_level(node)
    node.topic()
    node.publisher(receiver.url, batch="array", chunk_size=1000)
    publish_lines(node, ({"payload": n} for n in range(10_000)))
    node.wait_backlog(1)
    path = start_replay(node)
    backup(node, tmp_path / "backup")
    wait_done(node, path)
    before = len(receiver.arrived())
    copy = new_node(start=False)
    restore(tmp_path / "backup", copy, "--deliver")
    wait_done(copy.start(), path)
    again = receiver.arrived()[before:]
    assert again
    assert all(each.marked for each in again)
