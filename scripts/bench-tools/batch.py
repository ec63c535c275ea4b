"""What the option `batch` gains over single requests: in time, and in CPU time."""

import statistics
import sys
import threading
import time
from argparse import Namespace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from backlog import FastReceiver, add_publisher, add_topic, drain, fill
from nodes import Node

LEVEL = 12  # The feature level that knows `batch`.
PAYLOAD_BYTES = 200
SLOW_SECONDS = 0.05
SLOW_REQUESTS = 100
CHUNK_SIZE = 100
TURNS = 4
SECRET = "whsec_" + "A" * 32
SIDES = ("none", "array")


class SlowReceiver(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        time.sleep(SLOW_SECONDS)
        self.wfile.write(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n")


def drain_backlog(node: Node, topic: str, publisher: int, messages: int) -> tuple[float, float]:
    """Returns the seconds and the CPU seconds for each message."""
    fill(node, topic, messages, PAYLOAD_BYTES)
    before = node.get(f"/api/publishers/{publisher}")["data"]["delivered"]
    while node.metric("postoffice_backlog_messages") < messages:  # drain() watches this metric.
        time.sleep(0.05)
    seconds, cpu = drain(node, [publisher])
    node.post(f"/api/publishers/{publisher}/pause")
    if node.get(f"/api/publishers/{publisher}")["data"]["delivered"] != before + messages:
        sys.exit("bench: not all messages were delivered")
    return seconds / messages, cpu / messages


def measure_strict(node: Node) -> None:
    """Both sides make equally many requests, so single requests get a smaller backlog."""
    server = ThreadingHTTPServer(("127.0.0.1", 0), SlowReceiver)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{server.server_port}/"
    rates = []
    for batch, messages in zip(SIDES, (SLOW_REQUESTS, SLOW_REQUESTS * CHUNK_SIZE)):
        topic = f"strict-{batch}"
        add_topic(node, topic)
        publisher = add_publisher(node, topic, url, batch=batch, ordering="strict", secret=SECRET)
        rates.append(1 / drain_backlog(node, topic, publisher, messages)[0])
    server.shutdown()
    what = f"strict, at a receiver of {SLOW_SECONDS * 1000:.0f} ms: messages/s"
    print(f"| {what} | {rates[0]:,.1f} | {rates[1]:,.0f} | {rates[1] / rates[0]:.0f} |", flush=True)


def measure_unordered(node: Node, messages: int) -> None:
    """The sides take turns, because the machine's speed changes."""
    receiver = FastReceiver(node.place)
    try:
        publishers = {}
        for batch in SIDES:
            add_topic(node, batch)
            publishers[batch] = add_publisher(
                node, batch, receiver.url(), batch=batch, secret=SECRET
            )
        used: dict[str, list[float]] = {batch: [] for batch in SIDES}
        for turn in range(TURNS):
            for batch in SIDES if turn % 2 == 0 else reversed(SIDES):
                cpu = drain_backlog(node, batch, publishers[batch], messages // TURNS)[1]
                used[batch].append(cpu * 1e6)
        single, batched = (statistics.median(used[batch]) for batch in SIDES)
        what = "unordered: CPU µs/message"
        print(f"| {what} | {single:.1f} | {batched:.1f} | {batched / single:.2f} |")
    finally:
        receiver.close()


def bench(arguments: Namespace) -> None:
    node = Node(arguments.binary, arguments.data_dir, arguments.flags)
    node.start().begin()
    try:
        while node.get("/api/cluster")["data"]["level"] < LEVEL:
            time.sleep(0.1)
        print(f"\nSigned backlogs of payloads of {PAYLOAD_BYTES} bytes\n")
        print("| what | single requests | `batch` | ratio |")
        print("|---|---|---|---|", flush=True)
        measure_strict(node)
        measure_unordered(node, arguments.messages)
    finally:
        node.close()
