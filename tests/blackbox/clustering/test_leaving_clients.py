"""A client that gives up while there is no leader will send its message again.

Finds a request that is stored after its client has left.
"""

import contextlib
import json
import socket
import ssl
import time

import pytest

from certificates import client_context
from cluster import PATIENT
from node import PATIENCE, Node, wait_until

LEFT = b"The client closed its connection"


def publish(node, payload, flags=0):
    body = json.dumps({"topic": "orders", "payload": payload})
    client = socket.create_connection((node.host, node.port), timeout=PATIENCE)
    if node.tls:
        client = node.tls.wrap_socket(client, server_hostname=node.host)
    client.sendall(
        f"POST /api/messages HTTP/1.1\r\nhost: {node.host}\r\ncontent-type: application/json\r\n"
        f"content-length: {len(body)}\r\n\r\n{body}".encode(),
        flags,
    )
    return client


@contextlib.contextmanager
def without_leader(cluster):
    cluster.wait_leader().topic()
    node = cluster.followers()[0]
    others = cluster.others(node)
    for other in others:
        other.kill()
    wait_until(lambda: cluster.told_by(node)["leader"] is None, "it misses its leader")
    yield node
    for other in others:
        other.start(wait=False)
    cluster.wait_leader()


def lose_patience(node):
    assert node.get("/livez").status == 200  # It has read the earlier requests, too.
    time.sleep(0.5)


def stored(node):
    node.publish("last")
    return {json.loads(each["preview"]) for each in node.messages()} - {"last"}


def test_a_request_is_dropped_if_its_client_leaves_but_not_if_it_half_closes_at_once(new_cluster):
    with without_leader(new_cluster(*PATIENT, "--http-threads=1")) as node:
        closes, half_closes = publish(node, "closed"), publish(node, "half-closed")
        netcat = publish(node, "netcat", socket.MSG_MORE)
        netcat.shutdown(socket.SHUT_WR)
        lose_patience(node)
        closes.close()
        half_closes.shutdown(socket.SHUT_WR)
    with half_closes, netcat:
        refusal, answer = (each.makefile("rb").read() for each in (half_closes, netcat))
    assert refusal.startswith(b"HTTP/1.1 503") and LEFT in refusal
    # A slow election may outlast the time for which a request waits.
    assert answer.startswith((b"HTTP/1.1 201", b"HTTP/1.1 503")) and LEFT not in answer
    assert stored(node) == ({"netcat"} if answer.startswith(b"HTTP/1.1 201") else set())


@pytest.mark.sanitize
def test_a_request_is_dropped_if_its_client_ends_tls(new_cluster, authority):
    certificate, key = authority.issue("127.0.0.1")
    cluster = new_cluster(
        *PATIENT,
        "--http-threads=1",
        f"--tls-cert={certificate}",
        f"--tls-key={key}",
        make=lambda _, *flags: Node(*flags, tls=client_context(authority)),
    )
    with without_leader(cluster) as node:
        abrupt, polite = publish(node, "no close_notify"), [publish(node, "TLS 1.3")]
        node.tls.maximum_version = ssl.TLSVersion.TLSv1_2
        polite.append(publish(node, "TLS 1.2"))
        lose_patience(node)
        for client in (abrupt, *polite):
            client.setblocking(False)
            with contextlib.suppress(ssl.SSLWantReadError):
                client.recv(1)  # Unread session tickets would turn the close into a reset.
            # After sending close_notify it reads: nothing yet, or the node's answer to that.
            with client, contextlib.suppress(ssl.SSLError):
                if client in polite:
                    client.unwrap()
    assert stored(node) == set()
