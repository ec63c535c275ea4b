"""How fast messages are delivered, by one node and by the leader of three."""

import socket
import statistics
import sys
import time

from backlog import (
    IN_FLIGHT,
    BareLoop,
    FastReceiver,
    add_publisher,
    add_topic,
    drain,
    fill,
    make_certificate,
    wait_until_drained,
)
from nodes import MEMBERS, Cluster, Node

PUBLISHERS = 100
RARE_IN = 100
TURNS = 4
LONE_MESSAGES = 1000
LONE_GAP_SECONDS = 0.02


def print_row(what, messages, seconds, cpu, received, node):
    print(
        f"| {what} | {messages:,} | {messages / seconds:,.0f} | {cpu / messages * 1e6:.1f} "
        f"| {received:,} | {node.resident_mib():.0f} |",
        flush=True,
    )


def spread(ratios):
    return f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"


def print_ratios(turns):
    """`turns`: of the node, and of the bare loop beside it."""
    rates = [theirs[0] / ours[0] for ours, theirs in turns]
    cpus = [ours[1] / theirs[1] for ours, theirs in turns]
    print(f"| against libcurl alone: rate {spread(rates)}, CPU {spread(cpus)} | | | | | |")


def measure_turns(node, what, receiver, publishers, topic, messages):
    """Drains backlogs in turns with a bare loop that posts as many messages, for the
    machine's pace changes."""
    bare = BareLoop(node.place)
    deliveries = messages // TURNS
    turns = []
    for turn in range(TURNS):
        fill(node, topic, deliveries // len(publishers))
        theirs = bare.post(receiver.url(), deliveries) if turn % 2 == 0 else None
        ours = drain(node, publishers)
        turns.append((ours, theirs or bare.post(receiver.url(), deliveries)))
        for publisher in publishers:
            node.post(f"/api/publishers/{publisher}/pause")
    seconds, cpu = (sum(ours[i] for ours, _ in turns) for i in (0, 1))
    total = deliveries * TURNS
    print_row(what, total, seconds, cpu, int(receiver.end()[0]) - total, node)
    seconds, cpu = (sum(theirs[i] for _, theirs in turns) for i in (0, 1))
    print(f"| libcurl alone | {total:,} | {total / seconds:,.0f} | {cpu / total * 1e6:.1f} | | |")
    print_ratios(turns)


def measure_one(node, messages):
    add_topic(node, "one")
    receiver = FastReceiver(node.place)
    try:
        publisher = add_publisher(node, "one", receiver.url(), max_in_flight=IN_FLIGHT)
        measure_turns(node, "one publisher", receiver, [publisher], "one", messages)
    finally:
        receiver.close()


def measure_many(node, messages):
    add_topic(node, "many")
    receiver = FastReceiver(node.place)
    try:
        publishers = [
            add_publisher(node, "many", receiver.url(number)) for number in range(PUBLISHERS)
        ]
        what = f"{PUBLISHERS} publishers"
        measure_turns(node, what, receiver, publishers, "many", messages)
    finally:
        receiver.close()


def cpu_ratios(node: Node, sides: list[tuple[str, int]], messages: int) -> list[float]:
    """Of the second topic and publisher to the first, which drain equal backlogs in turns."""
    ratios = []
    for turn in range(TURNS):
        used = {}
        for topic, publisher in sides if turn % 2 == 0 else reversed(sides):
            for count in (IN_FLIGHT, messages // TURNS):  # First the connections.
                fill(node, topic, count)
                used[topic] = drain(node, [publisher])[1]
                node.post(f"/api/publishers/{publisher}/pause")
        ratios.append(used[sides[1][0]] / used[sides[0][0]])
    return ratios


def measure_templates(node: Node, messages: int) -> None:
    templates = {"path_template": "/{{/id}}", "header_templates": {"x-a": "{{/attributes/kind}}"}}
    receiver = FastReceiver(node.place)
    try:
        sides = []
        for topic in ("fixed", "filled"):
            more = templates if topic == "filled" else {}
            add_topic(node, topic)
            made = add_publisher(node, topic, receiver.url(), max_in_flight=IN_FLIGHT, **more)
            sides.append((topic, made))
        cpus = cpu_ratios(node, sides, messages)
        print(f"CPU of deliveries with templates for a path and a header: {spread(cpus)}")
    finally:
        receiver.close()


def measure_tls(node, messages, certificate):
    """The same backlog over HTTP and over HTTPS, in turns."""
    plain, secure = FastReceiver(node.place), FastReceiver(node.place, "tls", *certificate)
    try:
        sides = []
        for topic, receiver in (("plain", plain), ("secure", secure)):
            add_topic(node, topic)
            publisher = add_publisher(node, topic, receiver.url(), max_in_flight=IN_FLIGHT)
            sides.append((topic, publisher))
        cpus = cpu_ratios(node, sides, messages)
        print(f"\nCPU of deliveries by HTTPS against HTTP: {spread(cpus)}")
    finally:
        plain.close()
        secure.close()


def measure_filter(node, messages):
    """Counts what is examined, of which one in a hundred is sent."""
    add_topic(node, "filtered")
    receiver = FastReceiver(node.place)
    try:
        rare = {"attributes": {"kind": "rare"}}
        publisher = add_publisher(
            node, "filtered", receiver.url(), max_in_flight=IN_FLIGHT, filter=rare
        )
        for _ in range(messages // RARE_IN):
            fill(node, "filtered", RARE_IN - 1)
            fill(node, "filtered", 1, kind="rare")
        seconds, cpu = drain(node, [publisher])
        what = f"filter, 1 of {RARE_IN} passes (examined)"
        print_row(what, messages, seconds, cpu, int(receiver.end()[0]), node)
    finally:
        receiver.close()


def publish_now(connection):
    """By a bare socket, for an HTTP library takes a quarter of what is measured.
    The payload is the time at which it was sent."""
    sent = b"%d" % time.clock_gettime_ns(time.CLOCK_MONOTONIC)
    body = b'{"topic":"lone","attributes":{},"payload":' + sent + b"}"
    connection.sendall(
        b"POST /api/messages HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n"
        b"content-length: %d\r\n\r\n" % len(body) + body
    )
    answer = connection.recv(65536)
    if not answer.startswith(b"HTTP/1.1 201"):
        sys.exit(f"bench: a message was not taken: {answer[:500]}")


def measure_latency(node):
    """From before a message is published until its receiver has it."""
    add_topic(node, "lone")
    receiver = FastReceiver(node.place, "latency")
    try:
        add_publisher(node, "lone", receiver.url(), active=True)
        with socket.create_connection(("127.0.0.1", node.port)) as connection:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for _ in range(LONE_MESSAGES):
                publish_now(connection)
                time.sleep(LONE_GAP_SECONDS)
        wait_until_drained(node)
        count, p50, p99 = receiver.end()
        print(
            f"\npublish to received, {1 / LONE_GAP_SECONDS:.0f} messages/s: "
            f"p50 {int(p50) / 1000:.2f} ms, p99 {int(p99) / 1000:.2f} ms "
            f"({count} of {LONE_MESSAGES} received)"
        )
    finally:
        receiver.close()


def measure_all(node, messages):
    print("| backlog | messages | messages/s | CPU µs/message | received | RSS MiB |")
    print("|---|---|---|---|---|---|", flush=True)
    measure_one(node, messages)
    measure_many(node, messages)
    measure_filter(node, messages)
    measure_latency(node)


def bench(arguments):
    print(f"\ndelivery of a backlog by one node, payloads of 1 KiB, {IN_FLIGHT} in flight\n")
    node = Node(arguments.binary, arguments.data_dir, arguments.flags)
    certificate = make_certificate(node.place)
    node.start(f"--target-ca={certificate[0]}").begin()
    try:
        measure_all(node, arguments.messages)
        measure_tls(node, arguments.messages, certificate)
        measure_templates(node, arguments.messages)
    finally:
        node.close()
    print(f"\nthe same by the leader of {MEMBERS} nodes; CPU and RSS are the leader's\n")
    cluster = Cluster(arguments.binary, arguments.data_dir, arguments.flags)
    try:
        measure_all(cluster.leader, arguments.messages)
        cluster.check_leader()
    finally:
        cluster.close()
