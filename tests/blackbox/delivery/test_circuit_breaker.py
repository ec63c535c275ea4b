"""Which failures open the circuit breaker, and what closes it again."""

import pytest

from node import wait_until
from receiver import Reply, fail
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
