"""With default settings, one topic cannot stop the others, and delivered messages stop nobody."""

import json

import pytest

from cluster import PATIENT
from marks import release_only
from node import wait_until
from origin_host import OriginHost
from puller import metric
from steps.cli import good, run_at
from steps.inbox import inbox, post
from steps.monitoring import ROOMY, counts, listed, subscribe, wait_notice
from steps.space import NOTHING, NOWHERE, SMALL, fill, publish_settled, send
from steps.storage import backup, on_small_disks, restore, shown
from steps.upgrade import wait_level
from terminal import run_on_terminal
from test_disk import leave_free
from volume import MIB


def trouble(node, kind):
    def found():
        return [each for each in (listed(node) or {}).get("data", []) if each["kind"] == kind]

    return wait_until(found, f"the problem {kind}")[0]


def batch(node, *topics, **headers):
    lines = (json.dumps({"topic": topic, "payload": 1}) for topic in topics)
    headers = {"content-type": "application/x-ndjson", **headers}
    return node.post("/api/messages/batch", "\n".join(lines).encode(), headers)


def make_topics(node):
    """The publisher 1 of "large" is paused, and "small" has only a publisher."""
    inbox(node, "large")
    inbox(node, "small")
    node.publisher(NOWHERE, "large", active=False)
    node.publisher(NOWHERE, "small", filter=NOTHING)


def publish_until_freed(node, topic, message):
    """Returns how many messages of 100 kB were accepted while that message was still stored."""
    accepted = []

    def is_freed():
        accepted.append(send(node, topic, 100_000).status == 201)
        return node.get(f"/api/messages/{message}").status == 404

    wait_until(is_freed, "the full store has freed the message")
    return sum(accepted[:-1])


@pytest.mark.sanitize
def test_a_backlog_is_refused_at_every_entrance_and_the_others_go_on(new_node, receiver):
    node, site, app = new_node(ROOMY, SMALL), new_node(), OriginHost().up()
    make_topics(node)
    subscribe(node, receiver)
    refusal = fill(node, "large").json()
    assert refusal["topic"] == "large" and 0 < refusal["limit_bytes"] < 16 * MIB
    stored = shown(node, "large")["messages"]

    assert (post(node, "large").status, post(node, "small").status) == (507, 200)
    assert node.post("/api/bulk_messages", {"topic": "large", "payload": [1]}).status == 507
    key = {"idempotency-key": "k"}
    assert batch(node, "small", "large").status == 507
    assert json.loads(batch(node, "large", **key).body)["error"]["status"] == 507
    lines = map(json.loads, batch(node, "small", "large", **key).body.splitlines())
    assert [each.get("error", {}).get("status") for each in lines] == [None, 507]
    site.topic()
    site.publisher(f"{node.url}/api/topics/large", type="postoffice")
    site.publish(1)
    wait_until(lambda: "507" in json.dumps(site.publisher_state(1)), "the link is refused")
    app.keep("large", 1)
    polled = {"origin_host": app.url, "recovery_enabled": True}
    node.request("PATCH", "/api/topics/large", polled)
    assert "smaller topics" in trouble(node, "recovery_fails")["detail"]
    assert shown(node, "large")["messages"] == node.publisher_state(1)["backlog"] == stored
    assert shown(node, "small")["messages"] == 2

    problem = trouble(node, "topic_full")
    assert (problem["topic"], problem["command"]) == ("large", "postoffice publisher show 1")
    assert problem["share_bytes"] < problem["bytes"] and "disk_full" not in counts(node)
    assert metric(node, "largest_topic_refused") == metric(node, "writable") == 1
    wait_notice(receiver, "topic.full", topic="large")

    good(run_at(node, "publisher", "discard", "1"))
    wait_until(lambda: send(node, "large").status == 201, "the discard has made space")
    node.request("PATCH", "/api/topics/large", polled)  # A changed topic is polled at once.
    wait_until(lambda: not app.kept, "the origin's message is published")
    site.wait_backlog(1)
    app.down()


def test_a_refused_topic_costs_no_other_topic_a_discarded_message(new_node):
    node = new_node(ROOMY, SMALL)
    wait_level(node)
    make_topics(node)
    node.publisher(NOWHERE + "paused", "small", active=False)
    backlog = [send(node, "small", 100_000).json()["id"] for _ in range(18)]
    fill(node, "large")
    assert node.stop() == 0
    node.start()
    wait_until(lambda: trouble(node, "topic_full"), "the topic is above its share")
    assert metric(node, "largest_topic_refused") == 0  # Nothing was refused since the start.
    assert send(node, "large", 100_000).status == 507
    own = f"/api/messages/{backlog[-1] + 1}"
    assert node.post(f"{own}/discard").status == 200
    wait_until(lambda: node.get(own).status == 404, "its own discard is freed")

    assert fill(node, "large").json()["topic"] == "large"
    good(run_at(node, "publisher", "discard", "3"))
    wait_until(lambda: send(node, "large").status == 201, "the discard counts as space")
    assert all(map(node.message, backlog))
    assert publish_until_freed(node, "large", backlog[-1]) >= 4


def test_a_restores_hold_lasts_until_the_store_is_full(new_node, tmp_path):
    node = new_node(ROOMY, SMALL, "--retention=7d")
    wait_level(node)
    for name in "held", "small":
        node.topic(name)
        node.publisher(NOWHERE, name, filter=NOTHING)
    fill(node, "held")
    backup(node, tmp_path / "backup")
    copy = new_node(ROOMY, SMALL, "--retention=1s", start=False)
    restore(tmp_path / "backup", copy)
    assert publish_until_freed(copy.start(), "held", 1) >= 4  # The share has kept 850 kB.


