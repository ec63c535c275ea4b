"""What the connections to targets do: kept alive, broken, closed at rest."""

import os
import socket
from pathlib import Path

import pytest

from node import wait_until
from receiver import hang
from raw_receiver import RawReceiver, read_request

pytestmark = [pytest.mark.libraries, pytest.mark.sanitize]

# Without this header, a connection is closed after 1.5 s, and a commit can take as long.
ANSWER = b"HTTP/1.1 200 OK\r\nkeep-alive: timeout=30\r\ncontent-length: 0\r\n\r\n"


class Scripted(RawReceiver):
    """Answers request by request: `script(connection, request)` gets the
    number of the connection and of the request on it, from 1, and returns
    "answer", "answer-close" or "break" (close without a word)."""

    def __init__(self, script):
        self.script = script
        self.requests = []  # (connection, headers as one lower-case text)
        super().__init__(self._converse)

    def _converse(self, connection, number):
        with connection.makefile("rb") as stream:
            count = 0
            while (request := read_request(stream)) is not None:
                count += 1
                self.requests.append((number, request[0]))
                action = self.script(number, count)
                if action == "break":
                    return
                connection.sendall(ANSWER)
                if action == "answer-close":
                    return


def test_connection_is_kept_alive(node):
    receiver = Scripted(lambda connection, request: "answer")
    node.topic()
    publisher = node.publisher(receiver.url, max_in_flight=1)["id"]
    node.publish_many(range(30))
    node.wait_backlog(publisher)
    assert {connection for connection, _ in receiver.requests} == {1}
    assert len(receiver.requests) == 30
    receiver.close()


def test_broken_connection_is_one_attempt(node):
    """A request on a new connection that breaks without an answer is a failed
    attempt: it is never repeated under the same number."""
    receiver = Scripted(
        lambda connection, request: "break" if connection == 1 else "answer"
    )
    node.topic()
    publisher = node.publisher(receiver.url, max_in_flight=1, seconds_retry=1)["id"]
    made = node.publish("one")
    node.wait_backlog(publisher)
    tries = [
        line
        for _, headers in receiver.requests
        if f"webhook-id: {made['public_id']}" in headers
        for line in headers.split("\n")
        if line.startswith("postoffice-attempt:")
    ]
    assert tries == ["postoffice-attempt: 1", "postoffice-attempt: 2"]
    [delivery] = node.message(made["id"])["deliveries"]
    assert delivery["attempts"] == 2
    assert delivery["history"][0]["class"] == "protocol"
    assert delivery["history"][0]["status"] is None
    receiver.close()


def test_connection_closed_at_rest_costs_no_attempt(node):
    """Servers close idle connections: the next message takes a new one."""
    receiver = Scripted(lambda connection, request: "answer-close")
    node.topic()
    publisher = node.publisher(receiver.url, max_in_flight=1)["id"]
    for number in range(5):
        made = node.publish(number)
        node.wait_backlog(publisher)
        wait_until(
            lambda: node.message(made["id"])["state"] == "delivered", "delivered"
        )
    assert len(receiver.requests) == 5
    assert all("postoffice-attempt: 1" in headers for _, headers in receiver.requests)
    receiver.close()


def test_a_deleted_publisher_leaves_no_connection(node, new_receiver):
    """Though its target hangs, and would have an hour for its answers."""
    receiver = new_receiver(hang)
    node.topic()

    def descriptors():
        return len(list(Path(f"/proc/{node.process.pid}/fd").iterdir()))

    before = descriptors()
    for number in range(1, 4):
        publisher = node.publisher(
            receiver.url, max_in_flight=16, seconds_timeout=3600
        )["id"]
        node.publish_many(range(50))
        receiver.wait_requests(16 * number)
        assert node.delete(f"/api/publishers/{publisher}").status == 204
        wait_until(lambda: descriptors() < before + 10, "the connections are closed")


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, for a hosts file of its own")
def test_raft_listens_on_all_addresses_of_a_name(new_node, tmp_path):
    hosts = tmp_path / "hosts"
    hosts.write_text("127.0.0.2 both.test\n127.0.0.3 both.test\n")
    enter = f'mount --bind {hosts} /etc/hosts && exec "$@"'
    prefix = ["unshare", "--mount", "sh", "-c", enter, "-", "env", "RESOLV_MULTI=on"]
    node = new_node(start=False, prefix=prefix)
    node.flags.append(f"--raft-listen=both.test:{node.raft_port}")
    node.start()
    for host in ("127.0.0.2", "127.0.0.3"):
        socket.create_connection((host, node.raft_port)).close()
