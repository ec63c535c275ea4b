"""Deliveries by https: connections and sessions are used again, and a changed
authority counts at once for new ones."""

import threading

import pytest

from raw_receiver import RawReceiver, read_request

pytestmark = [pytest.mark.quick, pytest.mark.libraries, pytest.mark.sanitize]

ANSWER = b"HTTP/1.1 200 OK\r\nkeep-alive: timeout=30\r\ncontent-length: 2\r\n\r\nok"


class Secure:
    """Answers as many requests of each connection as it is told to."""

    def __init__(self, context, answers=1000):
        self.requests = []  # (connection, body), as they came.
        self.resumed = []  # Whether each connection has resumed a session.
        self._answers = answers
        self._lock = threading.Lock()
        self._receiver = RawReceiver(self._serve, tls=context)
        self.url = self._receiver.url
        self.close = self._receiver.close

    def _serve(self, connection, number):
        with self._lock:
            self.resumed.append(connection.session_reused)
        with connection.makefile("rb") as stream:
            for _ in range(self._answers):
                request = read_request(stream)
                if request is None:
                    return
                with self._lock:
                    self.requests.append((number, request[1]))
                connection.sendall(ANSWER)


@pytest.fixture
def secure(authority, request):
    def make(*arguments):
        made = Secure(authority.server("localhost"), *arguments)
        request.addfinalizer(made.close)
        return made

    return make


def deliver(node, name, receiver, payloads):
    node.topic(name)
    publisher = node.publisher(receiver.url, name, max_in_flight=1)["id"]
    node.publish_many(payloads, name)
    node.wait_backlog(publisher)


def test_one_connection_carries_all(trusting, name, secure):
    """Bodies that fit into one TLS record, into several, and into many."""
    receiver = secure()
    payloads = ["x" * size for size in (1, 15_000, 17_000, 500_000, 1)]
    deliver(trusting, name, receiver, payloads)
    assert [len(body) - 2 for _, body in receiver.requests] == [len(p) for p in payloads]
    assert {connection for connection, _ in receiver.requests} == {1}


def test_sessions_are_resumed(trusting, name, secure):
    receiver = secure(1)
    deliver(trusting, name, receiver, range(4))
    assert receiver.resumed == [False, True, True, True]
