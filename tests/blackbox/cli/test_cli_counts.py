"""A count claims no more than the node knows."""

from steps.cli import run_at
from steps.upgrade import wait_level
from terminal import run_on_terminal

PAID = {"payload": {"/paid": True}}


def test_a_backlog_that_a_filter_has_not_examined_is_an_upper_bound(node, receiver):
    node.topic()
    node.publish_many([{"paid": number < 5} for number in range(20)])
    filtered = node.publisher(receiver.url, active=False, filter=PAID)["id"]
    plain = node.publisher(receiver.url + "/all", active=False)["id"]

    def shown(*arguments):
        text = run_on_terminal(*map(str, arguments), f"--url={node.url}", answer="n", columns=200)
        return " ".join(text[1].split())

    def unexamined():
        pages = [node.get(f"/api/publishers{query}").json() for query in ("", "?topic=orders")]
        assert pages[0]["totals"] == pages[1]["totals"]
        each = [one["unexamined"] for one in pages[0]["data"]]
        assert pages[0]["totals"]["unexamined"] == sum(each)
        return each

    assert unexamined() == [20, 0]
    for command in ("show", "pause", "discard", "delete"):
        assert "up to 20" in shown("publisher", command, filtered), command
        assert "up to" not in shown("publisher", command, plain), command
    assert shown("publisher", "list").count("up to 20") == 1
    assert "up to" not in run_at(node, "publisher", "list").stdout
    assert "up to 40" in shown("status")
    troubles = node.get("/api/troubles").json()
    assert [one["text"][:8] for one in troubles["data"]] == ["Up to 20", "20 messa"]

    assert node.request("PATCH", f"/api/publishers/{plain}", {"filter": PAID}).status == 200
    assert unexamined() == [20, 20]
    node.post(f"/api/publishers/{filtered}/resume")
    node.wait_backlog(filtered)
    assert unexamined() == [0, 20]


def test_a_deleted_topic_loses_each_scheduled_delivery_and_its_inbox(node, receiver):
    wait_level(node)
    node.topic(inbox="github", inbox_secret="a secret of some length")
    for number in range(3):
        node.publisher(f"{receiver.url}/{number}")
    message = {"topic": "orders", "payload": 1, "schedule_at": "2099-01-01T00:00:00Z"}
    for _ in range(5):
        assert node.post("/api/schedule_messages", message).status == 201
    lost = "its inbox, 5 stored messages and 3 publishers; not delivered: 15 scheduled"
    assert run_at(node, "topic", "delete", "orders", "--force").stderr == f"lost with it: {lost}\n"
