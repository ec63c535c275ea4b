"""A reader who follows a guide from top to bottom sees the output that it shows."""

import time

import pytest

from manual import blocks, replace
from marks import release_only
from node import wait_until
from reader import Reader
from receiver import ok
from sandbox import why_not

pytestmark = [release_only, pytest.mark.skipif(why_not() is not None, reason=str(why_not()))]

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
    for heading in ("Circuit breaker", "Planned downtime"):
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
    for heading in ("Credentials", "Client certificates (mTLS)"):
        reader.follow(heading)
    for heading in ("OAuth 2.0", "Self-signed certificates"):
        machine.run(blocks("docs/targets.md", under=heading)[0])
    reader.follow("Self-signed certificates")
    reader.listen("--delay 10s")
    reader.follow("Timeouts and slow networks")
    reader.type("postoffice publisher change erp --ordering strict")  # One handshake at a time.
    reader.follow("TLS handshakes")


def test_customers(machine, read):
    reader = read("docs/customers.md")
    (machine.home / "types").write_text("order.paid      An order was paid.\nuser.deleted\n")
    reader.serve("postoffice serve --event-types-file types")
    _, add_customer, publish = blocks("docs/start-customers.md")
    reader.type_all(add_customer)
    reader.follow("Set up")
    reader.type_all(publish)
    reader.follow_to_the_end()
    reader.listen()
    reader.type("postoffice publisher change 1 --target http://127.0.0.1:8000/ --of-customer no")
    reader.type("postoffice publisher resume 1")
    payload = '{"type": "order.paid", "order": 42}'
    wait_until(lambda: payload in reader.received(), "it arrives with its type")

    # A customer without an endpoint is sent twice its quota, and no message is refused.
    create = add_customer.splitlines()[1]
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
    reader.type_all(*blocks("docs/start-webhooks.md", under="From GitHub")[1:])
    reader.sign_in()
    reader.follow_to_the_end()


def test_sites(machine, read):
    reader = read("docs/sites.md")
    terminals, at_centre, at_site, _ = blocks("docs/start-sites.md")
    start_centre, start_site, _ = terminals.splitlines()
    centre = reader.serve(start_centre)
    reader.serve(start_site, 4100)
    reader.listen()
    reader.type_all(at_centre, at_site)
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
    reader.follow("Secrets")
    machine.end(node)
    (with_key,) = blocks("docs/security.md", under="Encrypt stored secrets")
    reader.serve(f"export POSTOFFICE_API_TOKENS_FILE=tokens\n{with_key}")
    reader.follow_to_the_end()
