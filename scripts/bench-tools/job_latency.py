"""The time from publishing to receipt where a message depends on the one before it: three nodes,
and messages at random times. With --against, both programs' clusters take turns."""

import argparse
import contextlib
import random
import statistics
import sys
import time

from backlog import FastReceiver, add_publisher, add_topic, fill
from compare import format_ratio
from job_writes import programs
from nodes import Cluster, Node

RATE = 200
TURN_SECONDS = 2
KEYS = 4
REPLAYED = 500
REPLAY = f"a replay of {REPLAYED} with `max_in_flight` 1: the time for all of it"
ROWS: dict[str, dict[str, object]] = {
    "default options": {},
    "`max_in_flight` 1": {"max_in_flight": 1},
    "`ordering: strict`": {"ordering": "strict"},
    f"`ordering: key`, with {KEYS} keys": {"ordering": "key"},
    REPLAY: {"max_in_flight": 1},
}


def publish(node: Node, topic: str, gaps: random.Random) -> None:
    time.sleep(gaps.expovariate(RATE))
    message = {"topic": topic, "key": f"{gaps.randrange(KEYS)}", "payload": time.monotonic_ns()}
    node.post("/api/messages", message)


def drain(node: Node) -> None:
    while node.metric("postoffice_backlog_messages") > 0:
        time.sleep(0.05)


def replay_ms(node: Node, publisher: int, gaps: random.Random) -> float:
    began = time.monotonic()
    replay = node.post(f"/api/publishers/{publisher}/replay", {"state": "delivered"})["data"]
    while (found := node.get(f"/api/replays/{replay['id']}")["data"])["state"] == "running":
        for _ in range(5):
            publish(node, "other", gaps)
    if found["done"] != REPLAYED:
        sys.exit(f"bench: the replay is incomplete: {found}")
    return (time.monotonic() - began) * 1000


def measure(node: Node, name: str, turn: int) -> list[float]:
    """Returns the median and the p99 in ms, or the duration of the replay."""
    topic, gaps = f"t{list(ROWS).index(name)}-{turn}", random.Random(turn)
    add_topic(node, topic)
    with contextlib.closing(FastReceiver(node.place, "latency")) as receiver:
        publisher = add_publisher(node, topic, receiver.url(), active=True, **ROWS[name])
        if name == REPLAY:
            fill(node, topic, REPLAYED, payload_bytes=10)
        for _ in range(RATE):  # Outcomes wait only after a second of traffic.
            publish(node, "other", gaps)
        drain(node)
        if name == REPLAY:
            return [replay_ms(node, publisher, gaps)]
        for _ in range(RATE * TURN_SECONDS):
            publish(node, topic, gaps)
        drain(node)
        return [int(us) / 1000 for us in receiver.end()[1:]]


def bench_latency(arguments: argparse.Namespace) -> None:
    print(f"\n| with pauses of {1000 // RATE} ms on average | p50 ms | p99 ms |\n|---|---|---|")
    with contextlib.ExitStack() as stack:
        nodes = []
        for binary in programs(arguments):
            cluster = Cluster(binary, arguments.data_dir, arguments.flags)
            stack.callback(cluster.close)
            add_topic(cluster.leader, "other")
            nodes.append(cluster.leader)
        for name in ROWS:
            found: list[list[list[float]]] = [[] for _ in nodes]
            for turn in range(max(1, arguments.seconds // TURN_SECONDS)):
                for side in sorted(range(len(nodes)), reverse=turn % 2 == 1):
                    found[side].append(measure(nodes[side], name, turn))
            cells = []
            for ours, *others in zip(*(zip(*turns) for turns in found)):
                cells.append(f"{statistics.median(ours):.2f}")
                for theirs in others:
                    ratio = format_ratio([a / b for a, b in zip(ours, theirs)])
                    cells[-1] += f", {ratio} of the other"
            print(f"| {name} | {' | '.join(cells)} |", flush=True)
