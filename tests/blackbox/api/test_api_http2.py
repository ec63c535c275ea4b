"""The API over HTTP/2: the same answers and refusals as over HTTP/1.1, and what the patches
of h2o add.

Finds missing limits on rapid resets, and on streams that are too large, slow or unread.
"""

import base64
import contextlib
import ctypes
import json
import os
import random
import re
import resource
import signal
import socket
import ssl
import struct
import subprocess
import time
from pathlib import Path

import h2.config
import h2.connection
import h2.errors
import h2.events
import h2.settings
import hpack
import pytest

from certificates import Authority, client_context
from marks import release_only, slow
from node import wait_until

pytestmark = pytest.mark.sanitize

BODY_MAX = 300_000
UNANSWERED_MAX = 2048
MIB = 2**20
PAGES = 'postoffice_http_requests_total{method="GET",route="/app.css",'
JSON = [("content-type", "application/json")]
DATA, HEADERS, PRIORITY, RST_STREAM, WINDOW_UPDATE, CONTINUATION = 0, 1, 2, 3, 8, 9
END_STREAM, END_HEADERS = 1, 4
CALM = h2.errors.ErrorCodes.ENHANCE_YOUR_CALM


class Answer:
    def __init__(self):
        self.headers, self.body, self.ended, self.reset = {}, b"", False, None

    @property
    def status(self):
        return int(self.headers[":status"])

    def json(self):
        return json.loads(self.body)


class Client:
    def __init__(self, node, authority, **settings):
        context = client_context(authority)
        context.set_alpn_protocols(["h2"])
        plain = socket.create_connection(("127.0.0.1", node.port), timeout=60)
        self.socket = context.wrap_socket(plain, server_hostname="127.0.0.1")
        self.host = f"127.0.0.1:{node.port}"
        self.h2 = h2.connection.H2Connection(
            h2.config.H2Configuration(
                header_encoding="utf-8",
                validate_outbound_headers=False,
                normalize_outbound_headers=False,
            )
        )
        self.answers, self.goaways, self.closed = {}, [], False
        self.unread = b""
        self.h2.initiate_connection()
        codes = h2.settings.SettingCodes
        self.h2.update_settings({codes[name.upper()]: value for name, value in settings.items()})
        self.unacknowledged = set()  # These streams get no new window.
        self.flush()

    def flush(self):
        self.socket.sendall(self.h2.data_to_send())

    def head(self, method, path):
        pseudo = {":method": method, ":scheme": "https", ":authority": self.host, ":path": path}
        return list(pseudo.items())

    def begin(self, method, path, headers=(), ends=True):
        stream = self.h2.get_next_available_stream_id()
        self.answers[stream] = Answer()
        self.h2.send_headers(stream, [*self.head(method, path), *headers], end_stream=ends)
        return stream

    def upload(self, stream, body, ends=True):
        while body:
            size = min(self.h2.local_flow_control_window(stream), 16384, len(body))
            if size == 0:
                self.read()
                continue
            self.h2.send_data(stream, body[:size])
            self.flush()
            body = body[size:]
        if ends:
            self.h2.end_stream(stream)

    def read(self):
        """GOAWAY is kept from the library, which would take nothing after it."""
        assert not self.closed
        self.flush()
        got = self.socket.recv(65536)
        self.closed = not got
        self.unread += got
        while len(self.unread) >= 9 + (size := int.from_bytes(self.unread[:3], "big")):
            frame, self.unread = self.unread[: 9 + size], self.unread[9 + size :]
            if frame[3] == 7:
                self.goaways.append(struct.unpack("!II", frame[9:17]))
            else:
                self.note(self.h2.receive_data(frame))

    def note(self, events):
        for event in events:
            answer = self.answers.get(getattr(event, "stream_id", 0))
            if isinstance(event, h2.events.ResponseReceived):
                answer.headers = dict(event.headers)
            elif isinstance(event, h2.events.InformationalResponseReceived):
                answer.headers = dict(event.headers)
            elif isinstance(event, h2.events.DataReceived):
                answer.body += event.data
                if event.stream_id not in self.unacknowledged:
                    self.h2.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
            elif isinstance(event, h2.events.StreamEnded):
                answer.ended = True
            elif isinstance(event, h2.events.StreamReset):
                answer.reset = event.error_code

    def answer(self, stream):
        answer = self.answers[stream]
        while not answer.ended and answer.reset is None:
            self.read()
        return answer

    def ask(self, method, path, headers=(), body=None):
        stream = self.begin(method, path, headers, ends=body is None)
        if body is not None:
            self.upload(stream, body)
        return self.answer(stream)

    def sync(self):
        """Returns when the node has read all that was sent, and its frames so far have come."""
        assert self.ask("HEAD", "/livez").status == 200

    def last_error(self):
        """Reads past the library to the end; returns the error code of the last GOAWAY."""
        self.note = lambda events: None
        self.h2.receive_data = lambda frame: []
        self.flush = lambda: None
        while not self.closed:
            self.read()
        return self.goaways[-1][1]


def frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3, "big") + struct.pack("!BBI", kind, flags, stream) + payload


@contextlib.contextmanager
def loop_standing_still(node):
    """Stops the main thread alone: the HTTP threads take requests, and nothing answers them."""
    pid, libc = node.process.pid, ctypes.CDLL(None, use_errno=True)
    seize, interrupt, detach = 0x4206, 0x4207, 17

    def trace(request):
        assert libc.ptrace(request, pid, None, None) == 0, os.strerror(ctypes.get_errno())

    # Asleep, it holds no lock.
    stat = Path(f"/proc/{pid}/task/{pid}/stat")
    wait_until(lambda: stat.read_text().rpartition(") ")[2][0] == "S", "the loop sleeps")
    trace(seize)
    trace(interrupt)
    os.waitid(os.P_PID, pid, os.WSTOPPED)
    try:
        yield
    finally:
        trace(detach)


def message(payload):
    return json.dumps({"topic": "t", "attributes": {}, "payload": payload}).encode()


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("authority"))


@pytest.fixture
def start(new_node, authority):
    def started(*more):
        certificate, key = authority.issue("127.0.0.1")
        node = new_node(
            f"--tls-cert={certificate}",
            f"--tls-key={key}",
            f"--max-body-bytes={BODY_MAX}",
            f"--max-message-bytes={BODY_MAX}",
            "--http-threads=3",
            *more,
            tls=client_context(authority),
        )
        node.topic("t")
        return node

    return started


def metric(node, start):
    lines = node.get("/metrics").body.decode().splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith(start))


def negotiate(node, authority, protocols):
    context = client_context(authority)
    context.set_alpn_protocols(protocols)
    with socket.create_connection(("127.0.0.1", node.port), timeout=60) as plain:
        with context.wrap_socket(plain, server_hostname="127.0.0.1") as connection:
            return connection.selected_alpn_protocol()


def follows(client):
    """Returns a new stream of events, or None if it is refused."""
    stream = client.begin("GET", "/api/events")
    while not client.answers[stream].body:
        client.read()
    return stream if client.answers[stream].status == 200 else None


def test_answers_are_those_of_http_1(start, authority):
    node = start()
    client = Client(node, authority)
    streams = []
    for number in range(100):
        streams.append(client.begin("POST", "/api/messages", JSON, ends=False))
        client.upload(streams[-1], message(number))
    for number, stream in enumerate(streams):
        answer = client.answer(stream)
        assert answer.status == 201
        assert node.message(answer.json()["id"])["payload"] == number
    waiting = client.begin("POST", "/api/messages", [("expect", "100-continue")], ends=False)
    while not client.answers[waiting].headers:
        client.read()
    assert client.answers[waiting].status == 100
    client.upload(waiting, message(1))
    assert client.answer(waiting).status == 201
    large = client.ask("POST", "/api/messages", JSON, message("x" * 290_000)).json()
    for path in (f"/api/messages/{large['id']}", "/app.js", "/api/publishers?limit=1"):
        assert client.ask("GET", path).body == node.get(path).body
    head = client.ask("HEAD", "/app.js")
    assert (head.body, int(head.headers["content-length"])) == (b"", len(node.get("/app.js").body))
    assert client.ask("GET", "/app.js", [("if-none-match", head.headers["etag"])]).status == 304
    assert client.ask("GET", "/nothing").json()["code"] == "not_found"
    foreign = [*JSON, ("origin", "https://elsewhere.example")]
    assert client.ask("POST", "/api/messages", foreign, message(1)).status == 403
    own = [*JSON, ("origin", f"https://{client.host}")]
    assert client.ask("POST", "/api/messages", own, message(1)).status == 201
    assert len(client.ask("GET", "/api/backup").body) > 290_000

    # A stream of events holds up nothing, and its reset gives its place back.
    others = [Client(node, authority) for _ in range(2)]
    for other in others:
        assert all(follows(other) for _ in range(100))
    while stream := follows(client):
        last = stream
    assert client.ask("GET", "/livez").status == 200
    client.h2.reset_stream(last, h2.errors.ErrorCodes.CANCEL)
    wait_until(lambda: follows(client), "its place is free")

    done = subprocess.run(
        ["curl", "-s", "--cacert", authority.file, "-w", "%{http_version}", node.url + "/livez"],
        capture_output=True,
        check=True,
    )
    assert done.stdout.endswith(b"2")


