"""Which failures open the circuit breaker, and what closes it again."""

import pytest

from node import wait_until
from receiver import Reply, fail, ok
from steps.delivery import DEFAULTS, circuits

pytestmark = pytest.mark.sanitize


def test_rejected_messages_hold_no_good_one_back(node, new_receiver):
    receiver = new_receiver(lambda request: Reply(422 if request.body == b'"bad"' else 200))
    node.topic()
    node.publisher(receiver.url, seconds_retry=3600, retry_max_seconds=3600)
    node.publish_many(["bad"] * 100)
    node.wait_state(node.publish("good")["id"], "delivered")
    assert not circuits(node)


def test_a_message_that_a_user_retries_is_the_next_probe(node, new_receiver):
    taken = []
    receiver = new_receiver(lambda request: Reply(200 if request.body in taken else 404))
    node.topic()
    node.publisher(receiver.url, **DEFAULTS)
    node.publish_many(["bad"] * 30)
    wait_until(lambda: circuits(node), "the circuit opens")
    good = node.publish("good")["id"]
    node.wait_state(good, "retrying")
    taken.append(b'"good"')
    assert node.post(f"/api/messages/{good}/retry").status == 200
    node.wait_state(good, "delivered")


@pytest.mark.parametrize("ordering", ["none", "key"])
def test_a_run_of_failing_messages_holds_no_good_one_back(node, new_receiver, ordering):
    receiver = new_receiver(lambda request: Reply(404 if request.body == b'"bad"' else 200))
    node.topic()
    node.publisher(receiver.url, ordering=ordering, **DEFAULTS)
    node.publish_many(["bad"] * 60)
    wait_until(lambda: circuits(node), "the circuit opens")
    node.wait_state(node.publish("good")["id"], "delivered")


def test_a_message_that_always_times_out_becomes_a_dead_letter(node, new_receiver):
    receiver = new_receiver(lambda _request: Reply(hang=True))
    node.topic()
    node.publisher(receiver.url, seconds_timeout=1, max_attempts=6)
    node.wait_state(node.publish(1)["id"], "dead")
    assert len(receiver.wait_requests(6)) == 6 and not circuits(node)


def test_a_gateway_error_under_an_order_opens_the_circuit(node, new_receiver):
    node.topic()
    publisher = node.publisher(new_receiver(fail(502)).url, ordering="strict", max_attempts=2)["id"]
    node.publish_many(range(3))
    wait_until(lambda: circuits(node), "the circuit opens")
    assert node.publisher_state(publisher)["dead"] == 0


def test_a_target_that_returns_is_found_before_the_next_probe(node, receiver):
    receiver.down()
    node.topic()
    publisher = node.publisher(receiver.url, seconds_retry=3600, retry_max_seconds=3600)["id"]
    node.publish_many(range(20))
    wait_until(lambda: circuits(node), "the circuit opens")
    receiver.up()
    node.wait_backlog(publisher)
    assert sorted(receiver.counts()) == list(range(1, 21))


@pytest.mark.parametrize("status", [400, 413, 422, 429, 409])
def test_only_a_success_closes_the_circuit(node, new_receiver, status):
    receiver = new_receiver(fail(502))
    node.topic()
    publisher = node.publisher(receiver.url, dead_statuses=[409])["id"]
    node.publish_many(range(30))
    wait_until(lambda: circuits(node), "the circuit opens")
    answered = []
    receiver.behaviour = lambda request: answered.append(request) or Reply(status)
    wait_until(lambda: len(answered) >= 4, "the target has answered four probes")
    assert node.publisher_state(publisher)["state"] == "circuit_open"
    assert len(circuits(node)) == 1
    receiver.behaviour = ok
    node.wait_state(node.publish("good")["id"], "delivered")
    wait_until(lambda: len(circuits(node)) == 2, "the circuit closes")


@pytest.mark.parametrize("how", ["retry", "replay"])
def test_sending_one_bad_message_again_never_opens_the_circuit(node, new_receiver, how):
    receiver = new_receiver(fail(500))
    node.topic()
    publisher = node.publisher(receiver.url, max_attempts=1)["id"]
    bad = node.publish("bad")["id"]
    again = f"/api/messages/{bad}/{how}" if how == "retry" else f"/api/publishers/{publisher}/{how}"
    for count in range(1, 8):
        receiver.wait_requests(count)
        wait_until(lambda: node.publisher_state(publisher)["dead"] or circuits(node), "it fails")
        assert not circuits(node)
        assert node.post(again, {"state": "dead"} if how == "replay" else None).status < 300


def test_cloudflares_statuses_are_an_outage_with_a_known_outcome(node, new_receiver):
    statuses = [521, 522, 523, 525, 526, 530]
    receiver = new_receiver(lambda request: Reply(int(request.path.rsplit("/", 1)[1])))
    node.topic()
    options = {"max_attempts": 2, "guarantee": "at_most_once"}
    down = [node.publisher(f"{receiver.url}/{status}", **options)["id"] for status in statuses]
    dead = node.publisher(f"{receiver.url}/dead/521", dead_statuses=[521])["id"]
    taken = node.publisher(f"{receiver.url}/taken/530", success_statuses=[530])["id"]
    node.publish(1)

    def states():
        return [node.publisher_state(each) for each in down]

    wait_until(lambda: all(each["state"] == "circuit_open" or each["dead"] for each in states()),
               "each has opened its circuit or given up")
    assert [(each["dead"], each["ambiguous"]) for each in states()] == [(0, 0)] * len(statuses)
    receiver.behaviour = ok
    for each in (*down, dead, taken):
        node.wait_backlog(each)
    assert [each["delivered"] for each in states()] == [1] * len(statuses)
    assert (node.publisher_state(dead)["dead"], node.publisher_state(taken)["delivered"]) == (1, 1)
    assert not any(request.marked for request in receiver.arrived())
