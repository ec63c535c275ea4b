"""Retention does not make a slip final: a wrong change, a late restore, or a wrong clock."""

import pytest

from node import wait_until
from steps.cli import good, run_at
from steps.clustering import Clock, library
from steps.delivery import used_bytes
from steps.space import NOWHERE, SMALL
from steps.storage import backup, restore, shown
from steps.upgrade import wait_level

pytestmark = [pytest.mark.release_only("two libraries that want to be the first"),
              pytest.mark.skipif(library() is None, reason="libfaketime is missing")]


def start(node, clock, offset):
    clock.set(offset)
    node.prefix = clock.prefix
    wait_level(node.start())
    return node


def restart(node, clock, offset):
    assert node.stop() == 0
    start(node, clock, offset)


def wait_retention(node):
    """Returns when retention has passed the older topics, and the log has this start's time."""
    node.topic("witness", retention_seconds=1)
    node.publish(1, "witness")

    def has_passed():
        node.request("PATCH", "/api/topics/orders", {"max_publishers": 9})  # This wakes retention.
        return shown(node, "witness")["messages"] == 0

    wait_until(has_passed, "retention has run")
    assert node.delete("/api/topics/witness").status == 204


@pytest.fixture
def clock(tmp_path):
    return Clock(tmp_path, "+0")


@pytest.fixture
def node(new_node, clock):
    """Its topic has three messages from ten days ago, which is still its time."""
    node = start(new_node(start=False), clock, "-10d")
    node.topic()
    node.publish_many(range(3))
    return node


@pytest.mark.parametrize("slip", ["filter", "deletion"])
def test_an_old_backlog_outlives_a_slip_and_a_restart_for_a_retention(node, clock, receiver, slip):
    node.publisher(receiver.url, active=False)
    restart(node, clock, "+0")
    if slip == "filter":
        good(run_at(node, "publisher", "change", "1", '--filter={"attributes": {"type": "typo"}}'))
    else:
        assert node.delete("/api/publishers/1").status == 204
    restart(node, clock, "+0")  # The ten days count from now on.
    wait_retention(node)
    node.publisher(receiver.url + "/new")
    receiver.wait_messages([1, 2, 3])
    assert node.delete("/api/publishers/2").status == 204
    restart(node, clock, "+8d")
    node.topic("later")
    restart(node, clock, "+8d")
    wait_until(lambda: shown(node)["messages"] == 0, "the retention is over")


def test_deleting_a_forgotten_publisher_ends_the_warning_of_low_space(new_node, clock):
    node = start(new_node(SMALL, start=False), clock, "-10d")
    node.topic()
    node.publisher(NOWHERE, active=False)
    for _ in range(39):
        node.publish("x" * 300_000, quiet=True)
    restart(node, clock, "-2h")
    assert 0.76 < used_bytes(node) / (0.9 * (16 << 20)) < 0.84
    assert node.delete("/api/publishers/1").status == 204
    restart(node, clock, "+0")
    wait_until(lambda: shown(node)["messages"] == 0, "the backlog has had its hour")


def test_messages_do_not_age_in_a_backup(node, new_node, clock, tmp_path):
    backup(node, tmp_path / "backup")
    assert node.stop() == 0
    copy = new_node(start=False)
    restore(tmp_path / "backup", copy)
    wait_retention(start(copy, clock, "+0"))
    assert shown(copy)["messages"] == 3


def test_a_clock_that_starts_ahead_removes_nothing_at_first(node, clock):
    restart(node, clock, "+10d")
    wait_retention(node)
    assert shown(node)["messages"] == 3
