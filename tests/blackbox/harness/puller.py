"""Receivers that fetch: polls as a worker makes them, and `postoffice forward` as a process."""

import base64
import signal
import subprocess
import tempfile
from pathlib import Path

from node import BINARY, PATIENCE, SANITIZER_SIGNS, environment, wait_until

SECRET = "whsec_" + base64.b64encode(b"s" * 24).decode()
TARGET = "pull://anonymous/hook"


def cause(node, publisher):
    return (node.publisher_state(publisher)["diagnosis"] or {}).get("cause")


def metric(node, name):
    lines = node.get("/metrics").body.decode().splitlines()
    return float(next(line for line in lines if line.startswith(f"postoffice_{name} ")).split()[1])


def delivery(node, message):
    return node.message(message)["deliveries"][0]


def poll(node, results=(), **body):
    """Returns the answer's JSON. Without `wait_seconds` it does not wait."""
    answer = node.post("/api/pull", {"wait_seconds": 0, "results": list(results), **body})
    assert answer.status == 200, answer
    return answer.json()


def fetch(node, count=1):
    """Polls until it has so many requests."""
    requests = []

    def has_all():
        requests.extend(poll(node, max=count - len(requests), wait_seconds=1)["data"])
        return len(requests) == count

    wait_until(has_all, f"{count} requests are fetched")
    return requests


def result(request, status=200, **more):
    return {"receipt": request["receipt"], "status": status, **more}


def settle(node, requests, status=200, **more):
    assert poll(node, [result(each, status, **more) for each in requests], max=0)["stale"] == []


def message_id(request):
    return int(request["headers"]["message-id"])


def is_marked(request):
    return "postoffice-maybe-duplicate" in request["headers"]


class Forward:
    """`postoffice forward`, which keeps its output over restarts."""

    def __init__(self, nodes, *arguments, token=None, prefix=(), env=None):
        self.command = [*prefix, BINARY, "forward", *map(str, arguments)]
        self.env = {**environment(), "POSTOFFICE_URL": ",".join(nodes), **(env or {})}
        if token is not None:
            self.env["POSTOFFICE_TOKEN"] = token
        self._log = tempfile.NamedTemporaryFile(prefix="postoffice-forward-", mode="ab")
        self.process = None

    def start(self):
        self.process = subprocess.Popen(
            self.command, env=self.env, stdin=subprocess.DEVNULL, stdout=self._log, stderr=self._log
        )
        return self

    def output(self):
        return Path(self._log.name).read_text(errors="replace")

    def wait_output(self, text, count=1):
        wait_until(lambda: self.output().count(text) >= count, f"forward says {text!r}")

    def stop(self, number=signal.SIGTERM):
        """Returns its exit code."""
        self.process.send_signal(number)
        code = self.process.wait(PATIENCE)
        self.process = None
        return code

    def close(self):
        was_running = self.process is None or self.process.poll() is None
        if self.process is not None:
            self.stop(signal.SIGKILL)
        output = self.output()
        self._log.close()
        print(output[-3000:])
        assert was_running, "forward has ended by itself"
        assert not any(sign in output for sign in SANITIZER_SIGNS), "the sanitizer spoke"
