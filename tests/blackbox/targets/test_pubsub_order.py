"""Ordered messages reach Pub/Sub in batches, whatever fails."""

import base64
import json

import pytest

from google import PubSub, error
from node import wait_until
from receiver import Reply
from store_file import damage

pytestmark = pytest.mark.sanitize

KEYS = {"strict": 1, "key": 3}
orderings = pytest.mark.parametrize("ordering", KEYS)


@pytest.fixture
def google():
    server = PubSub().up()
    yield server
    server.down()


@pytest.fixture
def node(new_node, google):
    node = new_node(f"--pubsub-endpoint={google.endpoint}", "--pubsub-project=shop")
    wait_until(
        lambda: node.get("/api/cluster").json()["data"]["level"] >= 5,
        "the cluster's feature level is reached",
    )
    node.topic()
    return node


def deliver(node, ordering, payloads, **options):
    """Each key gets these payloads, which all wait when the publisher begins. Returns its id."""
    options = {"type": "pubsub", "ordering": ordering, "active": False, **options}
    one = node.publisher("orders-out", **options)["id"]
    for key in range(KEYS[ordering]):
        bulk = {"topic": "orders", "key": f"k{key}", "payload": payloads, "attributes": {}}
        assert node.post("/api/bulk_messages", bulk).status == 201
    node.post(f"/api/publishers/{one}/resume")
    return one


def payload_of(message):
    return json.loads(base64.b64decode(message["data"]))


def is_marked(message):
    return "postoffice-maybe-duplicate" in message["attributes"]


def by_key(google, ordering):
    keys = {}
    for message in google.messages:
        keys.setdefault(message["orderingKey"], []).append(message)
    assert len(keys) == KEYS[ordering]
    return keys.values()


def assert_once(google, ordering, payloads):
    for messages in by_key(google, ordering):
        assert [payload_of(each) for each in messages] == payloads
        assert not any(is_marked(each) for each in messages)


def answer_with(google, replies):
    """Gives these replies to the requests of these numbers. Behind a 504 or a request that
    hangs, Pub/Sub has taken the messages."""
    numbers = iter(range(10**6))

    def refusal(request):
        reply = replies.get(next(numbers))
        if reply is not None and (reply.hang or reply.status == 504):
            google.messages += json.loads(request.body)["messages"]
        return reply

    google.refusal = refusal


@orderings
def test_a_backlog_goes_in_batches(node, google, ordering):
    node.wait_backlog(deliver(node, ordering, list(range(300))))
    assert_once(google, ordering, list(range(300)))
    assert max(google.batches()) == 100 and len(google.batches()) <= 10 * KEYS[ordering]


@orderings
def test_bad_messages_die_alone(node, google, ordering):
    payloads = ["poison" if n in (0, 37, 38, 149) else n for n in range(150)]
    one = deliver(node, ordering, payloads)
    node.wait_backlog(one)
    assert_once(google, ordering, [each for each in payloads if each != "poison"])
    assert node.publisher_state(one)["dead"] == 4 * KEYS[ordering]


def test_what_is_never_sent_leaves_the_others_with_their_key(node, google):
    one = node.publisher("orders-out", type="pubsub", ordering="key", active=False)["id"]
    for key in ("a", "b", "c"):
        for n in range(4):
            attributes = {"goog": "x"} if key != "a" and n in (0, 2) else {}
            message = {"topic": "orders", "key": key, "payload": n, "attributes": attributes}
            assert node.post("/api/messages", message).status == 201
    node.post(f"/api/publishers/{one}/resume")
    node.wait_backlog(one)
    got = sorted([payload_of(each) for each in key] for key in by_key(google, "key"))
    assert got == [[0, 1, 2, 3], [1, 3], [1, 3]]
    assert sum(google.batches()) == 8, "no request was refused"


def test_large_messages_fit_their_requests(node, google):
    payloads = [f"{n:02}" + "x" * 200_000 for n in range(8)]
    one = node.publisher("orders-out", type="pubsub", ordering="strict", active=False)["id"]
    for payload in payloads:
        node.publish(payload)
    node.post(f"/api/publishers/{one}/resume")
    node.wait_backlog(one)
    assert_once(google, "strict", payloads)
    assert max(google.batches()) == 2


@orderings
def test_a_failed_batch_costs_one_attempt(node, google, ordering):
    answer_with(google, {0: error(500, "INTERNAL", "try again")})
    one = deliver(node, ordering, list(range(50)), max_attempts=1)
    node.wait_backlog(one)
    assert node.publisher_state(one)["dead"] == 1
    got = sorted([payload_of(each) for each in key] for key in by_key(google, ordering))
    assert got == [list(range(50))] * (KEYS[ordering] - 1) + [list(range(1, 50))]


def test_a_batch_waits_behind_its_first_message_until_that_is_discarded(node, google):
    answer_with(google, {0: error(500, "INTERNAL", "try again")})
    backoff = {"seconds_retry": 3600, "retry_max_seconds": 3600}
    one = deliver(node, "strict", list(range(50)), **backoff)
    wait_until(lambda: node.publisher_state(one)["last_error"], "the batch has failed")
    node.kill()
    node.start()
    assert node.post("/api/messages/1/discard").status == 200
    node.wait_backlog(one)
    assert_once(google, "strict", list(range(1, 50)))


@orderings
def test_failures_and_a_kill_keep_the_order(node, google, ordering):
    answer_with(
        google,
        {
            1: error(503, "UNAVAILABLE", "later"),
            3: error(504, "DEADLINE_EXCEEDED", "who knows"),
            6: Reply(hang=True),
            8: error(429, "RESOURCE_EXHAUSTED", "slower"),
            10: error(500, "INTERNAL", "try again"),
        },
    )
    one = deliver(node, ordering, list(range(200)), chunk_size=20, seconds_retry=1)
    google.wait_requests(7)
    node.kill()
    node.start()
    node.wait_backlog(one)
    repeated = 0
    for messages in by_key(google, ordering):
        seen = 0
        for message in messages:
            assert payload_of(message) <= seen, "it has overtaken another"
            assert payload_of(message) == seen or is_marked(message)
            seen += payload_of(message) == seen
        assert seen == 200
        repeated += len(messages) - seen
    assert repeated >= 2
    assert len(google.batches()) < len(google.messages) / 2


@pytest.mark.parametrize("reply", [Reply(504), Reply(hang=True)], ids=["504", "kill"])
def test_at_most_once_repeats_no_batch(node, google, reply):
    answer_with(google, {1: reply})
    one = deliver(node, "strict", list(range(60)), chunk_size=20, guarantee="at_most_once")
    google.wait_requests(2)
    if reply.hang:
        node.kill()
        node.start()
    node.wait_backlog(one)
    assert_once(google, "strict", list(range(60)))
    assert node.publisher_state(one)["ambiguous"] == 20


@orderings
def test_a_batch_is_marked_after_its_progress_was_damaged(node, google, ordering):
    answer_with(google, {0: Reply(hang=True)})
    payloads = list(range(5))
    one = deliver(node, ordering, payloads)
    wait_until(lambda: len(google.messages) == 5 * KEYS[ordering], "all were sent")
    assert node.stop() == 0
    damage(node, "hot")
    del google.messages[:]
    assert node.start().post(f"/api/publishers/{one}/resume").status == 200
    node.wait_backlog(one)
    assert google.messages and all(is_marked(each) for each in google.messages)
    assert [payload_of(each) for each in google.messages][:5] == payloads
