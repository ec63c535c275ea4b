"""The store commits seldom, and nobody can tell."""

import time

import pytest

from node import wait_until
from steps.api import assert_replays, body_of, metric, send
from steps.upgrade import wait_level

COMMITS = "postoffice_store_commits_total"
NDJSON = {"content-type": "application/x-ndjson"}


def test_lone_messages_share_commits(node, receiver):
    node.topic()
    node.publisher(receiver.url)
    before, began = metric(node, COMMITS), time.monotonic()
    for number in range(80):
        assert send(node, f"key-{number}", body_of("orders", number)).status == 201
        receiver.wait_requests(number + 1)
        time.sleep(0.1)
    assert metric(node, COMMITS) - before <= 3 + (time.monotonic() - began) / 2


@pytest.mark.nightly
def test_a_quiet_node_commits_twice_a_minute(node):
    node.topic()
    time.sleep(12)  # It finds out that it is quiet.
    before, began = metric(node, COMMITS), time.monotonic()
    for number in range(50):
        node.publish(number)
        time.sleep(1)
    assert metric(node, COMMITS) - before <= 3 + (time.monotonic() - began) / 15


def test_a_local_read_does_not_wait_for_the_planned_commit(cluster):
    leader, follower = cluster.wait_leader(), cluster.followers()[0]
    leader.topic()
    found = 0
    for number in range(6):
        identity = leader.publish(number)["id"]
        cluster.wait_agreement()
        time.sleep(0.15)
        found += follower.get(f"/api/messages/{identity}?consistency=local").status == 200
    assert found >= 4  # While the disk stalls, such a read takes what there is.


def local_status(node, path, headers=None):
    try:
        return node.get(f"{path}?consistency=local", headers=headers).status
    except OSError:
        return None


def status_after_restart_alone(cluster, follower, headers=None):
    time.sleep(3)  # Less than messages wait. Any read of the follower's store would commit it.
    for node in (follower, *cluster.others(follower)):
        node.kill()
    follower.start(wait=False)
    return wait_until(lambda: local_status(follower, "/api/messages/1", headers), "it is up")


def test_a_killed_member_without_a_majority_remembers_a_revocation(cluster):
    def token(name, headers=None):
        made = leader.post("/api/tokens", {"name": name, "role": "admin"}, headers)
        return {"authorization": f"Bearer {made.json()['data']['token']}"}

    leader, follower = cluster.wait_leader(), cluster.followers()[0]
    wait_level(leader)
    leader.topic()
    leader.publish("private")
    admin = token("admin")
    gone = token("gone", admin)
    wait_until(lambda: local_status(follower, "/api/messages/1", gone) == 200, "the token reads")
    wait_until(
        lambda: b'"gone"' in follower.get("/api/tokens?consistency=local", headers=admin).body,
        "the token is committed",
    )
    assert leader.delete("/api/tokens/gone", headers=admin).status in (200, 204)
    assert status_after_restart_alone(cluster, follower, gone) == 401


@pytest.mark.nightly
@pytest.mark.parametrize("path", ["messages/1", "topics/orders?force=true"])
def test_a_killed_member_without_a_majority_remembers_a_deletion(cluster, path):
    """Without tokens, because a node that is cut off refuses those of the cluster."""
    leader, follower = cluster.wait_leader(), cluster.followers()[0]
    wait_level(leader)
    leader.topic()
    leader.publish("private")
    wait_until(lambda: local_status(follower, "/api/messages/1") == 200, "the message is committed")
    assert leader.delete(f"/api/{path}").status in (200, 204)
    assert status_after_restart_alone(cluster, follower) == 404


def test_many_keys_are_known_after_a_kill(node):
    """More keys than may wait in memory, so some are found through their buckets."""
    wait_level(node)
    node.topic()
    line = '{"topic":"orders","payload":1,"idempotency_key":"%d"}\n'
    batches = ["".join(line % (1000 * i + n) for n in range(1000)) for i in range(40)]
    answers = []
    for _ in range(2):
        for batch in batches:
            answer = node.post("/api/messages/batch", batch, NDJSON)
            assert answer.status == 200, answer
        assert node.get("/api/topics/orders").json()["data"]["messages"] == 40_000 + len(answers)
        answers.append(send(node, "uncommitted", body_of("orders", 2)))
        node.kill()
        node.start()
    assert_replays(*answers)
