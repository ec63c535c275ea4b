"""Order and exactly-once as the receiver sees them, while messages fail, options
change and leaders die."""

import pytest

from receiver import Reply

pytestmark = [pytest.mark.quick, pytest.mark.sanitize]

KEYS = 10
ROUNDS = 4
TOGETHER = 15  # Of one key, in one request: all but the first must wait.


def fails(request):
    return request.message_id % 100 == 0 and request.attempt == 1


def slow_and_moody(request):
    return Reply(500 if fails(request) else 200, after_seconds=0.002)


def publish_all(node):
    """Returns {id: key}."""
    keys = {}
    for number in range(ROUNDS * KEYS):
        key = f"k{number % KEYS}"
        answer = node.post(
            "/api/bulk_messages",
            {
                "topic": "orders",
                "payload": list(range(TOGETHER)),
                "attributes": {},
                "key": key,
            },
        )
        assert answer.status == 201, answer
        keys.update(dict.fromkeys(answer.json()["result"], key))
    return keys


def check(requests, keys, ordering):
    """Nothing goes before what came earlier, nothing again unless it is marked."""
    latest, taken = {}, set()
    for request in requests:
        identity = request.message_id
        group = keys[identity] if ordering == "key" else None
        assert identity >= latest.get(group, 0), f"{identity} comes too late"
        latest[group] = identity
        assert identity not in taken or request.marked, f"{identity} comes again"
        if not fails(request):
            taken.add(identity)
    assert taken == set(keys)


@pytest.mark.parametrize("ordering", ["key", "strict"])
def test_order_outlives_changes(node, receiver, ordering):
    receiver.behaviour = slow_and_moody
    node.topic()
    publisher = node.publisher(receiver.url, ordering=ordering)["id"]
    path = f"/api/publishers/{publisher}"
    keys = publish_all(node)
    for step, change in enumerate(
        [{"max_in_flight": 1}, {"max_in_flight": 64}, {"rate_limit_per_second": 2000}], 1
    ):
        receiver.wait_requests(step * len(keys) // 5)
        assert node.request("PATCH", path, change).status == 200
        assert node.post(f"{path}/pause").status == 200
        assert node.post(f"{path}/resume").status == 200
    node.wait_backlog(publisher)
    check(receiver.arrived(), keys, ordering)
    assert not any(request.marked for request in receiver.arrived())
    state = node.publisher_state(publisher)
    assert (state["delivered"], state["retrying"]) == (len(keys), 0)


@pytest.mark.parametrize("ordering", ["key", "strict"])
def test_order_outlives_leaders(cluster, receiver, ordering):
    receiver.behaviour = slow_and_moody
    leader = cluster.wait_leader()
    leader.topic()
    publisher = leader.publisher(receiver.url, ordering=ordering)["id"]
    keys = publish_all(leader)
    for step in (1, 2):
        receiver.wait_requests(step * len(keys) // 4)
        leader.kill()
        killed, leader = leader, cluster.wait_leader()
        killed.start()
    leader.wait_backlog(publisher)
    check(receiver.arrived(), keys, ordering)
    doubtful = {r.message_id for r in receiver.arrived() if r.marked}
    assert len(doubtful) <= 2 * (KEYS if ordering == "key" else 1)
