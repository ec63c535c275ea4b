"""A node whose clock is wrong does no harm when it leads: what is scheduled
does not go early, no message gets a time of the future, and it says so. One whose
clock rightly jumps ahead does none to what is published afterwards."""

import datetime
import json
import time

import pytest

from cluster import PATIENT, Cluster
from node import Node, wait_until
from receiver import Reply
from senders import SECRET, signed
from steps.clustering import REAL_MONOTONIC, Clock, library
from steps.inbox import send
from steps.upgrade import wait_level

AHEAD_SECONDS = 600


def make_node(number, *flags):
    if number != 1:
        return Node(*flags)
    prefix = [
        "env",
        f"LD_PRELOAD={library()}",
        f"FAKETIME=+{AHEAD_SECONDS}s",
        *REAL_MONOTONIC,
    ]
    return Node(*flags, prefix=prefix)


def new_cluster():
    """Founded by a node whose clock is right: the log's clock never runs back,
    and the first leader sets it."""
    while True:
        cluster = Cluster(*PATIENT, make=make_node).start()
        if cluster.wait_leader() is not cluster.nodes[0]:
            return cluster
        cluster.close()


@pytest.mark.release_only("two libraries that want to be the first")
@pytest.mark.skipif(library() is None, reason="libfaketime is missing")
def test_a_leader_with_a_wrong_clock_releases_nothing_early(receiver):
    cluster = new_cluster()
    try:
        check(cluster, receiver)
    finally:
        cluster.close()


def check(cluster, receiver):
    wrong = cluster.nodes[0]
    right = cluster.make_leader(cluster.nodes[1])
    wait_until(lambda: "clock is far" in wrong.log(), "it says that it is wrong")
    assert "clock is far" not in right.log()
    right.topic()
    right.publisher(receiver.url)
    due = time.time() + 6
    when = datetime.datetime.fromtimestamp(due, datetime.timezone.utc).isoformat()
    body = {"topic": "orders", "attributes": {}, "payload": "later", "schedule_at": when}
    assert right.post("/api/schedule_messages", body).status == 201
    cluster.make_leader(wrong)
    # What is not scheduled goes at once, whoever leads.
    wrong.publish("now")
    receiver.wait_requests(1)
    cluster.make_leader(right)
    receiver.wait_requests(2)
    now, later = receiver.requests
    assert [now.body, later.body] == [b'"now"', b'"later"']
    assert time.time() - (time.monotonic() - later.time) >= due


@pytest.mark.release_only("two libraries that want to be the first")
@pytest.mark.skipif(library() is None, reason="libfaketime is missing")
def test_a_clock_that_is_wrong_for_a_moment(new_node, tmp_path):
    """Ten years ahead, and back again: no message gets such a time."""
    told = tmp_path / "time"
    told.write_text("+0")
    node = new_node(
        prefix=[
            "env",
            f"LD_PRELOAD={library()}",
            f"FAKETIME_TIMESTAMP_FILE={told}",
            "FAKETIME_NO_CACHE=1",
            *REAL_MONOTONIC,
        ]
    )
    node.topic()
    node.publish("before")
    told.write_text("+3650d")
    ahead = node.publish("meanwhile")
    wait_until(lambda: "clock has jumped ahead" in node.log(), "it says so")
    told.write_text("+0")
    behind = node.publish("behind")
    year = str(datetime.datetime.now(datetime.timezone.utc).year + 2)
    for message in (ahead, behind):
        assert node.message(message["public_id"])["received_at"] < year


def publish_once(node, topic):
    answer = node.post(
        "/api/messages", {"topic": topic, "payload": "after"}, {"idempotency-key": topic}
    )
    assert answer.status == 201, answer
    return answer.json()["id"]


def before_the_jump(node, receiver):
    """One publisher delivers, and one waits. Both give messages up after an hour."""
    wait_level(node)
    for topic in ("orders", "waiting", "alone"):
        node.topic(topic)
    node.publisher(receiver.url, expire_after_seconds=3600)
    options = {"topic": "waiting", "active": False, "expire_after_seconds": 3600}
    waiting = node.publisher(receiver.url + "/waiting", **options)["id"]
    node.publish("before", "waiting")
    return waiting, node.publish("before", "alone")["id"]


def after_the_jump(node, receiver):
    ids = {topic: publish_once(node, topic) for topic in ("orders", "waiting", "alone")}
    receiver.wait_requests(1)
    return ids


def start_without_grace(node):
    """Retention ignores the time before a start for an hour. A second start saves that hour."""
    node.start().topic("written-after-the-start")
    assert node.stop() == 0
    return node.start()


