"""A replay with `as_search` takes what it can of a search, and its dry run counts the rest."""

from node import wait_until
from steps.upgrade import wait_level
from steps.messages import replay


def publish(node, count):
    body = {"topic": "orders", "payload": [1] * count}
    assert node.post("/api/bulk_messages", body).status == 201


def outlook(node, **body):
    tried = replay(node, 1, 200, as_search=True, dry_run=True, **body)
    left = {(each["reason"], each["state"]): each["messages"] for each in tried["left"]}
    return tried["states"], left, tried["left_complete"]


def test_a_dry_run_accounts_for_the_listed_messages(node, receiver):
    wait_level(node)
    node.topic()
    node.publisher(receiver.url)
    publish(node, 3)
    node.wait_backlog(1)
    assert node.post("/api/publishers/1/pause").status == 200
    publish(node, 2)
    waiting = {("waiting", "pending"): 2}
    assert outlook(node) == ({"delivered": 3}, waiting, True)
    assert outlook(node, state=["pending", "scheduled"]) == ({}, waiting, True)
    finished = {("finished", "delivered"): 3}
    assert outlook(node, action="discard") == ({"pending": 2}, finished, True)
    assert outlook(node, action="discard", state="delivered") == ({}, finished, True)

    narrow = {"filter": {"attributes": {"wanted": "yes"}}}
    assert node.request("PATCH", "/api/publishers/1", narrow).status == 200
    assert outlook(node, state="delivered") == ({}, {("excluded", "delivered"): 3}, True)


def test_states_that_an_action_cannot_take_start_nothing(node, receiver):
    node.topic()
    node.publisher(receiver.url)
    for body in {"state": "pending"}, {"action": "discard", "state": "delivered"}:
        answer = node.post("/api/publishers/1/replay", {"as_search": True, **body})
        assert answer.status == 400 and "names no state" in answer.json()["detail"], answer
    assert node.get("/api/replays").json()["data"] == []


def test_a_count_of_many_pages_is_exact_or_says_that_it_is_not(node, receiver):
    node.topic()
    node.publisher(receiver.url, active=False)
    publish(node, 600)
    _, left, is_complete = outlook(node)
    counted = left["waiting", "pending"]
    assert counted == 600 if is_complete else 0 < counted < 600


def test_a_range_of_receipts_has_a_message_that_took_its_place_later(node, receiver):
    wait_level(node)
    node.topic()
    node.topic("other")
    node.publisher(receiver.url)
    later = {"payload": 1, "schedule_at": "2099-01-01T00:00:00Z"}
    own, other = (
        node.post("/api/messages", {"topic": topic, **later}).json()["id"]
        for topic in ("orders", "other")
    )
    end = node.get(f"/api/messages/{other}").json()["data"]["received_at"]

    def is_past_the_end():
        newest = node.publish(2)["id"]
        return node.get(f"/api/messages/{newest}").json()["data"]["received_at"] > end

    wait_until(is_past_the_end, "a later message")
    for path in f"{own}/discard", f"{own}/retry", f"{other}/discard":
        assert node.post(f"/api/messages/{path}").status == 200
    publish(node, 3)
    node.wait_state(own, "delivered")
    node.wait_backlog(1)
    listed = [each["id"] for each in node.messages(f"publisher=1&received_to={end}")]
    tried = replay(node, 1, 200, dry_run=True, received_to=end)
    assert own in listed and sorted(each["id"] for each in tried["sample"]) == sorted(listed)
