"""What a node still says about messages that were discarded or removed."""

import pytest

from node import wait_next_millisecond, wait_until
from receiver import fail
from steps.access import command, holder, limited, new_token
from steps.cli import good, run_at
from steps.delivery import publish
from steps.messages import cancelled, discard, erase, replay, schedule, wait_done
from steps.storage import backup, restore
from steps.upgrade import wait_level

FAST = {"seconds_retry": 1, "retry_max_seconds": 1}
QUOTA = {"max_backlog_bytes": 64 * 1024, "when_full": "drop_oldest"}


def topic(node):
    return node.get("/api/topics/orders").json()["data"]


def overflow(node):
    """Publishes 40 messages into a topic whose quota holds about 16."""
    made = [node.publish("x" * 4000) for _ in range(40)]
    wait_until(lambda: node.get("/api/messages/1").status == 404, "the quota removes the first")
    return made


# ---- published ----


def test_published_counts_each_message_once_whatever_becomes_of_it(node, receiver, seed):
    node.topic(**QUOTA)
    publisher = node.publisher(receiver.url)["id"]
    count = 0
    for step in seed.choices(range(6), k=60):
        if step <= 1:
            node.publish_keyed("x" * 8000, seed.choice("ab"))
            count += 1
        elif step == 2:
            erase(node, seed.choice("ab"))
        elif step == 3:
            replay(node, publisher)
        elif step == 4:
            schedule(node, "a")
        else:
            assert node.delete(f"/api/publishers/{publisher}").status == 204
            publisher = node.publisher(receiver.url)["id"]
        assert topic(node)["published"] == count
    node.kill()
    node.start()
    assert topic(node)["published"] == count


def test_published_counts_a_scheduled_message_when_it_is_due_or_cancelled(node):
    node.topic()
    schedule(node)
    assert topic(node)["published"] == 0
    cancelled(node)
    assert topic(node)["published"] == 1
    publish(node, "a", schedule_at="2001-01-01")
    wait_until(lambda: topic(node)["published"] == 2, "it is due")


def test_a_restore_gives_the_backups_count(node, new_node, tmp_path):
    node.topic(**QUOTA)
    overflow(node)
    backup(node, tmp_path / "backup")
    node.publish("later")
    restored = new_node(start=False)
    restore(tmp_path / "backup", restored)
    restored.start()
    assert topic(restored)["published"] == 40 > topic(restored)["messages"]
    assert good(run_at(restored, "topic", "list")).splitlines()[1].endswith(" 40")


# ---- Replays ----


def removed_before(node, publisher=1, **body):
    return replay(node, publisher, 200, dry_run=True, **body)["removed_before"]


def test_a_replay_says_that_its_range_begins_before_the_oldest_message(node, receiver):
    node.topic(**QUOTA)
    node.publisher(receiver.url)
    assert removed_before(node) is None
    made = overflow(node)
    # The quota would go on removing messages in the background, down to 80 %.
    assert node.request("PATCH", "/api/topics/orders", {"max_backlog_bytes": None}).status == 200
    node.wait_backlog(1)
    oldest = node.get("/api/messages?order=oldest&limit=1").json()["data"][0]
    assert removed_before(node) == oldest["received_at"]
    assert removed_before(node, **{"from": "2001-01-01"}) == oldest["received_at"]
    assert removed_before(node, **{"from": node.message(made[-1]["id"])["received_at"]}) is None
    assert removed_before(node, **{"from": oldest["id"]}) is None
    assert removed_before(node, state="dead") is None
    assert removed_before(node, action="discard") is None
    assert removed_before(node, node.publisher(receiver.url + "/new", from_now=True)["id"]) is None
    warning = f"messages from before {oldest['received_at']} have been removed"
    assert warning in run_at(node, "replay", "start", "1", "--dry-run").stderr
    host = node.publisher_state(1)["host"]
    assert warning in run_at(node, "replay", "start", "--host", host, "--dry-run").stderr
    assert warning in run_at(node, "replay", "start", "1").stderr


@pytest.mark.parametrize("edge", ["from", "received_from"])
def test_a_replay_that_says_nothing_lacks_no_message(node, receiver, seed, edge):
    """Erasure makes the holes that retention leaves behind an old dead letter."""
    wait_level(node)
    node.topic()
    node.publisher(receiver.url)
    times = {}
    for number in range(12):
        wait_next_millisecond()
        node.publish_keyed(number, str(number))
        times[number] = node.message(number + 1)["received_at"]
    node.wait_backlog(1)
    gone = []
    for number in seed.sample(range(12), 12):
        erase(node, str(number))
        gone.append(number)
        for start, time in times.items():
            told = removed_before(node, **{edge: time})
            if start <= max(gone):
                assert told is not None and told > times[max(gone)], (start, gone)
            elif start > max(gone) + 1:
                assert told is None, (start, gone)


