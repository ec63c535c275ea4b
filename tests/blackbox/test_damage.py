"""Whichever read meets damage, the node reports it, a leader hands over, a member
stays while it is needed, and a single node goes on with the rest."""

import json
import re
from datetime import datetime, timedelta, timezone

import pytest

from node import run_program, wait_until
from receiver import Reply, fail
from test_rules import metric
from test_scrub import scrubbed

NEEDLE = "find-this-payload"
DAMAGED = "this node's state is damaged"
UNAPPLIED = "this node applies no more entries"
# In the chunk that has the table of its run, and in a later one.
PAYLOADS = {"small": NEEDLE, "large": "0" * 6000 + NEEDLE + "0" * 6000}
each_payload = pytest.mark.parametrize("payload", PAYLOADS.values(), ids=PAYLOADS)


def flip(node, found, offset, bits=1):
    """Changes the byte at an offset from these bytes in the store of a running node,
    after the day's scrub. Old pages may hold them, too."""
    path = node.directory / "store" / "data.mdb"
    wait_until(lambda: scrubbed(node), "the scrubber has passed")
    node.get("/api/messages?limit=1")  # A read ends the transaction, which may hold a sound copy.
    wait_until(lambda: found in path.read_bytes(), "it is in the store")
    with path.open("r+b") as file:
        content = file.read()
        at = content.find(found)
        while at >= 0:
            file.seek(at + offset)
            file.write(bytes([content[at + offset] ^ bits]))
            at = content.find(found, at + 1)


def damage(node, text=NEEDLE):
    flip(node, text.encode(), 0)


def stored_key(*numbers):
    """A key of an id, or of a topic or publisher and a position, after its length."""
    key = b"".join(each.to_bytes(4, "big") for each in numbers[:-1])
    key += numbers[-1].to_bytes(8, "big")
    return len(key).to_bytes(2, "little") + key


def publish_runs(node):
    """Makes runs that begin at 1, 101 and 201, and returns all ids."""
    for _ in range(3):
        node.publish_many(range(100))
    assert len(listed(node)) == 300
    return range(1, 301)


def pause(node, publisher):
    assert node.post(f"/api/publishers/{publisher}/pause").status == 200
    wait_until(lambda: node.publisher_state(publisher)["in_flight"] == 0, "nothing is open")


def restored_from(node, new_node, tmp_path):
    file, directory = str(tmp_path / "backup"), tmp_path / "restored"
    made = run_program("backup", file, f"--url={node.url}")
    assert made.returncode == 0 and "damaged store" in made.stderr, made
    node.kill()
    restored = run_program("restore", file, f"--data-dir={directory}", "--deliver")
    assert restored.returncode == 0, restored
    checked = run_program("check", f"--data-dir={directory}")
    assert checked.returncode == 0, checked
    return new_node(directory=directory)


def keep_for(node, seconds, topic="orders"):
    changed = node.request("PATCH", f"/api/topics/{topic}", {"retention_seconds": seconds})
    assert changed.status == 200, changed


def listed(node, query=""):
    answer = node.get(f"/api/messages?limit=1000&{query}")
    assert answer.status == 200, answer
    return sorted(each["id"] for each in answer.json()["data"])


def make_dead_letter(node, new_receiver):
    """The response, and so the needle, stays only in the row of its first delivery."""

    def behave(request):
        return Reply(400, body=NEEDLE.encode() if request.message_id == 1 else b"no")

    node.topic()
    node.publisher(new_receiver(behave).url, max_attempts=1, max_in_flight=1)
    for payload in range(2):
        node.wait_state(node.publish(payload)["id"], "dead")


# ---- A single node ----


@each_payload
def test_a_damaged_message_expires(node, payload):
    node.topic()
    node.topic("other")
    lost = node.publish(payload)["id"]
    node.publish("after it")
    kept = node.publish("kept", "other")["id"]
    damage(node)
    keep_for(node, 1)
    wait_until(lambda: listed(node) == [kept], "both have expired")
    assert node.get(f"/api/messages/{lost}").status == 404
    wait_until(lambda: DAMAGED in node.log(), "it is told")
    assert metric(node, "postoffice_scrub_errors_total") == 1
    assert node.stop() == 0
    node.start().publish("and on", "other")


