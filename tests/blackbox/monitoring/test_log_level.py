"""An admin changes the log level of one running node."""

import pytest

from cluster import standing_still
from steps.access import holder, new_token
from steps.cli import good, run_at
from steps.monitoring import lines_of

PATH = "/api/log-level"


def level_of(node):
    return node.get(PATH).json()["data"]["level"]


def change(node, level):
    return node.request("PATCH", PATH, {"level": level})


def changes(node):
    lines = [each for each in lines_of(node.log()) if each["message"] == "log level changed"]
    return [(each["from"], each["to"]) for each in lines]


@pytest.mark.sanitize
def test_the_level_holds_until_a_restart_and_each_change_is_logged(new_node):
    node = new_node("--log-format=json", "--log-level=warn")
    assert level_of(node) == "warn"
    node.get("/api/topics/before")
    assert change(node, "error").status == 200
    assert "debug until it restarts" in good(run_at(node, "log-level", "debug"))
    node.get("/api/topics/after")
    node.wait_log("/api/topics/after")
    assert "/api/topics/before" not in node.log()
    assert changes(node) == [("warn", "error"), ("error", "debug")]
    assert node.stop() == 0
    assert good(run_at(node.start(), "log-level")) == "node 1 logs at the level warn\n"


def test_a_follower_changes_only_itself_and_stores_nothing(new_cluster):
    cluster = new_cluster("--log-format=json", "--log-level=info")
    leader, (asked, other) = cluster.wait_leader(), cluster.followers()
    cluster.wait_agreement()
    before = leader.get("/api/audit").json()["data"]
    assert change(asked, "debug").json()["data"]["node"] == cluster.id_of(asked)
    assert [level_of(each) for each in (asked, other, leader)] == ["debug", "info", "info"]
    asked.wait_log("log level changed")
    assert [len(changes(each)) for each in (asked, other, leader)] == [1, 0, 0]
    assert leader.get("/api/audit").json()["data"] == before
    with standing_still(leader), standing_still(other):
        assert change(asked, "warn").status == 503  # Its tokens may have been revoked.


def test_only_an_admin_changes_it_and_only_to_a_level(node):
    before = level_of(node)
    for body in {}, {"level": None}, {"level": "loud"}, {"level": 0}, {"level": "debug", "for": 1}:
        answer = node.request("PATCH", PATH, body)
        assert answer.status == 400, body
    assert "debug" in run_at(node, "log-level", "loud").stderr
    node.token = new_token(node, "root", "admin")
    for role in "read", "operate", "publish":
        assert change(holder(node, new_token(node, role, role)), "error").status == 403
    assert level_of(node) == before
