"""Receivers behind a slow line with an MTU of 1500, where a message takes a while
to arrive and does not fit into the buffers on its way, as it does on loopback.

Finds a partly sent message that counts as delivered.
"""

import pytest
from network import HERE, Network, Refused
from node import wait_until
from raw_receiver import RawReceiver, read_request

pytestmark = pytest.mark.sanitize

LENGTH = 600_000  # More than a second on the line.
LONGER = 900_000
HEAD = b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n"


@pytest.fixture(scope="module")
def line():
    try:
        made = Network(hosts=1)
    except Refused as refused:
        pytest.skip(f"no network namespaces here: {refused}")
    try:
        made.slow(1, "4mbit")
        yield made
    except Refused as refused:
        pytest.skip(f"no slow lines here: {refused}")
    finally:
        made.close()


@pytest.fixture(scope="module")
def sender(request, line, tmp_path_factory):
    secret = tmp_path_factory.mktemp("secret") / "secret"
    secret.write_text("a secret of these tests alone")
    made = line.node(secret)(1)
    request.addfinalizer(made.remove)
    try:
        yield made.start()
    finally:
        made.close()


def beginning(connection):
    """Reads the head of a request and no more than 64 KB of its body."""
    got = b""
    while len(got) < 65536 and (more := connection.recv(65536 - len(got))):
        got += more
    return got


def breaks_in_the_answer(connection):
    beginning(connection)
    connection.sendall(HEAD)


def breaks_after_the_answer(connection):
    beginning(connection)
    connection.sendall(HEAD + b"ok")


def reads_on_after_the_answer(connection):
    connection.sendall(HEAD + b"ok")
    while connection.recv(65536):
        pass


class Odd(RawReceiver):
    """Does as it likes with the first request, and takes the others."""

    def __init__(self, line, first):
        self._first = first
        self.taken = []  # Headers and length of each whole request.
        super().__init__(self._serve, host=line.address(HERE))
        self.url = f"http://{line.address(HERE)}:{self.port}/odd"

    def _serve(self, connection, number):
        if number == 1:
            self._first(connection)
            return
        with connection.makefile("rb") as stream:
            while (request := read_request(stream)) is not None:
                headers, body = request
                if f"content-length: {len(body)}\n" not in headers + "\n":
                    return  # The rest was not sent.
                self.taken.append((headers, len(body)))
                connection.sendall(HEAD + b"ok")


@pytest.mark.parametrize("first", [breaks_in_the_answer, breaks_after_the_answer])
def test_half_a_message_is_repeated(sender, line, name, request, first):
    receiver = Odd(line, first)
    request.addfinalizer(receiver.close)
    sender.topic(name)
    publisher = sender.publisher(receiver.url, name, seconds_retry=1)["id"]
    made = sender.publish("x" * LENGTH, name)
    sender.wait_backlog(publisher)
    [delivery] = sender.message(made["id"])["deliveries"]
    assert [(a["class"], a["status"]) for a in delivery["history"]] == [
        ("protocol", None),
        (None, 200),
    ]
    assert delivery["maybe_duplicate"]
    [(headers, length)] = receiver.taken
    assert length == LENGTH + 2
    assert "postoffice-maybe-duplicate: true" in headers


def test_an_answer_before_the_message(sender, line, name, request):
    """It is delivered once it has arrived, not when the answer has."""
    lengths = []

    def serve(connection, _number):
        with connection.makefile("rb") as stream:
            while line := stream.readline().strip():
                if line.lower().startswith(b"content-length:"):
                    length = int(line.split(b":")[1])
            connection.sendall(HEAD + b"ok")
            lengths.append(len(stream.read(length)))
            stream.read()

    receiver = RawReceiver(serve, host=line.address(HERE))
    request.addfinalizer(receiver.close)
    sender.topic(name)
    url = f"http://{line.address(HERE)}:{receiver.port}/early"
    publisher = sender.publisher(url, name)["id"]
    made = sender.publish("x" * LENGTH, name)
    sender.wait_backlog(publisher)
    wait_until(lambda: lengths, "the message has been read")
    assert lengths == [LENGTH + 2]
    [delivery] = sender.message(made["id"])["deliveries"]
    assert [(a["class"], a["status"]) for a in delivery["history"]] == [(None, 200)]


def test_a_message_that_takes_longer_than_the_timeout_arrives(sender, line, name, request):
    receiver = Odd(line, reads_on_after_the_answer)
    request.addfinalizer(receiver.close)
    sender.topic(name)
    publisher = sender.publisher(receiver.url, name, seconds_timeout=1)["id"]
    made = sender.publish("x" * LONGER, name)
    sender.wait_backlog(publisher)
    [attempt] = sender.message(made["id"])["deliveries"][0]["history"]
    assert attempt["status"] == 200 and receiver.connections == 1
