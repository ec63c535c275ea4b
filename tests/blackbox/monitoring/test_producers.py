"""Messages are counted by their token, and the refused lines of a batch are logged and shown."""

import json
import re
from collections import Counter

from link_line import guard, link
from node import wait_until
from steps.access import command, holder, make_token, new_token
from steps.inbox import inbox
from steps.metrics import scrape
from test_alert_law import batch, send

GOOD, BAD = {"topic": "orders", "payload": 1}, {"topic": "orders", "payload": 1, "date": "private"}


def counts(*nodes):
    """Returns the accepted and refused messages of each token, summed over the nodes."""
    total = Counter()
    for node in nodes:
        total.update(scrape(node))
    family = 'postoffice_producer_{}_total{{token="{}"}}'
    names = re.findall('producer_accepted_total{token="(.*?)"', " ".join(total))
    return {
        name: tuple(total[family.format(result, name)] for result in ("accepted", "refused"))
        for name in names
    }


def lost(node):
    troubles = node.get("/api/troubles").json()["data"]
    return [each["text"] for each in troubles if each["kind"] == "lines_refused"]


def test_each_message_counts_once_in_a_cluster(cluster):
    leader = guard(cluster.wait_leader())
    leader.topic()
    secret = new_token(leader, "shop", "publish")
    new_token(leader, "unused", "publish")
    new_token(leader, "reader", "read")
    nodes = [holder(each, leader.token) for each in cluster.nodes]
    for shop in (holder(each, secret) for each in nodes):
        assert (send(shop), send(shop, topic="gone")) == (201, 400)
        assert shop.post("/api/bulk_messages", {"topic": "orders", "payload": [1, 2]}).status == 201
        assert batch(shop, [GOOD, BAD, GOOD, GOOD, BAD]).status == 200
    renewed = command(leader, "token", "rotate", "shop", "--overlap=0", "--quiet").stdout.strip()
    for node in nodes:
        assert send(holder(node, renewed)) == 201
        assert batch(holder(node, secret), [GOOD] * 10).status == 401
        assert [send(holder(node, each)) for each in (None, "junk", "po_" + "A" * 43)] == [401] * 3
    idle = dict.fromkeys(("root", "unused", "(other)"), (0, 0))
    assert counts(*nodes) == {"shop": (3 * 7, 3 * 13), "(unknown)": (0, 3), **idle}


def test_a_token_that_has_left_its_file_is_named(new_node, tmp_path):
    file = tmp_path / "tokens"
    admin, shop = make_token(file, "root", "admin"), make_token(file, "shop", "publish")
    node = new_node(f"--api-tokens-file={file}")
    node.token = admin
    assert command(node, "token", "revoke", "shop", f"--file={file}").returncode == 0
    wait_until(lambda: "shop" not in counts(node), "the file is reloaded")
    assert send(holder(node, shop)) == 401
    assert counts(node)["shop"] == (0, 1)


def test_the_tokens_of_sites_and_inboxes_are_in_use(node, new_node):
    site = new_node()
    guard(node).topic()
    site.topic()
    inbox(node, "hooks", "token")
    assert holder(node, new_token(node, "sender", "publish")).post("/in/hooks", {}).status == 200
    link(site, node.url, "orders", bearer_token=new_token(node, "site", "publish"))
    site.publish(1)
    wait_until(lambda: counts(node)["site"][0] >= 1, "the link is counted")
    assert counts(node)["sender"] == (1, 0)


def test_lines_without_keys_are_shown_as_lost(new_node):
    node = guard(new_node("--log-format=json"))
    node.topic()
    shipper = holder(node, new_token(node, "shipper", "publish"))
    assert batch(shipper, [{**GOOD, "topic": "gone", "idempotency_key": "1"}]).status == 200
    assert batch(shipper, [{**GOOD, "key": [], "idempotency_key": "2"}]).status == 200
    assert batch(shipper, [BAD], **{"idempotency-key": "3"}).status == 200
    assert lost(node) == []
    assert batch(shipper, [GOOD, BAD, BAD]).status == 200
    (text,) = lost(node)
    assert "2 of their lines" in text and "from shipper" in text
    assert lost(holder(node, new_token(node, "acme", "subscribe", ["orders"]))) == []
    node.wait_log('"refused_lines":2')
    lines = [json.loads(each) for each in node.log().splitlines() if "refused_lines" in each]
    assert [(each["who"], each["fields"]) for each in lines] == [
        ("shipper", field) for field in ("topic", "key", "date", "date")
    ]
    assert "private" not in node.log()


def test_a_batch_without_keys_gets_507_if_no_line_finds_space(node):
    node.topic("full", max_backlog_bytes=10000)
    node.topic()
    node.publisher("http://127.0.0.1:1/", "full", active=False)
    wait_until(lambda: send(node, "x" * 3000, "full") == 507, "the topic is full")
    line = {"topic": "full", "payload": "x" * 3000}
    for lines in ([line] * 3, [BAD, line]):
        refusal = batch(node, lines)
        assert (refusal.status, refusal.json()["topic"]) == (507, "full")
        assert "retry-after" in refusal.headers
    assert lost(node) == []
    assert batch(node, [line, GOOD]).status == 200
    assert batch(node, [line | {"idempotency_key": "k"}]).status == 200
    assert batch(node, [line], **{"idempotency-key": "k"}).status == 200
