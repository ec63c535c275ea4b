"""Real nodes can export each label value that an alert selects.

The tests of the rules feed them with made-up series. This finds an alert that can never fire.
"""

import re
import shutil
from datetime import UTC, datetime, timedelta

import pytest

from link_line import Line, guard, link, listed
from node import ROOT, wait_until
from receiver import fail
from steps.access import bearer, new_token
from steps.clustering import Clock
from steps.metrics import scrape
from steps.storage import LIMIT, backup, fill, restore, send
from steps.upgrade import wait_level

RULES = ROOT / "deploy" / "prometheus" / "alerts.yml"
# test_alert_law.py evaluates the rules on a real node's series of these.
OF_THE_LAW = re.compile("ALERTS|_producer_|_diagnosis|_attempts_")
NOWHERE = "http://127.0.0.1:1/"


def selected():
    """Returns each metric, label and value. Prometheus adds `job` and `namespace` itself."""
    found = set()
    for metric, matchers in re.findall(r"(\w+)\{([^{}]*)\}", RULES.read_text()):
        for label, values in re.findall(r'(\w+) *[=!~]+ *"([^"]*)"', matchers):
            if label not in ("job", "namespace") and not OF_THE_LAW.search(metric):
                found |= {(metric, label, value) for value in values.split("|")}
    return sorted(found)


# Each cause is named after its value, and returns the nodes of which one must export it.


def gone(node, use):
    node.topic()
    node.publisher(use("new_receiver")(fail(410)).url)
    node.publish(1)
    return [node]


def restored(node, use):
    file, copy = use("tmp_path") / "backup", use("new_node")(start=False)
    node.topic()
    node.publisher(NOWHERE)
    backup(node, file)
    restore(file, copy)
    return [copy.start()]


def paused(node, use):
    node.topic()
    node.publisher(NOWHERE, active=False)
    return [node]


def circuit_open(node, use):
    node.topic()
    node.publisher(NOWHERE)
    node.publish_many(range(20))
    return [node]


def dropped(node, use):
    node.topic(max_backlog_bytes=LIMIT, when_full="drop_oldest")
    node.publisher(NOWHERE, active=False)
    for number in range(40):
        send(node, number)
    return [node]


def topic_full(node, use):
    node.topic(max_backlog_bytes=LIMIT)
    fill(node)
    return [node]


def keys_full(node, use):
    node.topic()
    for key in "ab":
        node.post("/api/messages", {"topic": "orders", "payload": 1}, {"idempotency-key": key})
    return [node]


def site_loss(centre, use):
    file, site, copy = use("tmp_path") / "backup", use("new_node")(), use("new_node")(start=False)
    line = Line(centre).up()
    use("request").addfinalizer(line.down)
    wait_level(site)
    site.topic()
    centre.topic()
    publisher = link(site, line.base, "orders", retry_max_seconds=1)
    site.publish("kept")
    site.wait_backlog(publisher)
    backup(centre, file)
    site.publish("lost")
    site.wait_backlog(publisher)
    assert site.request("PATCH", "/api/topics/orders", {"retention_seconds": 1}).status == 200
    wait_until(lambda: not listed(site, "orders"), "the site has removed its messages")
    restore(file, copy, "--deliver")
    wait_level(copy.start())
    line.centre = copy
    return [copy]


def member_faulty(node, use):
    cluster = use("new_cluster")()
    original = cluster.followers()[0]
    clone = use("new_node")(*original.flags, start=False)
    assert original.stop() == 0
    shutil.copytree(original.directory, clone.directory)
    original.start()
    clone.start(wait=False)
    return cluster.nodes


def token_expired(node, use):
    clock = Clock(use("tmp_path"), "+0d")
    node = guard(use("new_node")(prefix=clock.prefix))
    end = datetime.now(UTC) + timedelta(days=10)
    secret = new_token(node, "shop", "read", expires_at=end.isoformat())
    assert node.stop() == 0
    clock.set("+11d")
    node.start()
    wait_until(lambda: node.get("/api/topics", headers=bearer(secret)).status == 401, "a refusal")
    return [node]


CAUSES = {
    each.__name__: each
    for each in (
        gone, restored, paused, circuit_open, dropped, topic_full, keys_full, site_loss,
        member_faulty, token_expired,
    )
}


def test_each_selected_value_has_a_cause():
    assert {value for _, _, value in selected()} == set(CAUSES)


@pytest.mark.release_only("one cause moves the clock, with a library that wants to be the first")
@pytest.mark.parametrize("metric, label, value", selected())
def test_a_node_exports_what_an_alert_selects(new_node, request, metric, label, value):
    node = new_node("--max-idempotency-keys=1")
    wait_level(node)
    nodes = CAUSES[value](node, request.getfixturevalue)
    series = re.compile(rf'{metric}\{{(.*,)?{label}="{value}"')
    wait_until(
        lambda: any(
            series.match(name) and figure > 0
            for each in nodes
            for name, figure in scrape(each).items()
        ),
        f"{metric} has {label}={value}",
    )
