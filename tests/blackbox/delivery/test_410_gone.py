"""A target's 410 pauses its publisher."""

import pytest

from node import wait_until
from raw_receiver import RawReceiver
from receiver import fail
from test_failures import classes, log_lines, status


@pytest.mark.quick
@pytest.mark.libraries
@pytest.mark.sanitize
def test_gone_pauses_and_says_so(trusting, name, request):
    node = trusting
    receiver = RawReceiver(status(410, body=b"moved out"))
    request.addfinalizer(receiver.close)
    node.topic(name)
    publisher = node.publisher(receiver.url, name, seconds_retry=600,
                               retry_max_seconds=600)["id"]
    message = node.publish(1, name)["id"]
    state = wait_until(
        lambda: (s := node.publisher_state(publisher))["state"] == "paused" and s, "paused"
    )
    assert "410" in state["state_reason"] and state["paused_by"] is None
    assert state["last_error"]["status"] == 410
    assert state["last_error"]["class"] == "http_4xx"
    explained = node.get(f"/api/messages/{message}/explain?publisher={publisher}")
    explained = explained.json()["data"]
    assert explained["reason"] == "paused" and "410" in explained["text"]
    assert classes(node, publisher, name) == {"http_4xx": 1}
    [line] = log_lines(node, publisher)
    assert "class=http_4xx" in line and "status=410" in line


def test_a_host_that_410_has_paused_names_that_status(node, receiver):
    receiver.behaviour = fail(410)
    node.topic()
    node.publisher(receiver.url)
    node.publish(1)
    wait_until(lambda: not node.publisher_state(1)["active"], "it is paused")
    [host] = wait_until(lambda: node.get("/api/troubles").json()["hosts"], "it is listed")
    assert host["cause"] == "paused" and "410" in host["detail"]
