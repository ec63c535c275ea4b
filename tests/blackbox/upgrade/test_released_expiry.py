"""Members of 1.2.0 look up each delivery that they remove, and must still reach the same state."""

import json
from pathlib import Path

import pytest

from cluster import PATIENT, Cluster
from node import wait_until
from puller import metric
from receiver import Reply
from steps.upgrade import FOLDER, level, needs_released

pytestmark = [pytest.mark.own_suite, pytest.mark.on_disk, needs_released]

TYPES = list("abcdefgh")
TOPICS = {"orders": {}, "limited": {"max_backlog_bytes": 1 << 20, "when_full": "drop_oldest"}}


def respond(request):
    """Retries settle out of order, and dead letters stay between the removed messages."""
    if request.message_id % 97 == 0:
        return Reply(422)
    is_first = request.headers["postoffice-attempt"] == "1"
    return Reply(500 if is_first and request.message_id % 41 == 0 else 200)


def publish(node, dice, topic):
    lines = [{"topic": topic, "key": str(dice.randrange(200)), "payload": "x" * 2000,
              "attributes": {"type": dice.choice(TYPES)}} for _ in range(400)]
    answer = node.post("/api/messages/batch", "\n".join(map(json.dumps, lines)).encode(),
                       {"content-type": "application/x-ndjson"}, quiet=True)
    assert answer.status < 300, answer


def keep_for(node, seconds):
    assert node.request("PATCH", "/api/topics/orders", {"retention_seconds": seconds}).status == 200


def work_and_expire(node, dice, publishers, compresses):
    keep_for(node, 3600)
    saved = metric(node, "compression_saved_bytes")
    for topic in [*TOPICS] * 2:
        publish(node, dice, topic)
    later = {"topic": "orders", "payload": 1, "schedule_at": "2099-01-01"}
    erased = dice.sample(node.messages("topic=orders"), 10)
    for each in [*erased, node.post("/api/messages", later).json()]:
        assert node.delete(f"/api/messages/{each['id']}").status == 200
    for each in publishers:
        node.wait_backlog(each)
    if compresses:
        wait_until(lambda: metric(node, "compression_saved_bytes") > saved, "it packs")
    for each in dice.sample(publishers, 3):
        assert node.post(f"/api/publishers/{each}/replay", {}).status == 202
    keep_for(node, 1)
    wait_until(lambda: node.get("/api/topics/orders").json()["data"]["messages"] < 50, "expiry")


@pytest.mark.parametrize("flags", [[], ["--compress"]], ids=["plain", "compress"])
def test_both_versions_remove_the_same_whichever_leads(new_cluster, new_receiver, seed, flags):
    cluster, receiver = Cluster(*PATIENT, *flags), new_receiver(respond)
    new_cluster.clusters.append(cluster)
    new, _, old = cluster.nodes
    old.binary = Path(FOLDER) / "1.2.0" / "postoffice"
    cluster.start()
    wait_until(lambda: level(new) == 10, "the level of 1.2.0")
    publishers = []
    for topic, options in TOPICS.items():
        new.topic(topic, **options)
        for count, ordering in ((1, "none"), (3, "key"), (5, "none")):
            only = {"attributes": {"type": seed.sample(TYPES, count)}}
            publishers.append(new.publisher(f"{receiver.url}/{count}", topic, filter=only,
                                            ordering=ordering, dead_statuses=[422])["id"])
    for leader in (new, old):
        work_and_expire(cluster.make_leader(leader), seed, publishers, bool(flags))
        cluster.wait_agreement()
        # A member that is outvoted copies the others' state, and then agrees too.
        assert [line for node in cluster.nodes for line in node.log().splitlines()
                if "Z error " in line] == []
