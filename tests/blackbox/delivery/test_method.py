"""The option `method` of publishers."""

import json

import pytest

from node import run_program
from steps.upgrade import wait_level

METHODS = ("POST", "PUT", "PATCH")


@pytest.mark.sanitize
def test_each_way_to_a_target_uses_it(node, receiver, new_forward):
    wait_level(node)
    node.topic()
    new_forward([node], receiver.url)
    # A path with "/./" is left to libcurl.
    ways = (f"{receiver.url}/own", f"{receiver.url}/./curl", "pull://anonymous/pulled")
    publishers = {
        node.publisher(f"{way}/{method}", method=method)["id"]: method
        for way in ways
        for method in METHODS
    }
    # Later messages find handles and connections that another method has used.
    for payload in range(3):
        message = node.publish(payload)["id"]
        node.wait_state(message, "delivered")
    for publisher, method in publishers.items():
        shown = node.get(f"/api/messages/{message}/request?publisher={publisher}")
        assert shown.json()["data"]["method"] == method
        tried = node.post(f"/api/publishers/{publisher}/test", {"payload": 3})
        assert tried.json()["data"]["test"]["status"] == 200, tried
    assert sorted((each.path, each.method, each.body) for each in receiver.arrived()) == sorted(
        (f"/hook/{way}/{method}", method, b"%d" % payload)
        for way in ("own", "curl", "pulled")
        for method in METHODS
        for payload in range(4)
    )


def test_it_is_set_by_flag_and_by_definitions(node, receiver, tmp_path):
    def run(*words):
        done = run_program(*words, f"--url={node.url}")
        assert done.returncode == 0, done
        return done.stdout

    wait_level(node)
    node.topic()
    run("publisher", "create", "-t", "orders", "--target", receiver.url, "--method", "PUT")
    definitions = json.loads(run("export"))
    assert definitions["publishers"][0].pop("method") == "PUT"
    (tmp_path / "file").write_text(json.dumps(definitions))
    run("apply", str(tmp_path / "file"))
    assert node.publisher_state(1)["method"] == "POST"


def test_other_methods_and_other_types_are_refused(shared, name):
    wait_level(shared)
    shared.topic(name)
    for kind, target, method, error in (
        ("http", "http://127.0.0.1:9/", "GET", "POST, PUT"),
        ("http", "http://127.0.0.1:9/", "DELETE", "POST, PUT"),
        ("postoffice", "http://127.0.0.1:9/api/topics/a", "PUT", "take only POST"),
        ("pubsub", "projects/project/topics/orders", "PATCH", "take only POST"),
    ):
        body = {"topic": name, "type": kind, "target": target, "method": method, "active": False}
        answer = shared.post("/api/publishers", body)
        assert answer.status == 400 and list(answer.errors) == ["method"], answer
        assert error in answer.json()["detail"]
