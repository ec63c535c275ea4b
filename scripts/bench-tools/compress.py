"""What --compress saves and costs: bytes beside JetStream, the whole job, the delivery of a packed
backlog, and a burst into a store that --retention-min keeps level."""

import argparse
import contextlib
import itertools
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator

import job
from backlog import IN_FLIGHT, TOOLS, FastReceiver, add_publisher, add_topic, drain
from events import Event, Events, compact
from jetstream import JetStream
from nodes import Cluster, Node, free_port

ON = "--compress"
PLAIN: list[str] = []
COMPRESSED = [ON]
TOPICS = [f"t{number}" for number in range(5)]
NOWHERE = "http://127.0.0.1:1/"
BATCH = 100
PLAIN_SECONDS = 10  # Packing begins so long after a message at the latest.
PLAIN_MESSAGES = 1000  # About so many receipts stay plain until more arrive.
POOL = 30_000  # In the long runs, a payload comes again after a thousand blocks.
BURST_STORE_BYTES = 128 << 20
BURST_BATCHES = 100
BURST_BATCH = 1000
ROWS = (  # Each fills at least one of JetStream's blocks.
    ("events of 1 to 4 KB", Events.mixed, 8_000),
    ("events of 1 KiB", Events.charge, 16_000),
    ("receipts of 234 bytes", Events.receipt, 34_000),
)


def generate(kind: Callable[[Events], Event], count: int) -> list[str]:
    events = Events()
    return [compact(kind(events)) for _ in range(count)]


def messages_of(payloads: list[str]) -> Iterator[str]:
    for number, payload in enumerate(itertools.cycle(payloads)):
        yield ('{"topic":"%s","key":"c%d","attributes":{"type":"order.paid"},"payload":%s}'
               % (TOPICS[number % len(TOPICS)], number * 7919 % 100_003, payload))


def add_topics(node: Node, target: str, **options: object) -> list[int]:
    for topic in TOPICS:
        add_topic(node, topic)
    return [add_publisher(node, topic, target, **options) for topic in TOPICS]


def send_batch(node: Node, messages: Iterator[str], count: int = BATCH) -> bool:
    """Returns whether there was space."""
    body = "\n".join(itertools.islice(messages, count)).encode()
    node.connection.request("POST", "/api/messages/batch", body,
                            {"content-type": "application/x-ndjson"})
    response = node.connection.getresponse()
    text = response.read()
    if response.status not in (200, 507):
        sys.exit(f"bench: a batch has failed: {response.status} {text[:500]!r}")
    return bool(response.status == 200)


def waiting(node: Node) -> float:
    return float(node.metric("postoffice_compression_waiting_messages"))


def used_at_rest(node: Node) -> int:
    """Returns the size of the store once packing has caught up."""
    before = None
    for _ in range(120):
        node.get("/api/messages?limit=1")  # A read makes the store commit.
        time.sleep(1)
        if before == (before := waiting(node)) and before < PLAIN_MESSAGES:
            return int(node.get("/api/cluster")["data"]["store_used_bytes"])
    sys.exit("bench: packing does not catch up")


def single(arguments: argparse.Namespace, *flags: str) -> "contextlib.closing[Node]":
    node = Node(arguments.binary, arguments.data_dir, arguments.flags)
    return contextlib.closing(node.start(*flags).begin())


def bench_bytes(arguments: argparse.Namespace) -> None:
    print("\n| bytes for each waiting message | payload | plain | compressed | JetStream with s2 |")
    print("|---|---|---|---|---|")
    for name, kind, count in ROWS:
        payloads = generate(kind, count)
        with single(arguments) as node:
            add_topics(node, NOWHERE)
            for message in itertools.islice(messages_of(payloads), count):
                node.post("/api/messages", message.encode())
            sizes = [sum(map(len, payloads)), used_at_rest(node)]
            node.kill()
            node.start(ON).wait_probe("/readyz/write")
            sizes.append(used_at_rest(node))
        with contextlib.closing(JetStream(arguments.data_dir, free_port, compressed=True)) as peer:
            theirs = (f"{peer.bytes_for_each(payloads):,.0f} ({peer.version})" if peer.can_sync
                      else "put nats-server 2.10 or newer in PATH")
        print("|", name, *(f"| {size / count:,.0f}" for size in sizes), "|", theirs, "|",
              flush=True)


