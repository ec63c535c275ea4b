"""The whole job on three nodes: messages with keys, attributes and idempotency keys arrive through
any node, and are delivered with a signature. Each row adds one thing. With --against, both
programs' clusters take turns. So do JetStream and the first program."""

import argparse
import base64
import contextlib
import json
import math
import os
import random
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

import jetstream
from backlog import PAYLOAD_BYTES, TOOLS, FastReceiver, add_publisher, add_topic, build
from compare import format_ratio
from job_filters import bench_filters
from job_latency import bench_latency
from job_writes import BATCH, add_keys, bench_writes, keys_flag, programs
from large import memory_group, restart
from nodes import MEMBERS, TOPIC, Cluster, Node, free_port

PARTS = ("rates", "jetstream", "keys", "writes", "latency", "expiry", "filters")
USUAL_KEYS = 1_000_000
CONNECTIONS = 256
IN_FLIGHT = 1024
TURN_SECONDS = 5
SEARCH_GAP_SECONDS = 0.05
GATHERED_MESSAGES = 20_000  # Fewer may wait for the search index until the node is idle.
WINDOW_SECONDS = 600  # The shortest that a node accepts.
EXPIRING = (f"--idempotency-window={WINDOW_SECONDS}",)
ELECTION_SECONDS = 2
CYCLE_MESSAGES = 2**20  # The search index merges its parts once for so many.
FRESH_SECONDS = 45  # The four rows of `expiry` then take under five minutes.
DELIVERED_TOPIC = "delivered"
SECRET = "whsec_" + base64.b64encode(bytes(32)).decode()


class Load(NamedTuple):
    name: str
    extras: int  # As in job.lua.
    topic: str = TOPIC
    searched: bool = False
    at_leader: bool = False  # Otherwise the clients use all nodes.


DEFAULT_JOB = Load("and delivered, signed: **the whole job**", 2, "default")
WHOLE_JOB = Load(f"the same with `max_in_flight` {IN_FLIGHT:,}", 2, DELIVERED_TOPIC)
# JetStream's clients use its leader, and its consumer reads many messages at once.
BATCHED_JOB = Load("clients at the leader, and `batch`", 2, "batched", at_leader=True)
FILTERED = Load("the same with five publishers, whose filters each take half", 3, "filtered")
LOADS = (
    Load("bare messages to the leader", 0, at_leader=True),
    Load("through any node, with a key and two attributes", 1),
    Load("and an `Idempotency-Key`", 2),
    DEFAULT_JOB,
    WHOLE_JOB,
    Load("and searched; p99 is the search's", 2, DELIVERED_TOPIC, searched=True),
    BATCHED_JOB,
)


