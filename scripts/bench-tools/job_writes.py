"""What the whole job writes to a device at steady rates: one node, on a loop device with ext4."""

import argparse
import contextlib
import http.client
import json
import os
import subprocess
import sys
import tempfile
import time
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from backlog import PAYLOAD_BYTES, FastReceiver, add_publisher, add_topic
from nodes import TOPIC, Node

# With few messages, one step of the search index would decide the result.
SECONDS_BY_RATE = {500: 30, 20: 30, 1: 120}
QUIET_SECONDS = 7  # For the search index to be written back.
CLIENTS_MAX = 10
BATCH = 1000
SECTOR_BYTES = 512


def programs(arguments: argparse.Namespace) -> list[Path]:
    return [each for each in (arguments.binary, arguments.against) if each]


def keys_flag(arguments: argparse.Namespace) -> str:
    return f"--max-idempotency-keys={arguments.keys + 10_000_000}"


def post(connection: http.client.HTTPConnection, path: str, body: str, **headers: str) -> None:
    connection.request("POST", path, body.encode(), {"content-type": "application/json", **headers})
    response = connection.getresponse()
    answer = response.read()
    if response.status >= 300:
        sys.exit(f"bench: POST {path}: {response.status} {answer[:500]!r}")


def add_keys(node: Node, count: int) -> None:
    """They cover the range of job.lua's keys, in ascending order: older versions need an hour for
    ten million random ones."""
    add_topic(node, "old")
    line = '{"topic":"old","payload":1,"idempotency_key":"%08x-00000000-00000000-00000000"}\n'
    headers = {"content-type": "application/x-ndjson"}
    for first in range(0, count, BATCH):
        lines = "".join(line % (n * 2**31 // count) for n in range(first, first + BATCH))
        post(node.connection, "/api/messages/batch", lines, **headers)


@contextlib.contextmanager
def own_device(parent: str | None) -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="postoffice-bench-", dir=parent) as place:
        image, mounted = Path(place) / "image", Path(place) / "mounted"
        mounted.mkdir()
        at_once = "lazy_itable_init=0,lazy_journal_init=0"
        subprocess.check_output(["mkfs.ext4", "-q", "-E", at_once, image, "16G"])
        subprocess.run(["mount", "-o", "loop", image, mounted], check=True)
        try:
            yield mounted
        finally:
            subprocess.run(["umount", mounted], check=True)


def written(node: Node, place: Path) -> tuple[int, int]:
    """Returns the device's writes and their bytes, once all messages are committed and indexed."""
    last = node.get("/api/messages?limit=1")["data"][0]["id"]
    while node.metric("postoffice_indexed_message_id") < last:
        time.sleep(0.5)
    time.sleep(QUIET_SECONDS)
    subprocess.run(["sync", "-f", place], check=True)
    device = place.stat().st_dev
    fields = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text().split()
    return int(fields[4]), int(fields[6]) * SECTOR_BYTES


def publish_at(node: Node, times: list[float]) -> None:
    with contextlib.closing(node.connect(60)) as connection:
        for due in times:
            time.sleep(max(0, due - time.monotonic()))
            key = f"{uuid.uuid4().int >> 1:032x}"
            message = {
                "topic": TOPIC,
                "key": key[:6],
                "attributes": {"type": "paid", "order": key},
                "payload": "x" * (PAYLOAD_BYTES - 2),
            }
            post(connection, "/api/messages", json.dumps(message), **{"idempotency-key": key})


def publish_steadily(node: Node, rate: int) -> None:
    began = time.monotonic()
    times = [began + number / rate for number in range(rate * SECONDS_BY_RATE[rate])]
    clients = min(rate, CLIENTS_MAX)
    with ThreadPoolExecutor(clients) as pool:
        list(pool.map(lambda first: publish_at(node, times[first::clients]), range(clients)))


def measure(binary: Path, arguments: argparse.Namespace) -> None:
    with own_device(arguments.data_dir) as place, contextlib.ExitStack() as stack:
        node = Node(binary, place, [keys_flag(arguments), *arguments.flags]).start()
        stack.callback(node.close)
        receiver = FastReceiver(node.place)
        stack.callback(receiver.close)
        add_publisher(node.begin(), TOPIC, receiver.url(), active=True)
        add_keys(node, arguments.keys)
        after = written(node, place)
        for rate, seconds in SECONDS_BY_RATE.items():
            publish_steadily(node, rate)
            before, after = after, written(node, place)
            writes, size = ((after[i] - before[i]) / seconds for i in (0, 1))
            figures = f"{size / rate / 1024:.1f} | {writes:,.0f} | {size * 86400 / 1e9:,.1f}"
            print(f"| {rate} | {figures} |", flush=True)


def bench_writes(arguments: argparse.Namespace) -> None:
    if os.geteuid() != 0:
        sys.exit("bench: the part `writes` needs root, for a loop device")
    for binary in programs(arguments):
        print(f"\n{binary}, beside {arguments.keys:,} keys\n")
        print("| messages/s | KiB a message | writes/s | GB a day |\n|---|---|---|---|")
        measure(binary, arguments)
