"""POST /api/publishers/{id}/test sends one request, and stores nothing."""

import json
import socket
import time
from contextlib import ExitStack, closing, suppress

import pytest

from node import PATIENCE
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


@pytest.mark.sanitize
def test_tests_that_end_while_the_node_stops_do_not_abort_it(new_node):
    """The responses are spread over the moments in which the node closes its parts."""
    for _ in range(4):
        node = new_node()
        with socket.create_server(("127.0.0.1", 0)) as listener, ExitStack() as stack:
            listener.settimeout(PATIENCE)
            node.topic()
            node.publisher(f"http://127.0.0.1:{listener.getsockname()[1]}/")
            clients = [stack.enter_context(closing(node.connect())) for _ in range(16)]
            for client in clients:
                client.request("POST", "/api/publishers/1/test")
            requests = [stack.enter_context(listener.accept()[0]) for _ in clients]
            for each in requests:
                each.recv(65536)
            node.terminate()
            clients[0].sock.recv(1)
            for number, each in enumerate(requests):
                with suppress(OSError):
                    each.sendall(b"HTTP/1.1 204 No Content\r\n\r\n")
                time.sleep(0.0002 * number)
            assert node.wait_exit() == 0