def run_job(arguments: argparse.Namespace, pool: str, flags: list[str], rate: float) -> float:
    """Prints a row, and returns its rate. The seconds before packing begins do not count."""
    changed = argparse.Namespace(**{**vars(arguments), "flags": [*arguments.flags, *flags]})
    with job.prepared(changed, arguments.binary, arguments.keys) as cluster:
        leader, count = cluster.leader, len(cluster.nodes)

        def sample() -> tuple[float, float, float]:
            delivered = leader.get("/api/publishers/1")["data"]["delivered"]
            return delivered, time.monotonic(), cluster.cpu_seconds()

        def most_waiting() -> float:
            most, end = 0.0, time.monotonic() + arguments.seconds
            while time.monotonic() < end:
                most = max(most, waiting(leader))
                time.sleep(0.25)
            return most

        while waiting(leader) > 10 * PLAIN_MESSAGES:  # Those of the old keys are tiny.
            time.sleep(1)
        runs = [subprocess.Popen(
            ["wrk", "-t1", f"-c{job.CONNECTIONS // count}", "--timeout=10s",
             f"-d{PLAIN_SECONDS + 2 * arguments.seconds + 1}s", "-s", str(TOOLS / "compress.lua"),
             f"http://127.0.0.1:{node.port}/api/messages",
             "--", str(seed), job.DELIVERED_TOPIC, "2", pool, str(rate / count)],
            env={**os.environ, "TOOLS": str(TOOLS)}, stdout=subprocess.PIPE, text=True,
        ) for seed, node in enumerate(cluster.nodes, 1)]
        time.sleep(PLAIN_SECONDS)
        first, halves, last = sample(), (most_waiting(), most_waiting()), sample()
        p99_us = max(job.read_figures(run.communicate()[0])["p99_us"] for run in runs)
    messages, seconds, cpu = (b - a for a, b in zip(first, last))
    lags = ", then ".join(f"{each / messages * seconds:.0f}" for each in halves)
    print(f"| {'compressed' if flags else 'plain'}{', at half the plain rate' if rate else ''} "
          f"| {messages / seconds:,.0f} | {cpu / messages * 1e6:.0f} | {p99_us / 1000:.0f} "
          f"| {lags} |", flush=True)
    return messages / seconds


def bench_job(arguments: argparse.Namespace) -> None:
    print("\n| the whole job | messages/s | CPU µs | p99 ms | most seconds not yet packed |")
    print("|---|---|---|---|---|")
    with tempfile.NamedTemporaryFile("w") as pool:
        print(*generate(Events.charge, POOL), sep="\n", file=pool, flush=True)
        plain = run_job(arguments, pool.name, PLAIN, 0)
        packed = run_job(arguments, pool.name, COMPRESSED, 0)
        run_job(arguments, pool.name, COMPRESSED, plain / 2)
    print(f"\nThe rate with {ON} is {packed / plain:.2f} of the plain one. "
          f"Packing keeps up if about {PLAIN_SECONDS} seconds wait in both halves of a run.")


def bench_backlog(arguments: argparse.Namespace) -> None:
    messages = messages_of(generate(Events.charge, POOL))
    turns: list[list[job.Figures]] = [[], []]
    with contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(contextlib.closing(Cluster(
            arguments.binary, arguments.data_dir, [*arguments.flags, *flags], arguments.nodes,
        ))).leader for flags in (COMPRESSED, PLAIN)]
        receiver = stack.enter_context(contextlib.closing(FastReceiver(nodes[0].place)))
        for node in nodes:
            add_topics(node, receiver.url(), active=True, filter={"attributes": {"type": "none"}})
            for _ in range(arguments.messages // BATCH):
                send_batch(node, messages)
        for node in nodes:
            node.connection.close()  # It may have been idle for too long.
            used_at_rest(node)
        for turn, side in enumerate([0, 1, 1, 0, 0, 1]):
            node = nodes[side]
            node.connection.close()
            # A new publisher begins with its topic's oldest message.
            seconds, cpu = drain(node, [
                add_publisher(node, topic, receiver.url(turn), max_in_flight=IN_FLIGHT)
                for topic in TOPICS])
            turns[side].append(
                job.Figures(arguments.messages / seconds, cpu / arguments.messages * 1e6, 0))
    print("\n| a backlog of five topics | messages/s | CPU µs of the leader |\n|---|---|---|")
    for name, found in zip(("compressed", "plain"), turns):
        rate, cpu_us, *_ = map(statistics.median, zip(*found))
        print(f"| {name} | {rate:,.0f} | {cpu_us:.1f} |")
    print("\nRatios of the rates:", ", ".join(f"{a.rate / b.rate:.2f}" for a, b in zip(*turns)))


def bench_burst(arguments: argparse.Namespace) -> None:
    def kept() -> str:
        return f"{sum(topic['bytes'] for topic in node.get('/api/topics')['data']) / 1e6:.0f}"

    print("\n| a level store | refused before | MB kept | a burst's messages/s | refused "
          "| MB kept then |\n|---|---|---|---|---|---|")
    messages = messages_of(generate(Events.charge, POOL))
    batches = BURST_STORE_BYTES // 2 // 1024 // BATCH
    for flags in PLAIN, COMPRESSED:
        limits = f"--max-store-bytes={BURST_STORE_BYTES}", "--retention-min=1s"
        with single(arguments, *limits, *flags) as node:
            # The filter settles each message without a request.
            add_topics(node, NOWHERE, active=True, filter={"attributes": {"type": "none"}})
            refused_before = 0
            for _ in range(batches * (7 if flags else 2)):
                refused_before += not send_batch(node, messages)
                time.sleep(0.01)
            used_at_rest(node)
            before, began = kept(), time.monotonic()
            refused = sum(not send_batch(node, messages, BURST_BATCH) for _ in range(BURST_BATCHES))
            rate = BURST_BATCHES * BURST_BATCH / (time.monotonic() - began)
            used_at_rest(node)
            print(f"| {'compressed' if flags else 'plain'} | {refused_before} | {before} "
                  f"| {rate:,.0f} | {refused} of {BURST_BATCHES} batches | {kept()} |",
                  flush=True)


PARTS = {"bytes": bench_bytes, "job": bench_job, "backlog": bench_backlog, "burst": bench_burst}


def bench(arguments: argparse.Namespace) -> None:
    for name, part in PARTS.items():
        if name in (arguments.part or PARTS):
            part(arguments)