def once_it_is_believed(node, receiver, waiting, old, ids):
    """What an earlier process has stored has aged by the jump, and nothing else has."""
    wait_until(lambda: node.get(f"/api/messages/{old}").status == 404, "the old one is removed")
    assert node.message(ids["alone"])["payload"] == "after"
    assert {topic: publish_once(node, topic) for topic in ids} == ids
    node.post(f"/api/publishers/{waiting}/resume")
    node.wait_backlog(waiting)
    assert [json.loads(each.body) for each in receiver.arrived()] == ["after", "after"]
    assert node.publisher_state(waiting)["dead"] == 1


@pytest.mark.release_only("two libraries that want to be the first")
@pytest.mark.skipif(library() is None, reason="libfaketime is missing")
@pytest.mark.parametrize("off", [False, True])
def test_a_single_node_whose_clock_rightly_jumps(new_node, receiver, tmp_path, off):
    """A start believes a month at once, which saves this test five minutes."""
    clock = Clock(tmp_path, "-40d" if off else "-20d")
    node = new_node(prefix=clock.prefix)
    waiting, old = before_the_jump(node, receiver)
    node.stop()
    if not off:
        node.start()
    clock.set("+0")
    if off:
        node.start()
    ids = after_the_jump(node, receiver)
    node.stop()
    clock.set("-20d" if off else "+0")
    once_it_is_believed(start_without_grace(node), receiver, waiting, old, ids)


@pytest.mark.release_only("two libraries that want to be the first")
@pytest.mark.skipif(library() is None, reason="libfaketime is missing")
def test_a_cluster_whose_clocks_all_jump(receiver, tmp_path):
    clock = Clock(tmp_path, "-40d")
    cluster = Cluster(*PATIENT, make=lambda _, *flags: Node(*flags, prefix=clock.prefix)).start()
    try:
        leader = cluster.wait_leader()
        waiting, old = before_the_jump(leader, receiver)
        restarted = cluster.followers()[0]
        assert restarted.stop() == 0
        leader = cluster.make_leader(restarted.start())
        clock.set("+0")
        once_it_is_believed(leader, receiver, waiting, old, after_the_jump(leader, receiver))
    finally:
        cluster.close()


@pytest.mark.release_only("two libraries that want to be the first")
@pytest.mark.skipif(library() is None, reason="libfaketime is missing")
def test_a_clock_that_is_wrong_for_a_moment_ages_nothing(new_node, receiver, tmp_path):
    clock = Clock(tmp_path, "+0")
    node = new_node(prefix=clock.prefix)
    waiting, old = before_the_jump(node, receiver)
    clock.set("+20d")
    node.post(f"/api/publishers/{waiting}/resume")
    node.wait_backlog(waiting)
    assert [each.body for each in receiver.arrived()] == [b'"before"']

    now = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=3)
    body = {"topic": "orders", "payload": "later", "schedule_at": now.isoformat()}
    assert node.post("/api/messages", body).status == 201
    wait_until(lambda: "clock has jumped ahead" in node.log(), "it says so")
    entries = node.get("/api/cluster").json()["data"]["commit_index"]
    time.sleep(1)
    assert node.get("/api/cluster").json()["data"]["commit_index"] <= entries + 2
    clock.set("+0")
    receiver.wait_requests(2)
    assert node.message(old)["payload"] == "before"


@pytest.mark.release_only("two libraries that want to be the first")
@pytest.mark.skipif(library() is None, reason="libfaketime is missing")
def test_a_machine_that_starts_with_its_old_time(new_node, receiver, tmp_path):
    """It takes messages before NTP sets its clock."""
    clock = Clock(tmp_path, "-20d")
    node = new_node(prefix=clock.prefix)
    waiting, old = before_the_jump(node, receiver)
    node.stop()
    ids = after_the_jump(node.start(), receiver)
    clock.set("+0")
    node.wait_log("clock has jumped ahead")
    node.topic("written-after-the-hold-began")
    node.stop()
    once_it_is_believed(start_without_grace(node), receiver, waiting, old, ids)


@pytest.mark.release_only("two libraries that want to be the first")
@pytest.mark.skipif(library() is None, reason="libfaketime is missing")
def test_a_retry_is_made_while_the_clock_is_held(new_node, new_receiver, tmp_path):
    statuses = [200, 500]
    receiver = new_receiver(lambda _: Reply(statuses.pop(0) if statuses else 200))
    clock = Clock(tmp_path, "-8h")
    node = new_node(prefix=clock.prefix)
    node.topic()
    node.publisher(receiver.url, ordering="strict", seconds_retry=2)
    node.wait_state(node.publish("first")["id"], "delivered")
    clock.set("+0")
    node.wait_log("clock has jumped ahead")
    node.publish("fails once")
    receiver.wait_requests(2)
    for number in range(5):
        time.sleep(0.1)  # A message gets an early grant only on an idle node.
        node.publish(number)
    node.wait_backlog(1)


