"""What holds for every route: statuses, the shape of errors, request ids,
lists, and the routes about the node itself."""

import gzip
import json
import re

import pytest

from node import wait_until
from steps.api import assert_problem, metric

JSON_HEADERS = {"content-type": "application/json"}


@pytest.mark.parametrize(
    "path", ["/api/nothing", "/apix", "/api/topics/a/b/c", "/api//nothing"]
)
def test_unknown_route_is_404(shared, path):
    assert_problem(shared.get(path), 404)


@pytest.mark.parametrize(
    "method, path, missing",
    [
        ("GET", "/api/topics/no~thing", "topic no~thing"),
        ("GET", "/api/topics/%22%0A%FF", 'topic "\n\ufffd'),
        ("PATCH", "/api/topics/nothing", "topic nothing"),
        ("DELETE", "/api/topics/nothing", "topic nothing"),
        ("GET", "/api/publishers/4294967295", "publisher 4294967295"),
        ("GET", "/api/publishers/4294967296", "publisher 4294967296"),
        ("POST", "/api/publishers/4294967295/pause", "publisher 4294967295"),
        ("GET", "/api/publishers/4294967295/errors", "publisher 4294967295"),
        ("GET", "/api/messages/4294967295", "message 4294967295"),
        ("POST", "/api/messages/4294967295/retry", "message 4294967295"),
        ("DELETE", "/api/replays/4294967295", "replay 4294967295"),
        ("DELETE", "/api/tokens/nobody", "token nobody"),
        ("DELETE", "/api/cluster/members/77", "member 77"),
    ],
)
def test_what_is_missing_is_named(shared, method, path, missing):
    body = {} if method in ("PATCH", "POST") else None
    problem = assert_problem(shared.request(method, path, body), 404)
    assert problem["detail"] == f"{missing}: not found"
    assert problem["code"] == "not_found" and problem["errors"] == []


@pytest.mark.parametrize(
    "method, path, allowed",
    [
        ("PUT", "/api/topics", {"GET", "POST"}),
        ("DELETE", "/api/messages", {"POST"}),
        ("GET", "/api/bulk_messages", {"POST"}),
        ("POST", "/api/publishers/1", {"GET", "DELETE"}),
        ("GET", "/api/publishers/1/pause", {"POST"}),
        ("POST", "/livez", {"GET"}),
        ("PATCH", "/metrics", {"GET"}),
    ],
)
def test_wrong_method_is_405_with_allow(shared, method, path, allowed):
    answer = shared.request(method, path, "{}" if method != "GET" else None)
    assert_problem(answer, 405)
    offered = {word.strip() for word in answer.headers["allow"].split(",")}
    assert allowed <= offered
    assert method not in offered


@pytest.mark.parametrize(
    "path", ["/api/topics/", "/api/publishers/", "/api/health/", "/livez/"]
)
def test_trailing_slash_is_the_same_route(shared, path):
    assert shared.get(path).status == 200


def test_create_with_trailing_slash(shared, name):
    body = {"name": name, "origin_host": "example.com"}
    assert shared.post("/api/topics/", body).status == 201


@pytest.mark.parametrize(
    "body", ["", "{", "[]", "null", '"text"', "{}x", '{"a":1,}', "\xff", "{'a':1}"]
)
def test_malformed_body_is_400(shared, body):
    for path in ("/api/topics", "/api/publishers", "/api/messages", "/api/bulk_messages"):
        raw = body.encode("latin-1")
        assert_problem(shared.post(path, raw, JSON_HEADERS), 400)


def test_deep_nesting_is_refused_and_harmless(shared, name):
    shared.topic(name)
    depth = 100_000
    body = '{"topic":"%s","attributes":{},"payload":%s%s}' % (
        name,
        "[" * depth,
        "]" * depth,
    )
    assert_problem(shared.post("/api/messages", body), 400)
    assert shared.get("/livez").status == 200


@pytest.mark.parametrize("kind", ["text/plain", "application/x-www-form-urlencoded"])
def test_other_content_type_is_415(shared, name, kind):
    body = json.dumps({"name": name, "origin_host": "example.com"})
    answer = shared.post("/api/topics", body, {"content-type": kind})
    assert_problem(answer, 415)


def test_compressed_bodies_are_415(shared, name):
    body = gzip.compress(json.dumps({"name": name, "origin_host": "x"}).encode())
    headers = {**JSON_HEADERS, "content-encoding": "gzip"}
    problem = assert_problem(shared.post("/api/topics", body, headers), 415)
    assert "content-encoding" in problem["detail"]
    headers["content-encoding"] = "Identity"
    plain = {"name": name, "origin_host": "x"}
    assert shared.post("/api/topics", plain, headers).status == 201


def test_names_in_paths_may_be_escaped(shared, name):
    """Some clients escape "~", which need not be."""
    shared.topic(f"{name}~1")
    assert shared.get(f"/api/topics/{name}%7e1").json()["data"]["name"] == f"{name}~1"
    for wrong in ("%7", "%zz", "+1", "%2F", "%00"):
        assert_problem(shared.get(f"/api/topics/{name}{wrong}"), 404)