@each_payload
def test_a_damaged_message_is_a_dead_letter(node, receiver, payload):
    """It is not sent, not taken for filtered out, and holds up no other."""
    node.topic()
    before, lost, after = (
        node.publish(each, attributes={"kind": "a"})["id"] for each in (1, payload, 3)
    )
    damage(node)
    publisher = node.publisher(receiver.url, filter={"attributes": {"kind": "a"}})["id"]
    node.wait_backlog(publisher)
    assert receiver.counts() == {before: 1, after: 1}
    state = node.publisher_state(publisher)
    assert state["dead"] == 1
    assert "damaged" in json.dumps(state["last_error"])
    assert node.get(f"/api/messages/{lost}").status == 500
    since = "received_from=2001-01-01T00:00:00Z"
    for query in ("", "order=oldest", "topic=orders", "state=delivered", since):
        assert listed(node, query) == [before, after]
    discard = {"state": "dead", "action": "discard"}
    assert node.post(f"/api/publishers/{publisher}/replay", discard).status == 202
    wait_until(lambda: node.publisher_state(publisher)["dead"] == 0, "it is discarded")


@each_payload
def test_the_rest_is_backed_up_and_restored(node, new_node, receiver, tmp_path, payload):
    node.topic()
    before, _, after = (node.publish(each)["id"] for each in (1, payload, 3))
    damage(node)
    file, directory = str(tmp_path / "backup"), tmp_path / "restored"
    made = run_program("backup", file, f"--url={node.url}")
    assert made.returncode == 0 and "damaged store" in made.stderr, made
    checked = run_program("check", file, "--json")
    assert (checked.returncode, json.loads(checked.stdout)["sound"]) == (1, False)
    restored = run_program("restore", file, f"--data-dir={directory}")
    assert restored.returncode == 0 and "not whole" in restored.stderr, restored
    copy = new_node(directory=directory)
    copy.wait_backlog(copy.publisher(receiver.url)["id"])
    assert receiver.counts() == {before: 1, after: 1}
    assert DAMAGED not in copy.log()


def test_a_backup_has_the_messages_of_a_damaged_run_of_positions(
    node, new_node, receiver, tmp_path
):
    node.topic()
    node.topic("other")
    soon = datetime.now(timezone.utc) + timedelta(seconds=1)
    scheduled = node.post(
        "/api/messages", {"topic": "orders", "payload": 0, "schedule_at": soon.isoformat()}
    ).json()["id"]
    wait_until(lambda: listed(node, "state=scheduled") == [], "it is released")
    ids = [scheduled]
    for number in range(5):
        ids.append(node.publish(number)["id"])
        node.publish(number, "other")
    listed(node)
    flip(node, stored_key(1, scheduled + 1), 14)
    copy = restored_from(node, new_node, tmp_path)
    copy.wait_backlog(copy.publisher(receiver.url)["id"])
    assert sorted(receiver.counts()) == ids


@pytest.mark.parametrize("ordering", ["none", "key", "strict"])
def test_a_backup_has_the_retry_of_a_damaged_row(node, new_node, new_receiver, tmp_path, ordering):
    """And what waits behind it follows."""
    healed = []
    receiver = new_receiver(lambda request: Reply(200 if healed or request.message_id > 1 else 500))
    node.topic("first")  # So that no topic's row has the key of the publisher's.
    node.topic()
    publisher = node.publisher(receiver.url, ordering=ordering, max_attempts=1000)["id"]
    node.publish_keyed(1, "a")
    node.wait_state(1, "retrying")
    node.publish_keyed(2, "a")
    pause(node, publisher)
    flip(node, stored_key(publisher, 1), 16)
    copy = restored_from(node, new_node, tmp_path)
    healed.append(True)
    assert copy.post(f"/api/publishers/{publisher}/resume").status == 200
    for each in (1, 2):
        copy.wait_state(each, "delivered")
    copy.wait_backlog(publisher)


def test_a_damaged_retry_holds_up_no_other(node, new_receiver):
    healed = []
    receiver = new_receiver(lambda request: Reply(200 if healed or request.message_id > 2 else 500))
    node.topic("first")
    node.topic()
    publisher = node.publisher(receiver.url, max_attempts=1000)["id"]
    for payload in (1, 2):
        node.wait_state(node.publish(payload)["id"], "retrying")
    pause(node, publisher)
    flip(node, stored_key(publisher, 1), 16)
    healed.append(True)
    assert node.post(f"/api/publishers/{publisher}/resume").status == 200
    node.wait_state(2, "delivered")
    node.wait_state(node.publish(3)["id"], "delivered")


