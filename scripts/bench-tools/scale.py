"""What grows faster than it should: each axis of size by itself, on a node of its own."""

import argparse
import http.client
import json
import os
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from pathlib import Path
from threading import Thread
from typing import Any

from backlog import FastReceiver, add_publisher, add_topic, fill
from nodes import TOPIC, Node, free_port
from publish import run_wrk

Figures = dict[str, float]
Request = tuple[str, str, dict[str, Any] | None]

BENDS = 2.0  # A cost that grows more than this over an axis is marked.
CONNECTIONS = 32
IDLE_SECONDS = 5
OUTAGE_SECONDS = 8
OUTAGE_MESSAGES = 100
# Runs the node with another file in the place of /etc/resolv.conf.
OVERLAY = 'mount --bind "$0" /etc/resolv.conf && exec "$@"'

# ---- Measuring ----


def cpu_us(node: Node) -> float:
    """Returns the CPU time of the node's threads, more exactly than in ticks."""
    threads = Path(f"/proc/{node.process.pid}/task").iterdir()
    return sum(int((each / "schedstat").read_text().split()[0]) for each in threads) / 1000


def send(connection: http.client.HTTPConnection, request: Request) -> bytes:
    method, path, body = request
    headers = {"content-type": "application/json"} if body else {}
    connection.request(method, path, json.dumps(body) if body else None, headers)
    response = connection.getresponse()
    answer = response.read()
    if response.status >= 300:
        raise RuntimeError(f"{method} {path}: {response.status} {answer[:300]!r}")
    return answer