def test_one_discarded_message_keeps_no_history_from_giving_way(new_node):
    node = new_node(ROOMY, SMALL)
    wait_level(node)
    node.topic("busy")
    node.publisher(NOWHERE, "busy", filter={"payload": {"/kind": "wrong"}}, active=False)
    wrong = node.publish({"kind": "wrong"}, "busy")["id"]
    good(run_at(node, "publisher", "discard", "1"))
    node.request("PATCH", "/api/publishers/1", {"active": True})
    publish_settled(node, 170, 100_000, 0.88 * 0.9 * 16 * MIB)
    assert node.message(wrong)


@pytest.mark.parametrize("flags", [[], ["--retention=7d"]], ids=["default", "retention"])
def test_a_large_discard_gives_way_before_the_history_of_others(new_node, flags):
    node = new_node(ROOMY, SMALL, *flags)
    wait_level(node)
    for name in "busy", "runaway":
        node.topic(name)
    node.publisher(NOWHERE, "busy", filter=NOTHING)
    node.publisher(NOWHERE, "runaway", active=False)
    for _ in range(117):  # They take 80 % of the space.
        discarded = node.message(send(node, "runaway", 100_000).json()["id"])["id"]
    good(run_at(node, "publisher", "discard", "2"))
    history = []

    def is_freed():
        if (answer := send(node, "busy", 100_000)).status == 201:
            history.append(answer.json()["id"])
        return node.get("/api/messages/1").status == 404

    wait_until(is_freed, "a refusal has freed the discarded messages")
    wait_until(lambda: send(node, "busy").status == 201, "publishing resumes")
    assert history[0] == discarded + 1 and node.message(history[0])


def test_a_topic_without_neighbours_keeps_all_the_space(new_node):
    node = new_node(ROOMY, SMALL)
    for name in "large", "idle":
        node.topic(name)
    assert "topic" not in fill(node, "large").json()
    assert trouble(node, "disk_full") and "topic_full" not in counts(node)


def test_a_set_retention_keeps_its_history_and_the_advice_frees_it(new_node):
    node = new_node(ROOMY, SMALL, "--retention=7d")
    wait_level(node)
    for name in "large", "small":
        node.topic(name)
        node.publisher(NOWHERE, name, filter=NOTHING)
    assert fill(node, "large").json()["topic"] == "large"
    assert node.message(1) and send(node, "small").status == 201
    wait_until(lambda: "quota" in trouble(node, "topic_full")["remedy"], "a quota is offered")
    problem = trouble(node, "topic_full")
    assert "Most of its messages are settled" in problem["text"]
    good(run_at(node, *problem["command"].split()[1:]))
    wait_until(lambda: send(node, "large").status == 201, "publishing resumes")


def test_delivered_messages_give_way_and_status_says_how_far_replays_reach(new_node):
    node = new_node(ROOMY, SMALL)
    wait_level(node)
    for name in "quiet", "busy":
        node.topic(name)
        node.publisher(NOWHERE, name, filter=NOTHING)
    quiet = node.publish(1, "quiet")["id"]
    assert "retention_seconds" not in node.get("/api/cluster").json()["data"]
    last = publish_settled(node, 200, 100_000, 0.88 * 0.9 * 16 * MIB)
    assert node.get(f"/api/messages/{quiet + 1}").status == 404
    assert node.message(quiet) and node.message(last - 80)
    assert node.get("/api/cluster").json()["data"]["retention_seconds"] < 3600
    assert "replays reach that far" in run_on_terminal("status", f"--url={node.url}")[1]
    assert "give way to new ones" in trouble(node, "disk_low")["advice"]


# ---- Clusters whose disks are far below --max-store-bytes ----


def leave_room(nodes, room_bytes):
    """The log has its segments by then, and the reserve is 128 MiB."""
    for node in nodes:
        leave_free(node.directory.parent, 128 * MIB + room_bytes)


@release_only
@pytest.mark.nightly
@pytest.mark.long
@pytest.mark.large_entries
@pytest.mark.parametrize("small", [(1, 2, 3), (2, 3)], ids=["equal", "small-followers"])
def test_a_cluster_gives_up_history_and_then_refuses_only_the_backlog(volumes, new_cluster, small):
    cluster = new_cluster(*PATIENT, make=on_small_disks(volumes, *small, size=900 * MIB))
    leader = cluster.nodes[0]
    cluster.make_leader(leader)
    wait_level(leader)
    make_topics(leader)
    leader.topic("busy")
    leader.publisher(NOWHERE, "busy", filter=NOTHING)
    first = publish_settled(leader, 1, 900_000, 900 * MIB)
    publish_settled(leader, 170, 900_000, 900 * MIB)
    cluster.wait_agreement()
    leave_room([cluster.nodes[number - 1] for number in small], 390 * MIB)
    publish_settled(leader, 500, 900_000, 0.9 * 540 * MIB)
    assert leader.get(f"/api/messages/{first}").status == 404

    assert fill(leader, "large", 900_000).json()["topic"] == "large"
    backlog = shown(leader, "large")["messages"]
    assert backlog > 450 and post(leader, "small").status == 200
    leader.kill()
    leader = cluster.wait_leader()
    assert leader.publisher_state(1)["backlog"] == backlog
    assert fill(leader, "large", 900_000).json()["topic"] == "large"  # Its disk may have more room.
    assert post(leader, "small", identity="2").status == 200
