"""The rules for a nearly full store, while members of the previous release are upgraded."""

import time

import pytest

from cluster import PATIENT
from node import BINARY, wait_until
from steps.cli import good, run_at
from steps.delivery import used_bytes
from steps.monitoring import ROOMY
from steps.space import NOTHING, NOWHERE, SMALL, fill, publish_settled, send
from steps.upgrade import level, needs_released, of_version
from volume import MIB

pytestmark = [needs_released, pytest.mark.own_suite]


def test_a_rolling_upgrade_removes_history_only_once_the_level_rises(new_cluster):
    cluster = new_cluster(*PATIENT, ROOMY, SMALL, make=of_version("3.0.0"))
    leader = cluster.wait_leader()
    good(run_at(leader, "cluster", "hold-level"))
    for name in "busy", "small":
        leader.topic(name)
        leader.publisher(NOWHERE, name, filter=NOTHING)
    leader.publisher(NOWHERE + "paused", "small", active=False)
    waiting = leader.publish(1, "small")["id"]
    first = publish_settled(leader, 1, 100_000, 16 * MIB)
    while used_bytes(leader) < 0.87 * 0.9 * 16 * MIB:
        publish_settled(leader, 1, 100_000, 16 * MIB)
        time.sleep(0.05)
    old_level = level(leader)
    for number, node in enumerate(cluster.nodes):
        assert node.stop() == 0
        node.binary = BINARY
        node.start()
        cluster.make_leader(node)
        if number == 0:  # The others still run the release.
            node.request("PATCH", "/api/publishers/3", {"filter": NOTHING})
        assert send(node, "small").status == 201
        cluster.wait_agreement()
    wait_until(lambda: b"Settled messages stay" in node.get("/api/troubles").body, "it says so")
    assert "topic" not in fill(node, "busy").json()  # No topic has a share yet.
    assert level(node) == old_level and node.message(first)
    good(run_at(node, "cluster", "release-level"))
    wait_until(lambda: send(node, "busy").status == 201, "history has given way")
    assert node.get(f"/api/messages/{first}").status == 404 and node.message(waiting)
    cluster.wait_agreement()
