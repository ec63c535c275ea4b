"""A publisher that writes documents sends those of one URL in their order. The law is in
tests/unit/delivery/scheduler/test_url_law.c."""

import json
import re

import pytest

from node import BINARY, wait_until
from receiver import Reply
from steps.cli import apply, good, run_at
from steps.messages import replay
from steps.upgrade import needs_released, released, wait_level

pytestmark = pytest.mark.sanitize

WRITES = {"method": "PUT", "path_template": "/{{/payload/id}}"}


@pytest.fixture
def orders(node):
    wait_level(node)
    node.topic()
    return node


def change(node, **options):
    answer = node.request("PATCH", "/api/publishers/1", options)
    assert answer.status == 200, answer
    return answer.json()["data"]["ordering"]


def test_a_later_version_waits_as_pending_for_a_failed_one(orders, receiver):
    failing, versions = {1}, []

    def behaviour(request):
        version = json.loads(request.body)["version"]
        if version in failing:
            return Reply(500)
        versions.append(version)
        return Reply()

    receiver.behaviour = behaviour
    orders.publisher(receiver.url, seconds_retry=1, retry_max_seconds=1, **WRITES)
    first = orders.publish({"id": "a", "version": 1})["id"]
    orders.wait_state(first, "retrying")
    second = orders.publish({"id": "a", "version": 2})["id"]
    orders.wait_state(orders.publish({"id": "b", "version": 3})["id"], "delivered")

    def explained():
        why = orders.get(f"/api/messages/{second}/explain?publisher=1").json()["data"]
        return why["reason"] == "waiting_for_url" and why

    why = wait_until(explained, "the second version waits")
    assert (why["state"], why["details"]["blocking_message"]) == ("pending", first)
    assert [each["id"] for each in orders.messages("state=pending&publisher=1")] == [second]
    assert orders.get(f"/api/messages/{second}").json()["data"]["state"] == "pending"
    tried = replay(orders, 1, 200, as_search=True, dry_run=True, state="pending")
    assert tried["left"] == [{"reason": "waiting", "state": "pending", "messages": 1}]
    metrics = orders.get("/metrics").body.decode()
    # The first version is not counted while it is being sent.
    assert re.search(r"^postoffice_publisher_retrying_messages\S* [01]$", metrics, re.M)
    failing.clear()
    orders.wait_backlog(1)
    assert versions == [3, 1, 2]


def test_a_replay_warns_that_it_can_overwrite_a_later_version(orders, receiver):
    receiver.behaviour = lambda request: Reply(422 if json.loads(request.body)["bad"] else 200)
    orders.publisher(receiver.url, dead_statuses=[422], **WRITES)
    orders.wait_state(orders.publish({"id": "a", "bad": True})["id"], "dead")
    orders.wait_state(orders.publish({"id": "a", "bad": False})["id"], "delivered")
    tried = run_at(orders, "replay", "start", "1", "--state", "dead", "--dry-run")
    assert "An old message can overwrite" in tried.stderr


def test_the_order_comes_and_goes_with_the_method_unless_it_is_named(orders, receiver):
    orders.publisher(receiver.url, path_template=WRITES["path_template"])
    assert orders.publisher_state(1)["ordering"] == "none"
    assert change(orders, method="PUT") == "url"
    assert change(orders, path_template="/fixed") == "none"
    assert change(orders, path_template="/{{/topic}}/points") == "none"
    assert change(orders, path_template="/{{/topic}}/{{/key}}") == "url"
    assert change(orders, ordering="none", **WRITES) == "none"
    assert change(orders, method="PATCH") == "none"
    assert change(orders, ordering=None) == "url"
    refused = orders.post(
        "/api/publishers", {"topic": "orders", "target": f"{receiver.url}/b", "ordering": "url"}
    )
    assert refused.status == 400 and "placeholder" in refused.body.decode()


@pytest.mark.parametrize("ordering", ["none", "url"])
def test_a_file_that_names_its_ordering_keeps_it_with_a_new_method(
    orders, receiver, tmp_path, ordering
):
    entry = {"topic": "orders", "target": receiver.url, "ordering": ordering, **WRITES}
    for method in ("POST", "PUT", "POST"):
        entry["method"] = method
        good(apply(orders, tmp_path, {"topics": [{"name": "orders"}], "publishers": [entry]}))
        assert orders.publisher_state(1)["ordering"] == ordering


@needs_released
def test_the_upgrade_and_an_unchanged_file_leave_a_publisher_unordered(
    new_node, receiver, tmp_path
):
    node = new_node(start=False)
    node.binary = released("3.0.0")
    node.start()
    node.topic()
    node.publisher(receiver.url, name="store", **WRITES)
    assert node.stop() == 0
    node.binary = BINARY
    node.start()
    wait_level(node)
    entry = {"topic": "orders", "name": "store", "target": receiver.url, **WRITES}
    good(apply(node, tmp_path, {"topics": [{"name": "orders"}], "publishers": [entry]}))
    assert node.publisher_state(1)["ordering"] == "none"
    (exported,) = json.loads(good(run_at(node, "export")))["publishers"]
    assert exported["ordering"] == "none"
    good(run_at(node, "publisher", "change", "1", "--ordering", "url"))
    assert node.publisher_state(1)["ordering"] == "url"