def test_refusals_have_their_reason(start, authority):
    node = start()
    client = Client(node, authority)
    fitting = message(1).ljust(BODY_MAX)
    for body in (fitting + b" ", 5 * fitting):
        for headers in (JSON, [*JSON, ("content-length", str(len(body)))]):
            answer = client.ask("POST", "/api/messages", headers, body)
            assert (answer.status, answer.json()["code"]) == (413, "too_large")
    assert client.ask("POST", "/api/messages", JSON, fitting).status == 201
    many = [(f"x-{number}", "y") for number in range(101)]
    assert "more than 100" in client.ask("GET", "/livez", many).json()["detail"]
    assert "not allowed" in client.ask("GET", "/livez", [("x", "a\x01b")]).json()["detail"]
    cookies = [("cookie", f"c{number}=1") for number in range(150)]
    assert client.ask("GET", "/livez", cookies).status == 200


def test_a_large_body_is_refused_before_it_is_sent(start, authority):
    """A client may stop, or send the rest before it reads."""
    client = Client(start(), authority)
    for more in ([("expect", "100-continue")], []):
        headers = [*JSON, ("content-length", str(4 * MIB)), *more]
        stream = client.begin("POST", "/api/messages", headers, ends=False)
        assert client.answer(stream).status == 413
        client.upload(stream, b" " * 4 * MIB)
        client.sync()
        assert client.answers[stream].reset is None


def test_a_bad_field_spoils_only_its_request(start, authority):
    client = Client(start(), authority)
    for fields, cause in [
        ([("connection", "close")], "not allowed in HTTP/2"),
        ([("content-length", "0x1")], "not a number"),
        ([("content-length", "0"), ("content-length", "0")], "more than once"),
        ([("", "y")], "name has a character"),
        ([("x-own", "a\nb")], "not allowed"),
    ]:
        assert cause in client.ask("GET", "/livez", fields).json()["detail"]
    # The name of the last one is in the table, and was sound.
    assert client.ask("GET", "/livez", [("x-own", "b")]).status == 200


def test_method_and_path_fit_a_request_line(start, authority):
    client = Client(start(), authority)
    for method in ("", "GET /", "G\tT", "GÉT"):
        assert ":method" in client.ask(method, "/livez").json()["detail"]
    for path in ("", "/a b", "/livez?verbose=a b", "/livez?verbose=a\tb"):
        assert ":path" in client.ask("GET", path).json()["detail"]
    assert client.ask("POST", "/api/messages?a b", JSON, message(1)).json()["code"] == "bad_request"
    assert client.ask("M-SEARCH", "/livez").status == 405
    assert client.ask("GET", "/livez?verbose=é%20[|]").status == 200


def test_the_path_counts_as_part_of_the_header(start, authority):
    """The table repeats the field, so the block is within the limit until it is decoded."""
    client = Client(start(), authority)
    encode = client.h2.encoder.encode
    client.h2.encoder.encode = lambda fields: encode(fields, huffman=False)  # It takes minutes.
    fields = [("x-long", "a" * 3000)] * 90
    assert client.ask("GET", "/" + "a" * 100_000, fields).status == 404
    assert "408 KiB" in client.ask("GET", "/" + "a" * 200_000, fields).json()["detail"]
    client.sync()


