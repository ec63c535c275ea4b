"""The options success_statuses and dead_statuses."""

import pytest

from forward_proxy import ForwardProxy
from node import run_program
from receiver import Reply

pytestmark = pytest.mark.sanitize


@pytest.mark.parametrize("way", ["direct", "proxy"])
def test_listed_statuses_mean_delivered_or_dead(new_node, new_receiver, request, way):
    receiver = new_receiver(lambda each: Reply(int(each.body)))
    proxy = ForwardProxy().up()
    request.addfinalizer(proxy.down)
    node = new_node(*([f"--target-proxy={proxy.url}"] if way == "proxy" else []))
    node.topic()
    flags = ["--success-status=302", "--dead-status=410", "--dead-status=500"]
    made = run_program(
        "publisher", "create", "-t", "orders", "--target", receiver.url, *flags, "--url", node.url
    )
    assert made.returncode == 0, made
    node.kill()
    state = node.start().publisher_state(1)
    assert (state["success_statuses"], state["dead_statuses"]) == ([302], [410, 500])
    for status, expected in ((302, "delivered"), (410, "dead"), (500, "dead"), (301, "retrying")):
        [delivery] = node.wait_state(node.publish(status)["id"], expected)["deliveries"]
        assert [attempt["status"] for attempt in delivery["history"]] == [status]
    assert node.publisher_state(1)["state"] == "active"


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"dead_statuses": 422}, "a list of statuses from 300 to 599"),
        ({"dead_statuses": [200]}, "a list of statuses from 300 to 599"),
        ({"dead_statuses": ["4xx"]}, "a list of statuses from 300 to 599"),
        ({"dead_statuses": [400, 400]}, "twice"),
        ({"dead_statuses": list(range(400, 417))}, "more than 16"),
        ({"dead_statuses": [302], "success_statuses": [302]}, "is in success_statuses"),
    ],
)
def test_bad_statuses_are_refused(shared, name, options, words):
    shared.topic(name)
    answer = shared.post("/api/publishers", {"topic": name, "target": "http://a.test/", **options})
    assert answer.status == 400 and list(answer.errors) == ["dead_statuses"]
    assert words in answer.json()["detail"]
