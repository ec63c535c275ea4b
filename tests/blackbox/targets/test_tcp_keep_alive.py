"""A connection that waits for an answer sends TCP keep-alives, so that no NAT forgets it."""

import os
import queue
from pathlib import Path

import pytest

from node import PATIENCE, run_program, wait_until
from raw_receiver import RawReceiver

pytestmark = pytest.mark.libraries

KEEP_ALIVE_TIMER = "02"


def keep_alive_seconds(connection):
    """When the kernel will send a keep-alive from the other end; None: it has no such timer."""
    ports = [f"{end[1]:04X}" for end in (connection.getpeername(), connection.getsockname())]
    for line in Path("/proc/net/tcp").read_text().splitlines()[1:]:
        _, local, remote, _, _, timer, *_ = line.split()
        kind, ticks = timer.split(":")
        if [local[-4:], remote[-4:]] == ports and kind == KEEP_ALIVE_TIMER:
            return int(ticks, 16) / os.sysconf("SC_CLK_TCK")
    return None


@pytest.fixture
def silent():
    """A server that answers nothing, and puts each client's timer into `timers`."""

    def serve(connection, _number):
        connection.recv(65536)
        made.timers.put(wait_until(lambda: keep_alive_seconds(connection), "it has a timer"))

    made = RawReceiver(serve)
    made.timers = queue.Queue()
    yield made
    made.close()


# libcurl sends to the second one itself, as it does to proxies, Pub/Sub and token servers.
@pytest.mark.parametrize("path", ["/hook", "/./hook"])
def test_a_delivery_sends_keep_alives(shared, name, silent, path):
    shared.topic(name)
    shared.publisher(silent.url + path, name, guarantee="at_most_once")
    shared.publish(1, name)
    assert silent.timers.get(timeout=PATIENCE) <= 30


def test_the_command_line_sends_keep_alives(silent):
    run_program("topic", "create", "orders", "--url", f"http://127.0.0.1:{silent.port}")
    assert silent.timers.get(timeout=PATIENCE) <= 30
