"""What happened lately: every node says the same, also after a change of leader
and a restart."""

import pytest

from node import run_program, wait_until
from receiver import Reply

pytestmark = pytest.mark.quick


def same_everywhere(cluster, path, expected):
    """The answer of every node, local and through the leader."""
    for node in cluster.nodes:
        for where in (path, f"{path}{'&' if '?' in path else '?'}consistency=local"):
            wait_until(lambda: expected(node.get(where).json()), f"{where} of {node.url}")


def answer(request):
    """By the last digit of the payload."""
    return {
        b"1": Reply(422, body=b"no such customer"),
        b"2": Reply(500, body=b"later"),
    }.get(request.body.strip()[-1:], Reply(204))


def test_errors_by_class_and_status(cluster, new_receiver, name):
    receiver = new_receiver(answer)
    leader = cluster.wait_leader()
    leader.topic(name)
    publisher = leader.publisher(receiver.url, topic=name, max_attempts=1)["id"]
    path = f"/api/publishers/{publisher}/errors"
    assert leader.get(path).json()["data"] == []
    for payload in (10, 11, 21, 12):
        leader.publish(payload, topic=name)
    leader.wait_backlog(publisher)
    told = leader.get(path).json()
    first, second = told["data"]
    assert first["class"] == "http_4xx" and first["status"] == 422
    assert first["attempts"] == first["dead"] == 2
    assert first["text"] == "no such customer"
    assert told["since"] < first["first_at"] <= first["last_at"]
    assert second["status"] == 500 and second["attempts"] == 1
    same_everywhere(cluster, path, lambda answer: answer == told)

    leader.kill()
    cluster.wait_leader(other_than=leader)
    leader.start()
    cluster.wait_agreement()
    same_everywhere(cluster, path, lambda answer: answer == told)
    assert leader.get("/api/publishers/999/errors").status == 404


def points(node, query):
    return node.get(f"/api/stats?{query}&consistency=local").json()["data"]["points"]


def total(node, query, field):
    return sum(point[field] for point in points(node, query))


def test_points_of_one_publisher_and_topic(cluster, new_receiver, name):
    receiver = new_receiver(answer)
    leader = cluster.wait_leader()
    leader.topic(name)
    leader.topic(f"{name}-2")
    busy = leader.publisher(receiver.url, topic=name, max_attempts=1)["id"]
    picky = leader.publisher(
        f"{receiver.url}/2", topic=name, filter={"attributes": {"kind": ["rare"]}}
    )["id"]
    for payload in (10, 20, 30, 11):
        leader.publish(payload, topic=name)
    leader.publish(10, topic=f"{name}-2")
    leader.wait_backlog(busy)
    cluster.wait_agreement()
    for node in cluster.nodes:
        # A second may end between any two of these events.
        for query, field, wanted in (
            (f"publisher={busy}", "dead", 1),
            (f"publisher={busy}", "published", 4),
            (f"publisher={busy}", "delivered", 3),
            (f"topic={name}", "published", 4),
            (f"topic={name}-2", "published", 1),
        ):
            wait_until(lambda: total(node, query, field) == wanted, f"{query}: {wanted} {field}")
        assert total(node, f"topic={name}-2", "delivered") == 0
        before, own, after = (len(points(node, q)) for q in ("step=1", f"topic={name}", "step=1"))
        assert before - 1 <= own <= after + 1
    state = leader.publisher_state(busy)
    assert state["published_per_second"] > 0 and state["latency_ms"] >= 0
    assert leader.get(f"/api/topics/{name}").json()["data"]["published_per_second"] > 0
    local = leader.get(f"/api/publishers/{busy}?consistency=local").json()["data"]
    assert local["published_per_second"] is None and local["latency_ms"] is None
    assert leader.publisher_state(picky)["published_per_second"] is not None


def history(node, query=""):
    answer = node.get(f"/api/history?{query}")
    assert answer.status == 200, answer
    return answer.json()


def told(entries):
    return [(entry["type"], entry["action"]) for entry in entries]


