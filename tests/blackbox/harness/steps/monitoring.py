"""Readers of events, logs and problems."""

import contextlib
import json
import openapi
import os
import re
from datetime import datetime
from node import wait_until


class Follower:
    """A client that reads events until it has what a test waits for."""

    def __init__(self, node, query="", **headers):
        self.connection = node.connect()
        named = {name.replace("_", "-"): value for name, value in headers.items()}
        self.connection.request("GET", f"/api/events{query}", headers=named)
        self.answer = self.connection.getresponse()
        self.last_id = None

    def __iter__(self):
        """Each event as (type, data), until the stream ends."""
        kind = None
        for line in self.answer:
            name, _, value = line.decode().rstrip("\n").partition(": ")
            if name == "id":
                self.last_id = value
            elif name == "event":
                kind = value
            elif name == "data":
                yield kind, json.loads(value)

    def wait(self, kind, **wanted):
        """The first event of this type with these members."""
        for found, data in self:
            if found == kind and wanted.items() <= data.items():
                return data
        raise AssertionError(f"the stream ended without {kind} {wanted}")


@contextlib.contextmanager
def following(node, query="", **headers):
    follower = Follower(node, query, **headers)
    try:
        yield follower
    finally:
        follower.connection.close()


LONG = "x" * 900  # So that few requests fill the pipe and the buffer before it.


class Pipe:
    """Standard error of a node, read only when the test says so."""

    def __init__(self, node, place):
        path = place / "pipe"
        os.mkfifo(path)
        self._reader = os.open(path, os.O_RDONLY | os.O_NONBLOCK)
        file, node.log_path = node.log_path, path
        try:
            node.start(wait=False)
        finally:
            node.log_path = file
        wait_until(node.ready, "the node is ready")
        self.text = ""

    def read(self):
        while True:
            try:
                got = os.read(self._reader, 1 << 16)
            except BlockingIOError:
                return self.text
            if not got:
                return self.text
            self.text += got.decode()

    def close(self):
        os.close(self._reader)


def ask(node, numbers):
    connection = node.connect()
    for number in numbers:
        answer = node.get(f"/{number}/{LONG}", connection=connection, quiet=True)
        assert answer.status == 404
    connection.close()


LEVELS = {"debug", "info", "warn", "error"}


def lines_of(text):
    """Every line, parsed; each has what belongs to it."""
    found = []
    for line in text.splitlines():
        parsed = json.loads(line)
        assert parsed["level"] in LEVELS, line
        assert re.fullmatch("[a-z_]+", parsed["component"]), line
        assert parsed["message"], line
        assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z", parsed["time"])
        datetime.fromisoformat(parsed["time"].rstrip("Z"))
        found.append(parsed)
    return found


EVENTS = "postoffice.events"


def subscribe(node, receiver, **options):
    node.topic(EVENTS)
    return node.publisher(receiver.url, topic=EVENTS, ordering="key", **options)["id"]


def notices(receiver):
    """A leader that is killed may repeat a request, so the id drops duplicates."""
    by_id = {request.headers["webhook-id"]: request for request in receiver.arrived()}
    return [json.loads(request.body) for request in by_id.values()]


def wait_notice(receiver, kind, **fields):
    def found():
        wanted = {"type": kind, **fields}.items()
        return next((each for each in notices(receiver) if wanted <= each.items()), None)

    return wait_until(found, f"the notice {kind} {fields}")


SLOW = {"seconds_retry": 3600, "retry_max_seconds": 3600}


ROOMY = "--min-free-bytes=0"  # The machine's own disk must be no trouble.


def listed(node, query=""):
    answer = node.get(f"/api/troubles{query}", quiet=True)
    if answer.status != 200:
        return None
    openapi.load()["listTroubles"].check(answer)
    for each in answer.json()["data"] + answer.json()["hosts"]:
        assert re.fullmatch(r"[^\n]+[^.]", each["title"]) and each["remedy"].endswith("."), each
    return answer.json()


def wait_headline(node, kind):
    """Returns the title and the remedy of a problem of this kind."""

    def found():
        troubles = (listed(node) or {}).get("data", [])
        return [(each["title"], each["remedy"]) for each in troubles if each["kind"] == kind]

    return wait_until(found, f"the problem {kind}")[0]


def counts(node):
    return {each["kind"]: each["count"] for each in listed(node)["counts"]}
