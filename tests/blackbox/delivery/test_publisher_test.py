"""POST /api/publishers/{id}/test sends one request, and stores nothing."""

import json

from receiver import Reply
from steps.api import assert_problem, on_terminal
from steps.cli import run_at
from steps.delivery import verify
from steps.publishers import SECRET
from steps.upgrade import wait_level


def try_target(node, identity):
    answer = node.post(f"/api/publishers/{identity}/test")
    assert answer.status == 200, answer
    data = answer.json()["data"]
    assert data["id"] == identity
    return data["test"]


def test_target_is_tried(node, receiver):
    node.topic()
    publisher = node.publisher(receiver.url, active=False, secret=SECRET,
                               headers={"x-one": "1"})["id"]
    told = try_target(node, publisher)
    assert (told["status"], told["class"]) == (200, None)
    [request] = receiver.arrived()
    assert request.headers["postoffice-test"] == "true"
    assert request.headers["x-one"] == "1" and verify(request, SECRET)
    assert json.loads(request.body) == {"test": True}
    receiver.behaviour = lambda _: Reply(404, body=b"where?")
    told = try_target(node, publisher)
    assert (told["status"], told["class"], told["response"]) == (404, "http_4xx", "where?")
    receiver.down()
    told = try_target(node, publisher)
    assert (told["status"], told["class"]) == (None, "connect")
    # Nothing of it is kept.
    state = node.publisher_state(publisher)
    assert (state["delivered"], state["last_error"], state["state"]) == (0, None, "paused")
    assert_problem(node.post("/api/publishers/99/test"), 404)


def test_the_command_blames_only_a_target_that_was_asked(node, receiver, new_receiver):
    wait_level(node)
    node.topic()
    receiver.behaviour = lambda _: Reply(500)
    oauth = {"oauth_client_id": "a", "oauth_client_secret": "b"}
    oauth["oauth_token_url"] = new_receiver(lambda _: Reply(400)).url
    for options, advice in (
        ({"path_template": "/{{/payload/id}}"}, "give a PAYLOAD"),
        (oauth, "check the credentials"),
        ({}, "own log"),
    ):
        one = node.publisher(f"{receiver.url}/{len(options)}", **options)["id"]
        piped = run_at(node, "publisher", "test", str(one))
        told = on_terminal(node, "publisher", "test", one, columns=200)
        assert piped.returncode == 1 and "did not respond" not in told
        assert ("was not asked" in told) == (receiver.arrived() == []) == bool(options)
        for each in (piped.stderr, told):
            assert advice in each and ("own log" in each) == (not options), each
