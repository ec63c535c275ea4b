"""A year alone in half an hour: three nodes that are set up by the production checklist take twenty
times their store's limit, and nobody intervenes.

Four topics with healthy endpoints get four fifths of the messages. The rest goes to the topics of
customers, whose endpoints come, fail for a while, return 410 or are abandoned. None is deleted.
Replays run, and leaders are killed. The first node is never killed, so that a leak would show.
"""

import argparse
import asyncio
import collections
import http.client
import json
import random
import re
import sys
import threading
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from nodes import Cluster, Node, free_port

MIB = 1 << 20
STORE_BYTES = 200 * MIB
SECONDS = 28 * 60
DAY_SECONDS = 5
DISABLE_SECONDS = 7 * DAY_SECONDS
PAYLOAD_BYTES = 8000
BATCH = 50
BATCHES = 20 * STORE_BYTES // (PAYLOAD_BYTES * BATCH) + 1
SERVICES = [f"service-{number}" for number in range(4)]
CUSTOMERS = [f"customer-{number}" for number in range(50)]
FLAGS = [
    f"--max-store-bytes={STORE_BYTES}",
    f"--retention={30 * DAY_SECONDS}",  # More than fits.
    f"--retention-min={DAY_SECONDS}",
    f"--topic-max-bytes={STORE_BYTES // 2}",
    f"--customer-disable-after={DISABLE_SECONDS}",
    "--customer-allow=127.0.0.0/8",
    "--idempotency-window=10m",  # The shortest.
]
BACKOFF = {"seconds_retry": 1, "retry_max_seconds": 2}
# An endpoint that recovers is not disabled, so its dead letters need a limit of their own.
OF_CUSTOMER = {"of_customer": "yes", "dead_letter_seconds": 7 * DAY_SECONDS}
ERROR_PAGE = b"<p>An error.</p>" * 100
GROWTH_MAX = 1.1


class Endpoints:
    """A receiver for all. The path /NAME/STATUS/FROM/UNTIL says how and when an endpoint fails."""

    def __init__(self) -> None:
        self.port = free_port()
        self.arrived: dict[str, set[int]] = collections.defaultdict(set)
        threading.Thread(target=asyncio.run, args=(self._listen(),), daemon=True).start()

    async def _listen(self) -> None:
        await (await asyncio.start_server(self._serve, "127.0.0.1", self.port)).serve_forever()

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            while True:
                head = (await reader.readuntil(b"\r\n\r\n")).decode().lower()
                body = await reader.readexactly(int(head.split("content-length:")[1].split()[0]))
                _, name, status, begins, ends = head.split()[1].split("/")
                fails = int(begins) <= time.time() < int(ends)
                if not fails:
                    self.arrived[name].add(int(body[1:10]))
                page = ERROR_PAGE if fails else b""
                writer.write(b"HTTP/1.1 %d X\r\ncontent-length: %d\r\n\r\n%s"
                             % (int(status) if fails else 200, len(page), page))
        except (OSError, EOFError):
            writer.close()


@dataclass
class Quarter:
    messages: int = 0
    written_bytes: int = 0
    disk_mib: float = 0
    heap_mib: float = 0

    def figures(self) -> tuple[float, float, float]:
        return self.disk_mib, self.heap_mib, self.written_bytes / self.messages


def disk_mib(node: Node) -> float:
    blocks = 0
    for path in (node.place / "data").rglob("*"):
        try:
            blocks += path.stat().st_blocks
        except FileNotFoundError:
            pass  # A segment of the log.
    return blocks * 512 / MIB


