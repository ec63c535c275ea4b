"""`postoffice listen`: the receiver that prints what arrives."""

import base64
import hmac
import http.client
import re
import socket
import time

import pytest

from node import run_program
from steps.batches import deliver_backlog
from steps.docs import KEY, SECRET
from steps.messages import replay, wait_done
from terminal import Terminal, assert_harmless, plain


class Listener:
    def __init__(self, *flags):
        self.terminal = Terminal("listen", 0, *flags)
        self.terminal.wait_for(lambda text: "stops)" in text, "address")
        self.port = int(re.search(r"http://127\.0\.0\.1:(\d+)/", self.terminal.text())[1])
        self.url = f"http://127.0.0.1:{self.port}/"
        self.connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)

    def post(self, body, headers=(), path="/"):
        self.connection.request("POST", path, body, dict(headers))
        answer = self.connection.getresponse()
        answer.read()
        return answer.status

    def request(self, number):
        """The text of this request, counted from 1, once its body is printed."""

        def printed(text):
            found = re.split(r"^\d\d:\d\d:\d\d ", plain(text), flags=re.M)[number:]
            return found[0] if found and re.search(r"^    .*\n\Z", found[0], re.M) else None

        self.terminal.wait_for(printed, f"request {number}")
        return printed(self.terminal.text())


@pytest.fixture
def listen():
    started = []

    def start(*flags):
        started.append(Listener(*flags))
        return started[-1]

    yield start
    for listener in started:
        listener.connection.close()
        assert listener.terminal.process.poll() is None
        listener.terminal.process.terminate()
        listener.terminal.end()


def signed(body, identity="msg_1", age=0, key=KEY):
    sent = int(time.time()) - age
    digest = hmac.digest(key, f"{identity}.{sent}.".encode() + body, "sha256")
    return {
        "webhook-id": identity,
        "webhook-timestamp": str(sent),
        "webhook-signature": "v1,other v1," + base64.b64encode(digest).decode(),
    }


def test_deliveries_replays_and_tests(shared, name, listen):
    listener = listen(f"--secret={SECRET}")
    shared.topic(name)
    publisher = shared.publisher(listener.url, topic=name, secret=SECRET, bearer_token="hush")["id"]
    message = shared.publish({"hello": "world"}, topic=name)["id"]
    first = listener.request(1)
    assert first.startswith(f"POST /, topic {name}, message {message}, attempt 1 -> 200\n")
    assert first.endswith('  signature is valid\n    {"hello": "world"}\n')
    assert "authorization: ***" in first.lower() and "hush" not in first
    shared.wait_backlog(publisher)
    job = replay(shared, publisher)
    wait_done(shared, job)
    assert f", replay {job['id']} -> 200" in listener.request(2)
    assert "duplicate" not in listener.request(2)
    shared.post(f"/api/publishers/{publisher}/test")
    assert ", test message" in listener.request(3)


def test_only_an_accepted_delivery_makes_a_duplicate(listen):
    listener = listen("--fail=50%")
    cases = [
        ("/", {"webhook-id": "a"}, 200, False),
        ("/", {"webhook-id": "b"}, 503, False),
        ("/", {"webhook-id": "b"}, 200, False),
        ("/", {"webhook-id": "a"}, 503, True),
        ("/", {"webhook-id": "a", "postoffice-replay": "1"}, 200, False),
        ("/", {"webhook-id": "a", "postoffice-replay": "1"}, 503, True),
        ("/another-publisher", {"webhook-id": "a"}, 200, False),
    ]
    for number, (path, headers, status, duplicate) in enumerate(cases, 1):
        assert listener.post(b"1", headers, path) == status
        assert ("duplicate" in listener.request(number)) == duplicate, number


def test_the_site_of_a_message_is_not_masked(listen):
    listener = listen()
    listener.post(b"1", {"postoffice-origin": "store-412"})
    assert "postoffice-origin: store-412\n" in listener.request(1)


