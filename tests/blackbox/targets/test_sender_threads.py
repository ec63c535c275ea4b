"""Requests leave from threads of their own, which never ask the event loop.

Finds a request that goes out after the lease or a user's change, and a node that hangs or exits
because of its sender threads.
"""

import contextlib
import ctypes
import os
import signal
import socket
import threading
import time
from pathlib import Path

import pytest

from node import PATIENCE, wait_until
from raw_receiver import RawReceiver, read_request
from steps.metrics import scrape

pytestmark = [pytest.mark.libraries]

STALL_SECONDS = 60
PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207
ANY_THREAD = 0x40000000  # __WALL
ptrace = ctypes.CDLL(None).ptrace


def senders_of(node):
    tasks = Path(f"/proc/{node.process.pid}/task").iterdir()
    found = []
    for task in tasks:
        with contextlib.suppress(OSError):  # Other threads come and go.
            if (task / "comm").read_text() == "sender\n":
                found.append(int(task.name))
    return found


def wait_senders(node):
    """A thread names itself once it runs."""
    count = len(busy_seconds(node))
    return wait_until(lambda: len(found := senders_of(node)) == count and found, "all run")


def busy_seconds(node):
    series = scrape(node).items()
    return [value for name, value in series if name.startswith("postoffice_sender_busy_seconds")]


@contextlib.contextmanager
def frozen(*threads):
    """Stops these threads, while the rest of their process runs."""
    for thread in threads:
        assert ptrace(PTRACE_SEIZE, thread, None, None) == 0
        assert ptrace(PTRACE_INTERRUPT, thread, None, None) == 0
        os.waitpid(thread, ANY_THREAD)
    try:
        yield
    finally:
        for thread in threads:
            if ptrace(PTRACE_DETACH, thread, None, None) != 0:  # Its process has exited.
                os.waitpid(thread, ANY_THREAD)


