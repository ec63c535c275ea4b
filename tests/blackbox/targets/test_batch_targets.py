"""Batches over TLS, HTTP/2 and OAuth, and the memory that large messages take."""

import pytest

from google import PubSub
from marks import release_only
from node import wait_until
from receiver import Receiver, Reply, hang
from steps.batches import all_items, deliver_backlog, items_of
from steps.targets import CLIENT, SECRET, TokenServer, level_reached
from steps.upgrade import wait_level
from test_http2_targets import Http2Receiver, cuts_long_requests

pytestmark = [pytest.mark.libraries, pytest.mark.sanitize]

MIB = 1 << 20


class TlsReceiver(Receiver):
    def __init__(self, context, behaviour):
        super().__init__(behaviour)
        self._context = context
        self.url = f"https://localhost:{self.port}/hook"

    def up(self):
        super().up()
        accept = self._server.get_request

        def accept_tls():
            connection, address = accept()
            wrap = self._context.wrap_socket
            return wrap(connection, server_side=True, do_handshake_on_connect=False), address

        self._server.get_request = accept_tls
        return self


@pytest.mark.parametrize("client", ["own", "libcurl"])
def test_large_batches_are_halved_over_tls(trusting, name, authority, request, client):
    payloads = [[number, "x" * 4000] for number in range(200)]
    receiver = TlsReceiver(
        authority.server("localhost"), lambda got: Reply(413 if len(got.body) > 300_000 else 200)
    ).up()
    request.addfinalizer(receiver.down)
    options = {"ca_certificate": authority.file.read_text()} if client == "libcurl" else {}
    publisher = deliver_backlog(
        trusting, receiver.url, payloads, name, ordering="strict", max_attempts=1, **options
    )
    trusting.wait_backlog(publisher)
    taken = [each for each in receiver.arrived() if len(each.body) <= 300_000]
    assert all_items(taken) == payloads and len(taken) < len(receiver.arrived()) < 20


@pytest.mark.parametrize("refuses_by", ["alert", "answer"])
def test_a_batch_reaches_a_target_that_speaks_only_http2(
    trusting, name, authority, request, refuses_by
):
    receiver = Http2Receiver(authority.server("localhost", protocols=["h2"]), refuses_by)
    request.addfinalizer(receiver.close)
    size = 100 if cuts_long_requests(trusting) else 4000
    publisher = deliver_backlog(trusting, receiver.url, ["x" * size] * 50, name, batch="lines")
    trusting.wait_backlog(publisher)
    wait_until(lambda: receiver.lengths, "it has read all")
    assert receiver.lengths == [50 * (size + len('""\n'))]
    assert receiver.requests[0]["content-type"] == "application/x-ndjson"


def test_a_batch_waits_for_its_token_and_outlives_a_revoked_one(node, new_receiver, request):
    tokens = TokenServer().up()
    request.addfinalizer(tokens.down)
    taken = []

    def take(got):
        reply = tokens.judges(got)
        if reply.status < 300:
            taken.append(items_of(got))
            tokens.valid.discard("token-1")
        return reply

    options = {
        "oauth_token_url": tokens.token_url,
        "oauth_client_id": CLIENT,
        "oauth_client_secret": SECRET,
    }
    publisher = deliver_backlog(
        node, new_receiver(take).url, range(300), ordering="strict", **options
    )
    node.wait_backlog(publisher)
    assert taken[0] == list(range(100)) and sum(taken, []) == list(range(300))
    assert tokens.given == ["token-1", "token-2"] and len(taken) < 20


@release_only
@pytest.mark.parametrize("kind", ["batch", "pubsub"])
def test_a_backlog_of_large_messages_stays_out_of_memory(new_node, new_receiver, request, kind):
    """The target is silent, so whatever is opened stays open."""
    count = 100
    google = PubSub().up()
    request.addfinalizer(google.down)
    google.refusal = hang
    receiver = new_receiver(hang) if kind == "batch" else google
    node = new_node(f"--pubsub-endpoint={google.endpoint}", "--pubsub-project=shop")
    (wait_level if kind == "batch" else level_reached)(node)
    node.topic()
    for _ in range(count):
        node.publish("x" * (MIB - 1000))
    assert node.stop() == 0  # Empties the cache of recent messages.
    node.start()
    before = node.anonymous_kib()
    options = {"batch": "array"} if kind == "batch" else {"type": "pubsub"}
    target = receiver.url if kind == "batch" else "orders-out"
    publisher = node.publisher(target, max_in_flight=2, seconds_timeout=2, **options)["id"]
    most = before

    def has_timed_out():
        nonlocal most
        most = max(most, node.anonymous_kib())
        return node.publisher_state(publisher)["last_error"]

    wait_until(has_timed_out, "a request has timed out")
    grown_mib = (most - before) // 1024
    assert grown_mib < count / 3


def test_the_limit_on_memory_leaves_room_for_a_full_request_to_pubsub(new_node, request):
    """A request takes what one read of the store returns, which is up to 1 MiB."""
    google = PubSub().up()
    request.addfinalizer(google.down)
    node = new_node(f"--pubsub-endpoint={google.endpoint}", "--pubsub-project=shop")
    level_reached(node)
    node.topic()
    node.publish_many(["x" * 30_000] * 30)
    node.wait_backlog(node.publisher("orders-out", type="pubsub", max_in_flight=1)["id"])
    assert len(google.payloads()) == 30 and len(google.arrived()) == 1
