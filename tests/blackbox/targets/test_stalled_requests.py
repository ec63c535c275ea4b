"""Requests on lines that stall or crawl, written by the node itself and by libcurl."""

import os
import re
import select
import socket
import threading
import time

import pytest

from dark import darken, light
from node import wait_until
from raw_receiver import RawReceiver, read_request
from steps.upgrade import wait_level

pytestmark = pytest.mark.sanitize

OK = b"HTTP/1.1 204 OK\r\nkeep-alive: timeout=20\r\n\r\n"
WAYS = ["direct", "proxy", "Pub/Sub"]
PUBSUB_OK = (
    b'HTTP/1.1 200 OK\r\nkeep-alive: timeout=20\r\ncontent-length: 20\r\n\r\n{"messageIds":["1"]}'
)


@pytest.fixture
def sending(new_node, request):
    """Makes a node and a publisher whose requests come to `serve`. It plays the proxy, too."""

    def make(way, serve, **options):
        receiver = RawReceiver(serve)
        request.addfinalizer(receiver.close)
        url = f"http://127.0.0.1:{receiver.port}"
        flags = {
            "proxy": [f"--target-proxy={url}"],
            "Pub/Sub": [f"--pubsub-endpoint={url}", "--pubsub-project=shop"],
        }
        node = new_node(*flags.get(way, []))
        node.topic()
        if way == "Pub/Sub":
            return node, node.publisher("orders", type="pubsub", **options)["id"]
        return node, node.publisher(url, **options)["id"]

    return make


def answer(way):
    return PUBSUB_OK if way == "Pub/Sub" else OK


def unsent_bytes(connection):
    """What the kernel still holds for the other end of this connection."""
    ends = [f":{end[1]:04X}" for end in (connection.getpeername(), connection.getsockname())]
    with open("/proc/net/tcp") as table:
        rows = [line.split() for line in table]
    return sum(
        int(row[4].split(":")[0], 16)
        for row in rows
        if row[1].endswith(ends[0]) and row[2].endswith(ends[1])
    )


@pytest.mark.parametrize("end", ["time-out", "deletion", "kill"])
@pytest.mark.parametrize("way", WAYS)
def test_a_request_that_was_given_up_never_arrives(sending, way, end):
    dark = []

    def serve(connection, number):
        with connection.makefile("rb") as stream:
            while read_request(stream) is not None:
                connection.sendall(answer(way))
                if number == 1:
                    dark.append(connection.dup())
                    return

    node, publisher = sending(way, serve)
    node.publish(1)
    node.wait_backlog(publisher)
    if end == "time-out":
        change = {"seconds_timeout": 1}
        assert node.request("PATCH", f"/api/publishers/{publisher}", change).status == 200
    with wait_until(lambda: dark, "the connection is kept")[0] as connection:
        darken(connection)
        node.publish(2)
        wait_until(
            # It may have timed out already; then its mark shows that it was stuck.
            lambda: unsent_bytes(connection)
            or (end == "time-out" and node.message(2)["state"] == "delivered"),
            "the request is stuck",
        )
        if end == "time-out":
            node.wait_backlog(publisher)
            [attempt] = node.message(2)["deliveries"][0]["history"]
            assert (attempt["number"], attempt["maybe_duplicate"]) == (1, True)
        elif end == "deletion":
            node.delete(f"/api/publishers/{publisher}")
        else:
            node.kill()
        wait_until(lambda: not unsent_bytes(connection), "the kernel has dropped it", timeout=10)
        light(connection)
        assert not select.select([connection], [], [], 0.3)[0]


@pytest.mark.parametrize("way", WAYS)
def test_an_upload_that_moves_outlasts_the_timeout(sending, way):
    """The receiver's small buffer is the thin line: it takes three time-outs."""

    def serve(connection, _number):
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 32 * 1024)
        with connection.makefile("rb") as stream:
            head = b"".join(iter(stream.readline, b"\r\n")).lower()
            left = int(head.split(b"content-length:")[1].split()[0])
            while left > 0 and (piece := stream.read(min(left, 30_000))):
                left -= len(piece)
                time.sleep(0.1)
            connection.sendall(answer(way))

    node, publisher = sending(way, serve, seconds_timeout=2, max_attempts=1)
    message = node.publish("x" * 1_000_000)["id"]
    node.wait_backlog(publisher)
    [delivery] = node.message(message)["deliveries"]
    assert (delivery["state"], len(delivery["history"])) == ("delivered", 1)


@pytest.mark.parametrize("way", WAYS)
def test_a_timeout_says_how_far_the_request_got(sending, way):
    def serve(connection, _number):
        with connection.makefile("rb") as stream:
            read_request(stream)
            stream.read()

    node, publisher = sending(way, serve, seconds_timeout=1)
    node.publish(1)
    error = wait_until(lambda: node.publisher_state(publisher)["last_error"], "it fails")
    assert "127.0.0.1 got the whole request, and gave no answer in 1 s" in error["text"]


@pytest.mark.parametrize("way", WAYS)
def test_a_stalled_upload_says_how_much_has_arrived(sending, way):
    done = threading.Event()
    node, publisher = sending(way, lambda *_: done.wait(60), seconds_timeout=1)
    node.publish("x" * 1_000_000)
    error = wait_until(lambda: node.publisher_state(publisher)["last_error"], "it fails")
    done.set()
    told = re.match(r"timed out while sending to 127.0.0.1: (\d+) of (\d+) bytes", error["text"])
    assert 0 < int(told[1]) < 1_000_000 < int(told[2])


@pytest.mark.parametrize("path", ["", "/./"])  # libcurl itself sends to the second one.
def test_a_success_status_counts_while_the_end_of_tls_is_on_its_way(
    new_node, authority, request, path
):
    """On a line with delay, the node's close_notify is not acknowledged when it closes."""
    done = threading.Event()
    request.addfinalizer(done.set)

    def serve(connection, _number):
        with connection.makefile("rb") as stream:
            read_request(stream)
        darken(connection)
        connection.sendall(b"HTTP/1.1 409 No\r\nconnection: close\r\ncontent-length: 0\r\n\r\n")
        done.wait(60)

    receiver = RawReceiver(serve, tls=authority.server("localhost"))
    request.addfinalizer(receiver.close)
    node = new_node(f"--target-ca={authority.file}")
    wait_level(node)
    node.topic()
    publisher = node.publisher(receiver.url + path, success_statuses=[409], max_attempts=1)
    message = node.publish(1)["id"]
    node.wait_backlog(publisher["id"])
    assert node.message(message)["state"] == "delivered"


def test_idle_connections_of_libcurl_give_their_descriptors_back(sending):
    def serve(connection, _number):
        with connection.makefile("rb") as stream:
            while read_request(stream) is not None:
                time.sleep(0.1)
                held.append(descriptors())
                connection.sendall(b"HTTP/1.1 204 OK\r\n\r\n")

    node, publisher = sending("proxy", serve)

    def descriptors():
        return len(os.listdir(f"/proc/{node.process.pid}/fd"))

    before, held = descriptors(), []
    node.publish_many(range(40))
    node.wait_backlog(publisher)
    assert max(held) > before + 5
    wait_until(lambda: descriptors() <= before + 3, "they are closed", timeout=20)
