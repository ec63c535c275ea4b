"""A single node repairs its damaged store from the records that are left."""

import os
import threading
from datetime import datetime, timedelta, timezone
from http.client import HTTPException

import pytest

from node import run_program, wait_until
from receiver import Reply
from steps.api import metric
from steps.clustering import join
from steps.storage import REPAIRED, start_damaged, wait_repaired, wait_scrubbed
from store_file import damage, records
from test_damage import listed

pytestmark = pytest.mark.on_disk

DATABASES = ["log", "topic", "pub", "hot", "exc", "bkey"]
if os.environ.get("POSTOFFICE_SLOW"):
    DATABASES += ["topic_name", "topic_pub", "pub_triple", "out", "exs", "rdue", "bfirst", "kidx"]
    DATABASES += ["sdue", "sid", "spos", "idem_time", "done", "audit", "fail", "hist"]


def damage_running(node, *what, **where):
    """The node runs on until restart_until_repaired(), also if a background scan finds the damage.
    It restarts by itself only when it can write its note."""
    (node.directory / "damage").mkdir()
    wait_scrubbed(node)
    node.get("/api/messages?limit=1")  # Ends the transaction, which may hold a sound copy.
    damage(node, *what, **where)


def restart_until_repaired(node):
    """Has the next start repair the store, as after the scrubber's next pass."""
    assert node.stop() == 0
    (node.directory / "damage").rmdir()
    (node.directory / "damage").write_text("the scrubber has found it\n")
    start_damaged(node)


def expect_sound(node):
    assert node.stop() == 0
    checked = run_program("check", f"--data-dir={node.directory}")
    assert checked.returncode == 0, checked


def schedule(node, **delay):
    at = datetime.now(timezone.utc) + timedelta(**delay)
    body = {"topic": "orders", "payload": 0, "schedule_at": at.isoformat()}
    return node.post("/api/messages", body).json()["id"]


def pause(node):
    assert node.post("/api/publishers/1/pause").status == 200
    wait_until(lambda: node.publisher_state(1)["in_flight"] == 0, "nothing is open")


@pytest.mark.parametrize("database", DATABASES)
def test_no_message_is_lost_with_another_record(node, new_receiver, database):
    """Message 1 waits for its retry, and holds up two more of its key."""
    healed = threading.Event()
    receiver = new_receiver(
        lambda request: Reply(200 if healed.is_set() or request.message_id > 1 else 500)
    )
    node.topic()
    node.publisher(receiver.url, ordering="key", max_attempts=1000)
    node.wait_state(node.publish_keyed(1, "a"), "retrying")
    behind = [node.publish_keyed(each, "a") for each in (2, 3)]
    delivered = node.publish(4, headers={"idempotency-key": "once"})["id"]
    released = schedule(node, seconds=0.5)
    later = schedule(node, days=1)
    for each in (delivered, released):
        node.wait_state(each, "delivered")
    pause(node)
    pending = node.publish_keyed(5, "a")
    assert node.stop() == 0

    damage(node, database)
    start_damaged(node)
    # Apply may delete a row of the history before the repair does.
    assert metric(node, "postoffice_scrub_errors_total") == 1 or database == "hist"
    if database == "pub":
        again = {"target": receiver.url, "ordering": "key"}
        assert node.request("PATCH", "/api/publishers/1", again).status == 200
    before = len(receiver.arrived())
    healed.set()
    assert node.post("/api/publishers/1/resume").status == 200
    new = node.publish_keyed(6, "a")
    node.wait_backlog(1)
    assert [each.message_id for each in receiver.arrived()[before:]] == [1, *behind, pending, new]
    assert node.message(later)["state"] == "scheduled"
    assert node.post("/api/topics", {"name": "orders", "origin_host": "a.example"}).status >= 400
    expect_sound(node)


