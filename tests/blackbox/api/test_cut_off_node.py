"""A node without a majority closes its clients' connections, so that a load balancer can lead
their retries to another node."""

import pytest

from certificates import client_context
from node import Node, wait_until
from steps.inbox import inbox, post
from test_api_http2 import JSON, Client, message

pytestmark = pytest.mark.sanitize


def test_a_503_of_a_cut_off_node_ends_the_connection_in_both_protocols(new_cluster, authority):
    certificate, key = authority.issue("127.0.0.1")
    cluster = new_cluster(
        f"--tls-cert={certificate}",
        f"--tls-key={key}",
        "--election-timeout-ms=1000",  # A request waits three of these for a leader.
        make=lambda _, *flags: Node(*flags, tls=client_context(authority)),
    )
    node = cluster.nodes[0]
    for other in cluster.others(node):
        other.kill()
    wait_until(lambda: not cluster.told_by(node)["leader"], "it knows no leader")

    client = Client(node, authority)
    first, later = (client.begin("POST", "/api/messages", JSON, ends=False) for _ in range(2))
    client.upload(first, message(1))
    client.flush()
    answer = node.post("/api/messages", message(2))
    assert (answer.status, answer.headers["connection"]) == (503, "close")
    assert client.answer(first).status == 503
    # Another stream of that connection still gets its response, and so is not in doubt.
    client.upload(later, message(3))
    assert client.answer(later).status == 503
    assert client.goaways[0] == (2**31 - 1, 0)
    assert client.last_error() == 0


def test_a_503_of_a_busy_node_keeps_the_connection(new_node):
    node = new_node("--max-idempotency-keys=2")
    inbox(node, "in")
    answers = [post(node, "in", identity=each) for each in "123"]
    assert answers[-1].status == 503
    assert answers[-1].headers["connection"] != "close"