@pytest.mark.parametrize("action", ["retry", "discard"])
def test_a_damaged_dead_letter_stops_nothing(node, new_receiver, action):
    make_dead_letter(node, new_receiver)
    damage(node)
    assert node.post(f"/api/messages/1/{action}").status in (409, 500)
    changed = node.request("PATCH", "/api/publishers/1", {"dead_letter_seconds": 1})
    assert changed.status == 200
    node.wait_state(2, "discarded")
    node.publish("and on")
    assert UNAPPLIED not in node.log()


def test_a_node_that_cannot_apply_is_backed_up(node, new_node, new_receiver, tmp_path):
    """With all that it has acknowledged, also in its last moment."""
    node.topic()
    node.publisher(new_receiver(fail()).url, ordering="key", max_attempts=1000)
    node.wait_state(node.publish_keyed(1, "a"), "retrying")
    pause(node, 1)
    # Only the row of the blocked key has a hash after the publisher's id.
    store = (node.directory / "store" / "data.mdb").read_bytes()
    flip(node, re.search(rb"\0\0\x0c\0\0\0\0\x01(?!\0\0).{8}", store, re.DOTALL)[0], 16)
    last = node.publish("last")["id"]
    with pytest.raises(ConnectionError):
        node.post("/api/messages/1/discard")
    wait_until(lambda: UNAPPLIED in node.log(), "it is told")
    file, directory = str(tmp_path / "backup"), tmp_path / "restored"
    wait_until(
        lambda: run_program("backup", file, f"--url={node.url}").returncode == 0,
        "it is backed up",
    )
    assert run_program("restore", file, f"--data-dir={directory}").returncode == 0
    assert new_node(directory=directory).message(last)["payload"] == "last"


# ---- Members ----


def rebuilt(node):
    return "rebuilt from the other members" in node.log()


def test_a_leader_that_reads_damage_hands_over(cluster, receiver):
    leader = cluster.wait_leader()
    leader.topic()
    identities = [leader.publish(each)["id"] for each in (NEEDLE, 2, 3)]
    damage(leader)
    leader.publisher(receiver.url)
    receiver.wait_messages(identities)
    assert NEEDLE.encode() in b"".join(each.body for each in receiver.arrived())
    wait_until(lambda: rebuilt(leader), "it is rebuilt")
    wait_until(leader.ready, "it is back")
    cluster.wait_agreement()


@pytest.mark.parametrize(
    "key, offset", [(stored_key(1, 101), 5), (stored_key(101), 4)], ids=["positions", "messages"]
)
def test_a_leader_skips_nothing_for_a_damaged_key(cluster, receiver, key, offset):
    """No read finds the record where it belongs."""
    leader = cluster.wait_leader()
    leader.topic()
    ids = publish_runs(leader)
    flip(leader, key, offset)
    leader.publisher(receiver.url)
    receiver.wait_messages(ids)


def test_a_needed_member_deletes_what_is_damaged(cluster):
    leader = cluster.wait_leader()
    damaged, away = cluster.followers()
    away.kill()
    leader.topic()
    leader.publish(PAYLOADS["large"])
    damage(damaged)
    keep_for(leader, 1)
    wait_until(lambda: "is still needed" in damaged.log(), "it asks to leave")
    leader.publish("it still votes")
    assert UNAPPLIED not in damaged.log() and not rebuilt(damaged)
    away.start()
    wait_until(lambda: rebuilt(damaged), "it is rebuilt")
    wait_until(damaged.ready, "it is back")
    cluster.wait_agreement()


def test_a_needed_member_that_cannot_apply_votes(cluster, new_receiver):
    leader = cluster.wait_leader()
    damaged, away = cluster.followers()
    away.kill()
    make_dead_letter(leader, new_receiver)
    cluster.wait_agreement()
    damage(damaged)
    leader.post("/api/messages/1/retry")
    wait_until(lambda: UNAPPLIED in damaged.log(), "it is told")
    wait_until(lambda: "is still needed" in damaged.log(), "it asks to leave")
    cluster.wait_leader(among=[leader])
    made = damaged.publish("through it")["id"]
    assert damaged.message(made)["payload"] == "through it"
    assert not rebuilt(damaged)
    away.start()
    wait_until(lambda: rebuilt(damaged), "it is rebuilt")
    wait_until(damaged.ready, "it is back")
    cluster.wait_agreement()