@pytest.mark.parametrize("bits", [1, 0xFF], ids=["bit", "byte"])
def test_a_run_with_another_topic_in_its_key_is_not_skipped(node, receiver, bits):
    node.topic()
    for _ in range(3):
        node.publish_many(range(100))
    wait_scrubbed(node)
    node.get("/api/messages?limit=1")
    damage(node, "log", 1, key_byte=3, bits=bits)
    node.publisher(receiver.url)
    receiver.wait_messages(range(1, 301))
    node.wait_log(REPAIRED)
    assert set(receiver.counts().values()) == {1}


@pytest.mark.parametrize("key_byte", [-7, -5, -2, -1])
def test_a_wrong_length_harms_no_other_record(node, receiver, key_byte):
    node.topic()
    for _ in range(5):
        node.publish_many(range(100))
    assert node.stop() == 0
    damage(node, "log", 2, key_byte=key_byte, bits=4)
    start_damaged(node)
    node.publisher(receiver.url)
    receiver.wait_messages(range(1, 501))
    expect_sound(node)


def test_a_page_of_messages_with_a_wrong_length_keeps_the_others(node):
    node.topic()
    for number in range(5):
        node.publish(number)
    assert node.stop() == 0
    damage(node, "msg", 2, key_byte=-8, bits=4)
    start_damaged(node)
    assert listed(node) == [1, 2, 4, 5]
    node.wait_log("database msg has a damaged page")


def test_an_entry_that_met_damage_is_applied_after_the_repair(node, new_receiver):
    node.topic()
    node.publisher(new_receiver(lambda _: Reply(500)).url, ordering="key", max_attempts=1000)
    node.wait_state(node.publish_keyed(1, "a"), "retrying")
    pause(node)
    wait_scrubbed(node)
    node.get("/api/messages?limit=1")
    damage(node, "bkey")
    last = node.publish("last")["id"]
    with pytest.raises((ConnectionError, HTTPException)):
        node.post("/api/messages/1/discard")
    wait_repaired(node)
    node.wait_state(1, "discarded")
    assert node.message(last)["payload"] == "last"
    node.publish("and on")
    expect_sound(node)


@pytest.mark.parametrize("ordering", ["none", "strict"])
def test_a_publisher_without_its_progress_is_paused(node, new_receiver, ordering):
    """What was open comes again with the mark, and nothing that was settled or not wanted."""
    answer = threading.Event()
    receiver = new_receiver(
        lambda request: Reply(200 if request.message_id < 3 or answer.wait(30) else 500)
    )
    node.topic()
    node.publisher(receiver.url, ordering=ordering, filter={"attributes": {"kind": "a"}})
    node.wait_state(node.publish(1, attributes={"kind": "a"})["id"], "delivered")
    for kind in "baa":
        node.publish(0, attributes={"kind": kind})
    receiver.wait_messages([1, 3])
    node.get("/api/messages?limit=1")
    assert node.stop() == 0
    answer.set()
    damage(node, "hot")
    start_damaged(node)
    state = node.publisher_state(1)
    assert (state["state_reason"], state["backlog"]) == ("damaged", 2)
    before = len(receiver.arrived())
    assert node.post("/api/publishers/1/resume").status == 200
    node.wait_backlog(1)
    again = {each.message_id: each for each in receiver.arrived()[before:]}
    assert sorted(again) == [3, 4]
    assert "postoffice-maybe-duplicate" in again[3].headers


def test_a_topic_without_its_options_keeps_its_messages(new_node):
    node = new_node("--retention=1")
    node.topic(retention_seconds=3600)
    kept = node.publish("kept")["id"]
    assert node.stop() == 0
    damage(node, "topic")
    start_damaged(node)
    node.topic("other")
    expires = node.publish("expires", "other")["id"]
    wait_until(lambda: node.get(f"/api/messages/{expires}").status == 404, "retention has run")
    assert node.message(kept)["payload"] == "kept"


@pytest.mark.parametrize("where", [{}, {"key_byte": 3, "bits": 1}], ids=["value", "id"])
def test_a_damaged_token_does_not_open_the_api(node, where):
    token = node.post("/api/tokens", {"name": "only", "role": "admin"}).json()["data"]["token"]
    assert node.stop() == 0
    damage(node, "token", **where)
    node.start()
    assert node.get("/api/topics").status == 401
    node.wait_log(REPAIRED)
    node.token = token
    assert node.get("/api/topics").status == (200 if where else 401)