def send_all(node: Node, requests: Iterable[Request]) -> None:
    """Sends them over several connections, so that they share the syncs of the log."""
    waiting = list(requests)
    done: list[int] = []

    def work(mine: list[Request]) -> None:
        connection = http.client.HTTPConnection("127.0.0.1", node.port, timeout=120)
        done.extend(len(send(connection, request)) for request in mine)
        connection.close()

    threads = [Thread(target=work, args=(waiting[i::CONNECTIONS],)) for i in range(CONNECTIONS)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if len(done) != len(waiting):
        sys.exit("bench: requests have failed")
    node.connection.close()  # It may have been idle for too long.


def cost_us(node: Node, count: int, work: Callable[[], object]) -> float:
    before = cpu_us(node)
    work()
    return (cpu_us(node) - before) / count


def page_us(node: Node, path: str, times: int = 21) -> float:
    """Returns the median CPU time of a GET."""
    return statistics.median(cost_us(node, 1, lambda: node.get(path)) for _ in range(times))


def idle_us(node: Node) -> float:
    time.sleep(1.5)
    return cost_us(node, IDLE_SECONDS, lambda: time.sleep(IDLE_SECONDS))


def publish_us(node: Node) -> float:
    before = cpu_us(node)
    requests: int = run_wrk(node, 64, 1)["requests"]
    return (cpu_us(node) - before) / requests


def wait_until_drained(node: Node) -> None:
    """Asks for one publisher: /metrics would cost more than what is measured."""
    until = time.monotonic() + 300
    while node.get("/api/publishers?limit=1")["totals"]["backlog"] > 0:
        if time.monotonic() > until:
            sys.exit("bench: the backlog does not drain")
        time.sleep(0.05)


def deliver(node: Node, topic: str, messages: int) -> None:
    fill(node, topic, messages)
    wait_until_drained(node)


def new_topic(name: str) -> Request:
    return "POST", "/api/topics", {"name": name, "origin_host": "bench.invalid"}


def new_publisher(topic: str, target: str, **options: Any) -> Request:
    body = {"topic": topic, "target": target, "type": "http", "active": True, **options}
    return "POST", "/api/publishers", body


@contextmanager
def receiver_of(node: Node) -> Iterator[FastReceiver]:
    receiver = FastReceiver(node.place)
    try:
        yield receiver
    finally:
        receiver.close()


# ---- The axes ----


def topics(node: Node, size: int) -> Figures:
    send_all(node, (new_topic(f"t{n}") for n in range(size)))
    return {
        "idle, µs a second": idle_us(node),
        "a page of topics, µs": page_us(node, "/api/topics"),
        "publishing, µs": publish_us(node),
    }


def idle_publishers(node: Node, size: int) -> Figures:
    others = 300
    empty_mib = node.anonymous_mib()
    add_topic(node, "many")
    url = f"http://127.0.0.1:{free_port()}/hooks/of/customer"
    send_all(node, (new_publisher("many", f"{url}/{n}") for n in range(size)))
    figures = {
        "idle, µs a second": idle_us(node),
        "(resident, MiB)": node.resident_mib(),
        "(own memory a publisher, KiB)": (node.anonymous_mib() - empty_mib) * 1024 / size,
        "a page of publishers, µs": page_us(node, "/api/publishers"),
        "the Overview's page, µs": page_us(
            node, "/api/publishers?sort=oldest_undelivered_at&limit=100"
        ),
    }
    send_all(node, (new_topic(f"t{n}") for n in range(others)))
    send_all(node, (new_publisher(f"t{n}", url) for n in range(others)))
    deletions: list[Request] = [
        ("DELETE", f"/api/topics/t{n}?force=true", None) for n in range(others)
    ]
    figures["deleting another topic, µs"] = cost_us(node, others, lambda: send_all(node, deletions))
    figures["publishing to another topic, µs"] = publish_us(node)
    return figures


def busy_publishers(node: Node, size: int) -> Figures:
    messages = max(20, 100_000 // size)
    add_topic(node, "many")
    with receiver_of(node) as receiver:
        send_all(node, (new_publisher("many", receiver.url(n)) for n in range(size)))
        cost = cost_us(node, size * messages, lambda: deliver(node, "many", messages))
    return {
        "a delivery, µs": cost,
        "(resident, MiB)": node.resident_mib(),
        "a page of 20 messages, µs": page_us(
            node, "/api/messages?topic=many&limit=20&deliveries=20", 5
        ),
    }


def outage(node: Node, size: int) -> Figures:
    """The targets have answered before; then they refuse, and messages come for them."""
    add_topic(node, "many")
    with receiver_of(node) as receiver:
        send_all(node, (new_publisher("many", receiver.url(n)) for n in range(size)))
        deliver(node, "many", 1)
    run_wrk(node, 64, 1)
    before = run_wrk(node, 64, OUTAGE_SECONDS // 2)
    fill(node, "many", OUTAGE_MESSAGES)
    during = run_wrk(node, 64, OUTAGE_SECONDS)
    rates = [each["requests"] / each["seconds"] for each in (before, during)]
    return {
        "publishing before, against meanwhile": rates[0] / rates[1],
        "(published a second before)": rates[0],
        "(published a second meanwhile)": rates[1],
        "(p99 meanwhile, ms)": during["p99_us"] / 1000,
        "(failed attempts)": node.metric('postoffice_delivery_attempts_failed_total'),
    }


def serve_names(server: socket.socket) -> None:
    """Answers that every name has the address 127.0.0.1, and none of IPv6."""
    record = bytes.fromhex("c00c 0001 0001 00000e10 0004 7f000001")
    while True:
        question, sender = server.recvfrom(512)
        end = question.index(0, 12) + 5
        is_a = question[end - 3] == 1
        head = question[:2] + bytes([0x81, 0x80, 0, 1, 0, is_a, 0, 0, 0, 0])
        server.sendto(head + question[12:end] + record * is_a, sender)


def hosts(node: Node, size: int) -> Figures:
    rounds = max(3, 20_000 // size)
    add_topic(node, "many")
    with receiver_of(node) as receiver:
        urls = (f"http://host{n}.test:{receiver.port}/" for n in range(size))
        send_all(node, (new_publisher("many", url, seconds_retry=1) for url in urls))

        def round_us() -> float:
            return cost_us(node, size, lambda: deliver(node, "many", 1))

        round_us()
        cost = statistics.median(round_us() for _ in range(rounds))
        fresh = []
        for _ in range(3):
            receiver.start_again()  # That closes all connections.
            time.sleep(0.5)
            fresh.append(round_us())
    return {"a delivery, µs": cost, "the same over a new connection, µs": statistics.median(fresh)}


def tokens(node: Node, size: int) -> Figures:
    requests = 3000
    secret = node.post("/api/tokens", {"name": "admin", "role": "admin"})["data"]["token"]
    headers = {"authorization": f"Bearer {secret}", "content-type": "application/json"}

    def ask(method: str, path: str, body: str | None = None) -> None:
        node.connection.request(method, path, body, headers)
        response = node.connection.getresponse()
        if response.read() and response.status >= 300:
            sys.exit(f"bench: {method} {path}: {response.status}")

    def ask_all() -> None:
        for _ in range(requests):
            ask("GET", "/api/session")

    for n in range(size - 1):
        ask("POST", "/api/tokens", json.dumps({"name": f"t{n}", "role": "read"}))
    return {"a request, µs": cost_us(node, requests, ask_all)}


def waiting(node: Node, size: int) -> Figures:
    add_publisher(node, TOPIC, f"http://127.0.0.1:{free_port()}/")
    fill(node, TOPIC, size, payload_bytes=100)
    return {
        "a page of waiting messages, µs": page_us(node, "/api/messages?state=pending"),
        "publishing, µs": publish_us(node),
    }


def scheduled(node: Node, size: int) -> Figures:
    due = (datetime.now(timezone.utc) + timedelta(days=1)).isoformat(timespec="seconds")
    body = {"topic": TOPIC, "attributes": {}, "payload": [1] * 1000, "schedule_at": due}
    requests: list[Request] = [("POST", "/api/bulk_messages", body)] * (size // 1000)
    cost = cost_us(node, size, lambda: send_all(node, requests))
    return {"scheduling, µs": cost, "idle, µs a second": idle_us(node)}


def ordering_keys(node: Node, size: int) -> Figures:
    messages = 20_000
    line = '{"topic":"%s","attributes":{},"payload":1,"key":"k%d"}\n'
    with receiver_of(node) as receiver:
        publisher = add_publisher(node, TOPIC, receiver.url(), ordering="key")
        for first in range(0, messages, 5000):
            lines = "".join(line % (TOPIC, n % size) for n in range(first, first + 5000))
            headers = {"content-type": "application/x-ndjson"}
            node.connection.request("POST", "/api/messages/batch", lines, headers)
            node.connection.getresponse().read()
        before = cpu_us(node)
        node.post(f"/api/publishers/{publisher}/resume")
        wait_until_drained(node)
    return {"a delivery, µs": (cpu_us(node) - before) / messages}


def message_bytes(node: Node, size: int) -> Figures:
    total = 100_000_000
    at_once = max(1, 500_000 // size)
    cost = cost_us(node, total // 1000, lambda: fill(node, TOPIC, total // size, size, "", at_once))
    return {"publishing 1,000 bytes, µs": cost}


@dataclass
class Axis:
    title: str
    measure: Callable[[Node, int], Figures]  # Names in brackets are no costs.
    sizes: tuple[int, ...]


AXES = {
    "topics": Axis("topics", topics, (1000, 10_000, 100_000)),
    "idle": Axis("idle publishers", idle_publishers, (100, 1000, 100_000)),
    "busy": Axis("publishers of one topic", busy_publishers, (100, 1000, 10_000)),
    "outage": Axis("targets that begin to refuse", outage, (100, 1000, 10_000)),
    "hosts": Axis("hosts of targets", hosts, (1000, 4000, 16_000)),
    "tokens": Axis("tokens", tokens, (10, 100, 1000)),
    "waiting": Axis("waiting messages", waiting, (10_000, 100_000, 1_000_000)),
    "scheduled": Axis("scheduled messages", scheduled, (10_000, 100_000, 1_000_000)),
    "keys": Axis("ordering keys", ordering_keys, (100, 1000, 10_000)),
    "bytes": Axis("bytes of a message", message_bytes, (1000, 10_000, 100_000)),
}

# ---- Running ----


def start_with_names(node: Node) -> None:
    """Starts the node with a name server of its own, in a mount namespace."""
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 24)
    address = f"127.54.{node.port // 256}.{node.port % 256}"
    server.bind((address, 53))
    Thread(target=serve_names, args=(server,), daemon=True).start()
    file = node.place / "resolv.conf"
    file.write_text(f"nameserver {address}\n")
    node.prefix = ("unshare", "--mount", "sh", "-c", OVERLAY, str(file))
    node.start()


def measure(arguments: argparse.Namespace, axis: Axis, size: int) -> Figures:
    node = Node(arguments.binary, arguments.data_dir, arguments.flags)
    if axis.measure is hosts:
        start_with_names(node)
    else:
        node.start()
    try:
        return axis.measure(node.begin(), size)
    finally:
        node.close()


def shown(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.1f}" if value >= 10 else f"{value:.2f}"


def draw(arguments: argparse.Namespace, axis: Axis) -> None:
    columns = [measure(arguments, axis, size) for size in axis.sizes]
    print(f"| **{axis.title}** | " + " | ".join(f"**{size:,}**" for size in axis.sizes) + " | |")
    for name in columns[0]:
        values = [column[name] for column in columns]
        verdict = ""
        if not name.startswith("("):
            growth = values[-1] / values[0]
            verdict = f"{growth:.1f}" + (", **bends**" if growth > BENDS else "")
        cells = " | ".join(shown(value) for value in values)
        print(f"| {name.strip('()')} | {cells} | {verdict} |", flush=True)


def has_namespaces() -> bool:
    probe = ["unshare", "--mount", "true"]
    return os.geteuid() == 0 and subprocess.run(probe, capture_output=True).returncode == 0


def bench(arguments: argparse.Namespace) -> None:
    print("\nEach axis by itself, on one node; µs are CPU time of the whole node\n")
    print("| | small | middle | large | large against small |")
    print("|---|---|---|---|---|", flush=True)
    for name in arguments.axis or AXES:
        if AXES[name].measure is hosts and not has_namespaces():
            print("| hosts of targets: needs root, for a name server of its own | | | | |")
        else:
            draw(arguments, AXES[name])
