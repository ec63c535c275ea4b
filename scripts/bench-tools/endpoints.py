"""What a delivery costs if many https endpoints each get a message now and then. Needs root.

Each endpoint has a name, an address, a topic and a publisher that signs, with default options. One
nginx serves them all, with its default keep-alive, TLS 1.3 and an ECDSA chain.
"""

import argparse
import contextlib
import json
import os
import random
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple
from unittest import mock

from backlog import PAYLOAD_BYTES, wait_for_port, wait_until_drained
from nodes import Node, free_port
from scale import new_publisher, new_topic, send_all

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/blackbox/harness"))

from name_server import OVERLAY, NameServer  # noqa: E402
from router import Router, inside  # noqa: E402


class Setting(NamedTuple):
    title: str
    size: int
    shares_address: bool = False
    directives: str = ""  # For nginx.


ROWS = {
    "1000": Setting("1,000", 1000),
    "10000": Setting("10,000", 10_000),
    "one-address": Setting("1,000 at one address", 1000, shares_address=True),
}
FORGETFUL = Setting("200", 200, directives="keepalive_timeout 0; ssl_session_tickets off;")
PARTS = [*ROWS, "rate", "full"]
ROUNDS = 5
PER_SECOND = 50
WARM_SECONDS = 60  # Longer than a connection lingers.
BATCHES_PER_SECOND = 10
SECRET = "whsec_" + "A" * 43 + "="

NGINX = """
user root; daemon off; master_process off; pid {own}/nginx.pid; error_log {own}/nginx.log;
events {{ worker_connections 19000; multi_accept on; }}
http {{
    map $connection_requests $is_first {{ 1 1; default 0; }}
    log_format resumed $ssl_session_reused;
    access_log {own}/handshakes resumed if=$is_first;
    server {{
        listen {port} ssl backlog=4096;
        ssl_protocols TLSv1.3; {directives}
        ssl_certificate {place}/chain.pem; ssl_certificate_key {place}/leaf.key;
        return 200;
    }}
}}
"""


def make_chain(place: Path) -> None:
    def issue(name: str, more: str) -> None:
        command = f"openssl req -x509 -nodes -keyout {name}.key -out {name}.pem -subj /CN={name}"
        subprocess.run(f"{command} {more}".split(), cwd=place, check=True, capture_output=True)

    signs = "-addext basicConstraints=critical,CA:true"
    curve = "-newkey ec -pkeyopt ec_paramgen_curve"
    names = "-addext subjectAltName=DNS:*.hooks.test"
    issue("root", f"-newkey rsa:2048 {signs}")
    issue("middle", f"{curve}:P-384 -CA root.pem -CAkey root.key {signs}")
    issue("leaf", f"{curve}:P-256 -CA middle.pem -CAkey middle.key {names}")
    chain = [(place / f"{name}.pem").read_text() for name in ("leaf", "middle")]
    (place / "chain.pem").write_text("".join(chain))


