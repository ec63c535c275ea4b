"""The whole job on three nodes: messages with keys, attributes and idempotency keys arrive through
any node, and are delivered with a signature. Each row adds one thing. With --against, both
programs' clusters take turns."""

import argparse
import base64
import contextlib
import json
import os
import random
import statistics
import subprocess
import sys
import time
from typing import NamedTuple

import jetstream
from backlog import PAYLOAD_BYTES, TOOLS, FastReceiver, add_publisher, add_topic, build
from compare import format_ratio
from job_writes import add_keys, bench_writes, keys_flag, programs
from nodes import TOPIC, Cluster, Node, free_port

PARTS = ("rates", "jetstream", "writes")
CONNECTIONS = 256
IN_FLIGHT = 1024
TURN_SECONDS = 5
SEARCH_GAP_SECONDS = 0.05
DELIVERED_TOPIC = "delivered"
SECRET = "whsec_" + base64.b64encode(bytes(32)).decode()


class Load(NamedTuple):
    name: str
    extras: int  # As in job.lua.
    topic: str = TOPIC
    searched: bool = False


LOADS = (
    Load("bare messages to the leader", 0),
    Load("through any node, with a key and two attributes", 1),
    Load("and an `Idempotency-Key`", 2),
    Load("and delivered, signed: **the whole job**", 2, DELIVERED_TOPIC),
    Load("and searched; p99 is the search's", 2, DELIVERED_TOPIC, searched=True),
)


class Figures(NamedTuple):
    rate: float
    cpu_us: float
    p99_ms: float


def start_wrk(node: Node, connections: int, load: Load) -> subprocess.Popen[str]:
    command = ["wrk", "-t1", f"-c{connections}", f"-d{TURN_SECONDS}s", "--timeout=10s"]
    command += ["-s", str(TOOLS / "job.lua"), f"http://127.0.0.1:{node.port}/api/messages"]
    command += ["--", str(random.randrange(2**30)), load.topic, str(load.extras)]
    environment = {**os.environ, "TOOLS": str(TOOLS)}
    return subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True)


def read_figures(output: str) -> dict[str, float]:
    figures: dict[str, float] = json.loads(output.split("FIGURES ")[1])
    if figures["failed"]:
        print(f"bench: {figures['failed']} requests have failed", file=sys.stderr)
    return figures


def search_p99_ms(node: Node, load: subprocess.Popen[str]) -> float:
    took = []
    while load.poll() is None:
        began = time.monotonic()
        node.get(f"/api/messages?topic={DELIVERED_TOPIC}&key=c{random.randrange(10**6)}")
        took.append(time.monotonic() - began)
        time.sleep(SEARCH_GAP_SECONDS)
    return sorted(took)[len(took) * 99 // 100] * 1000


def settle(cluster: Cluster) -> None:
    """Waits for the deliveries and the search indexes, whose CPU time belongs to the job."""
    for node in cluster.nodes:
        node.connection.close()  # It may have been idle for too long.
    last = cluster.leader.get("/api/messages?limit=1")["data"][0]["id"]
    while cluster.metric("postoffice_backlog_messages") > 0 or any(
        node.metric("postoffice_indexed_message_id") < last for node in cluster.nodes
    ):
        time.sleep(0.2)


def measure(cluster: Cluster, load: Load) -> Figures:
    settle(cluster)
    leader = cluster.leader = cluster.find_leader()
    nodes = cluster.nodes if load.extras else [leader]
    cpu = cluster.cpu_seconds()
    runs = [start_wrk(node, CONNECTIONS // len(nodes), load) for node in nodes]
    search_ms = search_p99_ms(leader, runs[0]) if load.searched else None
    found = [read_figures(run.communicate()[0]) for run in runs]
    waiting = leader.metric("postoffice_backlog_messages")
    settle(cluster)
    messages = sum(one["requests"] - one["failed"] for one in found)
    return Figures(
        (messages - waiting) / max(one["seconds"] for one in found),
        (cluster.cpu_seconds() - cpu) / messages * 1e6,
        search_ms or max(one["p99_us"] for one in found) / 1000,
    )


def print_row(name: str, sides: list[list[Figures]]) -> None:
    """`sides`: the turns of each program."""
    columns = [list(zip(*turns, strict=True)) for turns in sides]
    cells = [f"{statistics.median(column):,.0f}" for column in columns[0]]
    for other in columns[1:]:
        for ours, theirs in zip(columns[0], other, strict=True):
            cells.append(format_ratio([a / b for a, b in zip(ours, theirs, strict=True)]))
    print(f"| {name} | {' | '.join(cells)} |", flush=True)


def bench_rates(arguments: argparse.Namespace) -> None:
    with contextlib.ExitStack() as stack:
        clusters = []
        for binary in programs(arguments):
            cluster = Cluster(binary, arguments.data_dir, [keys_flag(arguments), *arguments.flags])
            stack.callback(cluster.close)
            leader = cluster.leader
            receiver = FastReceiver(leader.place)
            stack.callback(receiver.close)
            add_topic(leader, DELIVERED_TOPIC)
            options = {"active": True, "secret": SECRET, "max_in_flight": IN_FLIGHT}
            add_publisher(leader, DELIVERED_TOPIC, receiver.url(), **options)
            add_keys(leader, arguments.keys)
            clusters.append(cluster)
        for load in LOADS:
            sides: dict[Cluster, list[Figures]] = {cluster: [] for cluster in clusters}
            for turn in range(max(1, arguments.seconds // TURN_SECONDS)):
                for cluster in clusters if turn % 2 == 0 else clusters[::-1]:
                    sides[cluster].append(measure(cluster, load))
            print_row(load.name, list(sides.values()))


def bench_jetstream(arguments: argparse.Namespace) -> None:
    with contextlib.closing(jetstream.JetStream(arguments.data_dir, free_port)) as servers:
        program = build(servers.place, "jetstream_publish")
        servers.add_consumer(IN_FLIGHT)
        words = [servers.port, CONNECTIONS, arguments.seconds, PAYLOAD_BYTES, "job"]
        cpu = servers.cpu_seconds()
        found = read_figures(subprocess.check_output([program, *map(str, words)], text=True))
        cpu_us = (servers.cpu_seconds() - cpu) / servers.messages() * 1e6
        figures = Figures(servers.acknowledged() / found["seconds"], cpu_us, found["p99_us"] / 1000)
        print_row("JetStream, with message ids and an acknowledging consumer", [[figures]])


def bench(arguments: argparse.Namespace) -> None:
    parts = arguments.job_part or PARTS
    heads = ["messages/s", "CPU µs", "p99 ms"]
    if arguments.against:
        heads += ["rate against the other", "CPU", "p99"]
    if parts != ["writes"]:
        print(f"| beside {arguments.keys:,} keys | {' | '.join(heads)} |")
        print("|---" * (len(heads) + 1) + "|")
    if "rates" in parts:
        bench_rates(arguments)
    if "jetstream" in parts:
        bench_jetstream(arguments)
    if "writes" in parts:
        bench_writes(arguments)