class Gate:
    """An https server that holds the handshakes which begin while `holds` is set."""

    def __init__(self, tls):
        self._tls = tls
        self.holds = True
        self.opened = threading.Event()
        self.held, self.late, self.others = [], [], []
        self.server = RawReceiver(self._serve)

    def url(self, path=""):
        return f"https://localhost:{self.server.port}/{path}"

    def _serve(self, connection, number):
        is_held = self.holds
        if is_held:
            connection.recv(1, socket.MSG_PEEK)
            self.held.append(number)
            self.opened.wait(2 * PATIENCE)
        try:
            with self._tls.wrap_socket(connection, server_side=True) as secure:
                if (request := read_request(secure.makefile("rb"))) is not None:
                    (self.late if is_held else self.others).append(request[0])
                    secure.sendall(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n")
        finally:
            if is_held:
                self.held.remove(number)

    def wait_held(self, count):
        wait_until(lambda: len(self.held) >= count, "the handshakes have begun")
        self.holds = False

    def wait_ended(self):
        wait_until(lambda: not self.held, "the held connections have ended")


@pytest.fixture
def gate(authority, request):
    made = Gate(authority.server("localhost"))
    request.addfinalizer(made.server.close)
    return made


# ---- How many there are ----


@pytest.mark.parametrize(
    "prefix, flag, count",
    [
        ([], 0, min(len(os.sched_getaffinity(0)), 8)),
        (["taskset", "-c", str(min(os.sched_getaffinity(0)))], 0, 1),
        (["prlimit", "--nofile=224"], 0, 1),
        (["prlimit", "--nofile=4096"], 0, 1),
        ([], 16, 16),
    ],
    ids=["all cores", "one core", "the least open files", "few open files", "the flag"],
)
def test_the_number_of_threads_follows_the_machine(new_node, receiver, prefix, flag, count):
    node = new_node(f"--sender-threads={flag}", prefix=prefix)
    found = len(wait_senders(node))
    # This machine may also have a CPU quota.
    assert found == count or (not prefix and flag == 0 and 1 <= found < count)
    node.topic()
    node.publisher(receiver.url)
    node.wait_state(node.publish(1)["id"], "delivered")


@pytest.mark.sanitize
def test_a_metric_shows_each_threads_busy_time(new_node, receiver):
    """A thread that stands still in the middle of its work counts as busy, and one that waits for
    events does not. So the test only asks that work is counted."""
    node = new_node("--sender-threads=2")
    before = busy_seconds(node)
    node.topic()
    publisher = node.publisher(receiver.url)["id"]
    node.publish_many(range(100))
    node.wait_backlog(publisher)
    after = busy_seconds(node)
    assert len(after) == 2 and sum(after) > sum(before)
    assert all(new >= old for old, new in zip(before, after))


# ---- Memory ----

BURST, BURST_BYTES, HOSTS = 40, 900_000, 32


def send_burst(node, topic):
    """All its requests are in flight at once, each with its own copy of the payload."""
    together = threading.Barrier(BURST)

    def serve(connection, _number):
        with connection.makefile("rb") as stream:
            read_request(stream)
        with contextlib.suppress(threading.BrokenBarrierError):
            together.wait(2)
        connection.sendall(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n")

    with contextlib.closing(RawReceiver(serve)) as host:
        node.topic(topic)
        urls = [f"{host.url}/{number}" for number in range(BURST)]
        publishers = [node.publisher(url, topic, body_format="cloudevents")["id"] for url in urls]
        node.publish("x" * BURST_BYTES, topic)
        for publisher in publishers:
            node.wait_backlog(publisher)


@pytest.mark.release_only("the sanitizer keeps freed memory")
def test_threads_do_not_keep_the_memory_of_all_their_bursts(new_node):
    node = new_node("--sender-threads=16")
    before = node.anonymous_kib()
    for number in range(HOSTS):
        send_burst(node, f"t{number}")
    most = before + 9 * BURST * BURST_BYTES // 1024
    wait_until(lambda: node.anonymous_kib() < most, "the memory is given back")


# ---- What must not go out ----


def change(node, publisher, _message):
    headers = {"headers": {"x-changed": "yes"}}
    return node.request("PATCH", f"/api/publishers/{publisher}", headers)


CHANGES = {
    "pause": lambda node, publisher, _: node.post(f"/api/publishers/{publisher}/pause"),
    "delete": lambda node, publisher, _: node.delete(f"/api/publishers/{publisher}"),
    "erase": lambda node, _, message: node.delete(f"/api/messages/{message}"),
    "change": change,
}


@pytest.mark.sanitize
@pytest.mark.parametrize("action", ["nothing", *CHANGES])
def test_a_change_holds_before_its_sender_has_heard_of_it(new_node, authority, gate, action):
    """When the sender goes on, it finds the end of the handshake before the loop's recall."""
    node = new_node(f"--target-ca={authority.file}")
    node.topic()
    publisher = node.publisher(gate.url())["id"]
    message = node.publish(1)["id"]
    gate.wait_held(1)
    with frozen(*wait_senders(node)):
        gate.opened.set()
        time.sleep(0.3)
        if action != "nothing":
            assert CHANGES[action](node, publisher, message).status in (200, 204)
    gate.wait_ended()
    if action == "change":  # It may take the same connection.
        node.wait_state(message, "delivered")
        assert ["x-changed: yes" in head for head in gate.late + gate.others] == [True]
    else:
        assert len(gate.late + gate.others) == (action == "nothing")


@pytest.mark.sanitize
def test_nothing_goes_out_while_the_loop_of_a_replaced_leader_stands_still(
    new_cluster, authority, gate
):
    cluster, count = new_cluster(f"--target-ca={authority.file}"), 12
    leader = cluster.wait_leader()
    leader.topic()
    for number in range(count):
        leader.publisher(gate.url(number))
    leader.publish(1)
    gate.wait_held(count)
    with frozen(leader.process.pid):
        wait_until(lambda: len(gate.others) >= count, "another leader delivers")
        gate.opened.set()
        gate.wait_ended()
    assert gate.late == []


# ---- The watchdog ----


@pytest.mark.long
@pytest.mark.release_only("long")
def test_a_node_whose_sender_hangs_exits_and_another_delivers(new_cluster, receiver):
    cluster = new_cluster("--sender-threads=1")
    leader = cluster.wait_leader()
    leader.topic()
    leader.publisher(receiver.url)
    with frozen(*wait_senders(leader)):
        message = leader.publish(1)["id"]
        wait_until(
            lambda: "a sender thread hangs" in leader.log(), "it gives up", 4 * STALL_SECONDS
        )
        stat = Path(f"/proc/{leader.process.pid}/stat")
        wait_until(lambda: stat.read_text().split(") ")[1][0] == "Z", "it has exited")
    assert leader.wait_exit() == 1
    receiver.wait_messages([message])
    leader.start()


@pytest.mark.long
@pytest.mark.release_only("long")
@pytest.mark.parametrize(
    "pause", [STALL_SECONDS + 5, pytest.param(1, marks=pytest.mark.nightly)], ids=["once", "often"]
)
def test_a_node_that_is_suspended_amid_handshakes_keeps_running(new_node, authority, gate, pause):
    """Frequent pauses imitate a CPU quota of one percent."""
    gate.holds = False
    node = new_node(f"--target-ca={authority.file}")
    node.topic()
    publishers = [node.publisher(gate.url(number))["id"] for number in range(10)]
    node.publish_many(range(100 if pause == 1 else 5))
    for _ in range((STALL_SECONDS + 5) // pause):
        node.freeze()
        time.sleep(pause)
        node.process.send_signal(signal.SIGCONT)
        time.sleep(0.01)
    for publisher in publishers:
        node.wait_backlog(publisher)
    time.sleep(2)
    assert node.ready()
