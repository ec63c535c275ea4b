"""Members of releases before the last: they are refused, and their logs keep their meaning.

Apply decides ids and refusals. So the entries that an old program left in the log must be applied
by the rules of their own feature level. It needs POSTOFFICE_RELEASED.
"""

import pytest

from node import BINARY, run_program, wait_until
from receiver import ok
from released_data import LEVELS, VERSIONS
from steps.upgrade import level, needs_released, of_version, released, upgrade_at_once, wait_level

pytestmark = [needs_released, pytest.mark.own_suite, pytest.mark.on_disk]

HOLD = "postoffice.hold-level"


def stored(node):
    found = node.get("/api/messages?topic=orders&consistency=local&limit=1000", quiet=True)
    return {each["id"]: int(each["preview"]) for each in found.json()["data"]}


def wait_old_level(node, version):
    # Version 0.1.0 shows no level.
    wait_until(lambda: version == "0.1.0" or level(node) == LEVELS[version], "it has its level")


@pytest.mark.parametrize("version", VERSIONS)
def test_messages_in_a_killed_log_keep_their_public_ids(new_node, new_receiver, version):
    node, receiver = new_node(start=False), new_receiver(ok)
    node.binary = released(version)
    wait_old_level(node.start(), version)
    node.topic()
    publisher = node.publisher(receiver.url, active=False)["id"]
    accepted = [node.publish(number) for number in range(100)]
    node.kill()  # The store commits later.

    node.binary = BINARY
    wait_level(node.start())
    for each in accepted:
        assert node.message(each["id"])["public_id"] == each["public_id"]
    assert node.post(f"/api/publishers/{publisher}/resume").status == 200
    node.wait_backlog(publisher)
    assert {each.message_id for each in receiver.arrived()} == {each["id"] for each in accepted}


@pytest.mark.parametrize("version", ["0.4.0", "0.5.0", "0.6.0", VERSIONS[-2]])
def test_a_lagging_member_gives_old_entries_their_old_ids(new_cluster, version):
    """These releases differ in what a full topic refuses, and each refusal shifts later ids."""
    cluster = new_cluster(make=of_version(version))
    leader = cluster.wait_leader()
    wait_old_level(leader, version)
    leader.topic()
    leader.topic("full", max_backlog_bytes=2000, when_full="forget_settled")
    wanted = {"attributes": {"kind": "a"}}
    leader.publisher("http://127.0.0.1:9/", "full", active=False, filter=wanted)
    cluster.wait_agreement()
    lagging = cluster.followers()[0]
    lagging.kill()
    accepted = {}
    for number in range(150):
        leader.post("/api/messages", {"topic": "full", "payload": number, "attributes": {}})
        accepted[leader.publish(number)["id"]] = number
    for node in cluster.up():
        node.kill()

    wait_level(upgrade_at_once(cluster))
    cluster.wait_agreement()
    for node in cluster.nodes:
        assert stored(node) == accepted
        assert "state differs" not in node.log() and "state is damaged" not in node.log()


def test_a_node_stays_out_of_an_older_cluster_and_can_go_back(new_cluster):
    cluster = new_cluster(make=of_version(VERSIONS[-2]))
    leader = cluster.wait_leader()
    wait_old_level(leader, VERSIONS[-2])
    leader.topic()
    held = run_program("cluster", "hold-level", f"--url={leader.url}")
    assert held.returncode == 1 and "cannot hold a feature level below" in held.stderr, held

    upgraded = cluster.followers()[0]
    assert upgraded.stop() == 0
    upgraded.binary = BINARY
    upgraded.start(wait=False).wait_log("its version is too old")
    identity = leader.publish(1)["id"]
    assert not upgraded.ready()

    assert upgraded.stop() == 0
    upgraded.binary = leader.binary
    upgraded.start()
    cluster.wait_agreement()
    assert stored(upgraded) == {identity: 1}


def test_a_forgotten_hold_keeps_no_level_below_that_of_the_last_release(new_node):
    node = new_node(start=False)
    node.binary = released("0.4.0")
    wait_old_level(node.start(), "0.4.0")
    node.topic(HOLD)
    assert node.stop() == 0
    for binary in (BINARY, released(VERSIONS[-1])):
        node.binary = binary
        node.start().topic(f"after-{len(node.log())}")
        assert level(node) == LEVELS[VERSIONS[-1]]
        assert node.stop() == 0