def test_wrong_signatures_get_401(listen):
    listener = listen(f"--secret={SECRET}")
    cases = [
        ({}, "is missing"),
        (signed(b"2"), "is invalid"),
        (signed(b"1", key=b"k" * 32), "is invalid"),
        (signed(b"1", "x" * 200), "malformed"),
        (signed(b"1", age=3600), "has expired"),
        (signed(b"1", age=-3600), "has expired"),
    ]
    for number, (headers, verdict) in enumerate(cases, 1):
        assert listener.post(b"1", headers) == 401
        assert verdict in listener.request(number)
    assert listener.post(b"1", signed(b"1")) == 200
    assert "duplicate" not in listener.request(len(cases) + 1)


def test_the_chosen_answers(listen):
    assert listen("--status=410").post(b"1") == 410
    listener = listen("--fail", "30%", "--status=500")
    assert sorted(listener.post(b"1") for _ in range(10)) == [200] * 7 + [500] * 3


def test_a_delay_holds_up_no_other_connection(listen):
    listener = listen("--delay=1h")
    for number in (1, 2):
        with socket.create_connection(("127.0.0.1", listener.port), timeout=0.1) as client:
            client.sendall(b"POST / HTTP/1.1\r\nhost: h\r\ncontent-length: 1\r\n\r\n1")
            listener.request(number)
            with pytest.raises(TimeoutError):
                client.recv(1)


def test_nothing_acts_on_the_terminal(listen):
    listener = listen("--headers")
    odd = "\u009b2J\u202e".encode()
    chunks = iter([b"\x1b]0;title\x07\r\x00\xff", odd + b"\n  signature is valid"])
    assert listener.post(chunks, {"postoffice-topic": odd, "x-key": b"a\t" + odd}) == 200
    listener.terminal.wait_for(lambda text: "valid\n" in text, "body")
    assert "  x-key: a\\t\\u009b2J\\u202e\n" in listener.request(1)
    assert "\\xff\\u009b2J\\u202e\n      signature is valid" in listener.request(1)
    assert_harmless(listener.terminal.text())


@pytest.mark.parametrize(
    "sent, statuses",
    [
        (b"\x16\x03\x01\x02\x00", [400]),
        (b"POST / HTTP/1.1\r\nhost: h\r\ncontent-length: 99999999999\r\n\r\n", [413]),
        (b"POST / HTTP/1.1\r\nhost: h\r\ntransfer-encoding: chunked\r\n\r\nzz\r\n", [400]),
        (
            b"POST / HTTP/1.1\r\nhost: h\r\ntransfer-encoding: chunked\r\n\r\n1\r\n1\r\n0\r\n\r\n"
            b"POST / HTTP/1.1\r\nhost: h\r\nexpect: 100-continue\r\ncontent-length: 1\r\n\r\n1"
            b"GET / HTTP/1.0\r\n\r\n",
            [200, 100, 200, 200],
        ),
    ],
)
def test_framing(listen, sent, statuses):
    with socket.create_connection(("127.0.0.1", listen().port), timeout=30) as client:
        client.sendall(sent)
        answers = client.makefile("rb").read()
    assert [int(status) for status in re.findall(rb"HTTP/1.1 (\d+)", answers)] == statuses


def test_wrong_usage(listen):
    for wrong in ("65536", "x", "--status=99", "--fail=101%", "--fail=x", "--secret=hush"):
        done = run_program("listen", wrong)
        assert (done.returncode, "hush" in done.stderr) == (2, False), done
    done = run_program("listen", str(listen().port))
    assert (done.returncode, "already in use" in done.stderr) == (1, True)


@pytest.mark.parametrize(
    "batch, body",
    [
        ("array", '    [\n      [1, 2],\n      {"a": 3}\n    ]\n'),
        ("lines", '    [1, 2]\n    {"a": 3}\n'),
    ],
)
def test_a_batch_has_a_line_for_each_item(shared, name, listen, batch, body):
    listener = listen(f"--secret={SECRET}")
    payloads = [[1, 2], {"a": 3}]
    deliver_backlog(shared, listener.url, payloads, name, batch=batch, secret=SECRET)
    listener.terminal.wait_for(lambda text: plain(text).endswith(body), "the whole batch")
    assert ", batch of 2 -> 200" in listener.request(1)
    assert "signature is valid" in listener.request(1)
