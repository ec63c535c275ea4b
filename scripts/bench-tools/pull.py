"""A receiver that fetches with `postoffice forward`, in turns with a push to the same receiver."""

import argparse
import asyncio
import contextlib
import http.client
import json
import os
import random
import socket
import statistics
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from backlog import IN_FLIGHT, FastReceiver, add_publisher, add_topic, fill
from delivery import spread
from nodes import Node

TURNS = 6
TURN_SECONDS = 2  # On a slow disk, a turn has fewer messages.
TRIAL_MESSAGES = 1000
WAITING = 12  # So many forwarders take turns, so that each poll has waited before its message.
GAP_SECONDS = 0.05
ROUNDS = 20
IDLE = 1000
WORKERS = 4
BATCH = 10
BATCHES = 100  # Of each worker.
BATCH_SECONDS = 0.1
WAIT_SECONDS = 25


class Bench:
    def __init__(self, stack: contextlib.ExitStack, arguments: argparse.Namespace):
        self.stack, self.binary = stack, arguments.binary
        self.node = Node(arguments.binary, arguments.data_dir, arguments.flags)
        stack.callback(self.node.start().close)
        self.node.begin()
        self.admin = self.token("admin", "admin")
        plain = self.node.connection.request

        def signed(method: str, path: str, body: Any, headers: dict[str, str]) -> None:
            plain(method, path, body, {**headers, "authorization": f"Bearer {self.admin}"})

        self.node.connection.request = signed

    def token(self, name: str, role: str = "publish") -> str:
        return str(self.node.post("/api/tokens", {"name": name, "role": role})["data"]["token"])

    def receiver(self, *arguments: str) -> FastReceiver:
        receiver = FastReceiver(self.node.place, *arguments)
        self.stack.callback(receiver.close)
        return receiver

    def forward(self, name: str, receiver: FastReceiver) -> None:
        """Its lines go to a file, as they would to a journal."""
        url = f"http://127.0.0.1:{self.node.port}"
        env = {**os.environ, "POSTOFFICE_URL": url, "POSTOFFICE_TOKEN": self.token(name)}
        with open(self.node.place / f"{name}.log", "wb") as log:
            command = [self.binary, "forward", receiver.url()]
            process = subprocess.Popen(command, env=env, stdout=log, stderr=log)
        self.stack.callback(process.wait)
        self.stack.callback(process.kill)

    def wait_polls(self, count: int) -> None:
        deadline = time.monotonic() + 30
        while self.node.metric("postoffice_pull_polls") < count:
            if time.monotonic() > deadline:
                sys.exit(f"bench: fewer than {count} polls wait")
            time.sleep(0.05)


def drain(node: Node, publisher: int) -> float:
    """Returns the seconds until nothing waits. The metric of backlogs lags too much for that."""
    path, began = f"/api/publishers/{publisher}", time.monotonic()
    node.post(f"{path}/resume")
    while node.get(path)["data"]["backlog"] > 0:
        if time.monotonic() - began > 120:
            sys.exit("bench: the backlog does not drain")
        time.sleep(0.01)
    seconds = time.monotonic() - began
    node.post(f"{path}/pause")
    return seconds


def backlog(bench: Bench, messages_max: int) -> None:
    node, receiver, sent = bench.node, bench.receiver(), 0
    bench.forward("backlog", receiver)
    for in_flight in (16, IN_FLIGHT):
        publishers = {}
        for way, target in (("push", receiver.url()), ("pull", "pull://backlog/")):
            add_topic(node, topic := f"{way}-{in_flight}")
            publishers[topic] = add_publisher(node, topic, target, max_in_flight=in_flight)
        fill(node, topic, TRIAL_MESSAGES)
        rate = TRIAL_MESSAGES / drain(node, publishers[topic])
        messages = min(messages_max, max(TRIAL_MESSAGES, int(rate * TURN_SECONDS)))
        sent += TRIAL_MESSAGES + 2 * TURNS * messages
        seconds: dict[str, list[float]] = {topic: [] for topic in publishers}
        for turn in range(TURNS):
            for topic, publisher in sorted(publishers.items(), reverse=turn % 2 == 1):
                fill(node, topic, messages)
                seconds[topic].append(drain(node, publisher))
        push, pull = seconds.values()
        print(
            f"| a backlog, `max_in_flight` {in_flight}: messages a second "
            f"| {messages / statistics.median(push):,.0f} "
            f"| {messages / statistics.median(pull):,.0f} "
            f"| {spread([a / b for a, b in zip(push, pull)])} |",
            flush=True,
        )
    if int(receiver.end()[0]) != sent:
        sys.exit("bench: the receiver lacks messages, or has some twice")


def work_in_batches(node: Node, token: str, number: int) -> list[int]:
    """Returns the sizes of its batches, whose duration does not depend on their size."""
    sizes: list[int] = []
    results: list[dict[str, Any]] = []
    with contextlib.closing(node.connect(60)) as connection:
        for most in [BATCH] * BATCHES + [0]:
            body = json.dumps({"max": most, "fetcher": f"w{number}", "results": results})
            connection.request("POST", "/api/pull", body, {"authorization": f"Bearer {token}"})
            requests = json.load(connection.getresponse())["data"]
            results = [{"receipt": each["receipt"], "status": 200} for each in requests]
            if requests:
                sizes.append(len(requests))
                time.sleep(BATCH_SECONDS * random.uniform(0.5, 1.5))
    return sizes


