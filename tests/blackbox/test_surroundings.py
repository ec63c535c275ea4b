"""What a node finds on its machine: limits, and other versions of libraries."""

import contextlib
import re
import resource
import socket
import threading
from pathlib import Path

import pytest

from node import PATIENCE, Node, wait_until
from receiver import Reply
from test_pubsub import level_reached

GIB = 1 << 30


def open_files(node):
    return len(list(Path(f"/proc/{node.process.pid}/fd").iterdir()))


@pytest.mark.release_only("a sanitizer takes terabytes of address space")
def test_little_address_space(new_node):
    limited = ["prlimit", f"--as={150 * GIB}"]
    node = new_node(prefix=limited)
    node.topic()
    node.publish(1)
    refused = new_node(f"--max-store-bytes={200 * GIB}", prefix=limited, start=False)
    refused.start(wait=False)
    assert refused.wait_exit() == 1
    assert "--max-store-bytes" in refused.log()


@pytest.mark.parametrize("threads", [1, 16])
def test_a_cluster_serves_with_the_descriptors_that_a_refusal_asks_for(
    new_node, new_cluster, threads
):
    flag = f"--http-threads={threads}"
    refused = new_node(flag, prefix=["prlimit", "--nofile=30"], start=False)
    refused.start(wait=False)
    assert refused.wait_exit() == 1
    least = int(re.search(r"open files is 30: raise it to at least (\d+)", refused.log())[1])
    limited = ["prlimit", f"--nofile={least}"]
    cluster = new_cluster(flag, make=lambda _, *flags: Node(*flags, prefix=limited))
    leader = cluster.wait_leader()
    leader.topic()
    leader.publish(1)
    cluster.wait_agreement()
    for node in cluster.nodes:
        # For clients, targets, probes and the handshakes of members.
        assert least - open_files(node) > 8 + 8 + 32 + 64


def test_connections_leave_descriptors_for_the_log(new_node, new_receiver):
    """Each kind of target keeps its idle connections, so together they exceed their share."""
    limit, each = 512, 110
    together = threading.Barrier(each)

    def answer(_request):
        together.wait(PATIENCE)
        return Reply(200, {"keep-alive": "timeout=60"}, b'{"messageIds":["1"]}')

    target = new_receiver(answer)
    node = new_node(
        f"--pubsub-endpoint=http://127.0.0.1:{target.port}",
        "--pubsub-project=shop",
        prefix=["prlimit", f"--nofile={limit}"],
    )
    level_reached(node)
    publishers = {}
    for kind, address in (("http", target.url), ("pubsub", "out")):
        node.topic(kind)
        publishers[kind] = [
            node.publisher(f"{address}{n}", kind, type=kind)["id"] for n in range(each)
        ]
    for kind, made in publishers.items():
        node.publish(1, kind)
        for publisher in made:
            node.wait_backlog(publisher)
    with contextlib.ExitStack() as clients:
        for _ in range(limit // 2):
            last = clients.enter_context(socket.create_connection((node.host, node.port)))
        # They are accepted in order.
        with contextlib.suppress(ConnectionError):
            last.sendall(b"GET /livez HTTP/1.1\r\nhost: localhost\r\n\r\n")
            last.recv(1)
        # A few files of the log or of /proc may be open for a moment.
        assert limit - open_files(node) > 96 - 8
    wait_until(node.ready, "it takes clients again")


def test_a_delivery_waits_for_descriptors(node, receiver):
    """Targets leave 128 free, and clients 96."""
    node.topic()
    publisher = node.publisher(receiver.url)["id"]
    before = resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE)
    resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (open_files(node) + 116, before[1]))
    message = node.publish(1)["id"]
    error = wait_until(lambda: node.publisher_state(publisher)["last_error"], "it has failed")
    assert "Too many open files" in str(error)
    resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, before)
    receiver.wait_messages([message])


def test_no_other_libraft_is_loaded(node):
    """The shared library's name covers versions that lose entries."""
    maps = Path(f"/proc/{node.process.pid}/maps").read_text()
    assert "libuv" in maps
    assert "libraft" not in maps