class Figures(NamedTuple):
    rate: float
    cpu_us: float
    p99_ms: float
    loop_us: float = math.nan  # CPU time of the leader's event loop.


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
    incomplete = 0
    while load.poll() is None:
        began = time.monotonic()
        page = node.get(f"/api/messages?topic={DELIVERED_TOPIC}&key=c{random.randrange(10**6)}")
        took.append(time.monotonic() - began)
        incomplete += not page["complete"]
        time.sleep(SEARCH_GAP_SECONDS)
    if incomplete:
        print(f"bench: {node.binary}: {incomplete} of {len(took)} pages are cut", file=sys.stderr)
    return sorted(took)[len(took) * 99 // 100] * 1000


def last_id(cluster: Cluster) -> int:
    return int(cluster.leader.get("/api/messages?limit=1")["data"][0]["id"])


def settle(cluster: Cluster, unindexed: int = 0) -> None:
    """Waits for the deliveries and the search indexes, whose CPU time belongs to the job."""
    for node in cluster.nodes:
        node.connection.close()  # It may have been idle for too long.
    last = last_id(cluster)
    while cluster.metric("postoffice_backlog_messages") > 0 or any(
        node.metric("postoffice_indexed_message_id") < last - unindexed for node in cluster.nodes
    ):
        time.sleep(0.2)


def measure(cluster: Cluster, load: Load, unindexed: int = 0) -> Figures:
    settle(cluster, unindexed)
    leader = cluster.leader = cluster.find_leader()
    nodes = [leader] if load.at_leader else cluster.nodes
    cpu, loop = cluster.cpu_seconds(), leader.loop_seconds()
    runs = [start_wrk(node, CONNECTIONS // len(nodes), load) for node in nodes]
    search_ms = search_p99_ms(leader, runs[0]) if load.searched else None
    found = [read_figures(run.communicate()[0]) for run in runs]
    waiting = leader.metric("postoffice_backlog_messages")
    settle(cluster, unindexed)
    messages = sum(one["requests"] - one["failed"] for one in found)
    return Figures(
        (messages - waiting) / max(one["seconds"] for one in found),
        (cluster.cpu_seconds() - cpu) / messages * 1e6,
        search_ms or max(one["p99_us"] for one in found) / 1000,
        (leader.loop_seconds() - loop) / messages * 1e6,
    )


def print_row(name: str, sides: list[list[Figures]]) -> None:
    """`sides`: the turns of each program."""
    columns = [list(zip(*turns, strict=True)) for turns in sides]
    cells = [f"{statistics.median(column):,.0f}" for column in columns[0]]
    for other in columns[1:]:
        for ours, theirs in zip(columns[0], other, strict=True):
            cells.append(format_ratio([a / b for a, b in zip(ours, theirs, strict=True)]))
    cells = ["" if "nan" in cell else cell for cell in cells]
    print(f"| {name} | {' | '.join(cells)} |", flush=True)


def print_head(title: str, against: str | None) -> None:
    heads = [title, "messages/s", "CPU µs", "p99 ms", "leader's loop µs"]
    if against:
        heads += [f"rate against {against}", "CPU", "p99", "loop"]
    print(f"\n| {' | '.join(heads)} |\n{'|---' * len(heads)}|")


@contextlib.contextmanager
def prepared(
    arguments: argparse.Namespace, binary: Path, keys: int, count: int = MEMBERS
) -> Iterator[Cluster]:
    flags = [keys_flag(arguments), *arguments.flags]
    with (
        contextlib.closing(Cluster(binary, arguments.data_dir, flags, count)) as cluster,
        contextlib.closing(FastReceiver(cluster.leader.place)) as receiver,
    ):
        signed = {"active": True, "secret": SECRET}
        options = signed | {"max_in_flight": IN_FLIGHT}
        batched = signed | {"batch": "array"}
        for load, chosen in ((DEFAULT_JOB, signed), (WHOLE_JOB, options), (BATCHED_JOB, batched)):
            add_topic(cluster.leader, load.topic)
            add_publisher(cluster.leader, load.topic, receiver.url(), **chosen)
        add_topic(cluster.leader, FILTERED.topic)
        for first in range(5):
            half = {"attributes": {"type": [f"e{first + each}" for each in range(5)]}}
            url = receiver.url(str(first))
            add_publisher(cluster.leader, FILTERED.topic, url, filter=half, **signed)
        add_keys(cluster.leader, keys)
        yield cluster


def take_turns(seconds: int, sides: Sequence[Callable[[], Figures]]) -> list[list[Figures]]:
    found: list[list[Figures]] = [[] for _ in sides]
    for turn in range(max(1, seconds // TURN_SECONDS)):
        for number in sorted(range(len(sides)), reverse=turn % 2 == 1):
            found[number].append(sides[number]())
    return found


def bench_rates(arguments: argparse.Namespace) -> None:
    print_head(f"beside {arguments.keys:,} keys", arguments.against and "the other")
    with contextlib.ExitStack() as stack:
        clusters = [
            stack.enter_context(prepared(arguments, binary, arguments.keys))
            for binary in programs(arguments)
        ]
        for load in [LOADS[row - 1] for row in arguments.job_row or ()] or LOADS:
            sides = [partial(measure, cluster, load) for cluster in clusters]
            print_row(load.name, take_turns(arguments.seconds, sides))
        heaps = [f"{cluster.leader.anonymous_mib():.0f} MiB" for cluster in clusters]
        print(f"\nThe leader's heap is {' against '.join(heaps)}.")


def measure_jetstream(parent: str | None, synced: bool) -> Figures:
    """Each turn has new servers: what the last one left unacknowledged would block the consumer."""
    with contextlib.closing(jetstream.JetStream(parent, free_port, synced)) as servers:
        program = build(servers.place, "jetstream_publish")
        servers.add_consumer(IN_FLIGHT)
        words = [servers.port, CONNECTIONS, TURN_SECONDS, PAYLOAD_BYTES, "job"]
        cpu = servers.cpu_seconds()
        found = read_figures(subprocess.check_output([program, *map(str, words)], text=True))
        cpu_us = (servers.cpu_seconds() - cpu) / servers.messages() * 1e6
        return Figures(servers.acknowledged() / found["seconds"], cpu_us, found["p99_us"] / 1000)


def bench_jetstream(arguments: argparse.Namespace) -> None:
    with contextlib.closing(jetstream.JetStream(arguments.data_dir, free_port)) as servers:
        name = f"JetStream {servers.version}"
    sides = {name: partial(measure_jetstream, arguments.data_dir, False)}
    if servers.can_sync:
        sides["with `sync_interval: always`"] = partial(measure_jetstream, arguments.data_dir, True)
    else:
        print(f"bench: {name} cannot sync each message: put 2.10 or newer in PATH", file=sys.stderr)
    with contextlib.ExitStack() as stack:
        for binary in programs(arguments):
            cluster = stack.enter_context(prepared(arguments, binary, arguments.keys))
            settle(cluster)
            for load in (BATCHED_JOB, DEFAULT_JOB, WHOLE_JOB):
                sides[f"{binary}: {load.name}"] = partial(measure, cluster, load)
        found = take_turns(arguments.seconds, list(sides.values()))
    print_head("the whole job", "the first row")
    for title, turns in zip(sides, found, strict=True):
        print_row(title, [turns, found[0]])


def bench_keys(arguments: argparse.Namespace) -> None:
    with (
        memory_group(f"postoffice-bench-{os.getpid()}") as group,
        prepared(arguments, arguments.binary, arguments.keys, 1) as many,
        prepared(arguments, arguments.binary, USUAL_KEYS, 1) as few,
    ):
        sides = [partial(measure, cluster, WHOLE_JOB) for cluster in (many, few)]
        print_head("the whole job on one node", f"{USUAL_KEYS:,} keys")
        print_row(f"beside {arguments.keys:,} keys", take_turns(arguments.seconds, sides))
        heap = many.leader.anonymous_mib()
        seconds = restart(many, [group])
        print_row("the same in 512 MiB, from a cold start", take_turns(arguments.seconds, sides))
        print(f"\nIts heap is {heap:.0f} MiB. The start takes {seconds:.1f} s.")
        print(f"The heap is then {many.leader.anonymous_mib():.0f} MiB.")


def run_turns(cluster: Cluster, load: Load, count: int, seconds: float) -> Figures:
    """Runs until either limit is reached. The pauses between the turns count, because old
    messages are removed in them too."""
    first, cpu, began = last_id(cluster), cluster.cpu_seconds(), time.monotonic()
    turns = []
    while last_id(cluster) < first + count and time.monotonic() < began + seconds:
        turns.append(measure(cluster, load, GATHERED_MESSAGES))
    messages = last_id(cluster) - first
    return Figures(
        messages / (time.monotonic() - began),
        (cluster.cpu_seconds() - cpu) / messages * 1e6,
        statistics.median(turn.p99_ms for turn in turns),
        statistics.median(turn.loop_us for turn in turns),
    )


def restart_at(cluster: Cluster, wall_time: float) -> None:
    """Restarts the nodes, whose clocks then go on from this time."""
    shift = build(cluster.leader.place, "clock_shift", "-shared", "-fPIC")
    for node in cluster.nodes:
        node.terminate()
    for node in cluster.nodes:
        node.process.wait()
        node.connection.close()
    seconds = round(wall_time - time.time())
    for node in cluster.nodes:
        node.prefix = ("env", f"LD_PRELOAD={shift}", f"CLOCK_SHIFT_SECONDS={seconds}")
        node.ending = False
        node.start_again()
    for node in cluster.nodes:
        node.wait_probe("/readyz")
    cluster.leader = cluster.find_leader()


def count_kept(cluster: Cluster, load: Load) -> tuple[int, int, float]:
    """Returns the last id, and the numbers of messages and keys."""
    messages = cluster.leader.get(f"/api/topics/{load.topic}")["data"]["messages"]
    return last_id(cluster), messages, cluster.metric("postoffice_idempotency_keys")


def run_fresh_and_lasting(
    arguments: argparse.Namespace, binary: Path, load: Load
) -> tuple[Figures, Figures]:
    """A restart skips the time until the fresh run's keys begin to expire. Messages do not age
    meanwhile, so they get the run's length as their retention. Both then go at the pace at which
    they came."""
    with prepared(arguments, binary, BATCH) as cluster:
        began, first = time.time(), last_id(cluster)
        fresh = run_turns(cluster, load, CYCLE_MESSAGES, FRESH_SECONDS)
        before = count_kept(cluster, load)
        retention = {"retention_seconds": round(time.time() - began)}
        restart_at(cluster, began + WINDOW_SECONDS - ELECTION_SECONDS)
        cluster.leader.patch(f"/api/topics/{load.topic}", retention)
        lasting = run_turns(cluster, load, before[0] - first, 2 * FRESH_SECONDS)
        after = count_kept(cluster, load)
    count, messages, keys = (b - a for a, b in zip(before, after, strict=True))
    removed = f"{1 - messages / count:.2f} messages and {1 - keys / count:.2f} keys"
    print(f"bench: {removed} were removed for each new message", file=sys.stderr)
    if max(messages, keys) > count / 2:
        sys.exit("bench: too little has expired to give a lasting rate")
    return fresh, lasting


def bench_expiry(arguments: argparse.Namespace) -> None:
    """Messages expire in pauses too, so the clusters run one after the other."""
    changed = argparse.Namespace(**{**vars(arguments), "flags": [*arguments.flags, *EXPIRING]})
    against = "the other" if arguments.against else "the fresh row"
    print_head("the whole job without a rest", against)
    for name, load in (("one publisher", DEFAULT_JOB), ("five with filters", FILTERED)):
        runs = [run_fresh_and_lasting(changed, binary, load) for binary in programs(arguments)]
        for state, title in enumerate(("fresh", "lasting")):
            base = runs[1][state] if arguments.against else runs[0][0]
            print_row(f"{name}, {title}", [[runs[0][state]], [base]])


def bench(arguments: argparse.Namespace) -> None:
    parts = arguments.job_part or PARTS
    if "rates" in parts:
        bench_rates(arguments)
    if "jetstream" in parts:
        bench_jetstream(arguments)
    if "keys" in parts and (arguments.job_part or arguments.keys != USUAL_KEYS):
        bench_keys(arguments)
    if "writes" in parts:
        bench_writes(arguments)
    if "latency" in parts:
        bench_latency(arguments)
    if "expiry" in parts:
        bench_expiry(arguments)
    if "filters" in parts:
        bench_filters(arguments)