class Year:
    def __init__(self, cluster: Cluster) -> None:
        self.nodes: list[Node] = cluster.nodes
        self.dice = random.Random(1)
        # Spaces alone would shrink to nothing, and the store would never fill.
        self.noise_bytes = PAYLOAD_BYTES // 3 if "--compress" in self.nodes[0].flags else 0
        self.endpoints = Endpoints()
        self.accepted: dict[str, set[int]] = collections.defaultdict(set)
        self.publishers: list[int] = []
        self.abandoned: dict[int, int] = {}  # Since when, by publisher.
        self.counts: collections.Counter[str] = collections.Counter()
        self.written: dict[int, int] = collections.defaultdict(int)  # By process.

    def post(self, path: str, body: Any) -> tuple[int, str]:
        """Retries at other nodes, as a client should. A string is a batch."""
        is_batch = isinstance(body, str)
        headers = {"content-type": "application/x-ndjson" if is_batch else "application/json"}
        for attempt in range(600):
            connection = self.nodes[attempt % len(self.nodes)].connect(30)
            try:
                connection.request("POST", path, body if is_batch else json.dumps(body), headers)
                response = connection.getresponse()
                text = response.read().decode()
                is_unknown = re.search('"status":50[34]', text)  # Of a line.
                if response.status not in (429, 503, 504) and not is_unknown:
                    return response.status, text
            except (OSError, http.client.HTTPException):
                pass
            finally:
                connection.close()
            time.sleep(0.1)
        sys.exit(f"bench: no node accepts POST {path}")

    def add_endpoint(self, topic: str, path: str, options: dict[str, Any]) -> None:
        target = f"http://127.0.0.1:{self.endpoints.port}/{path}"
        status, text = self.post("/api/publishers", {
            "topic": topic, "target": target, "from_now": True, **BACKOFF, **options})
        if status != 201:
            sys.exit(f"bench: cannot create a publisher: {text}")
        self.publishers.append(json.loads(text)["data"]["id"])

    def add_failing_endpoint(self) -> None:
        status, days = self.dice.choice([(500, 1), (502, 5), (422, 2), (410, 9999), (404, 9999)])
        begins = int(time.time()) + self.dice.randint(1, 10) * DAY_SECONDS
        path = f"e{len(self.publishers)}/{status}/{begins}/{begins + days * DAY_SECONDS}"
        self.add_endpoint(self.dice.choice(CUSTOMERS), path, OF_CUSTOMER)
        if days > 365:
            self.abandoned[self.publishers[-1]] = begins
        self.counts["endpoints abandoned" if days > 365 else "endpoints with an outage"] += 1

    def replay(self) -> None:
        publisher = self.dice.choice(self.publishers)
        selection = self.dice.choice([{}, {"state": "dead"}])
        status, _ = self.post(f"/api/publishers/{publisher}/replay", selection)
        self.counts["replays"] += status == 202

    def kill_leader(self) -> None:
        node_id = self.dice.choice([2, 3])
        self.post("/api/cluster/transfer", {"to": node_id})
        self.publish()
        if self.nodes[0].get("/api/cluster")["data"]["leader"] == node_id:
            self.counts["leaders killed"] += 1
        self.nodes[node_id - 1].kill()
        self.nodes[node_id - 1].start_again()

    def payload(self, number: int) -> str:
        noise = random.Random(number).randbytes(self.noise_bytes).hex()
        return f"{number:09}{noise}".ljust(PAYLOAD_BYTES)

    def publish(self) -> None:
        numbers = range(self.counts["messages"], self.counts["messages"] + BATCH)
        topics = [self.dice.choice(SERVICES if each % 5 else CUSTOMERS) for each in numbers]
        status, text = self.post("/api/messages/batch", "\n".join(
            json.dumps({"topic": topic, "payload": self.payload(number),
                        "attributes": {"order": str(number)}, "idempotency_key": f"{number:036}"})
            for number, topic in zip(numbers, topics)))
        self.counts["messages"] += BATCH
        self.counts["refused"] += BATCH - text.count('"public_id"')
        for number, topic in zip(numbers, topics):
            if status < 300:
                self.accepted[topic].add(number)

    def measure(self, quarter: Quarter) -> None:
        for node in self.nodes:
            if node.process.poll() is not None:
                sys.exit(f"bench: a node has ended: {node.warnings()}")
            written = int(Path(f"/proc/{node.process.pid}/io").read_text().split()[3])
            quarter.written_bytes += (written - self.written[node.process.pid]) // len(self.nodes)
            self.written[node.process.pid] = written
            quarter.disk_mib = max(quarter.disk_mib, disk_mib(node))
            quarter.heap_mib = max(quarter.heap_mib, node.anonymous_mib())

    def run_quarter(self, began: float) -> Quarter:
        quarter = Quarter(messages=-self.counts["messages"])
        for number in range(1, BATCHES // 4 + 2):
            time.sleep(max(0, began + number * SECONDS / BATCHES - time.monotonic()))
            self.publish()
            if number % 10 == 0:
                self.measure(quarter)
            if number % 100 == 0:
                self.add_failing_endpoint()
                self.replay()
            if number % 800 == 450:
                self.kill_leader()
        quarter.messages += self.counts["messages"]
        return quarter

    def count_lost(self) -> int:
        deadline = time.monotonic() + 60
        while True:
            lost = sum(len(numbers - self.endpoints.arrived[topic])
                       for topic, numbers in self.accepted.items())
            if lost == 0 or time.monotonic() > deadline:
                return lost
            time.sleep(1)

    def count_troubled(self) -> int:
        """Counts the errors and warnings of endpoints that were abandoned long ago."""
        cutoff = time.time() - 4 * DISABLE_SECONDS
        return sum(each["severity"] != "info"
                   and self.abandoned.get(each["publisher"], cutoff) < cutoff
                   for each in self.nodes[0].get("/api/troubles")["data"])

    def run(self) -> bool:
        for topic in SERVICES + CUSTOMERS:
            self.post("/api/topics", {"name": topic})
            self.add_endpoint(topic, f"{topic}/200/0/0", {})
        print("| quarter | disk MiB | heap MiB | bytes written for a message | retention s |")
        print("|---|---|---|---|---|")
        began = time.monotonic()
        rows = []
        for number in range(4):
            rows.append(self.run_quarter(began + number * SECONDS / 4).figures())
            shown = (number + 1, *rows[-1], self.nodes[0].metric("postoffice_retention_seconds"))
            print("|", " | ".join(f"{each:,.0f}" for each in shown), "|", flush=True)
        growth = [last / third for third, last in zip(*rows[2:])]
        print("| 4 against 3 |", " | ".join(f"{each:.2f}" for each in growth), "| |\n")
        self.counts["seconds"] = int(time.monotonic() - began)
        self.counts["abandoned with a problem"] = troubled = self.count_troubled()
        self.counts["lost"] = self.count_lost()
        print(", ".join(f"{count:,} {name}" for name, count in self.counts.items()), flush=True)
        faults = self.counts["refused"] + self.counts["lost"] + troubled
        return faults == 0 and max(growth) <= GROWTH_MAX


def bench(arguments: argparse.Namespace) -> None:
    # Half the store, so that the retention is still more than fits.
    smaller = [f"--max-store-bytes={STORE_BYTES // 2}"] if "--compress" in arguments.flags else []
    cluster = Cluster(arguments.binary, arguments.data_dir, [*FLAGS, *smaller, *arguments.flags])
    try:
        if not Year(cluster).run():
            sys.exit("bench: messages were refused or lost, an abandoned endpoint has a problem, "
                     "or a figure has grown by over a tenth")
    finally:
        cluster.close()