def batches(bench: Bench) -> None:
    node, token = bench.node, bench.token("batches")
    add_topic(node, "batches")
    add_publisher(node, "batches", "pull://batches/", active=True, max_in_flight=IN_FLIGHT)
    fill(node, "batches", 2 * WORKERS * BATCHES * BATCH)
    with ThreadPoolExecutor(WORKERS) as pool:
        found = pool.map(lambda number: work_in_batches(node, token, number), range(WORKERS))
    mean = statistics.mean(size for sizes in found for size in sizes)
    print(f"| a backlog, {WORKERS} workers with `max` {BATCH}: mean batch | | {mean:.1f} | |")


def publish_now(bench: Bench, connection: socket.socket, topic: str) -> None:
    """The payload is the time at which it was sent; the receiver reads up to the point."""
    body = f'{{"topic":"{topic}","payload":{time.clock_gettime_ns(time.CLOCK_MONOTONIC)}.0}}'
    connection.sendall(
        f"POST /api/messages HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {bench.admin}\r\n"
        f"content-length: {len(body)}\r\n\r\n{body}".encode()
    )
    if not (answer := connection.recv(65536)).startswith(b"HTTP/1.1 201"):
        sys.exit(f"bench: a message was not taken: {answer[:500]!r}")


def latency(bench: Bench) -> None:
    node = bench.node
    push, pull = bench.receiver("latency"), bench.receiver("latency")
    for number in range(WAITING):
        bench.forward(f"w{number}", pull)
        for way, target in (("push", push.url()), ("pull", f"pull://w{number}/")):
            add_topic(node, f"{way}{number}")
            add_publisher(node, f"{way}{number}", target, active=True)
    bench.wait_polls(WAITING)
    time.sleep(1.5)
    with socket.create_connection(("127.0.0.1", node.port)) as connection:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for number in range(ROUNDS * WAITING):
            for way in ("push", "pull"):
                publish_now(bench, connection, f"{way}{number % WAITING}")
                time.sleep(GAP_SECONDS)
    figures = [[int(each) for each in receiver.end()] for receiver in (push, pull)]
    if {count for count, _, _ in figures} != {ROUNDS * WAITING}:
        sys.exit(f"bench: not all of {ROUNDS * WAITING} messages have arrived: {figures}")
    (_, push_us, _), (_, pull_us, _) = figures
    print(
        f"| from publishing to receipt, after a poll has waited: median ms | {push_us / 1000:.2f} "
        f"| {pull_us / 1000:.2f} | {pull_us / push_us:.2f} |",
        flush=True,
    )


async def poll_for_ever(port: int, token: str, delay: float) -> None:
    """The first poll is short, so that the others end evenly over the time."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    with contextlib.closing(writer):
        body = json.dumps({"wait_seconds": 1 + int(delay)})
        await asyncio.sleep(delay % 1)
        while True:
            writer.write(
                f"POST /api/pull HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {token}\r\n"
                f"content-length: {len(body)}\r\n\r\n{body}".encode()
            )
            answer = await reader.readuntil(b"}")
            if not answer.startswith(b"HTTP/1.1 200") or b"retry-after" in answer:
                raise http.client.HTTPException(f"a poll could not wait: {answer!r}")
            body = "{}"


async def idle(bench: Bench) -> None:
    """One process plays all pullers, each with a token, a publisher and a connection."""
    node = bench.node
    add_topic(node, "idle")
    tokens = [bench.token(f"idle{number}") for number in range(IDLE)]
    for number in range(IDLE):
        add_publisher(node, "idle", f"pull://idle{number}/", active=True)
    polls = asyncio.gather(
        *(poll_for_ever(node.port, each, WAIT_SECONDS * n / IDLE) for n, each in enumerate(tokens))
    )
    await asyncio.wait([polls], timeout=7)  # The store commits what was created.
    bench.wait_polls(IDLE - 10)
    counters = ("postoffice_log_written_bytes_total", "postoffice_store_commits_total")
    before = [node.metric(name) for name in counters]
    cpu, began = node.cpu_seconds(), time.monotonic()
    await asyncio.wait([polls], timeout=WAIT_SECONDS)
    share = (node.cpu_seconds() - cpu) / (time.monotonic() - began)
    written, commits = (node.metric(name) - each for name, each in zip(counters, before))
    polls.cancel()
    with contextlib.suppress(asyncio.CancelledError):
        await polls
    print(
        f"\n{IDLE:,} idle pullers: {100 * share:.1f} % of a core; {written:.0f} bytes written to "
        f"the log, {commits:.0f} commits of the store"
    )


def bench(arguments: argparse.Namespace) -> None:
    print("\none node, payloads of 1 KiB\n\n| | push | pull | ratio |\n|---|---|---|---|")
    with contextlib.ExitStack() as stack:
        backlog(Bench(stack, arguments), arguments.messages // 10)
    with contextlib.ExitStack() as stack:
        latency(Bench(stack, arguments))
    with contextlib.ExitStack() as stack:
        batches(Bench(stack, arguments))
    with contextlib.ExitStack() as stack:
        asyncio.run(idle(Bench(stack, arguments)))