def test_host_stands_for_a_missing_authority(start, authority):
    client = Client(start(), authority)
    client.head = lambda method, path: [(":method", method), (":scheme", "https"), (":path", path)]
    assert client.ask("GET", "/api/topics", [("host", client.host)]).status == 200
    assert client.ask("GET", "/api/topics").status == 400


def test_trailers_are_no_headers(start, authority):
    client = Client(start(), authority)
    stream = client.begin("POST", "/api/messages", JSON, ends=False)
    client.upload(stream, message(1), ends=False)
    trailers = [("x-request-id", "late"), ("x-long", "é" * 10_000)]
    client.h2.send_headers(stream, trailers, end_stream=True)
    answer = client.answer(stream)
    assert answer.status == 201 and answer.headers["x-request-id"] != "late"
    # Those of a stream that the node has reset still fill the table.
    stream = client.begin("POST", "/api/messages", [("content-length", "1")], ends=False)
    client.h2.send_data(stream, b"more")
    client.h2.send_headers(stream, [("x-request-id", "kept")], end_stream=True)
    assert client.answer(stream).reset == h2.errors.ErrorCodes.PROTOCOL_ERROR
    assert client.ask("GET", "/livez", [("x-request-id", "kept")]).headers["x-request-id"] == "kept"


@pytest.mark.parametrize("size", [0, 100])
def test_a_small_header_table_is_obeyed(start, authority, size):
    client = Client(start(), authority, header_table_size=size)
    for number in range(3):
        headers = [*JSON, ("expect", "100-continue")]
        assert client.ask("POST", "/api/messages", headers, message(number)).status == 201


