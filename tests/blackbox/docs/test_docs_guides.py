"""A reader who follows a guide from top to bottom sees the output that it shows."""

import re
import time

import pytest

from manual import blocks, commands, exchanges, on_terminal, replace, wait_ready
from marks import release_only
from node import wait_until
from receiver import ok
from sandbox import why_not

pytestmark = [release_only, pytest.mark.skipif(why_not() is not None, reason=str(why_not()))]

# These commands only look, so they are repeated until the node has done its work.
LOOKS = r"postoffice (search|explain|audit|status|\w+ (list|show|request|refusals))|curl .*/metrics"
DIFFERS_FROM_RUN_TO_RUN = {
    "TIME": r"\d{4}-\d\d-\d\d[T\s]\d\d:\d\d:\d\d(\.\d+Z)?|\d\d:\d\d:\d\d|\b\d{10}\b",
    "ID": r"\b(msg_|po_|whsec_)[\w+/=-]{20,}|\b[0-9a-f]{12,}\b",
    "DURATION": r"\b\d+( ms|s)\b",
}

# It closes the connection after each response.
HTTPS_RECEIVER = """import http.server as h, ssl
class R(h.BaseHTTPRequestHandler):
    def do_POST(r):
        r.rfile.read(int(r.headers["content-length"]))
        r.send_response(200)
        r.send_header("content-length", "0")
        r.end_headers()
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("erp.pem", "erp.key")
server = h.HTTPServer(("127.0.0.1", 443), R)
server.socket = tls.wrap_socket(server.socket, server_side=True)
print("listening", flush=True)
server.serve_forever()
"""


def steady(text):
    """The words of a text, without colours and what differs from run to run."""
    text = re.sub(r"\x1b\[[\d;]*m", "", text)
    for name, pattern in DIFFERS_FROM_RUN_TO_RUN.items():
        text = re.sub(pattern, name, text)
    return " ".join(text.split())


def expect_eventually(read, shown, fits=str.__eq__):
    try:
        wait_until(lambda: fits(steady(read()), steady(shown)), "the output is as shown")
    except AssertionError:
        assert steady(read()) == steady(shown)
        raise


class Reader:
    """Types the examples of a page into a terminal, which keeps its variables."""

    def __init__(self, machine, page):
        self.machine, self.page = machine, page
        self.unread = blocks(page, "console")
        self.receiver = self.received = self.printed = None
        machine.run("touch .variables")

    def type(self, command, answer=""):
        """Returns what the command prints, which includes its errors."""
        script = f". ./.variables; set -a\n{command}\nexport -p >.variables"
        return on_terminal(self.machine, script, answer)

    def follow(self, heading, count=None):
        """Runs the next examples under this heading, or all that are left there."""
        left = [each for each in blocks(self.page, "console", heading) if each in self.unread]
        assert left, heading
        for block in left[:count]:
            self.run(block)

    def follow_to_the_end(self):
        while self.unread:
            self.run(self.unread[0])

    def run(self, block):
        self.unread.remove(block)
        for command, shown in exchanges(block):
            if re.match(LOOKS, command):
                expect_eventually(lambda again=command: self.type(again), shown)
            elif "[y/N] y\n" in shown:  # The terminal echoes the answer before the question.
                told = self.type(command, "y").replace("y\n", "", 1)
                assert steady(told) == steady(shown.replace("[y/N] y", "[y/N]"))
            else:
                self.printed = self.type(command)
                assert steady(self.printed) == steady(shown)

    def serve(self, command="postoffice serve", port=4000):
        node, _ = self.machine.start(command)
        wait_ready(self.machine, port)
        return node

    def listen(self, flags=""):
        self.stop_listening()
        self.receiver, self.received = self.machine.start(f"postoffice listen {flags}")
        wait_until(lambda: "listening" in self.received(), "the receiver is up")

    def stop_listening(self):
        if self.receiver is not None:
            self.machine.end(self.receiver)
            self.receiver = None

    def sign_in(self, flags=""):
        create = f"postoffice token create --name admin --role admin --quiet {flags}"
        self.type(f"POSTOFFICE_TOKEN=$({create})")

    def expect_received(self, heading):
        (shown,) = blocks(self.page, "text", heading)
        expect_eventually(self.received, shown, str.endswith)


@pytest.fixture
def read(machine):
    """Opens a page. The test fails if it leaves out one of the page's examples."""
    readers = []

    def open_page(page):
        readers.append(Reader(machine, page))
        return readers[-1]

    yield open_page
    assert sum(len(reader.unread) for reader in readers) == 0


def test_delivery(read):
    reader = read("docs/delivery.md")
    reader.serve()
    reader.type("postoffice topic create orders")
    reader.type("postoffice publisher create -t orders --target http://127.0.0.1:8000/")
    reader.listen("--status 500")
    reader.follow("Retries", 1)
    reader.listen()
    reader.follow("Retries")
    reader.listen("--status 422")
    reader.follow("When Postoffice gives up")
    reader.follow("Endpoints that may be abandoned")
    reader.stop_listening()
    for heading in ("Circuit breaker", "Planned downtime", "Rate limits", "Concurrency"):
        reader.follow(heading)
    reader.listen("8001 --status 502")
    reader.follow("At most once")


