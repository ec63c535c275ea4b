"""What at_most_once and at_least_once do when a gateway leaves the outcome unknown."""

import pytest

from receiver import Reply

pytestmark = pytest.mark.sanitize


@pytest.mark.parametrize("guarantee", ["at_most_once", "at_least_once"])
def test_a_gateway_that_stops_waiting_leaves_doubt(node, nginx, new_receiver, guarantee):
    receiver = new_receiver(lambda request: Reply(after_seconds=0 if request.marked else 5))
    node.topic()
    node.publisher(nginx(receiver, "proxy_read_timeout 200ms;"), guarantee=guarantee)
    careful = guarantee == "at_most_once"
    node.wait_state(node.publish(1)["id"], "ambiguous" if careful else "delivered")
    # nginx also stops waiting for a repetition if this process stands still.
    first, *again = sorted(each.marked for each in receiver.wait_requests(1 if careful else 2))
    assert not first and set(again) == (set() if careful else {True})


@pytest.mark.parametrize("guarantee", ["at_most_once", "at_least_once"])
def test_a_connection_that_breaks_behind_envoy_leaves_doubt(node, new_receiver, guarantee):
    broken = Reply(503, body=b"upstream connect error or disconnect/reset before headers. "
                             b"reset reason: connection termination")
    receiver = new_receiver(lambda request: Reply() if request.marked else broken)
    node.topic()
    node.publisher(receiver.url, guarantee=guarantee)
    careful = guarantee == "at_most_once"
    node.wait_state(node.publish(1)["id"], "ambiguous" if careful else "delivered")
    assert [each.marked for each in receiver.requests] == ([False] if careful else [False, True])
