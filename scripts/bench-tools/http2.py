"""Publishing over TLS to one node: HTTP/2 against HTTP/1.1, in turns, with h2load."""

import argparse
import http.client
import json
import ssl
import statistics
import subprocess
import tempfile
from pathlib import Path

from compare import PUBLISHED, SLICE_SECONDS, make_certificate
from nodes import TOPIC, Node
from publish import PAYLOAD_BYTES

AT_ONCE = 64
PROTOCOLS = {
    f"HTTP/1.1, {AT_ONCE} connections": ["--h1", f"--clients={AT_ONCE}"],
    f"HTTP/2, {AT_ONCE} streams of one": ["--clients=1", f"--max-concurrent-streams={AT_ONCE}"],
}


def measure(node: Node, body: Path, flags: list[str]) -> tuple[float, float]:
    """Returns messages a second, and microseconds of CPU time for each."""
    messages, cpu = node.metric(PUBLISHED), node.cpu_seconds()
    subprocess.run(
        ["h2load", *flags, f"--duration={SLICE_SECONDS}", f"--data={body}",
         "--header=content-type: application/json",
         f"https://127.0.0.1:{node.port}/api/messages"],
        check=True, capture_output=True,
    )  # fmt: skip
    messages = node.metric(PUBLISHED) - messages
    return messages / SLICE_SECONDS, (node.cpu_seconds() - cpu) / messages * 1e6


def bench(arguments: argparse.Namespace) -> None:
    with tempfile.TemporaryDirectory(prefix="postoffice-bench-") as place:
        certificate, key = make_certificate(place)
        body = Path(place, "message.json")
        payload = "x" * (PAYLOAD_BYTES - 2)
        body.write_text(json.dumps({"topic": TOPIC, "attributes": {}, "payload": payload}))
        flags = [f"--tls-cert={certificate}", f"--tls-key={key}", *arguments.flags]
        node = Node(arguments.binary, arguments.data_dir, flags)
        context = ssl.create_default_context(cafile=certificate)
        node.connect = lambda timeout: http.client.HTTPSConnection(
            "127.0.0.1", node.port, timeout=timeout, context=context
        )
        node.connection = node.connect(60)
        try:
            node.start().begin()
            turns = [
                [measure(node, body, one) for one in PROTOCOLS.values()]
                for _ in range(arguments.seconds)
            ]
        finally:
            node.close()
    print("\n| over TLS | msg/s | CPU µs/msg |\n|---|---|---|")
    for name, rows in zip(PROTOCOLS, zip(*turns)):
        rate, cpu = (statistics.median(column) for column in zip(*rows))
        print(f"| {name} | {rate:,.0f} | {cpu:.1f} |")
    rate, cpu = (statistics.median(new[i] / old[i] for old, new in turns) for i in (0, 1))
    print(f"| ratio | {rate:.2f} | {cpu:.2f} |")
