"""More handshakes are ready than one turn of the loop takes. `scripts/bench isolation` measures
what they cost others."""

import signal
import socket
import ssl
import threading
import time

import pytest

from node import wait_until
from quiet_hosts import Host
from raw_receiver import RawReceiver, read_request
from steps.metrics import scrape

pytestmark = [pytest.mark.libraries, pytest.mark.sanitize]

TARGETS = 60


def test_handshakes_that_are_answered_at_once_all_go_on(new_node, authority, request):
    """The node stands still while the targets answer, so it finds all answers in one turn."""
    tls = authority.server("localhost")
    released, greeted, answering, taken = threading.Event(), [], [], []

    def serve(connection, number):
        connection.recv(1, socket.MSG_PEEK)
        greeted.append(number)
        released.wait(60)
        connection.setblocking(False)
        with tls.wrap_socket(connection, server_side=True, do_handshake_on_connect=False) as secure:
            with pytest.raises(ssl.SSLWantReadError):
                secure.do_handshake()
            answering.append(number)
            secure.setblocking(True)
            with secure.makefile("rb") as stream:
                if read_request(stream) is not None:
                    taken.append(number)
                    secure.sendall(b"HTTP/1.1 204 No Content\r\n\r\n")

    receiver = RawReceiver(serve)
    request.addfinalizer(receiver.close)
    node = new_node(f"--target-ca={authority.file}")
    node.topic()
    for number in range(TARGETS):
        node.publisher(f"https://localhost:{receiver.port}/{number}")
    message = node.publish(0)["id"]
    wait_until(lambda: len(greeted) >= TARGETS, "all have begun")
    node.freeze()
    try:
        released.set()
        wait_until(lambda: len(answering) >= TARGETS, "all have answered")
    finally:
        node.process.send_signal(signal.SIGCONT)
    node.wait_state(message, "delivered")
    assert len(taken) == receiver.connections == TARGETS
    series = scrape(node)
    assert series["postoffice_target_handshakes_full_total"] == TARGETS
    assert series["postoffice_target_handshake_wait_seconds_total"] > 0


@pytest.mark.nightly
def test_the_diagnosis_names_a_wait_for_handshakes(new_node, authority, request):
    host = Host(authority.server("localhost"), "connection: close\r\n")
    request.addfinalizer(host.server.close)
    node = new_node(f"--target-ca={authority.file}")
    node.topic()
    for number in range(200):
        node.publish(number)
    time.sleep(5)  # The messages are late from now on.
    for number in range(TARGETS):
        last = node.publisher(host.url(path=f"/{number}"))["id"]

    def named():
        diagnosis = node.publisher_state(last)["diagnosis"]
        return diagnosis and "TLS handshakes" in diagnosis["text"] and diagnosis

    diagnosis = wait_until(named, "the diagnosis names the handshakes")
    assert diagnosis["cause"] == "queued" and "keep-alive" in diagnosis["advice"]
