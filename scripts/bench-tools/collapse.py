"""What collapse_seconds saves when a receiver returns to a large backlog."""

import argparse
import threading

from backlog import FastReceiver, add_publisher, add_topic, drain
from nodes import Node

KEYS = 50_000
AT_ONCE = 1000
PAYLOAD = '"' + "x" * 198 + '"'


def fill_with_prices(node: Node, messages: int) -> None:
    for first in range(0, messages, AT_ONCE):
        lines = (
            f'{{"topic":"prices","key":"product-{number % KEYS}","payload":{PAYLOAD}}}'
            for number in range(first, min(first + AT_ONCE, messages))
        )
        node.post_lines("/api/messages/batch?group=topic", "\n".join(lines))


def measure(arguments: argparse.Namespace, **options: int) -> tuple[int, float, float]:
    """Returns the requests, the CPU seconds of the drain, and its peak of anonymous MiB."""
    node = Node(arguments.binary, arguments.data_dir, arguments.flags)
    receiver = FastReceiver(node.place)
    done, peaks = threading.Event(), []

    def watch_memory() -> None:
        while not done.wait(0.05):
            peaks.append(node.anonymous_mib())

    watcher = threading.Thread(target=watch_memory)
    try:
        node.start().begin()
        add_topic(node, "prices")
        publisher = add_publisher(node, "prices", receiver.url(), ordering="key", **options)
        fill_with_prices(node, arguments.stored)
        watcher.start()
        cpu = drain(node, [publisher])[1]
        return int(receiver.end()[0]), cpu, max(peaks)
    finally:
        done.set()
        if watcher.is_alive():
            watcher.join()
        receiver.close()
        node.close()


def bench(arguments: argparse.Namespace) -> None:
    print(f"\n{arguments.stored:,} waiting messages with {KEYS:,} keys, on one node\n")
    print("| publisher | requests | CPU seconds | share | MiB |\n|---|---|---|---|---|")
    plain = measure(arguments)
    collapsed = measure(arguments, collapse_seconds=1)
    for name, (requests, cpu, memory) in (("plain", plain), ("collapse_seconds", collapsed)):
        print(f"| {name} | {requests:,} | {cpu:.1f} | {cpu / plain[1]:.2f} | {memory:.0f} |")
