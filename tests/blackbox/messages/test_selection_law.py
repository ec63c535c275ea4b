"""A replay and a discard select exactly the messages that the same search lists."""

import json
from datetime import datetime, timedelta, timezone
from urllib.parse import urlencode

import pytest

from node import run_program, wait_next_millisecond
from steps.api import assert_problem
from steps.upgrade import wait_level

# Values whose text, spelling and meaning differ.
VALUES = ["20", "20.0", "2e1", '"20"', '"20.0"', "-20", "0", "-0", "0.020e3", "true", '"true"']
VALUES += ["null", '"a*"', r'"caf\u00e9"', '"café"', '"a b"', '"1e12345678901"', '""', "[1,2]"]
REGIONS = ["EU", "EU*", "US", "a&b=c +%", 'é"\\']


def publish(node, seed, topic):
    colon, pick = seed.choice([":", ": "]), seed.choice
    payload = '{"total"%s%s,"shop"%s{"id"%s%s}}' % (colon, pick(VALUES), colon, colon, pick(VALUES))
    head = {"topic": topic, "key": pick("ab"), "attributes": {"region": pick(REGIONS)}}
    if seed.random() < 0.2:  # It joins the topic behind messages that arrive after it.
        soon = datetime.now(timezone.utc) + timedelta(milliseconds=seed.randrange(5, 300))
        head["schedule_at"] = soon.isoformat(timespec="milliseconds")
    body = json.dumps(head)[:-1] + ',"payload":%s}' % payload
    answer = node.post("/api/messages", body.encode())
    assert answer.status == 201, answer


def random_search(seed, times):
    def text():
        value = seed.choice(VALUES[:-1])
        return json.loads(value) if value[0] == '"' else value

    kinds = {
        "field./total": text,
        "field./shop/id": text,
        "attr.region": lambda: seed.choice(REGIONS),
        "received_from": lambda: seed.choice(times),
        "received_to": lambda: seed.choice(times),
        "key": lambda: seed.choice("ab"),
        "q": lambda: seed.choice(['"total":%s', '"total": %s', '{ "id" : %s', "%s"])
        % seed.choice(VALUES),
    }
    return {name: kinds[name]() for name in seed.sample(sorted(kinds), seed.choice([1, 1, 2]))}


def listed(node, publisher, search):
    query = urlencode({"publisher": publisher, "order": "oldest", **search})
    return [each["id"] for each in node.messages(query)]


def selection(search):
    terms = {name: value for name, value in search.items() if "." in name}
    rest = {name: value for name, value in search.items() if "." not in name}
    return {**rest, "terms": urlencode(terms) or None}


def counted(node, publisher, body):
    answer = node.post(f"/api/publishers/{publisher}/replay", {**body, "dry_run": True})
    assert answer.status == 200, (body, answer)
    data = answer.json()["data"]
    return data["matched"], [each["id"] for each in data["sample"]]


@pytest.mark.parametrize("indexed", [[], ["/total", "/shop/id"]])
def test_actions_select_what_the_search_lists(node, receiver, seed, indexed):
    wait_level(node)
    node.topic(indexed_fields=indexed)
    waits = node.publisher(receiver.url + "/waits", active=False)["id"]
    done = node.publisher(receiver.url + "/done")["id"]
    for _ in range(80):
        publish(node, seed, "orders")
    node.wait_backlog(waits, 80)
    node.wait_backlog(done)
    times = [each["received_at"] for each in node.messages()]
    found = 0
    for _ in range(100):
        search = random_search(seed, times)
        ids = listed(node, waits, search)
        found += bool(ids)
        for publisher, action in ((waits, "discard"), (done, "send")):
            count, sample = counted(node, publisher, {**selection(search), "action": action})
            assert count == len(ids) and set(sample) <= set(ids), (search, action)
    assert found > 25


def test_the_command_line_discards_by_the_flags_of_a_search(node, receiver):
    node.topic()
    node.publisher(receiver.url, active=False)
    for price in (0, 0.0, 12):
        for region in ("a&b *", "other"):
            node.publish({"price": price}, attributes={"region": region})
    flags = ["-a", "region=a&b *", "-f", "/price=0", "-q", '"price" : 0', f"--url={node.url}"]
    found = json.loads(run_program("search", "--json", *flags).stdout)["data"]
    assert run_program("publisher", "discard", "1", *flags).returncode == 0
    discarded = [each["id"] for each in node.messages("state=discarded")]
    assert discarded == [each["id"] for each in found] == [3, 1]
    again = run_program("replay", "start", "1", "-s", "discarded", "--dry-run", *flags)
    assert again.stdout.startswith("2 messages would be sent")


def test_terms_that_select_nothing_in_particular_are_refused(node, receiver):
    node.topic()
    node.publisher(receiver.url)
    bodies = [{"terms": text} for text in ("", "&", "key=a", "field.a=1", "field./a={}")]
    for body in [*bodies, {"terms": "attr.a=1", "filter": {"attributes": {"b": "2"}}}]:
        assert_problem(node.post("/api/publishers/1/replay", {"action": "discard", **body}), 400)


def test_a_discard_by_arrival_leaves_a_message_that_only_fell_due(node, receiver):
    wait_level(node)
    node.topic()
    node.publisher(receiver.url, active=False)
    soon = (datetime.now(timezone.utc) + timedelta(seconds=1)).isoformat()
    node.post("/api/messages", {"topic": "orders", "payload": "reminder", "schedule_at": soon})
    wait_next_millisecond()
    since = node.message(node.publish("wrong")["id"])["received_at"]
    node.wait_backlog(1, 2)
    done = run_program("publisher", "discard", "1", f"--received-from={since}", f"--url={node.url}")
    assert done.stdout == "1 messages are discarded\n"
    assert node.get("/api/replays/1").json()["data"]["request"]["received_from"] == since
    node.post("/api/publishers/1/resume")
    node.wait_backlog(1)
    assert [request.body for request in receiver.arrived()] == [b'"reminder"']
