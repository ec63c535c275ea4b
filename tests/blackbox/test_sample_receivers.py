"""The samples in docs/receivers verify signatures, drop duplicates and let replays through."""

import base64
import hmac
import http.client
import os
import shutil
import socket
import subprocess
from pathlib import Path

import pytest

from node import free_port, wait_until
from test_replay import replay, wait_done

SAMPLES = Path(__file__).parents[2] / "docs" / "receivers"
KEY = b"0123456789abcdef0123456789abcdef"
SECRET = "whsec_" + base64.b64encode(KEY).decode()
PROGRAMS = {"py": "python3", "mjs": "node", "go": "go", "php": "php"}


def command(suffix, port, folder):
    source = SAMPLES / f"receiver.{suffix}"
    if suffix == "go":  # `go run` would leave its child running.
        subprocess.run(["go", "build", "-o", folder / "receiver", source], check=True)
        return [folder / "receiver"]
    server = ["-S", f"127.0.0.1:{port}"] if suffix == "php" else []
    return [PROGRAMS[suffix], *server, source]


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@pytest.fixture(params=PROGRAMS)
def sample(request, tmp_path):
    """Starts a sample; gives its port, and a function that returns the bodies it processed."""
    if not shutil.which(PROGRAMS[request.param]):
        pytest.skip("needs Go and PHP: scripts/test --slow")
    port, printed = free_port(), tmp_path / "printed"
    settings = {**os.environ, "SECRET": SECRET, "PORT": str(port), "TMPDIR": str(tmp_path)}
    with printed.open("w") as out:
        process = subprocess.Popen(command(request.param, port, tmp_path), env=settings, stdout=out)
    try:
        wait_until(lambda: listens(port), "the sample listens")
        yield port, lambda: printed.read_text().splitlines()
    finally:
        process.kill()
        process.wait()


def send(port, body, headers):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    connection.request("POST", "/", body, headers)
    status = connection.getresponse().status
    connection.close()
    return status


def test_messages_and_replays_are_processed_once(node, receiver, sample):
    port, processed = sample
    node.topic()
    direct = node.publisher(f"http://127.0.0.1:{port}/", secret=SECRET)["id"]
    recorded = node.publisher(receiver.url, secret=SECRET)["id"]
    node.publish(1)
    node.wait_backlog(direct)
    node.wait_backlog(recorded)
    assert processed() == ["1"]

    first = receiver.arrived()[0]
    assert send(port, first.body, dict(first.headers)) < 300
    assert processed() == ["1"], "a duplicate is dropped"

    # The sample knows only the old secret, whose signature now comes second.
    assert node.post(f"/api/publishers/{direct}/rotate-secret").status == 200
    for count in (2, 3):
        wait_done(node, replay(node, direct))
        assert processed() == ["1"] * count

    wait_done(node, replay(node, recorded))
    again = receiver.arrived()[1]
    for _ in range(2):
        assert send(port, again.body, dict(again.headers)) < 300
        assert processed() == ["1"] * 4, "a replay that arrives twice is processed once"


def test_wrong_requests_are_refused(node, receiver, sample):
    port, processed = sample
    node.topic()
    publisher = node.publisher(receiver.url, secret=SECRET)["id"]
    node.publish(1)
    node.wait_backlog(publisher)
    real = dict(receiver.arrived()[0].headers)
    long_ago = int(real["webhook-timestamp"]) - 3600
    digest = hmac.digest(KEY, f"{real['webhook-id']}.{long_ago}.1".encode(), "sha256")
    old = {
        **real,
        "webhook-timestamp": str(long_ago),
        "webhook-signature": "v1," + base64.b64encode(digest).decode(),
    }
    assert send(port, b"2", real) == 401
    assert send(port, b"1", old) == 401
    assert send(port, b"1", {}) == 401
    assert processed() == []
    assert send(port, b"1", real) < 300
    assert processed() == ["1"]
