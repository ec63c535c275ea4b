"""What a node costs after its first messages have expired: a month in minutes.

Three nodes take 1 MB/s for 200 topics, whose messages expire after a minute. A fifth of
the topics has a dead target, whose messages stay for ever as dead letters or wait. On
the way a backup is read slowly, a member is away, and a large topic is deleted. Nothing
else may write to the disk meanwhile.

Before that, a single node takes a batch with one message for each of many topics.
Afterwards comes a year in which nobody intervenes (year.py).
"""

import argparse
import http.client
import json
import os
import statistics
import sys
import threading
import time
from pathlib import Path

import year
from backlog import FastReceiver, add_publisher, add_topic, fill
from nodes import Cluster, Node, free_port

TOPICS = 200
RETENTION_SECONDS = 60
BATCH_SECONDS = 0.25
SINGLE_SECONDS = 0.02
PAYLOAD_BYTES = 1250
PARTS = 10
LARGE_MESSAGES = 300  # Of 1 MB each.
MB = 1e6
SECTOR_BYTES = 512
WIDE_TOPICS = 150
WIDE_PAYLOAD_BYTES = 1000
WIDE_BATCH_SECONDS = 0.15
WIDE_RETENTION_SECONDS = 12
WIDE_PARTS = 6


class Sender:
    """Sends one kind of request at a steady pace, and notes how long each took."""

    def __init__(self, port, path, body, kind, every_seconds):
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
        self.request = ("POST", path, body, {"content-type": kind})
        self.every_seconds = every_seconds
        self.took_ms = []
        self.failed = 0
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self._run)
        self.thread.start()

    def _run(self):
        due = time.monotonic()
        while not self.ended.is_set():
            began = time.monotonic()
            self.connection.request(*self.request)
            answer = self.connection.getresponse()
            body = answer.read()
            if answer.status not in (200, 201):
                self.failed += 1
                print(f"{time.strftime('%T')} {answer.status} {body[:200]!r}", file=sys.stderr)
            self.took_ms.append((time.monotonic() - began) * 1000)
            due = max(due + self.every_seconds, time.monotonic() - 1)
            self.ended.wait(max(0, due - time.monotonic()))

    def take(self):
        """The median, 99th percentile and maximum since the last call."""
        took, self.took_ms = sorted(self.took_ms), []
        return took[len(took) // 2], took[len(took) * 99 // 100], took[-1]

    def close(self):
        self.ended.set()
        self.thread.join()


def written_bytes(place):
    """What has been written to the device that has this folder, by anybody. A process's
    `write_bytes` is too high once pages are reused: it counts a whole folio of the page cache,
    up to 2 MiB, for each page of 4 KiB. Its `wchar` agrees with the device."""
    device = os.stat(place).st_dev
    stat = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    return int(stat.read_text().split()[6]) * SECTOR_BYTES


def add_topics(node, receiver):
    refusing = f"http://127.0.0.1:{free_port()}/"
    for number in range(TOPICS):
        name = f"t{number}"
        add_topic(node, name)
        if number % 10 == 0:  # Dead letters after a moment.
            options = {"max_attempts": 2, "seconds_retry": 1}
            add_publisher(node, name, refusing, active=True, **options)
        elif number % 10 == 1:  # These wait.
            add_publisher(node, name, refusing, active=True)
        elif number % 2 == 0:
            add_publisher(node, name, receiver.url(name), active=True)


def a_batch():
    payload = "x" * PAYLOAD_BYTES
    lines = (
        json.dumps({"topic": f"t{number}", "attributes": {}, "payload": payload})
        for number in range(TOPICS)
    )
    return "\n".join(lines)


def slow_backup(node, seconds):
    """Reads a backup at a pace that takes so long."""
    connection = http.client.HTTPConnection("127.0.0.1", node.port, timeout=60)
    connection.request("GET", "/api/backup")
    answer = connection.getresponse()
    ends = time.monotonic() + seconds
    size = node.metric("postoffice_store_file_bytes")
    while answer.read(max(4096, int(size / seconds / 10))) and time.monotonic() < ends:
        time.sleep(0.1)
    connection.close()


def part(cluster, batches, singles, seconds):
    """Watches for so long; returns what one row says."""
    nodes = cluster.nodes
    alive = [node for node in nodes if node.process.poll() is None]
    before = written_bytes(nodes[0].place)
    batches.took_ms, singles.took_ms = [], []
    began = time.monotonic()
    heap = 0
    while time.monotonic() - began < seconds:
        time.sleep(0.25)
        alive = [node for node in alive if node.process.poll() is None]
        heap = max([heap, *(node.anonymous_mib() for node in alive)])
    sent = len(batches.took_ms)
    published = (sent * TOPICS + len(singles.took_ms)) * PAYLOAD_BYTES
    written = written_bytes(nodes[0].place) - before
    return {
        "written": written / len(alive) / published,
        "heap": heap,
        "store": cluster.leader.metric("postoffice_store_file_bytes") / MB,
        "single": singles.take(),
        "batch": batches.take(),
    }


def show(number, row, event):
    single, batch = row["single"], row["batch"]
    print(
        f"| {number} | {row['written']:.1f} | {row['heap']:.0f} | {row['store']:,.0f} "
        f"| {single[0]:.1f} | {single[1]:.1f} | {batch[0]:.1f} | {batch[2]:.0f} | {event} |",
        flush=True,
    )


def away(cluster):
    node = next(node for node in cluster.nodes if node is not cluster.leader)
    node.kill()
    return node


def run(cluster, receiver, seconds):
    leader = cluster.leader
    add_topics(leader, receiver)
    add_topic(leader, "single")
    kept = {"name": "large", "origin_host": "bench.invalid", "retention_seconds": 7 * 86400}
    leader.post("/api/topics", kept)
    fill(leader, "large", LARGE_MESSAGES, 10**6, at_once=10)
    one = json.dumps({"topic": "single", "attributes": {}, "payload": "x" * PAYLOAD_BYTES})
    batches = Sender(
        leader.port, "/api/messages/batch", a_batch(), "application/x-ndjson", BATCH_SECONDS
    )
    singles = Sender(leader.port, "/api/messages", one, "application/json", SINGLE_SECONDS)
    rows = []
    try:
        print("| part | written/published | heap MiB | store MB | single p50 ms | p99 "
              "| batch p50 ms | max | meanwhile |")  # fmt: skip
        print("|---|---|---|---|---|---|---|---|---|", flush=True)
        rows.append(part(cluster, batches, singles, RETENTION_SECONDS - 10))
        show("first", rows[0], "nothing has expired yet")
        lost = None
        for number in range(1, PARTS + 1):
            event = ""
            if number == 3:
                event = "a slow backup"
                backup = threading.Thread(target=slow_backup, args=(leader, seconds / PARTS))
                backup.start()
            if number == 5:
                event = "a member is away"
                lost = away(cluster)
            if number == 7:
                event = "it is back"
                lost.start_again()
            if number == 8:
                event = "a topic of 300 MB is deleted"
                leader._request("DELETE", "/api/topics/large?force=true")
            rows.append(part(cluster, batches, singles, seconds / PARTS))
            show(number, rows[-1], event)
    finally:
        batches.close()
        singles.close()
    print(f"\nfailed requests: {batches.failed + singles.failed}")
    return rows


def wide_part(node: Node, batches: Sender) -> float:
    """Returns what is written for each published byte in the next ten seconds."""
    written, sent = written_bytes(node.place), len(batches.took_ms)
    time.sleep(10)
    published = (len(batches.took_ms) - sent) * WIDE_TOPICS * WIDE_PAYLOAD_BYTES
    return (written_bytes(node.place) - written) / published


def wide_batches(arguments: argparse.Namespace) -> None:
    """All topics share each run of messages, and each topic has its own positions."""
    flags = [f"--retention={WIDE_RETENTION_SECONDS}", *arguments.flags]
    node = Node(arguments.binary, arguments.data_dir, flags).start().begin()
    try:
        for number in range(WIDE_TOPICS):
            add_topic(node, f"t{number}")
        batch = "\n".join(
            json.dumps({"topic": f"t{number}", "payload": "x" * WIDE_PAYLOAD_BYTES})
            for number in range(WIDE_TOPICS)
        )
        time.sleep(2)  # The node prepares the next segment of its log.
        batches = Sender(
            node.port, "/api/messages/batch", batch, "application/x-ndjson", WIDE_BATCH_SECONDS
        )
        try:
            first, _, *later = (wide_part(node, batches) for _ in range(2 + WIDE_PARTS))
        finally:
            batches.close()
    finally:
        node.close()
    # The median leaves out the part in which a segment is prepared, as the first part does.
    after = statistics.median(later)
    print(
        "| batches | written/published before anything expires | afterwards | ratio | failed |\n"
        "|---|---|---|---|---|\n"
        f"| {WIDE_TOPICS} topics, 1 KB each | {first:.1f} | {after:.1f} | {after / first:.2f} "
        f"| {batches.failed} |\n",
        flush=True,
    )


def a_month(arguments):
    seconds = arguments.minutes * 60
    cluster = Cluster(
        arguments.binary,
        arguments.data_dir,
        [f"--retention={RETENTION_SECONDS}", *arguments.flags],
    )
    receiver = FastReceiver(cluster.nodes[0].place)
    try:
        rows = run(cluster, receiver, seconds)
        first, last = rows[0], rows[-1]
        print(
            f"written for each published byte, last part against first: "
            f"{last['written'] / first['written']:.2f}\n"
            f"p99 of publishing, the same: {last['single'][1] / first['single'][1]:.2f}\n"
            f"heap at most: {max(row['heap'] for row in rows):.0f} MiB\n"
            f"a batch of {TOPICS * PAYLOAD_BYTES // 1000} KB after the backup: "
            f"median {rows[4]['batch'][0]:.1f} ms, longest {rows[4]['batch'][2]:.0f} ms",
            flush=True,
        )
    finally:
        receiver.close()
        cluster.close()


PART_NAMES = {"wide": wide_batches, "month": a_month, "year": year.bench}


def bench(arguments: argparse.Namespace) -> None:
    for name, run_part in PART_NAMES.items():
        if name in (arguments.part or PART_NAMES):
            run_part(arguments)
