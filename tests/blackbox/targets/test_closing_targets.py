"""Targets that close each connection after one answer: without saying so, or at the cost
of a TLS handshake for each message."""

import select
import socket
import ssl
import subprocess
import time
from pathlib import Path

import pytest

from node import wait_until
from raw_receiver import RawReceiver, answers, read_request
from steps.upgrade import wait_level

pytestmark = [pytest.mark.libraries, pytest.mark.sanitize]

ANSWER = b"HTTP/1.1 204 No Content\r\n\r\n"
LAST_ANSWER = b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n"
WINDOW = 4

# libcurl sends to the second one itself.
both_clients = pytest.mark.parametrize("path", ["/hook", "/./hook"])


class Closing(RawReceiver):
    """While `closes` is set, it closes a moment after its answer: too late for a sender
    with a backlog to see. `reused` counts the answers that were not a connection's first."""

    def __init__(self, tls):
        self.closes = True
        self.reused = 0
        self.late = 0  # Closes that a pause has delayed long enough to mislead a probe.
        super().__init__(self._answer, tls=tls)

    def _answer(self, connection, _number):
        used = False
        with connection.makefile("rb") as stream:
            while read_request(stream) is not None:
                self.reused += used
                used = True
                answered = time.monotonic()
                connection.sendall(ANSWER)
                if self.closes:
                    select.select([connection], [], [], 0.1)
                    try:
                        connection.shutdown(socket.SHUT_RDWR)
                    finally:
                        self.late += time.monotonic() - answered > 0.3
                    return


def settle(node, publisher, topic, count):
    """Publishes so many messages; returns the publisher when it is done with them."""
    node.publish_many(range(count), topic)
    node.wait_backlog(publisher)
    return node.publisher_state(publisher)


@both_clients
@pytest.mark.parametrize("secure", [False, True])
def test_silent_closing_is_learned_and_unlearned(trusting, authority, name, request, path, secure):
    receiver = Closing(authority.server("localhost") if secure else None)
    request.addfinalizer(receiver.close)
    trusting.topic(name)
    publisher = trusting.publisher(receiver.url + path, name, max_in_flight=WINDOW,
                                   guarantee="at_most_once")["id"]
    state = settle(trusting, publisher, name, 32)
    assert state["delivered"] + state["ambiguous"] == 32
    assert state["ambiguous"] <= WINDOW * (1 + receiver.late)
    receiver.closes = False
    wait_until(lambda: settle(trusting, publisher, name, 1) and receiver.reused,
               "connections are reused again")


@pytest.fixture(scope="module")
def costly(tmp_path_factory):
    """The files of a client certificate and of its key, whose signatures take milliseconds."""
    place = tmp_path_factory.mktemp("costly")
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "rsa:3072", "-nodes", "-subj", "/CN=shop",
         "-keyout", place / "key", "-out", place / "certificate"],
        capture_output=True, check=True,
    )  # fmt: skip
    return place / "certificate", place / "key"


@pytest.fixture(params=["", "/./"])  # libcurl itself sends to the second path.
def costly_publisher(trusting, authority, costly, name, request):
    """Makes a publisher that needs a full handshake for each message; returns its id."""
    certificate, key = costly
    tls = authority.server("localhost")
    tls.verify_mode = ssl.CERT_REQUIRED
    tls.num_tickets = 0
    tls.load_verify_locations(certificate)
    receiver = RawReceiver(answers(LAST_ANSWER), tls=tls)
    request.addfinalizer(receiver.close)
    wait_level(trusting)
    trusting.topic(name)
    return lambda **options: trusting.publisher(
        receiver.url + request.param, name, client_certificate=certificate.read_text(),
        client_key=key.read_text(), **options)["id"]


def loop_seconds(node):
    """The CPU time of the node's loop."""
    return int(Path(f"/proc/{node.process.pid}/schedstat").read_text().split()[0]) / 1e9


@pytest.mark.solo
@pytest.mark.release_only("the sanitizer changes what a message costs")
def test_handshakes_leave_most_of_a_busy_loop(trusting, name, costly_publisher):
    """A busy machine only makes their share smaller."""
    publisher = costly_publisher()
    settle(trusting, publisher, name, 1)
    began, used = time.monotonic(), loop_seconds(trusting)
    trusting.publish_many(range(80), name)
    requests = 0
    while (state := trusting.publisher_state(publisher))["backlog"] > 0:
        requests += sum(trusting.get("/livez").status == 200 for _ in range(20))
    seconds = time.monotonic() - began
    idle = max(0, 1 - requests / 250 / seconds)
    assert (loop_seconds(trusting) - used) / seconds < 0.5 + idle
    assert state["delivered"] == 81 and state["last_error"] is None


def test_waiting_handshakes_end_with_their_publisher(trusting, name, costly_publisher):
    deleted = costly_publisher()
    trusting.publish_many(range(200), name)
    wait_until(lambda: trusting.publisher_state(deleted)["delivered"] > 8, "its burst is used up")
    assert trusting.delete(f"/api/publishers/{deleted}").status == 204
    state = settle(trusting, costly_publisher(from_now=True), name, 1)
    assert state["delivered"] == 1 and state["last_error"] is None
