"""rate() sees a count only if the scrape before had its series too."""

import re

from receiver import fail_first
from steps.metrics import scrape
from test_monitoring import DASHBOARD, RULES

COUNTERS = set(
    re.findall(r"(?:rate|increase|changes)\((\w+)", DASHBOARD.read_text() + RULES.read_text())
)


def counters_of(node):
    return {key: value for key, value in scrape(node).items() if key.split("{")[0] in COUNTERS}


def test_the_counters_of_the_dashboard_and_the_alerts_exist_before_they_count(cluster, receiver):
    leader = cluster.wait_leader()
    leader.topic()
    leader.publisher(receiver.url)
    receiver.behaviour = fail_first(1)
    cluster.wait_agreement()
    before = {node: counters_of(node) for node in cluster.nodes}
    assert {key.split("{")[0] for key in before[leader]} == COUNTERS

    def deliver(node):
        node.get("/api/messages/999")
        node.wait_state(node.publish(1)["id"], "delivered")
        return counters_of(node).keys() - before[node].keys()

    # Only routes in use have a histogram, and only a leader has those of publishers.
    assert all(re.match(r"postoffice_http_\w+_bucket", key) for key in deliver(leader))
    successor = cluster.followers()[0]
    cluster.make_leader(successor)
    histograms = r"postoffice_(http|publisher)_\w+_bucket"
    assert all(re.match(histograms, key) for key in deliver(successor))
