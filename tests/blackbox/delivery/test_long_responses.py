"""A receiver that prints while it works sends 200 before it is done, and stops when its client
leaves. So a success's response is read to its end."""

import contextlib
import threading

import pytest

from node import wait_until
from raw_receiver import RawReceiver, read_request
from steps.upgrade import wait_level

pytestmark = [pytest.mark.libraries, pytest.mark.sanitize]

PIECE = b"%x\r\n%s\r\n" % (1 << 16, b"." * (1 << 16))
PIECES_MAX = 256  # These are 16 MiB.
# libcurl itself sends to the path with a dot.
WAYS = ["http", "https", "http/./", "https/./", "forward"]


class Printer:
    """`job(connection, number)` writes the chunks of each response."""

    def __init__(self, job, status=200, tls=None):
        self.heads = []
        self.finished = []  # The numbers of the jobs whose clients have stayed to the end.

        def serve(connection, _number):
            with connection.makefile("rb") as stream:
                request = read_request(stream)
            if request is None:  # On a slow machine, an attempt can time out before it is sent.
                return
            self.heads.append(request[0])
            number = len(self.heads)
            connection.sendall(
                b"HTTP/1.1 %d X\r\nconnection: close\r\ntransfer-encoding: chunked\r\n\r\n" % status
            )
            job(connection, number)
            self.finished.append(number)

        self._receiver = RawReceiver(serve, tls=tls)
        self.url, self.close = self._receiver.url, self._receiver.close


def prints(pieces):
    def job(connection, _number):
        for _ in range(pieces):
            connection.sendall(PIECE)
        connection.sendall(b"0\r\n\r\n")

    return job


@pytest.fixture
def subscribe(new_node, authority, new_forward, request):
    """Returns a node, and a printer that gets its topic in this way."""

    def make(way, job, status=200, **options):
        node = new_node(f"--target-ca={authority.file}", "--sender-threads=1")
        wait_level(node)
        node.topic()
        printer = Printer(job, status, authority.server("localhost") if "https" in way else None)
        request.addfinalizer(printer.close)
        url = printer.url + way.lstrip("htps")
        if way == "forward":
            new_forward([node], printer.url)
            url = "pull://anonymous"
        node.publisher(url, **options)
        return node, printer

    return make


@pytest.mark.parametrize(
    "way, status", [*((way, 200) for way in WAYS), ("http", 302), ("forward", 302)]
)
def test_a_success_is_read_to_its_end(subscribe, way, status):
    node, printer = subscribe(way, prints(PIECES_MAX), status, success_statuses=[302])
    node.wait_state(node.publish(1)["id"], "delivered")
    wait_until(lambda: printer.finished == [1], "the job has ended")


@pytest.mark.parametrize("ending", ["dies", "hangs"])
@pytest.mark.parametrize("way", WAYS)
def test_a_long_success_without_its_end_is_sent_again_with_the_flag(subscribe, way, ending):
    def job(connection, number):
        connection.sendall(PIECE * 8)
        if number > 1:
            connection.sendall(b"0\r\n\r\n")
        elif ending == "hangs":
            connection.recv(1)

    node, printer = subscribe(way, job, seconds_timeout=2)
    node.wait_state(node.publish(1)["id"], "delivered")
    flags = ["postoffice-maybe-duplicate: true" in head for head in printer.heads]
    assert flags[:2] == [False, True]


@pytest.mark.parametrize("way", WAYS)
def test_an_endless_success_counts_at_the_limit(subscribe, way):
    node, printer = subscribe(way, prints(1 << 40))
    node.wait_state(node.publish(1)["id"], "delivered")
    assert (len(printer.heads), printer.finished) == (1, [])


@pytest.mark.parametrize("way", WAYS[:4])
def test_unfinished_responses_hold_up_no_other_publisher(subscribe, receiver, way):
    done = threading.Event()

    def job(connection, _number):
        connection.sendall(PIECE * 16)
        with contextlib.suppress(OSError):
            while not done.wait(0.01):
                connection.sendall(b"1\r\n.\r\n")
        connection.sendall(b"0\r\n\r\n")

    node, printer = subscribe(way, job, seconds_timeout=300)
    node.publish_many(range(16))
    wait_until(lambda: len(printer.heads) == 16, "all jobs run")
    node.topic("other")
    node.publisher(receiver.url, "other")
    node.wait_state(node.publish(1, "other")["id"], "delivered")
    assert node.publisher_state(1)["delivered"] == 0
    done.set()
    node.wait_backlog(1)
