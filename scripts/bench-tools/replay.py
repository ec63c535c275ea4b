"""How the cost of a replay grows with its size, at a publisher with an order by key."""

import argparse
import time
from pathlib import Path

from backlog import FastReceiver, add_publisher, add_topic, drain, fill
from nodes import Node

AT_ONCE = 1000
STRICT_MESSAGES = 5000
PAYLOAD = '"' + "x" * 198 + '"'


def fill_with_keys(node: Node, messages: int, keys: int) -> None:
    for first in range(0, messages, AT_ONCE):
        lines = (
            f'{{"topic":"prices","key":"product-{number % keys}","payload":{PAYLOAD}}}'
            for number in range(first, min(first + AT_ONCE, messages))
        )
        node.post_lines("/api/messages/batch?group=topic", "\n".join(lines))


def measure(
    arguments: argparse.Namespace, binary: Path, messages: int, keys: int
) -> tuple[float, float]:
    """Returns the CPU seconds of the replay, and its peak of anonymous MiB."""
    node = Node(binary, arguments.data_dir, arguments.flags)
    receiver = FastReceiver(node.place)
    try:
        node.start().begin()
        add_topic(node, "prices")
        publisher = add_publisher(node, "prices", receiver.url(), batch="array")
        fill_with_keys(node, messages, keys)
        drain(node, [publisher])
        # Only now, because the first delivery is faster without an order.
        node.patch(f"/api/publishers/{publisher}", {"ordering": "key"})
        cpu, peak = node.cpu_seconds(), 0.0
        replay = node.post(f"/api/publishers/{publisher}/replay", {})["data"]
        while replay["state"] == "running":
            time.sleep(0.1)
            peak = max(peak, node.anonymous_mib())
            replay = node.get(f"/api/replays/{replay['id']}")["data"]
        return node.cpu_seconds() - cpu, peak
    finally:
        receiver.close()
        node.close()


def rates_without_order(arguments: argparse.Namespace, messages: int) -> tuple[float, float]:
    """Returns the messages a second of a backlog, and of its replay."""
    node = Node(arguments.binary, arguments.data_dir, arguments.flags)
    receiver = FastReceiver(node.place)
    try:
        node.start().begin()
        add_topic(node, "events")
        publisher = add_publisher(node, "events", receiver.url())
        fill(node, "events", messages)
        rates = []
        for turn, action in enumerate(("resume", "replay"), 1):
            began = time.monotonic()
            node.post(f"/api/publishers/{publisher}/{action}", {})
            while node.metric("postoffice_delivery_attempts_succeeded_total") < turn * messages:
                time.sleep(0.05)
            rates.append(messages / (time.monotonic() - began))
        return rates[0], rates[1]
    finally:
        receiver.close()
        node.close()


def bench_without_order(arguments: argparse.Namespace) -> None:
    messages = arguments.stored // 10
    backlog, replay = rates_without_order(arguments, messages)
    print(f"\n{messages:,} messages without an order, on one node\n")
    print("| a second as a backlog | as a replay | ratio |\n|---|---|---|")
    print(f"| {backlog:,.0f} | {replay:,.0f} | {replay / backlog:.2f} |")


def times_in_order(arguments: argparse.Namespace, binary: Path) -> tuple[float, float]:
    """Returns how much longer a strict replay takes than its backlog, and the seconds that a replay
    of one key takes among many messages."""
    node = Node(binary, arguments.data_dir, arguments.flags)
    receiver = FastReceiver(node.place)

    def replay(publisher: int, selectors: dict[str, str]) -> float:
        began = time.monotonic()
        made = node.post(f"/api/publishers/{publisher}/replay", selectors)["data"]
        while node.get(f"/api/replays/{made['id']}")["data"]["state"] == "running":
            time.sleep(0.01)
        return time.monotonic() - began

    try:
        node.start().begin()
        add_topic(node, "events")
        strict = add_publisher(node, "events", receiver.url(), ordering="strict")
        fill(node, "events", STRICT_MESSAGES)
        began = time.monotonic()
        node.post(f"/api/publishers/{strict}/resume")
        while node.get(f"/api/publishers/{strict}")["data"]["backlog"] > 0:
            time.sleep(0.01)
        backlog = time.monotonic() - began
        slower = replay(strict, {}) / backlog
        add_topic(node, "prices")
        keyed = add_publisher(node, "prices", receiver.url(), batch="array")
        fill_with_keys(node, arguments.stored, arguments.stored)
        drain(node, [keyed])
        node.patch(f"/api/publishers/{keyed}", {"ordering": "key"})
        return slower, replay(keyed, {"key": "product-7"})
    finally:
        receiver.close()
        node.close()


def bench_in_order(arguments: argparse.Namespace) -> None:
    programs = [arguments.binary, *([arguments.against] if arguments.against else [])]
    times = [times_in_order(arguments, binary) for binary in programs]
    rows = (
        f"{STRICT_MESSAGES:,} messages in strict order, times their backlog",
        f"one key among {arguments.stored:,} messages, seconds",
    )
    print("\n| replay | this program | the other |\n|---|---|---|")
    for row, figures in zip(rows, zip(*times, strict=True), strict=True):
        print(f"| {row} | {' | '.join(f'{each:.2f}' for each in figures)} |")


def bench(arguments: argparse.Namespace) -> None:
    bench_in_order(arguments)
    bench_without_order(arguments)
    large, small = arguments.stored, arguments.stored // 10
    print(f"\nA replay of {large:,} messages with `ordering: key` and `batch`, on one node\n")
    print(f"| keys | CPU seconds | of {small:,} messages | of the other program | MiB |")
    print("|---|---|---|---|---|")
    for name, keys in (("1,000", 1000), ("all different", large)):
        tenth = measure(arguments, arguments.binary, small, keys)[0]
        cpu, memory = measure(arguments, arguments.binary, large, keys)
        other = arguments.against and measure(arguments, arguments.against, large, keys)[0]
        share = f"{cpu / other:.2f}" if other else ""
        print(f"| {name} | {cpu:.1f} | {cpu / tenth:.1f} | {share} | {memory:.0f} |")
