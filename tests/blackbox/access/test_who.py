"""The log says who was refused, who signed in and who made a change, and from where."""

import http.client
import json

import pytest

import openapi
from cluster import standing_still
from node import wait_until
from steps.access import holder, new_token
from steps.monitoring import lines_of
from steps.upgrade import wait_level

PEER = "127.0.0.7"
# All operations that need a token and are no GET, but change nothing that an operator manages.
WITHOUT_LINE = ("/api/messages", "/api/bulk_messages", "/api/schedule_messages", "/batch",
                "/api/pull", "/compare", "/preview", "/test")


def lines(node, message):
    """A refusal that follows shows that the log's thread has written all before it."""
    mark = f"/mark-{len(node.log())}"
    node.get(mark)
    node.wait_log(mark)
    whole = node.log().rpartition("\n")[0]
    return [line for line in lines_of(whole) if line["message"] == message]


def told(found, *names):
    return [tuple(line.get(name) for name in names) for line in found]


def from_peer(node):
    return http.client.HTTPConnection(node.host, node.port, source_address=(PEER, 0))


@pytest.fixture
def boss(new_node):
    node = new_node("--log-format=json")
    wait_level(node)
    node.token = new_token(node, "boss", "admin")
    node.topic()
    return node


def test_refusals_sign_ins_changes_and_backups_name_token_and_address(boss):
    intern = holder(boss, new_token(boss, "intern", "read"))
    connection = from_peer(boss)
    assert intern.delete("/api/topics/orders", connection=connection).status == 403
    assert holder(boss, "po_wrong").get("/api/topics", connection=connection).status == 401
    assert boss.post("/api/session", {"token": "po_wrong"}, connection=connection).status == 401
    assert boss.post("/api/session", {"token": intern.token}, connection=connection).status == 200
    assert boss.get("/api/backup", connection=connection).status == 200
    deleted = boss.delete("/api/topics/orders", connection=connection)
    assert boss.post("/in/orders", {}, connection=connection).status == 404
    connection.close()
    refusals = [line for line in lines(boss, "request") if line["peer"] == PEER]
    assert told(refusals, "who", "status", "path") == [
        ("intern", 403, "/api/topics/orders"),
        (None, 401, "/api/topics"),
        (None, 401, "/api/session"),
    ]
    assert told(lines(boss, "signed in"), "who", "peer") == [("intern", PEER)]
    assert told(lines(boss, "begun"), "who", "peer") == [("boss", PEER)]
    change = told(lines(boss, "change"), "request_id", "who", "peer", "method", "path", "status")
    identity = deleted.headers["x-request-id"]
    assert change[-1] == (identity, "boss", PEER, "DELETE", "/api/topics/orders", 204)


def test_no_change_is_cut_but_refusals_are(boss):
    connection = boss.connect()
    for number in range(1000):
        path = "/api/topics/orders"
        body = {"retention_seconds": 100 + number}
        assert boss.request("PATCH", path, body, connection=connection, quiet=True).status == 200
        assert boss.delete("/api/topics/none", connection=connection, quiet=True).status == 404
    connection.close()
    assert boss.stop() == 0
    logged = lines_of(boss.log())
    assert sum(line["message"] == "change" and line["method"] == "PATCH" for line in logged) == 1000
    assert 0 < sum(line.get("path") == "/api/topics/none" for line in logged) < 1000


def test_a_padded_path_hides_nothing(boss):
    intern = holder(boss, new_token(boss, "intern", "read"))
    for slashes in (1850, 1900, 1950, 3000):
        path = f"/api/topics{'/' * slashes}%6frders"
        assert intern.request("PATCH", path, {}).status == 403
        assert boss.request("PATCH", path, {"retention_seconds": slashes}).status == 200
    assert told(lines(boss, "change")[-4:], "who", "path") == [("boss", "/api/topics/orders")] * 4
    refusals = [line for line in lines(boss, "request") if line["status"] == 403]
    assert told(refusals, "who", "peer") == [("intern", "127.0.0.1")] * 4


def test_a_change_has_one_line_on_the_node_that_was_asked(new_cluster, receiver):
    cluster = new_cluster("--log-format=json")
    node = cluster.followers()[0]
    wait_level(node)
    token = new_token(node, "boss", "admin")
    for each in cluster.nodes:
        each.token = token
    node.topic()
    node.publisher(receiver.url, active=False)
    shop = holder(node, new_token(node, "shop", "publish", may_cancel=True))
    before = len(lines(node, "change"))
    assert before == 4

    node.publish(1)
    key = {"key": "k"}
    harmless = [
        node.get("/api/topics"),
        shop.post("/api/topics/orders/cancel", key),
        node.post("/api/pull", {"wait_seconds": 0}),
        node.post("/api/topics/orders/compare", {}),
        node.post("/api/publishers/preview", {"topic": "orders", "target": f"{receiver.url}/2"}),
        *[node.post(f"/api/publishers/1/{each}", {}) for each in ("compare", "preview", "test")],
        node.post("/api/publishers/1/replay", {"dry_run": True, "state": "dead"}),
        node.post("/api/topics/orders/cancel", {**key, "dry_run": True}),
        node.post("/api/topics/orders/erase", {**key, "dry_run": True}),
        node.delete("/api/messages/1?dry_run=true"),
    ]
    assert [answer for answer in harmless if answer.status >= 300] == []
    changes = [
        node.post("/api/publishers/1/replay", {"dry_run": False}),
        node.post("/api/topics/orders/cancel", key),
        node.post("/api/topics/orders/erase", key),
        node.delete("/api/messages/1?dry_run=false"),
        node.post("/api/topics", {"name": "other"}),
    ]
    wanted = [(answer.headers["x-request-id"], "boss") for answer in changes]
    assert told(lines(node, "change")[before:], "request_id", "who") == wanted
    assert [lines(other, "change") for other in cluster.others(node)] == [[], []]


def test_every_route_that_changes_has_its_line(boss, receiver):
    boss.publisher(receiver.url, active=False)
    boss.publish(1)
    new_token(boss, "shop", "publish")
    before, wanted = len(lines(boss, "change")), []
    operations = [each for each in openapi.load().operations if each.role != "none"]
    for operation in sorted(operations, key=lambda each: each.method == "DELETE"):
        if operation.streams or operation.path == "/api/log-level":  # That has a line of its own.
            continue
        content_type, example = operation.bodies()[0]
        body = example if content_type in (None, "application/x-ndjson") else json.dumps(example)
        headers = {"content-type": content_type or "application/json"}
        answer = boss.request(operation.method, operation.address, body, headers)
        publishes = operation.method == "POST" and operation.path.endswith((*WITHOUT_LINE, "/link"))
        is_dry = isinstance(example, dict) and example.get("dry_run")
        if answer.status < 300 and operation.method != "GET" and not publishes and not is_dry:
            wanted.append((operation.method, operation.address))
    assert told(lines(boss, "change")[before:], "method", "path") == wanted
    assert len(wanted) >= 8


def test_a_client_that_leaves_at_once_is_logged_too(new_cluster):
    cluster = new_cluster("--log-format=json")
    leader, node = cluster.wait_leader(), cluster.followers()[0]
    connection = from_peer(node)
    with standing_still(leader):
        connection.request("POST", "/api/topics", '{"name": "left"}')
        node.get("/livez")
        connection.close()

    def is_over():
        whole = node.log().rpartition("\n")[0]
        return [line for line in lines_of(whole) if line.get("peer") == PEER]

    (line,) = wait_until(is_over, "the request has its line")
    was_made = node.get("/api/topics/left").status == 200
    assert line["message"] == "change" or not was_made
