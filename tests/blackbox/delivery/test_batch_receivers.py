"""Batches at receivers that hang, limit the body, or refuse a mixture of good messages."""

import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import openapi
from node import run_program, wait_until
from receiver import Reply
from steps.batches import all_items, deliver_backlog, items_of
from steps.upgrade import wait_level

MIB = 1024  # In KiB.


@pytest.fixture
def silent_url():
    """Its kernel accepts connections, and nobody answers."""
    with socket.create_server(("127.0.0.1", 0), backlog=4096) as server:
        yield f"http://127.0.0.1:{server.getsockname()[1]}"


def peak_mib(node):
    """Watches the node's memory until it has stopped growing."""
    peaks = [0]
    while len(peaks) < 12 or peaks[-1] > peaks[-10] + 4:
        time.sleep(0.25)
        peaks.append(max(peaks[-1], node.anonymous_kib() // MIB))
        assert peaks[-1] < 1024, "the node has outgrown the manual's memory"
    return peaks[-1]


@pytest.mark.long
@pytest.mark.large_entries
@pytest.mark.release_only("the sanitizer keeps freed memory")
@pytest.mark.parametrize("count", [150, pytest.param(1000, marks=pytest.mark.nightly)])
@pytest.mark.parametrize("kind", ["http", "pubsub"])
def test_silent_receivers_exhaust_no_memory(new_node, receiver, silent_url, kind, count):
    node = new_node(f"--pubsub-endpoint={silent_url}", "--pubsub-project=shop")
    wait_level(node)
    node.topic()
    for first in range(0, 1100, 100):
        node.publish_many([[number, "x" * 8000] for number in range(first, first + 100)])

    def create(number):
        if kind == "pubsub":
            return node.publisher(f"topic-{number}", type="pubsub", seconds_timeout=300)
        return node.publisher(f"{silent_url}/{number}", batch="array", seconds_timeout=300)

    with ThreadPoolExecutor(16) as pool:
        list(pool.map(create, range(count)))
    assert peak_mib(node) < 750
    node.kill()  # The next leader finds all those messages open.
    assert peak_mib(node.start()) < 750
    node.wait_backlog(node.publisher(receiver.url, batch="array")["id"])
    assert sorted(number for number, _ in all_items(receiver.arrived())) == [*range(1100)]
    node.kill()


@pytest.mark.parametrize("ordering", ["none", "strict"])
def test_few_requests_exceed_a_limit_on_the_body_and_none_is_flagged(node, new_receiver, ordering):
    def fits(request):
        return len(request.body) <= 10_240

    receiver = new_receiver(lambda request: Reply(200 if fits(request) else 413))
    payloads = [[number, "x" * 500] for number in range(3000)]
    node.wait_backlog(deliver_backlog(node, receiver.url, payloads, ordering=ordering))
    requests = receiver.arrived()
    assert sorted(all_items(filter(fits, requests))) == payloads
    later = requests[len(requests) // 3 :]
    assert sum(not fits(each) for each in later) < len(later) / 10
    assert not any(each.marked for each in requests)


def test_good_messages_pass_a_receiver_that_refuses_a_key_twice(node, new_receiver, seed):
    """The default retry would wait for 30 seconds after each failure that blames a message."""
    latest = {}

    def upsert(request):
        rows = items_of(request)
        if len(dict(rows)) < len(rows):
            return Reply(500, body=b"row twice")
        latest.update(rows)
        return Reply()

    receiver = new_receiver(upsert)
    publisher = deliver_backlog(node, receiver.url, [], ordering="key", seconds_retry=3600)
    node.post(f"/api/publishers/{publisher}/pause")
    rows = [[f"k{seed.randrange(10)}", number] for number in range(150)]
    for row in rows:
        node.publish_keyed(row, row[0])
    node.post(f"/api/publishers/{publisher}/resume")
    node.wait_backlog(publisher)
    assert latest == dict(rows)
    shown = run_program("publisher", "errors", publisher, f"--url={node.url}")
    assert "row twice" in shown.stdout, shown


@pytest.mark.parametrize("body_format", openapi.Delivery.SCHEMAS)
def test_the_openapi_document_describes_a_batch(node, receiver, body_format):
    publisher = deliver_backlog(node, receiver.url, [{"a": 1}, {"a": 2}], body_format=body_format)
    node.wait_backlog(publisher)
    assert node.post(f"/api/publishers/{publisher}/rotate-secret").status == 200
    assert node.post(f"/api/publishers/{publisher}/replay", {}).status == 202
    assert node.post(f"/api/publishers/{publisher}/test").status == 200
    for request in receiver.wait_requests(3):
        openapi.Delivery(openapi.load(), "batch").check(request, body_format)


# ---- Halved batches ----


def halve_slowly(node, new_receiver, count):
    """Returns a publisher whose first batch was rejected, and whose halves wait for a minute."""
    receiver = new_receiver(lambda request: Reply(400, body=request.body))
    payloads = ["private", *range(count - 1)]
    options = {"chunk_size": count, "rate_limit_per_minute": 1}
    publisher = deliver_backlog(node, receiver.url, payloads, **options)
    wait_until(lambda: node.publisher_state(publisher)["last_error"], "the batch has failed")
    return publisher


def shown_errors(node, publisher):
    paths = (f"publishers/{publisher}", f"publishers/{publisher}/errors", "troubles", "messages/2")
    return b"".join(node.get(f"/api/{path}").body for path in paths)


def test_a_discard_reaches_the_messages_of_a_halved_batch(node, new_receiver):
    publisher = halve_slowly(node, new_receiver, 1000)
    done = run_program("publisher", "discard", publisher, "--to=900", f"--url={node.url}")
    assert done.returncode == 0, done
    wait_until(lambda: node.publisher_state(publisher)["discarded"] == 900, "they are discarded")
    assert node.publisher_state(publisher)["backlog"] == 100


@pytest.mark.parametrize("names_publisher", [False, True])
def test_one_message_of_a_halved_batch_is_discarded(node, new_receiver, names_publisher):
    publisher = halve_slowly(node, new_receiver, 10)
    body = {"publisher": publisher} if names_publisher else {}
    assert node.post("/api/messages/3/discard", body).status == 200
    assert node.publisher_state(publisher)["backlog"] == 9


def test_an_erasure_removes_the_response_to_a_halved_batch(node, new_receiver):
    publisher = halve_slowly(node, new_receiver, 10)
    assert b"private" in shown_errors(node, publisher)
    assert node.delete("/api/messages/1").status in (200, 204)
    assert b"private" not in shown_errors(node, publisher) + node.get("/api/backup").body


def test_a_response_that_comes_after_an_erasure_is_not_kept(node, new_receiver):
    is_erased = threading.Event()
    receiver = new_receiver(lambda request: is_erased.wait(60) and Reply(400, body=request.body))
    publisher = deliver_backlog(node, receiver.url, ["private", 2, 3], rate_limit_per_minute=1)
    receiver.wait_for(lambda _: receiver.in_flight == 1, "the batch is in flight")
    assert node.delete("/api/messages/1").status in (200, 204)
    is_erased.set()
    wait_until(lambda: node.publisher_state(publisher)["last_error"], "the batch has failed")
    assert b"private" not in shown_errors(node, publisher) + node.get("/api/backup").body
