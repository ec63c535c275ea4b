"""On a store that --retention-min keeps level, new messages come first, then replays, then history.
Neither a replay nor an absent member makes it refuse a message, and no loss goes unreported."""

import time

import pytest

from cluster import PATIENT
from marks import release_only
from node import run_program, wait_until
from puller import metric
from receiver import fail, ok
from steps.delivery import used_bytes
from steps.storage import on_small_disks
from steps.upgrade import wait_level
from test_disk import leave_free
from test_full_store import problems, replay
from volume import MIB

pytestmark = release_only

LIMIT = 32 * MIB
NOTHING = {"attributes": {"kind": "none"}}  # This filter settles messages without a request.
LONG = 240
NIGHTLY = pytest.mark.nightly


def make_topics(node, target):
    for name in "orders", "other":
        node.topic(name)
        node.publisher(target, name, filter=NOTHING, seconds_retry=1, retry_max_seconds=1)


def share(node):
    time.sleep(0.3)  # The node measures its store four times a second.
    return used_bytes(node) / (LIMIT * 0.9)


def publish_percent(node, topic, size):
    return node.publish_many(["x" * size] * (LIMIT // 110 // size), topic)


def make_history(node, size):
    ids = []
    while (lacking := 0.81 - share(node)) > 0:
        for _ in range(1 + int(lacking * 40)):
            ids += publish_percent(node, "orders", size)
        node.message(ids[-1])  # A read makes the store commit.
        # An outdated measurement would make the history so large that its oldest part is removed.
        wait_until(lambda: used_bytes(node) >= len(ids) * size, "the node has measured them")
    node.wait_backlog(1)
    return ids


@pytest.mark.long
@pytest.mark.parametrize("size, publisher", [
    (1, "healthy"), (1, "paused"), pytest.param(1, "failing", marks=NIGHTLY),
    *(pytest.param(3, each, marks=NIGHTLY) for each in ("healthy", "paused", "failing"))])
def test_a_replay_refuses_no_message_and_reports_what_it_misses(
    new_cluster, receiver, seed, size, publisher
):
    cluster = new_cluster(*PATIENT, f"--max-store-bytes={LIMIT}", "--retention-min=1s", size=size)
    node = cluster.wait_leader()
    make_topics(node, receiver.url)
    history = make_history(node, seed.randint(2500, 4000))
    absent = seed.sample(cluster.others(node), size // 2)
    for member in absent:
        member.kill()
    if publisher == "paused":
        node.post("/api/publishers/1/pause")
    receiver.behaviour = fail(seed.choice([404, 500])) if publisher == "failing" else ok
    state = replay(node, state="filtered")
    newer = []
    # Publishing waits for the node, so that the machine's speed decides nothing.
    most = 0.86 if publisher == "healthy" else 0.92
    for _ in range(seed.randint(22, 30)):
        wait_until(lambda: share(node) < most, "there is space", LONG)
        newer += publish_percent(node, seed.choice(["orders", "other"]), 100_000)
        node.message(newer[-1])
    assert all(node.message(each) for each in newer), "the oldest messages go first"

    receiver.behaviour = ok
    node.post("/api/publishers/1/resume")
    watched = run_program("replay", "watch", "1", f"--url={node.url}", timeout=LONG)
    sent, missed = {each.message_id for each in receiver.arrived()}, state()["missed"]
    assert len(set(history) - sent) == missed and state()["delivered"] == len(sent)
    assert (missed > 0) == (publisher != "healthy") == (f"missed up to {missed} " in watched.stderr)
    for member in absent:
        member.start()
    cluster.wait_agreement()


@pytest.mark.on_disk
def test_the_low_disk_of_a_minority_costs_little_history_and_none_once_it_is_down(
    volumes, new_cluster
):
    cluster = new_cluster(*PATIENT, "--retention-min=1s", make=on_small_disks(volumes, 3))
    leader, _, low = cluster.nodes
    cluster.make_leader(leader)
    make_topics(leader, "http://127.0.0.1:1/")
    ids = [leader.publish("x" * 100_000, quiet=True)["id"] for _ in range(40)]
    cluster.wait_agreement()

    def smallest_file():
        members = leader.get("/api/cluster", quiet=True).json()["data"]["members"]
        return min(each["store_bytes"] or 0 for each in members)

    # A follower's file grows only with its next commit, seconds later.
    wait_until(lambda: smallest_file() > 40 * 100_000, "all members have reported their files")
    time.sleep(1)  # The minimum.
    leave_free(low.directory.parent, 80 * MIB)
    wait_until(lambda: "disk_low" in problems(leader), "the leader knows")
    time.sleep(2)
    assert leader.get(f"/api/messages/{ids[20]}").status == 200
    low.kill()
    wait_until(lambda: b'"unreachable"' in leader.get("/api/cluster").body, "it is down")
    for _ in range(10):
        leader.message(leader.publish("x" * 900_000, quiet=True)["id"])
    time.sleep(2)
    assert leader.get(f"/api/messages/{ids[20]}").status == 200


@NIGHTLY
@pytest.mark.long
@pytest.mark.on_disk
def test_a_member_that_stays_away_returns_to_a_store_that_takes_most_of_its_disk(
    volumes, new_cluster, seed
):
    def publish_until(condition, what, rest=lambda: 0.1):
        def step():
            topic = seed.choice(["orders", "other"])
            leader.publish_many(["x" * seed.randint(100_000, 400_000)] * 8, topic)
            time.sleep(rest())
            return condition()

        wait_until(step, what, 3 * LONG)

    # The 15 % that a level store leaves free must hold the next segment of the log.
    disks = on_small_disks(volumes, 1, 2, 3, size=1300 * MIB)
    cluster = new_cluster(*PATIENT, "--retention-min=1s", make=disks)
    leader = cluster.wait_leader()
    absent = seed.choice(cluster.others(leader))
    make_topics(leader, "http://127.0.0.1:1/")
    leader.topic("waiting")
    leader.publisher("http://127.0.0.1:1/", "waiting", active=False)
    waiting = leader.publish_many(range(10), "waiting")
    publish_until(lambda: metric(leader, "retention_seconds") < 3600, "the store is level")
    seed.choice([absent.kill, absent.stop])()
    publish_until(lambda: "that absent members lack" in leader.log(), "the log is cut")
    absent.start(wait=False)

    # The leader's free space must hold what is published during one copy. On a busy machine a copy
    # takes longer, so each one that has come too late slows the publishing down.
    def rest():
        copies = absent.log().count("deleting this node's outdated state")
        return 0.1 * max(copies, 1) ** 3

    publish_until(absent.ready, "the member is back", rest)
    absent.wait_log("deleting this node's outdated state")
    cluster.wait_agreement()
    for each in waiting:
        assert absent.get(f"/api/messages/{each}?consistency=local").status == 200


@pytest.mark.parametrize("limit", [{"retention_seconds": 1}, {"max_backlog_bytes": 10 * MIB}])
def test_a_paced_replay_reports_what_its_topics_own_limit_removes(new_node, receiver, limit):
    node = new_node(f"--max-store-bytes={LIMIT}", "--retention-min=1h")
    wait_level(node)
    make_topics(node, receiver.url)
    history = make_history(node, 8000)
    node.post("/api/publishers/1/pause")
    state = replay(node, state="filtered")
    wait_until(lambda: node.publisher_state(1)["backlog"] >= 1000, "the first ones are queued")
    changed = node.request("PATCH", "/api/topics/orders", {"when_full": "forget_settled", **limit})
    assert changed.status == 200, changed
    wait_until(lambda: state()["missed"], "the loss is reported")
    node.post("/api/publishers/1/resume")
    wait_until(lambda: state()["state"] == "done", "the replay ends", LONG)
    assert len(set(history) - set(receiver.counts())) == state()["missed"]
