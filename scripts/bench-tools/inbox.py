"""An inbox against POST /api/messages, on one node and in turns of two seconds, so that only the
ratios of neighbours count. Both get the same payload and the same attributes. Then an inbox with
inbox_key against one without."""

import argparse
import hmac
import json
import os
import random
import statistics
import subprocess
import sys

from compare import PUBLISHED, SLICE_SECONDS
from nodes import TOPIC, Node
from publish import PAYLOAD_BYTES, TOOLS

SECRET = "the secret of the bench"
PAYLOAD = json.dumps({"text": "x" * (PAYLOAD_BYTES - 12)})
CONNECTIONS = (1, 64, 256)


def request_of(path: str, headers: dict[str, str], body: str) -> str:
    headers = {"host": "127.0.0.1", "content-type": "application/json", **headers}
    lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
    length = len(body.replace("@ID@", "x" * 36))
    return f"POST {path} HTTP/1.1\r\n{lines}content-length: {length}\r\n\r\n{body}"


def requests_of(has_id: bool) -> tuple[str, str]:
    """Returns the request to the API, and the one to the inbox."""
    signature = hmac.digest(SECRET.encode(), PAYLOAD.encode(), "sha256").hex()
    kept = {"x-github-event": "push", "x-hub-signature-256": f"sha256={signature}"}
    identity = {"x-github-delivery": "@ID@"} if has_id else {}
    attributes = json.dumps({**kept, **identity})
    message = f'{{"topic":"{TOPIC}","attributes":{attributes},"payload":{PAYLOAD}}}'
    return (
        request_of("/api/messages", {"idempotency-key": "@ID@"} if has_id else {}, message),
        request_of(f"/in/{TOPIC}-inbox", {**kept, **identity}, PAYLOAD),
    )


def measure(node: Node, request: str, connections: int) -> tuple[float, float]:
    """Returns how many messages a second the node has stored, and its CPU µs for each."""
    file = node.place / "request"
    file.write_bytes(request.encode())
    messages, cpu = node.metric(PUBLISHED), node.cpu_seconds()
    done = subprocess.run(
        ["wrk", "-t1", f"-c{connections}", f"-d{SLICE_SECONDS}s", "--timeout=10s",
         "-s", TOOLS / "inbox.lua", f"http://127.0.0.1:{node.port}",
         "--", file, str(random.randrange(1 << 31))],
        env={**os.environ, "TOOLS": str(TOOLS)}, capture_output=True, text=True, check=True,
    )  # fmt: skip
    figures = json.loads(done.stdout.split("FIGURES ")[1])
    if figures["failed"] > 0:
        sys.exit(f"bench: requests have failed:\n{done.stdout}")
    messages = node.metric(PUBLISHED) - messages
    return messages / figures["seconds"], (node.cpu_seconds() - cpu) / messages * 1e6


def keyed_requests() -> tuple[str, str]:
    """Returns one webhook for the plain inbox, and for the one that takes a key from its body."""
    body = json.dumps({"data": {"object": {"id": "pi_7"}}, "text": "x" * (PAYLOAD_BYTES - 48)})
    signature = hmac.digest(SECRET.encode(), body.encode(), "sha256").hex()
    headers = {"x-hub-signature-256": f"sha256={signature}", "x-github-delivery": "@ID@"}
    return (
        request_of(f"/in/{TOPIC}-inbox", headers, body),
        request_of(f"/in/{TOPIC}-keyed", headers, body),
    )


def print_row(
    node: Node, what: str, requests: tuple[str, str], connections: int, turns: int
) -> None:
    rows = []
    for turn in range(turns):
        order = (0, 1) if turn % 2 == 0 else (1, 0)
        rows.append({side: measure(node, requests[side], connections) for side in order})
    cells = []
    for column, form in ((0, ",.0f"), (1, ".1f")):
        for side in (0, 1):
            cells.append(format(statistics.median(row[side][column] for row in rows), form))
        cells.append(f"{statistics.median(row[1][column] / row[0][column] for row in rows):.2f}")
    print(f"| {what} | {connections} | {' | '.join(cells)} |", flush=True)


def print_head(title: str, first: str, second: str) -> None:
    print(f"\n{title}, payloads of {PAYLOAD_BYTES} bytes\n")
    sides = f"{first} | {second} | ratio"
    print(f"| requests | connections | msg/s: {sides} | CPU µs/msg: {sides} |")
    print("|---" * 8 + "|")


def print_rows(arguments: argparse.Namespace, what: str, requests: tuple[str, str]) -> None:
    node = Node(arguments.binary, arguments.data_dir, arguments.flags).start().begin()
    try:
        inbox = {"inbox": "github", "inbox_secret": SECRET}
        node.post("/api/topics", {"name": f"{TOPIC}-inbox", **inbox})
        keyed = {**inbox, "inbox_key": "/data/object/id"}
        node.post("/api/topics", {"name": f"{TOPIC}-keyed", **keyed})
        for connections in CONNECTIONS:
            print_row(node, what, requests, connections, (arguments.seconds + 1) // 2)
    finally:
        node.close()


def bench(arguments: argparse.Namespace) -> None:
    print_head("An inbox for GitHub against /api/messages", "/api/messages", "inbox")
    print_rows(arguments, "with an id, or Idempotency-Key", requests_of(has_id=True))
    print_rows(arguments, "without", requests_of(has_id=False))
    print_head("An inbox with a key from the body against one without", "no key", "inbox_key")
    print_rows(arguments, "with an id", keyed_requests())
