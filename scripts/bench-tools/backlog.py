"""What the benchmarks of delivery share: a receiver and a backlog."""

import socket
import subprocess
import sys
import time
from pathlib import Path

from nodes import free_port

TOOLS = Path(__file__).resolve().parent
PAYLOAD_BYTES = 1024
IN_FLIGHT = 64


def build(place, name, *libraries):
    """Compiles a program of this folder for the run."""
    program, source = place / name, TOOLS / f"{name}.c"
    flags = ["-std=gnu23", "-D_GNU_SOURCE", "-O2"]
    subprocess.run(["cc", *flags, "-o", program, source, *libraries], check=True)
    return program


def wait_for_port(port: int) -> None:
    """A request that came earlier would be refused, and wait for its retry."""
    deadline = time.monotonic() + 30
    while time.monotonic() < deadline:
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return
        time.sleep(0.01)
    sys.exit(f"bench: nothing listens on port {port}")


class FastReceiver:
    """scripts/bench-tools/receiver.c, built for the run."""

    def __init__(self, place, *arguments):
        program = build(place, "receiver", "-lssl", "-lcrypto")
        self.scheme = "https" if "tls" in arguments else "http"
        self.port = free_port()
        self._command = [program, str(self.port), *arguments]
        self._start()

    def _start(self) -> None:
        self.process = subprocess.Popen(self._command, stdout=subprocess.PIPE, text=True)
        wait_for_port(self.port)

    def start_again(self):
        self.close()
        self._start()

    def url(self, path=""):
        return f"{self.scheme}://127.0.0.1:{self.port}/{path}"

    def end(self):
        """Ends it and returns the line of figures that it prints."""
        self.process.terminate()
        return self.process.communicate(timeout=10)[0].split()

    def close(self):
        self.process.kill()
        self.process.wait()


def make_certificate(place: Path, *addresses: str) -> tuple[Path, Path]:
    """For 127.0.0.1 and these addresses, signed by itself; returns its file and that of its key."""
    names = ",".join(f"IP:{address}" for address in ("127.0.0.1", *addresses))
    certificate, key = place / "certificate.pem", place / "key.pem"
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
         "-nodes", "-keyout", key, "-out", certificate, "-days", "2", "-subj", "/CN=bench",
         "-addext", f"subjectAltName={names}"],
        check=True, capture_output=True,
    )  # fmt: skip
    return certificate, key


class BareLoop:
    """scripts/bench-tools/libcurl_loop.c: what libcurl alone needs for the same."""

    def __init__(self, place):
        self.program = build(place, "libcurl_loop", "-lcurl")

    def post(self, url, messages):
        """Returns seconds and CPU seconds."""
        arguments = [url, str(messages), str(IN_FLIGHT), str(PAYLOAD_BYTES)]
        done = subprocess.run(
            [self.program, *arguments], check=True, stdout=subprocess.PIPE, text=True
        )
        seconds, cpu = done.stdout.split()
        return float(seconds), float(cpu)


def add_topic(node, topic):
    node.post("/api/topics", {"name": topic, "origin_host": "bench.invalid"})


def add_publisher(node, topic, target, **options):
    """Paused unless said otherwise; returns its id."""
    body = {"topic": topic, "target": target, "type": "http", "active": False, **options}
    return node.post("/api/publishers", body)["data"]["id"]


def fill(node, topic, messages, payload_bytes=PAYLOAD_BYTES, kind="common", at_once=1000):
    payload = '"' + "x" * (payload_bytes - 2) + '"'
    for first in range(0, messages, at_once):
        count = min(at_once, messages - first)
        body = '{"topic":"%s","attributes":{"kind":"%s"},"payload":[%s]}' % (
            topic,
            kind,
            ",".join([payload] * count),
        )
        node.post("/api/bulk_messages", body)


def wait_until_drained(node):
    # Metrics are a local read, which may still lack the last messages. This read waits for them.
    node.get("/api/topics?limit=1")
    began = time.monotonic()
    while node.metric("postoffice_backlog_messages") > 0:
        if time.monotonic() - began > 120:
            sys.exit("bench: the backlog does not drain")
        time.sleep(0.05)


def drain(node, publishers):
    """Resumes them; returns seconds and CPU seconds until nothing waits."""
    cpu, began = node.cpu_seconds(), time.monotonic()
    for publisher in publishers:
        node.post(f"/api/publishers/{publisher}/resume")
    wait_until_drained(node)
    return time.monotonic() - began, node.cpu_seconds() - cpu