@pytest.mark.release_only("two libraries that want to be the first")
@pytest.mark.skipif(library() is None, reason="libfaketime is missing")
def test_two_of_three_compare_their_clocks(cluster, receiver, tmp_path):
    def schedule(node, payload, **delay):
        at = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(**delay)
        body = {"topic": "orders", "payload": payload, "schedule_at": at.isoformat()}
        assert node.post("/api/messages", body).status == 201

    right = cluster.wait_leader()
    wrong, down = cluster.followers()
    right.topic()
    right.publisher(receiver.url)
    schedule(right, "next week", days=7)
    clock = Clock(tmp_path, "+20d")
    assert wrong.stop() == 0 and down.stop() == 0
    wrong.prefix = clock.prefix
    cluster.make_leader(wrong.start())
    wrong.wait_log("clock is far")
    schedule(cluster.make_leader(right), "by the right clock", seconds=1)
    receiver.wait_requests(1)
    cluster.make_leader(wrong)
    clock.set("+0")
    schedule(wrong, "by both", seconds=2)
    receiver.wait_requests(2)
    assert [each.body for each in receiver.arrived()] == [b'"by the right clock"', b'"by both"']


@pytest.mark.release_only("two libraries that want to be the first")
@pytest.mark.skipif(library() is None, reason="libfaketime is missing")
def test_a_cluster_whose_time_is_ahead_of_the_corrected_clock_reports_it():
    def is_reported():
        return "clock_ahead" in {each["kind"] for each in node.get("/api/troubles").json()["data"]}

    node = make_node(1)
    try:
        node.start()
        node.topic()
        assert not is_reported()
        node.kill()
        node.prefix = []
        node.start()
        wait_until(is_reported, "the time is reported")
    finally:
        node.close()


def later(**span):
    now = datetime.datetime.now(datetime.timezone.utc)
    return (now + datetime.timedelta(**span)).isoformat()


@pytest.mark.release_only("two libraries that want to be the first")
@pytest.mark.skipif(library() is None, reason="libfaketime is missing")
def test_a_clock_that_is_wrong_for_a_moment_deletes_no_token(new_node, tmp_path):
    def create(name, **more):
        made = node.post("/api/tokens", {"name": name, "role": "admin", **more})
        return made.json()["data"]["token"]

    def names():
        return {each["name"] for each in node.get("/api/tokens").json()["data"]}

    clock = Clock(tmp_path, "+0")
    node = new_node(prefix=clock.prefix)
    node.token = create("ops")
    create("shop", expires_at=later(days=90))
    clock.set("+365d")
    node.wait_log("clock has jumped ahead")
    time.sleep(2.5)  # The leader looks for expired tokens each second.
    clock.set("+0")
    create("brief", expires_at=later(seconds=5))
    wait_until(lambda: "brief" not in names(), "a token that has really expired is removed")
    assert names() == {"ops", "shop"}


@pytest.mark.release_only("two libraries that want to be the first")
@pytest.mark.skipif(library() is None, reason="libfaketime is missing")
def test_a_cluster_whose_time_is_ahead_sends_no_scheduled_message_early(
    new_node, receiver, tmp_path
):
    def message(payload, **span):
        return {"topic": "orders", "payload": payload, "schedule_at": later(**span)}

    node = new_node(prefix=Clock(tmp_path, "+20d").prefix)
    wait_level(node)
    node.topic(inbox="github", inbox_secret=SECRET, inbox_delay_seconds=60)
    publisher = node.publisher(receiver.url)["id"]
    node.kill()
    node.prefix = []
    node.start()
    for headers in {}, {"idempotency-key": "a"}:
        refused = node.post("/api/schedule_messages", message("early", days=7), headers)
        assert refused.status == 409 and "too early" in refused.json()["detail"], refused
    for accepted in message("overdue", days=-1), message("waits", days=30):
        assert node.post("/api/schedule_messages", accepted).status == 201
    lines = [message("early", days=7), {"topic": "orders", "payload": "plain"}]
    body = "".join(json.dumps(line) + "\n" for line in lines)
    answer = node.post("/api/messages/batch", body, {"content-type": "application/x-ndjson"})
    early, plain = map(json.loads, answer.body.splitlines())
    assert early["error"]["status"] == 409 and "id" in plain
    assert send(node, "orders", b'"webhook"', signed("github", b'"webhook"')).status == 200
    receiver.wait_requests(3)
    node.wait_backlog(publisher)
    assert {each.body for each in receiver.requests} == {b'"overdue"', b'"plain"', b'"webhook"'}