def test_content_type_may_have_parameters(shared, name):
    body = json.dumps({"name": name, "origin_host": "example.com"})
    kind = {"content-type": "Application/JSON; charset=utf-8"}
    assert shared.post("/api/topics", body, kind).status == 201


def test_body_above_the_bound_is_413(new_node):
    node = new_node("--max-body-bytes=65536", "--max-message-bytes=4096")
    node.topic()
    fitting = {"topic": "orders", "attributes": {}, "payload": "x" * 3000}
    assert node.post("/api/messages", fitting).status == 201
    large = {**fitting, "payload": "x" * 5000}
    answer = node.post("/api/messages", large)
    assert_problem(answer, 413)
    assert "4096 bytes (--max-message-bytes)" in answer.json()["detail"]
    huge = {**fitting, "payload": "x" * 70_000}
    answer = node.post("/api/messages", huge)
    assert answer.status == 413, answer
    assert "65536 bytes (--max-body-bytes)" in answer.json()["detail"]
    bulk = {**fitting, "payload": ["x" * 3000, "x" * 5000]}
    assert_problem(node.post("/api/bulk_messages", bulk), 413)
    assert node.post("/api/messages", fitting).status == 201


def test_request_id_is_echoed_when_sane(shared):
    answer = shared.get("/livez", headers={"x-request-id": "check-42.a_b"})
    assert answer.headers["x-request-id"] == "check-42.a_b"


@pytest.mark.parametrize("given", [None, "", "two words", "x" * 500, 'quote"'])
def test_request_id_is_made_otherwise(shared, given):
    headers = {} if given is None else {"x-request-id": given}
    answer = shared.get("/api/nothing", headers=headers)
    made = answer.headers["x-request-id"]
    assert re.fullmatch(r"[A-Za-z0-9._-]{1,128}", made)
    assert made != given
    assert made != shared.get("/livez").headers["x-request-id"]


@pytest.mark.parametrize(
    "query, named",
    [
        ("limit=0", "limit"),
        ("limit=1001", "limit"),
        ("limit=ten", "limit"),
        ("limit=-1", "limit"),
        ("limit=99999999999999999999", "limit"),
        ("cursor=%20nonsense", "cursor"),
        ("bogus=1", "bogus"),
    ],
)
@pytest.mark.parametrize("path", ["/api/topics", "/api/publishers"])
def test_bad_query_parameters_are_named(shared, path, query, named):
    answer = shared.get(f"{path}?{query}")
    assert_problem(answer, 400)
    assert named in answer.body.decode()


@pytest.mark.parametrize("path", ["/livez", "/readyz", "/readyz/write"])
def test_probes(shared, path):
    assert shared.get(path).status == 200
    verbose = shared.get(f"{path}?verbose")
    assert verbose.status == 200
    assert verbose.body.strip()


def test_health_in_the_original_form(shared):
    answer = shared.get("/api/health")
    assert answer.status == 200
    assert answer.json() == {"status": "ok"}


def test_head_is_get_without_a_body(shared):
    answer = shared.request("HEAD", "/api/health")
    assert answer.status == 200
    assert answer.body == b""


def test_cluster_of_one(shared):
    data = shared.get("/api/cluster").json()["data"]
    assert data["node"] == 1
    assert data["leader"] == 1
    assert data["term"] >= 1
    assert data["commit_index"] >= 1
    assert re.fullmatch(r"[0-9a-f-]{36}", data["cluster_id"])
    [member] = data["members"]
    assert member["id"] == 1
    assert member["role"] == "voter"
    assert member["state"] == "leader"
    assert member["raft"] == f"127.0.0.1:{shared.raft_port}"
    assert member["version"]


def test_leadership_goes_to_another_voter(shared):
    for to in ({}, {"to": 1}, {"to": 9}):
        problem = assert_problem(shared.post("/api/cluster/transfer", to), 400)
        assert "another voter" in problem["errors"][0]["detail"]
        assert problem["detail"].startswith("to: ")
        assert ("is invalid" in problem["detail"]) == bool(to)


def test_metrics_count(node, receiver):
    node.topic()
    publisher = node.publisher(receiver.url)
    assert node.get("/metrics").headers["content-type"].startswith(
        "text/plain; version=0.0.4"
    )
    before = metric(node, "postoffice_messages_published_total")
    node.publish_many(range(7))
    assert metric(node, "postoffice_messages_published_total") == before + 7
    receiver.wait_requests(7)
    node.wait_backlog(publisher["id"])
    wait_until(lambda: metric(node, "postoffice_backlog_messages") == 0, "the total follows")


def test_metrics_are_described(shared):
    text = shared.get("/metrics").body.decode()
    series = {
        line.split()[0].split("{")[0]
        for line in text.splitlines()
        if line and not line.startswith("#")
    }
    histograms = re.findall(r"^# TYPE (\w+) histogram$", text, re.MULTILINE)
    parts = {one + end for one in histograms for end in ("_bucket", "_sum", "_count")}
    families = series - parts | set(histograms)
    assert len(families) >= 12
    for one in families:
        assert f"# HELP {one} " in text
        assert f"# TYPE {one} " in text


def test_an_unknown_path_has_the_detail_that_other_versions_compare(shared):
    assert shared.get("/api/nothing").json()["detail"] == "There is no such path."