def test_one_wrong_bit_in_the_identity_is_corrected(node):
    node.topic()
    assert node.stop() == 0
    damage(node, "global", bits=1)
    start_damaged(node)
    node.publish("and on")
    expect_sound(node)


def test_a_node_without_its_identity_says_what_to_do(node):
    assert node.stop() == 0
    damage(node, "global")
    assert node.start(wait=False).wait_exit() == 1
    assert "the store cannot be repaired: restore a backup" in node.log()


def test_a_member_is_repaired_only_by_recover(cluster, receiver):
    leader = cluster.wait_leader()
    leader.topic()
    kept = leader.publish("kept")["id"]
    cluster.wait_agreement()
    last, other = cluster.followers()
    assert last.stop() == 0
    for each in (leader, other):
        each.kill()
    damage(last, "topic")
    last.start(wait=False)
    wait_until(lambda: "rebuilt from the other members" in last.log(), "it waits for the others")
    assert last.stop() == 0 and REPAIRED not in last.log()
    recovered = run_program("recover", "--force-new-cluster", f"--data-dir={last.directory}")
    assert recovered.returncode == 0, recovered
    last.start().publisher(receiver.url)
    receiver.wait_messages([kept])


@pytest.mark.parametrize("database", ["hot", "topic", "global"])
def test_a_corrected_key_does_not_bring_an_old_record_back(node, receiver, database):
    """The node no longer found the record, and wrote later changes beside it."""
    node.topic()
    node.publisher(receiver.url)
    node.wait_state(node.publish(1)["id"], "delivered")
    damage_running(node, database, key_byte=3, bits=2)
    assert node.request("PATCH", "/api/topics/orders", {"retention_seconds": 4000}).status == 200
    node.wait_state(node.publish(2)["id"], "delivered")
    restart_until_repaired(node)
    assert node.publish(3)["id"] == 3
    node.wait_backlog(1)
    assert receiver.counts() == {1: 1, 2: 1, 3: 1}
    assert node.get("/api/topics/orders").json()["data"]["retention_seconds"] == 4000
    expect_sound(node)


@pytest.mark.parametrize("bits", [0x80, 0xFF], ids=["bit", "byte"])
def test_a_damaged_key_does_not_set_its_neighbour_back(node, new_receiver, bits):
    """The search for the third progress ends before the second, where it is written again."""
    receivers = [new_receiver(lambda _: Reply(200)) for _ in range(3)]
    for number, each in enumerate(receivers):
        node.topic(f"t{number}")
        node.publisher(each.url, f"t{number}")
    node.wait_state(node.publish(1, "t2")["id"], "delivered")
    damage_running(node, "hot", 1, key_byte=0, bits=bits)
    node.publish(2, "t2")
    receivers[2].wait_messages([1, 2])
    node.wait_backlog(3)
    restart_until_repaired(node)
    assert node.post("/api/publishers/3/resume").status == 200
    node.publish(3, "t2")
    receivers[2].wait_messages([3])
    node.wait_backlog(3)
    assert receivers[2].counts() == {1: 1, 2: 1, 3: 1}
    expect_sound(node)


def test_a_corrected_index_does_not_bring_a_dead_letter_back(node, new_receiver):
    healed = threading.Event()
    receiver = new_receiver(lambda _: Reply(200 if healed.is_set() else 400))
    node.topic()
    node.publisher(receiver.url, max_attempts=1)
    node.wait_state(node.publish(1)["id"], "dead")
    damage_running(node, "exs", key_byte=0, bits=1)
    healed.set()
    assert node.post("/api/messages/1/retry").status < 300
    node.wait_state(1, "delivered")
    restart_until_repaired(node)
    assert listed(node, "state=dead") == []
    assert len(records((node.directory / "store" / "data.mdb").read_bytes(), "exs")) == 0
    expect_sound(node)


