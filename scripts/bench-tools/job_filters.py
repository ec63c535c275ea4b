"""A hundred publishers of one node each select one customer by a field at the end of a large order.
The orders arrive while the publishers run, or wait as their backlog."""

import argparse
import contextlib
import statistics
from collections.abc import Iterator
from pathlib import Path

from backlog import FastReceiver, add_publisher, add_topic, drain, wait_until_drained
from compare import format_ratio
from events import Events, compact
from job_writes import programs
from nodes import Node

PUBLISHERS = 100
SIZES = (20_000, 200_000)
TURN_BYTES = 20_000_000
TURNS = 3
TOPIC = "orders"
POINTER = "/customer/id"


def make_messages(size: int) -> list[str]:
    events = Events()
    order = events.order()
    del order["customer"]
    while len(compact(order)) < size:
        order["line_items"] += [events.line_item() for _ in range(size // 20_000)]
    return [
        compact({"topic": TOPIC, "payload": {**order, "customer": {"id": number % PUBLISHERS}}})
        for number in range(TURN_BYTES // size)
    ]


@contextlib.contextmanager
def prepared(arguments: argparse.Namespace, binary: Path) -> Iterator[tuple[Node, list[int]]]:
    with (
        contextlib.closing(Node(binary, arguments.data_dir, arguments.flags)) as node,
        contextlib.closing(FastReceiver(node.place)) as receiver,
    ):
        node.start()
        add_topic(node.begin(), TOPIC)
        yield node, [
            add_publisher(node, TOPIC, receiver.url(str(n)), filter={"payload": {POINTER: n}})
            for n in range(PUBLISHERS)
        ]  # fmt: skip


def measure(node: Node, publishers: list[int], messages: list[str], live: bool) -> float:
    """Returns the CPU µs for a message. Those of a backlog leave out its publishing."""
    node.connection.close()  # It may have been idle for too long.
    for publisher in publishers:
        node.post(f"/api/publishers/{publisher}/{'resume' if live else 'pause'}")
    cpu = node.cpu_seconds()
    for message in messages:
        node.post("/api/messages", message)
    if not live:
        return float(drain(node, publishers)[1]) / len(messages) * 1e6
    wait_until_drained(node)
    return float(node.cpu_seconds() - cpu) / len(messages) * 1e6


def bench_filters(arguments: argparse.Namespace) -> None:
    heads = [f"{PUBLISHERS} payload filters", "CPU µs"]
    heads += ["against the other"] if arguments.against else []
    print(f"\n| {' | '.join(heads)} |\n{'|---' * len(heads)}|")
    with contextlib.ExitStack() as stack:
        sides = [stack.enter_context(prepared(arguments, each)) for each in programs(arguments)]
        for size in SIZES:
            messages = make_messages(size)
            for name, live in (("live", True), ("from a backlog", False)):
                turns = [[measure(*side, messages, live) for side in sides] for _ in range(TURNS)]
                cells = [f"{statistics.median(turn[0] for turn in turns):,.0f}"]
                if arguments.against:
                    cells.append(format_ratio([ours / theirs for ours, theirs in turns]))
                print(f"| {size // 1000} KB, {name} | {' | '.join(cells)} |", flush=True)