def test_targets(machine, read):
    for name, host in (("shop", "shop.example"), ("erp", "erp.example.com")):
        machine.run(
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
            f"-subj /CN={host} -keyout {name}.key -out {name}.pem"
        )
    (machine.home / "shop.secret").write_text("a secret\n")
    (machine.home / "erp.py").write_text(HTTPS_RECEIVER)
    _, told = machine.start("python3 erp.py")
    wait_until(told, "the receiver is up")
    reader = read("docs/targets.md")
    reader.serve()
    machine.run("postoffice topic create orders")
    for heading in ("Credentials", "Client certificates (mTLS)", "OAuth 2.0"):
        reader.follow(heading)
    machine.run(blocks("docs/targets.md", under="Self-signed certificates")[0])
    reader.follow("Self-signed certificates")
    reader.listen("--delay 10s")
    reader.follow("Timeouts and slow networks")
    reader.type("postoffice publisher change erp --ordering strict")  # One handshake at a time.
    reader.follow("TLS handshakes")


def test_customers(machine, read):
    reader = read("docs/customers.md")
    reader.sign_in("--file tokens")
    (machine.home / "types").write_text("order.paid      An order was paid.\nuser.deleted\n")
    reader.serve(
        "postoffice serve --api-tokens-file tokens --event-types-file types "
        "--target-policy strict --target-allow 127.0.0.0/8"
    )
    reader.follow_to_the_end()
    reader.listen()
    reader.type("postoffice publisher change 1 --target http://127.0.0.1:8000/ --of-customer no")
    reader.type("postoffice publisher resume 1")
    payload = '{"type": "order.paid", "order": 42}'
    wait_until(lambda: payload in reader.received(), "it arrives with its type")

    # A customer without an endpoint is sent twice its quota, and no message is refused.
    create = commands("docs/customers.md")[0].splitlines()[0]
    reader.type(replace(create, acme="idle", **{"100MiB": "10KiB"}))
    sent = reader.type(f"""postoffice send -t idle '"{"x" * 2048}"'\n""" * 10)
    assert sent.split() == [str(number) for number in range(2, 12)]


def test_the_customers_guide_accepts_only_genuine_requests(node, new_receiver, monkeypatch):
    defined = {}
    exec(blocks("docs/customer-guide.md", "python")[0], defined)
    is_genuine = defined["is_genuine"]
    receiver = new_receiver(ok)
    node.topic()
    node.publisher(receiver.url)
    secrets = [node.post("/api/publishers/1/rotate-secret", {}).json() for _ in range(2)]
    old, new = (each["data"]["secret"] for each in secrets)
    node.post("/api/messages", {"topic": "orders", "payload": "ä"})
    (got,) = wait_until(lambda: receiver.requests, "it arrives")
    assert is_genuine(old, got.headers, got.body) and is_genuine(new, got.headers, got.body)
    assert not is_genuine("whsec_b3RoZXI=", got.headers, got.body)
    assert not is_genuine(new, got.headers, b"forged") and not is_genuine(new, {}, got.body)
    monkeypatch.setattr(time, "time", lambda: int(got.headers["webhook-timestamp"]) + 301)
    assert not is_genuine(new, got.headers, got.body)


def test_inbox(read):
    reader = read("docs/inbox.md")
    reader.serve()
    reader.listen()
    reader.follow("Incoming webhooks")
    reader.expect_received("Incoming webhooks")
    reader.sign_in()
    reader.follow_to_the_end()


def test_sites(machine, read):
    reader = read("docs/sites.md")
    start_centre, start_site, _ = blocks("docs/sites.md")[0].splitlines()
    centre = reader.serve(start_centre)
    reader.serve(start_site, 4100)
    reader.listen()
    reader.follow("Set it up")
    reader.expect_received("Set it up")
    reader.follow("Find a site's message")
    machine.end(centre)
    reader.follow("When something fails")
    reader.serve(start_centre)
    wait_until(lambda: '{"receipt": 2}' in reader.received(), "the waiting message arrives")
    reader.follow_to_the_end()


def test_security(machine, read):
    reader = read("docs/security.md")
    reader.follow("Tokens", 1)
    reader.type(f"POSTOFFICE_TOKEN={reader.printed.split()[-1]}")
    (serve,) = blocks("docs/security.md", under="Tokens")
    node = reader.serve(serve)
    for heading in ("Tokens", "File tokens", "Cluster tokens", "Rotate a token", "Roles"):
        reader.follow(heading)
    reader.follow("Topic-scoped tokens")
    reader.follow("Secrets")
    machine.end(node)
    (with_key,) = blocks("docs/security.md", under="Encrypt stored secrets")
    reader.serve(f"export POSTOFFICE_API_TOKENS_FILE=tokens\n{with_key}")
    reader.follow_to_the_end()