def test_a_window_may_grow_after_the_end_of_its_answer(start, authority):
    """The socket is full, so some answers have ended but are unwritten when their updates come."""
    node = start()
    size = len(node.get("/app.css").body)
    client = Client(node, authority, initial_window_size=size)
    client.h2.increment_flow_control_window(2**30)
    client.sync()
    answered = metric(node, PAGES)
    streams = [client.begin("GET", "/app.css") for _ in range(12 * MIB // size)]
    client.flush()
    wait_until(lambda: metric(node, PAGES) == answered + len(streams), "all are answered")
    time.sleep(0.5)
    client.socket.sendall(b"".join(frame(WINDOW_UPDATE, 0, one, b"\0\0\0\1") for one in streams))
    client.unacknowledged = set(streams)
    assert all(len(client.answer(stream).body) == size for stream in streams)


def test_unused_features_are_ignored(start, authority):
    node = start()
    client = Client(node, authority)
    client.socket.sendall(frame(0x10, 0, 0, b"u=1") + frame(0xEE, 0, 1))
    for stream in range(1001, 2001, 2):
        client.socket.sendall(frame(PRIORITY, 0, stream, struct.pack("!IB", stream - 2, 1)))
    assert client.ask("GET", "/livez", [("cache-digest", "AeLA; reset")]).status == 200
    assert client.ask("GET", "/a/%2e%2e%2f../%2e%2e").status == 404
    assert all(line.startswith("20") for line in node.log().splitlines())


def test_a_thousand_streams_at_once(start, authority):
    node = start()
    client = Client(node, authority)
    streams = [client.begin("POST", "/api/messages", JSON, ends=False) for _ in range(1000)]
    client.sync()
    for stream in streams:
        client.upload(stream, message(stream))
    assert len({client.answer(stream).json()["id"] for stream in streams}) == 1000


@pytest.mark.parametrize(
    "fields", [[("x", "y" * 3000)] * 90, [("host", "y" * 270_000)]], ids=["repeated", "dropped"]
)
def test_large_headers_of_many_streams_are_refused(start, authority, fields):
    client = Client(start(), authority)
    encode = client.h2.encoder.encode
    client.h2.encoder.encode = lambda fields: encode(fields, huffman=False)
    streams = [client.begin("POST", "/api/messages", fields, ends=False) for _ in range(40)]
    assert client.answer(streams[-1]).reset == h2.errors.ErrorCodes.REFUSED_STREAM
    client.h2.reset_stream(streams[0])
    client.sync()


def send_in_turns(client, streams, size, ends=True):
    """Sends blanks on all streams at once, as far as their windows allow. Returns the most bytes
    that were unanswered at a time."""
    left, most = dict.fromkeys(streams, size), 0

    def room(stream):
        window = left[stream] and client.h2.local_flow_control_window(stream)
        return min(left[stream], window, 16384)

    while any(left.values()):
        if not any(map(room, streams)):
            client.sync()
            if not ends and not any(map(room, streams)):
                break
        for stream in streams:
            enough = left[stream] - MIB
            while left[stream] > enough and (part := room(stream)):
                left[stream] -= part
                client.h2.send_data(stream, b" " * part, end_stream=ends and not left[stream])
                client.flush()
        most = max(most, sum(size - left[one] for one in streams if not client.answers[one].ended))
    return most


@pytest.mark.parametrize("announced", [True, False])
def test_large_uploads_take_turns(start, authority, announced):
    size = 4 * MIB
    client = Client(start(f"--max-body-bytes={size}"), authority)
    length = [("content-length", str(size))] if announced else []
    streams = [client.begin("POST", "/api/topics", JSON + length, ends=False) for _ in range(8)]
    assert send_in_turns(client, streams, size) < 16 * MIB + size + 8 * 65536
    assert {client.answer(stream).status for stream in streams} == {400}  # Blanks are no JSON.


def test_a_window_is_binding(start, authority):
    client = Client(start("--max-body-bytes=16MiB"), authority)
    length = [("content-length", str(16 * MIB))]
    streams = [client.begin("POST", "/api/topics", length, ends=False) for _ in range(3)]
    for stream in streams:
        client.upload(stream, b" " * 65535, ends=False)
    client.sync()
    client.socket.sendall(frame(DATA, 0, streams[-1], b" "))
    assert client.answer(streams[-1]).reset == h2.errors.ErrorCodes.FLOW_CONTROL_ERROR


@slow
def test_stalled_uploads_are_refused_and_hold_up_no_other(start, authority):
    node = start("--max-body-bytes=16MiB")
    quiet, busy = Client(node, authority), Client(node, authority)

    def begin(client, length, sent):
        headers = [*JSON, ("content-length", str(length))]
        stream = client.begin("POST", "/api/messages", headers, ends=False)
        client.upload(stream, sent, ends=False)
        return stream

    # It has used up its window, but needs none to end.
    unended = begin(quiet, 65535, b" " * 65535)
    stalled = [begin(busy, 16 * MIB, b" ") for _ in range(2)]
    body = message("x" * 200_000)
    waiting = begin(busy, len(body), body[:65535])

    def has_window():
        busy.sync()
        return busy.h2.local_flow_control_window(waiting)

    wait_until(has_window, "the stalled ones are given up, though other requests go on")
    busy.upload(waiting, body[65535:])
    assert busy.answer(waiting).status == 201
    assert [busy.answer(stream).status for stream in stalled] == [408, 408]
    assert quiet.answer(unended).status == 408


@release_only
def test_the_requests_of_unread_answers_count_as_their_memory(start, authority):
    node = start()
    clients = [Client(node, authority, initial_window_size=1) for _ in range(80)]
    encoder = hpack.Encoder()
    fields = [*clients[0].head("GET", "/livez"), *[("x", "y" * 3300)] * 90]
    frames = b"".join(
        frame(HEADERS, END_STREAM | END_HEADERS, stream, encoder.encode(fields))
        for stream in range(1, 51, 2)
    )
    for client in clients:
        client.socket.sendall(frames)
    wait_until(lambda: "Too many large answers are unread" in node.log(), "they are broken off")


@slow
@release_only
def test_unfinished_header_blocks_of_no_request_count_as_memory(start, authority):
    """Together they are more than 512 MiB."""
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    node = start("--idle-timeout-seconds=600")
    context = client_context(authority)
    context.set_alpn_protocols(["h2"])
    block = hpack.Encoder().encode([(":method", "GET"), (":scheme", "https"), (":path", "/livez")])
    # Stream 1 is closed by the use of stream 3.
    frames = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0)
    frames += frame(HEADERS, END_STREAM | END_HEADERS, 3, block) + frame(HEADERS, END_STREAM, 1)
    frames += frame(CONTINUATION, 0, 1, bytes(16384)) * 17
    with contextlib.ExitStack() as stack:
        for _ in range(1100):
            plain = socket.create_connection(("127.0.0.1", node.port), timeout=60)
            sealed = stack.enter_context(context.wrap_socket(plain, server_hostname="127.0.0.1"))
            with contextlib.suppress(OSError):
                sealed.sendall(frames)
        wait_until(lambda: metric(node, "postoffice_http_connections ") < 1100, "some are closed")


@release_only
def test_a_connection_without_a_token_takes_bounded_memory(start, authority):
    """The figure of docs/limits.md."""
    node = start("--max-body-bytes=16MiB")

    def peak():
        status = Path(f"/proc/{node.process.pid}/status").read_text()
        return int(re.search(r"VmHWM:\s+(\d+)", status)[1]) * 1024

    before = peak()
    client = Client(node, authority)
    digest = base64.urlsafe_b64encode(b"\xf8\x3f" + b"\xff" * 600).decode()
    fields = [("cache-digest", digest), *[("x", "")] * 150]
    streams = [client.begin("POST", "/livez", [fields[0]] * 900, ends=False) for _ in range(4)]
    streams += [client.begin("POST", "/livez", fields[1:], ends=False) for _ in range(1000)]
    client.sync()
    assert send_in_turns(client, streams, 16 * MIB, ends=False) > 64 * MIB
    assert peak() - before < 200 * MIB


def test_an_unread_answer_ends_only_its_stream(start, authority):
    node = start()
    client = Client(node, authority, initial_window_size=500)
    unread = client.begin("GET", "/metrics", [("accept-encoding", "gzip")])
    client.unacknowledged.add(unread)
    while client.answers[unread].reset is None:
        assert client.ask("POST", "/api/messages", JSON, message(1)).status == 201
        time.sleep(0.2)
    client.sync()
    node.wait_log("aborting an answer")


@pytest.mark.parametrize(
    "reset",
    [
        lambda stream: frame(RST_STREAM, 0, stream, struct.pack("!I", 8)),
        lambda stream: frame(WINDOW_UPDATE, 0, stream, struct.pack("!I", 0)),
    ],
    ids=["by the client (CVE-2023-44487)", "by the server (CVE-2025-8671)"],
)
def test_requests_that_are_reset_count(start, authority, reset):
    node = start()
    series = 'postoffice_http_requests_total{method="GET",route="/api/topics",'

    def begun_and_reset(client, count):
        client.sync()
        client.flush()
        encoder, head = hpack.Encoder(), client.head("GET", "/api/topics")
        return b"".join(
            frame(HEADERS, END_STREAM | END_HEADERS, stream, encoder.encode(head)) + reset(stream)
            for stream in range(3, 3 + 2 * count, 2)
        )

    modest = Client(node, authority)
    frames = begun_and_reset(modest, UNANSWERED_MAX)
    with loop_standing_still(node):
        modest.socket.sendall(frames)
    wait_until(lambda: metric(node, series) == UNANSWERED_MAX, "all have ended")
    assert metric(node, "postoffice_http_connections ") >= 2
    client = Client(node, authority)
    frames = begun_and_reset(client, UNANSWERED_MAX + 100)
    with loop_standing_still(node):
        client.socket.sendall(frames)
        assert client.last_error() == CALM
    wait_until(lambda: metric(node, series) > 2 * UNANSWERED_MAX, "all have ended")
    assert metric(node, series) == 2 * UNANSWERED_MAX + 1


def test_odd_frames_leave_the_node_alone(start, authority):
    node = start()
    client = Client(node, authority)
    block = hpack.Encoder().encode([*client.head("POST", "/api/messages"), ("x", "y" * 1000)])
    # Each byte names the last field again.
    client.socket.sendall(frame(HEADERS, END_HEADERS, 1, block + b"\xbe" * 10_000))
    assert client.last_error() == CALM

    chance = random.Random(1)
    for _ in range(100):
        client = Client(node, authority)
        frames, stream = [], -1
        for _ in range(30):
            method, path = chance.choice(
                [("GET", "/api/events"), ("GET", "/app.js"), ("POST", "/api/messages")]
            )
            some = chance.randrange(1, stream + 4, 2)
            if chance.random() < 0.4:
                stream += 2
                block = hpack.Encoder().encode(client.head(method, path))
                frames.append(frame(HEADERS, chance.choice([4, 5, 5]), stream, block))
            elif some <= stream:
                kind, size = chance.choice([(DATA, 9), (2, 5), (RST_STREAM, 4), (8, 4), (11, 1)])
                frames.append(frame(kind, chance.randrange(2), some, chance.randbytes(size)))
        try:
            for one in frames:
                client.socket.sendall(one)
            client.socket.recv(chance.choice([1, 10_000]))
        except OSError:
            pass
        client.socket.close()
    wait_until(lambda: metric(node, "postoffice_http_connections ") <= 2, "all are let go")


def test_idle_clients_are_told_to_go(start, authority):
    client = Client(start("--idle-timeout-seconds=1"), authority)
    assert client.ask("GET", "/livez").status == 200
    assert client.last_error() == 0
    assert client.goaways == [(1, 0)]


def test_a_stop_lets_an_upload_end(start, authority):
    node = start("--shutdown-delay-seconds=0")
    client = Client(node, authority)
    body = message("x" * 1000)
    upload = client.begin("POST", "/api/messages", JSON, ends=False)
    client.upload(upload, body[:500], ends=False)
    events = client.begin("GET", "/api/events")
    while not client.answers[events].body:
        client.read()
    node.process.send_signal(signal.SIGTERM)
    assert client.answer(events).ended
    client.upload(upload, body[500:])
    assert client.answer(upload).status in (201, 503)
    assert client.last_error() == 0
    assert node.process.wait(60) == 0


def test_a_stop_passes_on_no_request_before_goaway_is_seen(start, authority):
    """Java 17 fails all that it has open at GOAWAY. Other clients go on."""
    node = start("--shutdown-delay-seconds=60")
    java, other = Client(node, authority), Client(node, authority)
    # A connection without an open stream would soon be closed.
    late, last = (one.begin("POST", "/api/messages", JSON, ends=False) for one in (java, other))
    java.sync()
    other.sync()
    node.process.send_signal(signal.SIGTERM)
    wait_until(lambda: node.get("/readyz").status == 503, "it is stopping")
    assert java.ask("POST", "/api/messages", JSON, message(1)).status == 201
    java.upload(late, message(2))
    while not java.goaways:
        java.read()
    java.socket.close()
    assert java.goaways == [(2**31 - 1, 0)] and not java.answers[late].headers
    assert other.ask("POST", "/api/messages", JSON, message(3)).status == 201
    other.upload(last, message(4))
    assert other.answer(last).status == 201
    assert other.last_error() == 0
    assert node.get("/api/topics/t").json()["data"]["messages"] == 3
    assert negotiate(node, authority, ["h2", "http/1.1"]) == "http/1.1"
    assert negotiate(node, authority, ["h2"]) == "h2"
    node.kill()


def test_what_comes_after_the_end_of_tls_is_not_kept(start, authority):
    node = start()
    plain = socket.create_connection(("127.0.0.1", node.port), timeout=60)
    second = plain.dup()
    sealed = client_context(authority).wrap_socket(plain, server_hostname="127.0.0.1")
    sealed.sendall(b"HEAD /livez HTTP/1.1\r\nhost: a\r\n\r\n")
    assert sealed.recv(1000)
    sealed.setblocking(False)
    with contextlib.suppress(ssl.SSLWantReadError):
        sealed.unwrap()
    second.settimeout(30)
    while second.recv(1000):  # The node ends TLS, too.
        pass


@pytest.mark.parametrize("flags, chosen", [([], "h2"), (["--no-http2"], "http/1.1")])
def test_it_can_be_switched_off(start, authority, flags, chosen):
    assert negotiate(start(*flags), authority, ["http/1.1", "h2"]) == chosen