class Vendor:
    """A node, and its customers' nginx."""

    def __init__(self, stack: contextlib.ExitStack, node: Node, place: Path, setting: Setting):
        size = setting.size
        self.node, self.size = node, size
        self._chance = random.Random(1)
        port = free_port()
        configuration = node.place / "nginx.conf"
        configuration.write_text(
            NGINX.format(own=node.place, place=place, port=port, directives=setting.directives)
        )
        nginx = subprocess.Popen(["/usr/sbin/nginx", "-e", "stderr", "-c", str(configuration)])
        stack.callback(nginx.wait)
        stack.callback(nginx.kill)
        wait_for_port(port)
        urls = {f"t{n}": f"https://h{n}.hooks.test:{port}/" for n in range(size)}
        send_all(node, (new_topic(topic) for topic in urls))
        send_all(node, (new_publisher(topic, url, secret=SECRET) for topic, url in urls.items()))

    def publish(self, endpoints: list[int]) -> None:
        lines = (json.dumps({"topic": f"t{n}", "payload": "x" * PAYLOAD_BYTES}) for n in endpoints)
        headers = {"content-type": "application/x-ndjson"}
        self.node.connection.request("POST", "/api/messages/batch", "\n".join(lines), headers)
        response = self.node.connection.getresponse()
        response.read()
        if response.status >= 300:
            sys.exit(f"bench: a batch got the status {response.status}")

    def delivered(self) -> float:
        return float(self.node.metric("postoffice_delivery_attempts_succeeded_total"))

    def greet_all(self) -> None:
        """In portions, so that the name server drops no question."""
        for first in range(0, self.size, 100):
            self.publish(list(range(first, first + 100)))
            wait_until_drained(self.node)

    def publish_steadily(self, per_second: int, seconds: int) -> None:
        began = time.monotonic()
        for batch in range(seconds * BATCHES_PER_SECOND):
            time.sleep(max(0, began + batch / BATCHES_PER_SECOND - time.monotonic()))
            self.publish(self._chance.choices(range(self.size), k=per_second // BATCHES_PER_SECOND))

    def totals(self) -> list[float]:
        """Returns the µs of the process and of its loop, all handshakes, and the full ones."""
        handshakes = (self.node.place / "handshakes").read_text().split()
        times = [self.node.cpu_seconds() * 1e6, self.node.loop_seconds() * 1e6]
        return [*times, len(handshakes), handshakes.count(".")]

    def measure_costs(self, seconds: int) -> list[float]:
        self.publish_steadily(PER_SECOND, WARM_SECONDS)
        delivered, before = self.delivered(), self.totals()
        self.publish_steadily(PER_SECOND, seconds)
        after, count = self.totals(), self.delivered() - delivered
        costs = [(new - old) / count for old, new in zip(before, after)]
        return [*costs, self.node.anonymous_mib()]

    def sustains(self, per_second: int, seconds: int) -> bool:
        """Whether delivery is less than half a second behind at the end."""
        delivered, began = self.delivered(), time.monotonic()
        self.publish_steadily(per_second, seconds)
        count, passed = self.delivered() - delivered, time.monotonic() - began
        wait_until_drained(self.node)
        return count >= per_second * (passed - 0.5)

    def drain_rate(self) -> float:
        """Sends five messages to each endpoint, and returns nginx's full handshakes a second."""
        expected, before = self.delivered() + 5 * self.size, self.totals()[-1]
        began = time.monotonic()
        self.publish(5 * list(range(self.size)))
        # The metric of the backlog can lag, and still be 0.
        while self.delivered() < expected:
            if time.monotonic() - began > 120:
                sys.exit("bench: the messages do not arrive")
            time.sleep(0.02)
        return (self.totals()[-1] - before) / (time.monotonic() - began)


def address_of(number: int, setting: Setting) -> str:
    return "127.0.0.1" if setting.shares_address else f"127.1.{number // 250}.{number % 250 + 1}"


@contextlib.contextmanager
def vendors(
    arguments: argparse.Namespace, binaries: list[Path], setting: Setting
) -> Iterator[list[Vendor]]:
    with contextlib.ExitStack() as stack:
        place = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        # OpenSSL's own curves, whatever this machine prefers.
        stack.enter_context(mock.patch.dict(os.environ, OPENSSL_CONF="/dev/null"))
        make_chain(place)
        router = stack.enter_context(contextlib.closing(Router()))
        stack.enter_context(inside(router.site().namespace))
        hosts = {f"h{n}.hooks.test": [address_of(n, setting)] for n in range(setting.size)}
        made = []
        for binary in binaries:
            names = NameServer(hosts, ttl=300)
            stack.callback(names.close)
            flags = [f"--target-ca={place}/root.pem", *arguments.flags]
            node = Node(binary, arguments.data_dir, flags)
            node.prefix = ("unshare", "--mount", "sh", "-c", OVERLAY, str(names.file))
            stack.callback(node.start().close)
            made.append(Vendor(stack, node.begin(), place, setting))
        with ThreadPoolExecutor() as pool:
            list(pool.map(Vendor.greet_all, made))
        yield made


def print_costs(arguments: argparse.Namespace, binaries: list[Path], setting: Setting) -> None:
    """The programs run side by side, so that both see the same noise."""
    with vendors(arguments, binaries, setting) as made, ThreadPoolExecutor() as pool:
        rows = list(pool.map(lambda each: each.measure_costs(6 * arguments.seconds), made))
    for title, row in zip([setting.title, "the same with --against"], rows):
        print("| {} | {:,.0f} | {:,.0f} | {:.2f} | {:.2f} | {:.0f} |".format(title, *row))
    if arguments.against:
        ratios = (f"{new / old:.2f}" if old else "" for new, old in zip(*rows))
        print(f"| ratio | {' | '.join(ratios)} |", flush=True)


def highest_rate(arguments: argparse.Namespace, binary: Path) -> int:
    """Raises the rate by half, until the node falls behind twice in a row."""
    sustained, rate = 0, 2 * PER_SECOND
    with vendors(arguments, [binary], ROWS["1000"]) as (vendor,):
        while any(vendor.sustains(rate, arguments.seconds) for _ in range(2)):
            sustained, rate = rate, round(rate * 3 // 2, -1)
    return sustained


def print_full_handshakes(arguments: argparse.Namespace, binaries: list[Path]) -> None:
    """The programs take turns, because each needs all cores."""
    with vendors(arguments, binaries, FORGETFUL) as made:
        rounds = [[vendor.drain_rate() for vendor in made] for _ in range(ROUNDS)]
    titles = [f"\n{FORGETFUL.title} endpoints without keep-alive or sessions get", "With --against:"]
    for title, rates in zip(titles, zip(*rounds)):
        print(f"{title} {statistics.median(rates):,.0f} full handshakes a second", flush=True)


def bench(arguments: argparse.Namespace) -> None:
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    parts = arguments.part or PARTS
    binaries = [each for each in (arguments.binary, arguments.against) if each]
    if settings := [ROWS[part] for part in parts if part in ROWS]:
        print(f"\n{PER_SECOND} messages a second go to random https endpoints; for a delivery:\n")
        print("| endpoints | process µs | loop µs | handshakes | full ones | the node's MiB |")
        print("|---" * 6 + "|", flush=True)
    for setting in settings:
        print_costs(arguments, binaries, setting)
    if "rate" in parts:
        for title, binary in zip(["\n1,000 endpoints sustain", "With --against:"], binaries):
            print(f"{title} {highest_rate(arguments, binary):,} messages a second", flush=True)
    if "full" in parts:
        print_full_handshakes(arguments, binaries)
