"""GET /api/publishers: filter, order, totals, pages."""

import json

import pytest

from node import run_program, wait_next_millisecond, wait_until
from receiver import fail, ok
from steps.api import assert_problem

TARGET = "http://127.0.0.1:9"


def pages(node, query, limit):
    """All pages of a list: the ids, and each page's totals."""
    ids, totals, cursor = [], [], ""
    while cursor is not None:
        answer = node.get(f"/api/publishers?{query}&limit={limit}{cursor}")
        assert answer.status == 200, answer
        page = answer.json()
        ids += [each["id"] for each in page["data"]]
        totals.append(page["totals"])
        cursor = page["next_cursor"] and f"&cursor={page['next_cursor']}"
    return ids, totals


@pytest.fixture
def five(node, receiver):
    """Publishers of two topics, whose oldest messages came in the order c, b,
    a; d and e have none. a and d are paused."""
    node.topic("orders")
    node.topic("Invoices")
    made = {}
    for name, topic, more in [
        ("a", "orders", {"active": False}),
        ("b", "orders", {"active": False, "description": "Größe of the SHOP"}),
        ("c", "Invoices", {"active": False}),
        ("d", "orders", {"active": False}),
        ("e", "Invoices", {}),
    ]:
        target = f"{receiver.url}/{name}"
        made[name] = node.publisher(target, topic, from_now=True, **more)["id"]
    return made


def test_filters(node, five):
    node.publish_many(range(3), "Invoices")
    node.publish_many(range(2), "orders")
    node.wait_backlog(five["e"])

    def found(query):
        ids, totals = pages(node, query, 2)
        assert all(each == totals[0] for each in totals)
        assert totals[0]["publishers"] == len(ids)
        return "".join(n for n in five if five[n] in ids), totals[0]["backlog"]

    assert found("") == ("abcde", 9)
    assert found("topic=orders") == ("abd", 6)
    assert found("state=active") == ("e", 0)
    assert found("state=paused&state=active") == ("abcde", 9)
    assert found("state=paused&topic=Invoices") == ("c", 3)
    assert found("state=throttled") == ("", 0)
    assert found("q=INVOICE") == ("ce", 3)
    assert found("q=/b") == ("b", 2)
    assert found("q=the%20shop") == ("b", 2)
    assert found("q=shop&topic=Invoices") == ("", 0)
    assert_problem(node.get("/api/publishers?topic=none"), 400)
    assert_problem(node.get("/api/publishers?state=held_up"), 400)


def test_order_by_age(node, five):
    for topic, names in [("Invoices", "c"), ("orders", "ab")]:
        wait_next_millisecond()
        node.publish(1, topic)
        for name in names:
            node.wait_backlog(five[name], 1)
    node.wait_backlog(five["e"])
    node.delete(f"/api/publishers/{five['d']}")
    for limit in (1, 2, 10):
        ids, _ = pages(node, "sort=oldest_undelivered_at", limit)
        assert ids == [five[name] for name in "cabe"]
    assert pages(node, "sort=backlog", 2)[0] == [five[name] for name in "abce"]
    assert pages(node, "sort=dead", 2)[0] == [five[name] for name in "abce"]
    # The first one delivers between two pages: it comes once more at most.
    page = node.get("/api/publishers?sort=oldest_undelivered_at&limit=1").json()
    assert page["data"][0]["id"] == five["c"]
    node.post(f"/api/publishers/{five['c']}/resume")
    node.wait_backlog(five["c"])
    rest = node.get(
        "/api/publishers?sort=oldest_undelivered_at&cursor=" + page["next_cursor"]
    ).json()["data"]
    assert [each["id"] for each in rest] == [five[name] for name in "abce"]


def test_states_of_failing_publishers(node, new_receiver):
    """What only the leader knows, the rate limit, counts as well."""
    broken, fine = new_receiver(fail(500)), new_receiver(ok)
    node.topic("orders")
    down = node.publisher(broken.url)["id"]
    slow = node.publisher(fine.url, rate_limit_per_second=1)["id"]
    node.publish_many(range(60))

    def ids(state):
        return pages(node, f"state={state}", 10)[0]

    wait_until(lambda: ids("circuit_open") == [down], "the circuit is open")
    wait_until(lambda: ids("throttled") == [slow], "the rate limit holds it up")
    assert slow not in ids("active")
    # A node answers for itself without what the leader knows.
    local = pages(node, "state=active&consistency=local", 10)[0]
    assert slow in local


def test_limited_token(node):
    node.topic("mine")
    node.topic("theirs")
    for topic in ("mine", "theirs"):
        for i in range(3):
            node.publisher(f"{TARGET}/{i}", topic, active=False)
        node.publish_many(range(5), topic)
    admin = node.post("/api/tokens", {"name": "root", "role": "admin"}).json()["data"]
    node.token = admin["token"]
    made = node.post("/api/tokens", {"name": "me", "role": "read", "topics": ["mine"]})
    node.token = made.json()["data"]["token"]
    ids, totals = pages(node, "", 2)
    assert ids == [1, 2, 3]
    assert totals[0] == {"publishers": 3, "backlog": 15, "unexamined": 0, "dead": 0, "ambiguous": 0}
    assert_problem(node.get("/api/publishers?topic=theirs"), 403)


def test_command_line(node, five):
    node.publish(1, "orders")

    def listed(*flags):
        done = run_program(
            "publisher", "list", f"--url={node.url}", "--json", *flags
        )
        assert done.returncode == 0, done
        return [each["id"] for each in json.loads(done.stdout)["data"]]

    assert listed("--state=active", "--state=throttled") == [five["e"]]
    assert listed("--topic=orders", "--sort=oldest_undelivered_at", "-q", "/b") == [
        five["b"]
    ]