@pytest.mark.parametrize("database", ["hot", "pub_triple", "topic_pub"])
def test_a_corrected_key_does_not_bring_a_publisher_back(node, receiver, database):
    node.topic()
    node.publisher(receiver.url)
    damage_running(node, database, key_byte=0, bits=1)
    assert node.delete("/api/publishers/1").status < 300
    restart_until_repaired(node)
    assert node.get("/api/publishers").json()["data"] == []
    node.publisher(receiver.url)
    receiver.wait_messages([node.publish(1)["id"]])
    assert len(records((node.directory / "store" / "data.mdb").read_bytes(), database)) == 1
    expect_sound(node)


@pytest.mark.parametrize("ordering", ["none", "strict", "key"])
def test_older_messages_do_not_hide_what_was_open(node, new_receiver, ordering):
    """Nothing tells any more that the publisher began after them."""
    answer = threading.Event()
    receiver = new_receiver(lambda _: Reply(200 if answer.wait(30) else 500))
    node.topic()
    older = [node.publish_keyed(each, "a") for each in range(3)]
    if ordering == "none":
        node.publish_many(range(1000))
        node.publish_many(range(100))
    node.publisher(receiver.url, ordering=ordering, from_now=True)
    sent = node.publish_keyed("open", "a")
    receiver.wait_messages([sent])
    node.get("/api/messages?limit=1")
    node.kill()
    answer.set()
    damage(node, "hot")
    start_damaged(node)
    assert node.post("/api/publishers/1/resume").status == 200
    node.wait_backlog(1)
    again = receiver.arrived()[1:]
    assert "postoffice-maybe-duplicate" in next(e for e in again if e.message_id == sent).headers
    assert ordering == "none" or [each.message_id for each in again] == [*older, sent]


@pytest.mark.parametrize("database", ["msg", "chunk"])
def test_the_ids_of_lost_messages_are_kept_in_a_file(node, database):
    node.topic()
    ids = [node.publish(each)["id"] for each in (1, "0" * 20000, 3)]
    assert node.stop() == 0
    damage(node, database, 1)
    damage(node, "topic")
    start_damaged(node)
    assert node.stop() == 0
    assert listed(node.start()) == [ids[0], ids[2]]
    losses = (node.directory / "losses").read_text()
    assert "ids 2 to 2 of topic orders: messages are lost" in losses
    assert "topic orders: a topic's options are lost" in losses
    assert node.stop() == 0
    checked = run_program("check", f"--data-dir={node.directory}")
    assert checked.returncode == 1 and "goes on with the rest" in checked.stderr, checked


def test_a_repair_without_space_is_tried_again(node):
    node.topic()
    kept = node.publish("kept")["id"]
    assert node.stop() == 0
    damage(node, "topic")
    node.prefix = ["sh", "-c", 'trap "" XFSZ; exec prlimit --fsize=8192 "$@"', "sh"]
    assert node.start(wait=False).wait_exit() == 1
    assert "the next start tries again" in node.log() and "restore a backup" not in node.log()
    node.prefix = []
    start_damaged(node)
    assert node.message(kept)["payload"] == "kept"


def test_a_repaired_node_gets_new_members(new_cluster, receiver):
    cluster = new_cluster(size=1)
    first = cluster.nodes[0]
    first.flags.pop()  # Its list of first members.
    first.topic()
    first.publisher(receiver.url, active=False, ordering="key")
    before, _, after = (first.publish_keyed(each, "a") for each in range(3))
    assert first.stop() == 0
    for database, number in [("msg", 1), ("hot", 0), ("log", 0), ("topic", 0)]:
        damage(first, database, number)
    start_damaged(first)
    for number in (2, 3):
        join(cluster, number, f"--join={first.url}")
    assert first.post("/api/publishers/1/resume").status == 200
    first.wait_backlog(1)
    assert receiver.counts() == {before: 1, after: 1}
    cluster.wait_agreement()
    assert not any("state is damaged" in each.log() for each in cluster.nodes)
