"""A token's end is announced, a rotation renews it, and its refused requests are a problem."""

import time
from datetime import datetime, timezone

import pytest

from link_line import guard
from node import Node, wait_until
from steps.access import bearer, command, new_token
from steps.clustering import Clock
from steps.metrics import scrape
from steps.monitoring import counts, listed, notices, subscribe, wait_notice

DAY = 86400
METRIC = "postoffice_token_expiry_timestamp_seconds"


def in_days(days):
    return datetime.fromtimestamp(int(time.time() + days * DAY), timezone.utc).isoformat()


def rotate(node, name, **body):
    return node.post(f"/api/tokens/{name}/rotate", body)


def works(node, secret):
    return node.get("/api/topics", headers=bearer(secret)).status == 200


def titles(node, kind):
    return [each["title"] for each in (listed(node) or {}).get("data", []) if each["kind"] == kind]


def names(node):
    return {each["name"] for each in node.get("/api/tokens").json()["data"]}


def let_pass(clock, nodes, days):
    for node in nodes:
        assert node.stop() == 0
    clock.set(f"+{days}d")
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        wait_until(lambda: node.ready() and node.get("/api/tokens").status == 200, "it serves")


@pytest.fixture
def clock(tmp_path):
    return Clock(tmp_path, "+0d")


@pytest.mark.release_only("two libraries that want to be the first")
def test_only_a_long_lived_token_is_announced_and_only_in_its_last_week(new_node, clock, receiver):
    node = guard(new_node(prefix=clock.prefix))
    node.topic()
    subscribe(node, receiver)
    end = in_days(90)
    new_token(node, "shop", "read", expires_at=end)
    new_token(node, "later", "read", expires_at=in_days(200))
    new_token(node, "customer", "subscribe", ["orders"], expires_at=in_days(89))
    new_token(node, "brief", "read", expires_at=in_days(7))
    assert scrape(node)[METRIC] == datetime.fromisoformat(end).timestamp()
    assert "token_expiring" not in counts(node)

    let_pass(clock, [node], 87)
    assert "shop expires within a week" in wait_notice(receiver, "token.expiring")["text"]
    assert titles(node, "token_expiring") == ["Token shop expires within a week"]
    assert "token rotate shop --expires" in command(node, "status").stdout
    assert rotate(node, "shop", expires_at=in_days(300)).status == 200
    assert titles(node, "token_expiring") == []
    assert scrape(node)[METRIC] == pytest.approx(time.time() + 200 * DAY, abs=DAY)
    assert {each.get("token") for each in notices(receiver)} - {None} == {"shop"}


@pytest.mark.release_only("two libraries that want to be the first")
def test_a_renewal_lengthens_the_life_of_the_new_secret_alone(new_node, clock):
    node = guard(new_node(prefix=clock.prefix))
    old = new_token(node, "shop", "read", expires_at=in_days(10))
    done = command(node, "token", "rotate", "shop", "--expires=90d", "--overlap=30d")
    assert done.returncode == 0, done
    new = done.stdout.split()[-1]
    assert works(node, old) and works(node, new)
    let_pass(clock, [node], 11)
    assert not works(node, old) and works(node, new)
    assert "token_expired" not in counts(node)


def test_a_renewal_that_cannot_be_right_is_refused(node):
    guard(node)
    new_token(node, "shop", "read", expires_at=in_days(10))
    for name, expiry, status in ("root", in_days(9), 409), ("shop", in_days(-1), 400):
        answer = rotate(node, name, expires_at=expiry)
        assert (answer.status, b"expires_at" in answer.body) == (status, True), answer


@pytest.mark.release_only("two libraries that want to be the first")
def test_a_refusal_at_any_member_is_a_problem_until_the_token_is_replaced(new_cluster, clock):
    cluster = new_cluster(make=lambda _number, *flags: Node(*flags, prefix=clock.prefix))
    leader = guard(cluster.wait_leader())
    for node in cluster.nodes:
        node.token = leader.token
    secrets = {
        name: new_token(leader, name, "read", expires_at=in_days(days))
        for name, days in [("shop", 30), ("till", 30), ("unused", 30), ("older", 20), ("brief", 1)]
    }
    let_pass(clock, cluster.nodes, 31)
    leader, follower = cluster.wait_leader(), cluster.followers()[0]
    wait_until(lambda: names(leader) == {"root", "shop", "till", "unused"}, "the others are gone")
    assert not works(follower, "po_unknown") and titles(leader, "token_expired") == []

    assert not works(follower, secrets["shop"]) and not works(leader, secrets["till"])
    wait_until(lambda: len(titles(leader, "token_expired")) == 2, "both are problems")
    assert "Token shop has expired, and is still in use" in titles(leader, "token_expired")
    assert rotate(leader, "shop").status == 409
    renewed = rotate(leader, "shop", expires_at=in_days(120)).json()["data"]["token"]
    assert works(follower, renewed) and works(follower, new_token(leader, "till", "read"))
    assert not any(works(follower, secret) for secret in secrets.values())
    wait_until(lambda: titles(leader, "token_expired") == [], "both have ended")
    cluster.wait_agreement()


@pytest.mark.release_only("two libraries that want to be the first")
def test_an_old_secret_of_a_renewed_token_does_not_hide_an_expired_one(new_node, clock):
    node = guard(new_node(prefix=clock.prefix))
    node.topic()
    end = in_days(10)
    shop, till = (new_token(node, name, "read", expires_at=end) for name in ("shop", "till"))
    customer = new_token(node, "acme", "subscribe", ["orders"])
    assert rotate(node, "till", expires_at=in_days(90), overlap_seconds=30 * DAY).status == 200
    let_pass(clock, [node], 11)
    assert not works(node, shop) and not works(node, till)
    assert titles(node, "token_expired") == ["Token shop has expired, and is still in use"]
    seen = node.get("/api/troubles", headers=bearer(customer))
    assert seen.status == 200 and b"token_expired" not in seen.body