def test_history(cluster, new_receiver, name):
    receiver = new_receiver(lambda request: Reply(410))
    leader = cluster.wait_leader()
    leader.topic(name)
    publisher = leader.publisher(receiver.url, topic=name)["id"]
    path = f"/api/publishers/{publisher}"
    assert leader.request("PATCH", path, '{"max_in_flight":3}').status == 200
    leader.publish(1, topic=name)
    wait_until(lambda: leader.publisher_state(publisher)["state"] == "paused", "410")
    assert leader.post(f"{path}/resume").status == 200
    wait_until(lambda: leader.publisher_state(publisher)["state"] == "paused", "410")
    entries = history(leader, f"topic={name}")["data"]
    assert told(entries) == [
        ("publisher", "paused"),
        ("publisher", "resumed"),
        ("publisher", "paused"),
        ("publisher", "changed"),
        ("publisher", "created"),
        ("topic", "created"),
    ]
    assert entries[0]["who"] is None and "gone" in entries[0]["detail"]
    assert entries[1]["who"] == "anonymous"
    assert entries[3]["detail"] == "max_in_flight"
    assert entries[4]["detail"] == receiver.url
    same_everywhere(
        cluster, f"/api/history?topic={name}", lambda answer: answer["data"] == entries
    )

    old = cluster.id_of(leader)
    leader.kill()
    new = cluster.wait_leader(other_than=leader)
    leader.start()
    cluster.wait_agreement()
    leaders = history(new, "type=leader")["data"]
    assert leaders[0]["node"] == cluster.id_of(new)
    assert leaders[1]["node"] == old
    whole = history(new)
    same_everywhere(cluster, "/api/history", lambda answer: answer == whole)
    first = history(new, "limit=3")
    rest = history(leader, f"cursor={first['next_cursor']}")
    assert first["data"] + rest["data"] == whole["data"]
    assert rest["next_cursor"] is None


def test_figures_of_members(cluster):
    def members(node):
        return {each["id"]: each for each in cluster.told_by(node)["members"]}

    def complete(member):
        return None not in (member["disk"], member["store_bytes"], member["started_at"])

    leader = cluster.wait_leader()
    for node in cluster.nodes:
        wait_until(lambda: all(map(complete, members(node).values())), "all figures")
        for member in members(node).values():
            assert 0 < member["disk"]["free"] <= member["disk"]["total"]
            assert member["disk"]["reserve"] > 0
            assert member["unreachable_since"] is None
    leader.topic()
    wait_until(lambda: members(leader)[cluster.id_of(leader)]["sync_ms"] is not None, "syncs")
    cluster.wait_agreement()
    since = cluster.told_by(leader)["leader_since"]
    assert {cluster.told_by(node)["leader_since"] for node in cluster.nodes} == {since}

    leader.kill()
    new = cluster.wait_leader(other_than=leader)
    wait_until(
        lambda: members(new)[cluster.id_of(leader)]["unreachable_since"], "it is missing"
    )
    assert "cluster members" in run_program("status", f"--url={new.url}").stdout
    later = cluster.told_by(new)["leader_since"]
    assert later > since
    assert members(new)[cluster.id_of(leader)]["unreachable_since"] < later
    leader.start()
    wait_until(
        lambda: cluster.told_by(leader)["leader_since"] == later, "the restarted one knows"
    )
    last = cluster.others(leader, new)[0]
    last.kill()
    leader.kill()
    wait_until(lambda: cluster.told_by(new)["leader"] is None, "nobody leads")
    alone = wait_until(lambda: cluster.told_by(new)["leader_since"], "since when")
    assert alone > later
    wait_until(lambda: members(new)[cluster.id_of(last)]["unreachable_since"], "it is missing")
    shown = run_program("status", f"--url={new.url}").stdout
    assert "is unreachable" in shown and "cluster remove" not in shown, "that needs a leader"


def test_on_the_command_line(node, new_receiver):
    receiver = new_receiver(lambda _request: Reply(422, body=b"no such customer"))
    node.topic()
    publisher = node.publisher(receiver.url, max_attempts=1)["id"]

    def run(*words):
        done = run_program(*words, f"--url={node.url}")
        assert done.returncode == 0, done
        return done.stdout + done.stderr

    errors = ("publisher", "errors", str(publisher))
    assert "no attempt has failed" in run(*errors)
    node.publish(1)
    node.wait_backlog(publisher)
    line = run(*errors).splitlines()[1].split()
    assert line[:4] == ["http_4xx", "422", "1", "1"]
    told = run("history", "--type", "publisher", "-p", str(publisher)).splitlines()
    assert "created" in told[1] and "anonymous" in told[1]
    assert "elected" in run("history")
    assert "leader_since" in run("status")