# ---- explain ----


def cause(node, message, publisher=1):
    told = node.get(f"/api/messages/{message}/explain?publisher={publisher}").json()["data"]
    details = told["details"]
    return details.get("discard_cause"), details.get("discarded_by"), details.get("replay")


def test_explain_names_who_has_discarded_each_delivery(node, seed):
    node.topic()
    node.token = new_token(node, "boss", "admin")
    people = {name: holder(node, new_token(node, name, "operate")) for name in ("ada", "bob")}
    for number in (1, 2):
        node.publisher(f"http://127.0.0.1:1/{number}", active=False)
    node.publish_many(list(range(30)))
    deliveries = [(message, publisher) for message in range(1, 31) for publisher in (1, 2)]
    wanted = {}
    for message, publisher in seed.sample(deliveries, len(deliveries)):
        name = seed.choice(sorted(people))
        if seed.random() < 0.5:
            path = f"/api/messages/{message}/discard"
            assert people[name].post(path, {"publisher": publisher}).status == 200
            wanted[message, publisher] = ("request", name, None)
        else:
            job = discard(people[name], publisher, **{"from": message, "to": message})
            wait_done(node, job)
            wanted[message, publisher] = ("replay", name, job["id"])
    assert {each: cause(node, *each) for each in deliveries} == wanted
    told = " ".join(good(command(node, "explain", "1", "-p", "1")).split())
    assert f'by the user "{wanted[1, 1][1]}"' in told


def test_explain_names_the_disabling_of_an_endpoint(new_node, new_receiver):
    node = new_node("--customer-disable-after=1s")
    node.topic()
    node.publisher(new_receiver(fail(410)).url, of_customer="yes", **FAST)
    node.publish(1)
    wait_until(lambda: cause(node, 1)[0], "it is discarded")
    assert cause(node, 1) == ("disabled", None, 1)
    assert "was disabled" in node.get("/api/messages/1/explain?publisher=1").json()["data"]["text"]


def test_explain_names_dead_letter_seconds_and_a_cancel(node, new_receiver):
    node.topic()
    node.publisher(new_receiver(fail(400)).url, max_attempts=1, dead_letter_seconds=1)
    node.publish(1)
    wait_until(lambda: cause(node, 1)[0], "it is discarded")
    assert cause(node, 1) == ("dead_letter_seconds", None, None)
    assert cause(node, cancelled(node))[0] == "cancelled"


def test_explain_blames_no_later_discard(node):
    """A second discard replaces the row's link to the replay of the first."""
    node.topic()
    publisher = node.publisher("http://127.0.0.1:1/", active=False)["id"]
    node.publish(1)
    first = wait_done(node, discard(node, publisher))
    assert cause(node, 1)[::2] == ("replay", first["id"])
    wait_next_millisecond()
    node.publish(2)
    wait_done(node, discard(node, publisher, **{"from": 2}))
    assert node.post("/api/messages/1/discard").status == 200
    assert cause(node, 1) == ("unknown", None, None)


def test_an_id_that_no_message_had_is_not_called_removed(node):
    """A scheduled message uses up a second id when it gets its place in the topic."""
    node.topic()
    node.publisher("http://127.0.0.1:1/", active=False)
    assert (cancelled(node), node.publish(1)["id"]) == (1, 3)
    assert "If it was published to this cluster" in node.get("/api/messages/2").json()["detail"]


def test_a_removed_message_is_told_from_one_that_never_existed(node):
    node.topic(**QUOTA)
    node.publisher("http://127.0.0.1:1/", active=False)
    first = overflow(node)[0]
    for name in (first["id"], first["public_id"]):
        for path in ("", "/explain?publisher=1"):
            answer = node.get(f"/api/messages/{name}{path}")
            assert (answer.status, answer.json()["code"]) == (404, "not_found")
            assert "was removed" in answer.json()["detail"]
        done = run_at(node, "explain", str(name))
        assert done.returncode != 0 and "was removed" in done.stderr
    assert "removed" not in node.get("/api/messages/41").json()["detail"]


def test_a_customer_learns_nothing_about_the_ids_of_other_topics(node):
    node.topic(**QUOTA)
    node.topic("acme")
    made = overflow(node)
    node.token = new_token(node, "boss", "admin")
    customer = limited(node, "acme")
    for each in (1, 40, 41, made[0]["public_id"], made[-1]["public_id"]):
        answer = customer.get(f"/api/messages/{each}")
        assert answer.json()["detail"] == f"message {each}: not found"
