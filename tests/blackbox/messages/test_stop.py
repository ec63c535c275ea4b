"""What a stop reports, how it is undone, and how it reaches a backlog and scheduled messages."""

import datetime
import json
import threading

import pytest

from node import run_program, wait_until
from receiver import Reply, ok
from steps.delivery import publish
from steps.messages import DELAYING, PERSON, counts, delay, discard, erase, places, replay
from steps.messages import schedule, wait_done


@pytest.fixture
def gate():
    made = threading.Event()
    yield made
    made.set()


def hold(receiver, gate, status):
    """Holds each request until the gate opens, fails it then, and accepts the later ones."""

    def behaviour(_request):
        is_held = not gate.is_set()
        gate.wait()
        return Reply(status if is_held else 200)

    receiver.behaviour = behaviour


def command(node, *words):
    done = run_program(*words, f"--url={node.url}")
    assert done.returncode == 0, done
    return done


def why(node, message):
    return node.message(message)["deliveries"][0]["explanation"]


def soon(seconds):
    moment = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=seconds)
    return moment.isoformat(timespec="milliseconds")


# ---- Requests in flight ----


def test_a_purge_sends_none_of_the_parked_messages(node, receiver):
    node.topic()
    receiver.behaviour = lambda request: Reply(500 if b"bad" in request.body else 200)
    node.publisher(receiver.url, ordering="key", seconds_retry=600, retry_max_seconds=600)
    node.wait_state(publish(node, "good", key="other"), "delivered")
    for key in "abc":
        node.wait_state(publish(node, "bad", key=key), "retrying")
    for key in "abc" * 5:
        many = {"topic": "orders", "key": key, "payload": ["wrong"] * 1000}
        assert node.post("/api/bulk_messages", many).status == 201
    node.wait_state(publish(node, "good", key="other"), "delivered")
    assert wait_done(node, discard(node, 1))["discarded"] == 15003
    assert not [each for each in receiver.arrived() if b"wrong" in each.body]


@pytest.mark.parametrize("by_job", [False, True])
def test_a_stopped_request_is_explained_and_is_no_dead_letter(node, receiver, gate, by_job):
    node.topic()
    hold(receiver, gate, 400)
    node.publisher(receiver.url, dead_statuses=[400], seconds_timeout=600)
    message = publish(node, "a")
    receiver.wait_requests(1)
    if by_job:
        assert discard(node, 1, dry_run=True)["in_flight"] == 1
        done = command(node, "publisher", "discard", "1")
        assert done.stdout == "0 messages are discarded\n"
        assert "1 of the selected messages was already being sent" in done.stderr
    else:
        refused = node.post(f"/api/messages/{message}/discard")
        assert refused.status == 409 and "not sent again" in refused.json()["detail"]
    cause = {"discard_cause": "replay" if by_job else "request", "discarded_by": "anonymous"}
    assert why(node, message)["details"].items() >= {**cause, "stopped": "discard"}.items()
    assert "may still succeed" in command(node, "explain", str(message)).stdout
    gate.set()
    node.wait_state(message, "discarded")
    assert why(node, message)["details"].items() >= cause.items()
    assert counts(node, 1) == {"discarded": 1}
    dead = [line for line in node.get("/metrics").body.splitlines() if b"_dead_total" in line]
    assert all(line.endswith(b" 0") for line in dead if not line.startswith(b"#")) and dead


def test_a_discard_for_all_names_the_publisher_that_is_sending(node, receiver, gate):
    node.topic()
    hold(receiver, gate, 500)
    node.publisher(receiver.url, seconds_timeout=600)
    node.publisher(f"{receiver.url}/paused", active=False)
    message = publish(node, "a")
    receiver.wait_requests(1)
    warnings = command(node, "message", "discard", str(message)).stderr.splitlines()
    assert len(warnings) == 1 and "publisher 1 is already sending" in warnings[0]


@pytest.mark.parametrize("undo", ["retry", "named retry", "replay"])
@pytest.mark.parametrize("ordering", ["none", "key"])
def test_a_discard_is_undone_while_its_requests_hang(node, receiver, gate, undo, ordering):
    node.topic()
    hold(receiver, gate, 500)
    node.publisher(receiver.url, ordering=ordering, seconds_timeout=600)
    messages = [publish(node, "a", key=key) for key in "ab"]
    receiver.wait_requests(2)
    job = wait_done(node, discard(node, 1))
    assert (job["ambiguous"], job["in_flight"]) == (2, 2)
    if undo == "replay":
        assert replay(node, 1, 200, state="discarded", dry_run=True)["matched"] == 2
        assert wait_done(node, replay(node, 1, state="discarded"))["matched"] == 2
    for message in messages if undo != "replay" else ():
        body = {"publisher": 1} if undo == "named retry" else {}
        assert node.post(f"/api/messages/{message}/retry", body).status == 200
    assert "stopped" not in why(node, messages[0])["details"]
    gate.set()
    node.wait_backlog(1)
    assert counts(node, 1) == {"delivered": 2}


@pytest.mark.parametrize("ordering", ["none", "key", "strict"])
def test_a_discard_is_undone_before_its_first_step(node, receiver, ordering):
    node.topic()
    node.publisher(receiver.url, ordering=ordering, batch="array", chunk_size=100)
    node.publish_many(range(3000))
    node.wait_backlog(1)
    node.post("/api/publishers/1/pause")
    node.publish_many(range(1000))
    for _ in range(5):  # These delay its steps.
        replay(node, 1, q="in no message")
    job, undo = discard(node, 1), replay(node, 1, state="discarded")
    assert wait_done(node, job)["matched"] == 1000
    node.post("/api/publishers/1/resume")
    assert wait_done(node, undo)["matched"] == 1000
    node.wait_backlog(1)
    assert counts(node, 1) == {"delivered": 4000}


def test_the_undo_of_a_discard_repeats_nothing_with_at_most_once(node, receiver, gate):
    node.topic()
    hold(receiver, gate, 504)
    node.publisher(receiver.url, guarantee="at_most_once", max_in_flight=2, seconds_timeout=600)
    node.publish_many(range(5))
    receiver.wait_requests(2)
    wait_done(node, discard(node, 1))
    gate.set()
    wait_until(lambda: counts(node, 1) == {"ambiguous": 2, "discarded": 3}, "the requests end")
    wait_done(node, replay(node, 1, state="discarded"))
    node.wait_backlog(1)
    assert sorted(receiver.counts().values()) == [1] * 5


def test_a_cancel_of_a_replay_counts_its_requests(node, receiver, gate):
    node.topic()
    node.publisher(receiver.url, max_in_flight=2, seconds_timeout=600)
    node.publish_many(range(5))
    node.wait_backlog(1)
    hold(receiver, gate, 500)
    job = replay(node, 1)
    receiver.wait_requests(7)
    done = command(node, "replay", "cancel", str(job["id"]))
    assert "2 of its messages were already being sent" in done.stderr
    assert why(node, receiver.arrived()[-1].message_id)["details"]["stopped"] == "cancel"
    gate.set()
    assert wait_done(node, job)["in_flight"] == 0
    assert (counts(node, 1), len(receiver.arrived())) == ({"delivered": 5}, 7)


def test_a_replay_says_what_another_one_holds(node, receiver):
    node.topic()
    node.publisher(receiver.url)
    for key in "aabbb":
        publish(node, "a", key=key)
    node.wait_backlog(1)
    node.post("/api/publishers/1/pause")
    first = replay(node, 1, key="a")
    assert first["held"] is None
    wait_until(lambda: node.get("/api/replays/1").json()["data"]["matched"] == 2, "it has queued")
    assert replay(node, 1, 200, key="b", dry_run=True)["held"] is None
    assert replay(node, 1, 200, state="dead", dry_run=True)["held"] is None
    held = {"messages": 2, "complete": True, "replays": [first["id"]]}
    assert replay(node, 1, 200, dry_run=True)["held"] == held
    warning = command(node, "replay", "start", "1").stderr
    assert "skips 2 messages that replay 1 has queued" in warning


def test_a_large_replay_of_other_states_holds_nothing(node, receiver):
    node.topic()
    node.publisher(receiver.url, batch="array", chunk_size=1000)
    for _ in range(12):  # More than one read examines.
        node.publish_many(range(1000))
    node.wait_backlog(1)
    node.post("/api/publishers/1/pause")
    replay(node, 1, state="delivered")
    assert replay(node, 1, 200, state="dead", dry_run=True)["held"] is None


# ---- Scheduled messages ----

EVERYTHING = ["scheduled", "pending", "retrying", "ambiguous", "dead"]


def test_a_discard_takes_scheduled_messages_only_if_it_names_them(node, receiver):
    node.topic()
    node.publisher(receiver.url, active=False)
    for key in "kkko":
        many = {"topic": "orders", "key": key, "schedule_at": "2099-01-01", "payload": [1] * 50}
        assert node.post("/api/bulk_messages", many).status == 201
    publish(node, "a", key="k")
    assert discard(node, 1, key="k", dry_run=True)["states"] == {"pending": 1}
    counted = discard(node, 1, key="k", state=EVERYTHING, dry_run=True)
    assert counted["states"] == {"scheduled": 150, "pending": 1}
    later = schedule(node, "k")
    job = wait_done(node, discard(node, 1, key="k", state=EVERYTHING, to=counted["last_id"]))
    assert (job["discarded"], job["scheduled_left"]) == (151, 0)
    left = node.messages("state=scheduled")
    assert len(left) == 51 and [each["id"] for each in left if each["key"] == "k"] == [later]
    done = command(node, "publisher", "discard", "1", "--state=scheduled")
    assert done.stdout == "51 messages are discarded\n" and "left" not in done.stderr
    assert node.stop() == 0
    assert run_program("check", f"--data-dir={node.directory}").returncode == 0


def test_a_discard_says_what_it_leaves_for_other_publishers(node, receiver):
    node.topic()
    for path in "ab":
        node.publisher(f"{receiver.url}/{path}", active=False)
    for key in "kko":
        schedule(node, key)
    publish(node, "a", key="k")
    counted = discard(node, 1, key="k", state=EVERYTHING, dry_run=True)
    assert (counted["matched"], counted["scheduled_left"]) == (1, 2)
    job = wait_done(node, discard(node, 1, key="k", state=EVERYTHING))
    assert (job["discarded"], job["scheduled_left"]) == (1, 2)
    for more in [], ["--dry-run"], ["--force"]:
        done = command(node, "publisher", "discard", "1", "--state=scheduled", *more)
        assert "3 scheduled messages are left, because the topic has other" in done.stderr
    assert len(node.messages("state=scheduled")) == 3


def test_messages_that_fall_due_during_their_discard_are_not_sent(node, receiver):
    """They fall due from the newest on, and so before the discard has reached them."""
    node.topic()
    node.publisher(receiver.url, active=False)
    for at in range(30):
        many = {"topic": "orders", "schedule_at": soon(4 - at / 10), "payload": [1, 2] * 100}
        assert node.post("/api/bulk_messages", many).status == 201
    wait_until(lambda: node.publisher_state(1)["backlog"] > 0, "the first ones are due")
    job = discard(node, 1, state=["scheduled", "pending"], q="1")
    node.post("/api/publishers/1/resume")
    assert wait_done(node, job)["discarded"] == 3000
    wait_until(lambda: len(receiver.arrived()) >= 3000, "the others arrive")
    node.wait_backlog(1)
    assert [json.loads(each.body) for each in receiver.arrived()] == [2] * 3000


@pytest.mark.parametrize(
    "body, field",
    [({"from": "2020-01-01"}, "from"), ({"to": "2020-01-01"}, "to"), ({"action": "send"}, "state")],
)
def test_the_state_scheduled_refuses_what_it_cannot_mean(node, receiver, body, field):
    node.topic()
    node.publisher(receiver.url)
    request = {"action": "discard", "state": "scheduled", **body}
    answer = node.post("/api/publishers/1/replay", request)
    assert (answer.status, list(answer.errors)) == (400, [field])


def test_a_cancel_names_the_due_messages_and_can_discard_them(node, receiver):
    node.topic(**DELAYING)
    node.publisher(receiver.url, active=False)
    plain = publish(node, "a", key="k")
    for _ in range(70):
        delay(node, {"k": "k"})
    node.wait_backlog(1, 71)
    schedule(node, "k")
    cancel = ("message", "cancel", "-t", "orders", "--key=k")
    done = command(node, *cancel)
    assert done.stdout == "1 message is cancelled\n"
    assert "70 messages are already due" in done.stderr and "--discard-due" in done.stderr
    told = {"messages": 0, "complete": True, "due": 70, "in_flight": 0}
    for more in ["--discard-due", "--dry-run"], ["--discard-due"]:
        assert json.loads(command(node, *cancel, "--json", *more).stdout)["data"] == told
    assert command(node, *cancel).stderr == ""
    node.post("/api/publishers/1/resume")
    node.wait_backlog(1)
    assert receiver.counts() == {plain: 1}
    refused = node.post("/api/topics/orders/erase", {"key": "k", "discard_due": True})
    assert (refused.status, list(refused.errors)) == (400, ["discard_due"])


def test_a_message_that_the_filter_will_exclude_is_not_undelivered(node, receiver):
    node.topic(**DELAYING)
    node.publisher(receiver.url)
    node.publisher(receiver.url + "/2", active=False, filter={"payload": {"/k": "other"}})
    delay(node, {"k": "k"})
    receiver.wait_requests(1)
    node.wait_backlog(1)
    for words in ["cancel"], ["erase", "--dry-run"], ["erase"]:
        assert command(node, "message", *words, "-t", "orders", "--key=k").stderr == ""


# ---- Erasures ----


def test_an_erasure_says_what_it_gives_up(node, receiver, gate):
    node.topic()
    node.publisher(receiver.url, ordering="key", seconds_timeout=600)
    node.wait_state(publish(node, "delivered", key=PERSON), "delivered")
    hold(receiver, gate, 500)
    for payload in "in flight", "behind it":
        publish(node, payload, key=PERSON)
    schedule(node, PERSON)
    receiver.wait_requests(2)
    words = ("message", "erase", f"--key={PERSON}", "--json")
    for more in ["--dry-run"], []:
        done = command(node, *words, *more)
        told = {"messages": 4, "complete": True, "undelivered": 3, "in_flight": 1}
        assert json.loads(done.stdout)["data"] == told
        assert "3 of the messages are undelivered" in done.stderr


@pytest.mark.parametrize("by_key", [True, False])
def test_an_erasure_leaves_no_selector_that_may_name_the_person(node, new_receiver, by_key):
    for topic in "orders", "other":
        node.topic(topic)
        node.publisher(new_receiver(ok).url, topic)
    payload = {"to": PERSON}
    message = node.publish_keyed(payload, "person-7") if by_key else node.publish(payload)["id"]
    node.wait_state(message, "delivered")
    for selector in {"q": f"to {PERSON}"}, {"terms": f"field./to={PERSON}"}, {"key": "another"}:
        wait_done(node, replay(node, 1, **selector))
        wait_done(node, discard(node, 1, **{"key": "a third", **selector}))
    wait_done(node, replay(node, 2, q="of another topic"))
    assert {"replays", "audit"} <= set(places(node))
    if by_key:
        assert erase(node, "person-7") == 1
    else:
        assert node.delete(f"/api/messages/{message}").status == 200
    assert places(node) == []
    requests = [each["request"] for each in node.get("/api/replays").json()["data"]]
    assert [each["erased"] for each in requests] == [False] * 3 + [True] * 4
    assert (requests[0]["q"], requests[1]["key"]) == ("of another topic", "another")
    assert requests[3]["key"] == "a third"


def test_a_running_replay_loses_its_selector_when_it_has_selected(node, receiver, gate):
    node.topic()
    node.publisher(receiver.url, ordering="strict", seconds_timeout=600)
    node.wait_state(node.publish(PERSON)["id"], "delivered")
    hold(receiver, gate, 200)
    publish(node, "in flight")
    erased = schedule(node, "person-7")
    receiver.wait_requests(2)
    job = replay(node, 1, q=PERSON)  # It waits for the request in flight.
    assert node.delete(f"/api/messages/{erased}").status == 200
    assert node.get(f"/api/replays/{job['id']}").json()["data"]["matched"] is None
    assert not {"replays", "audit"} & set(places(node))
    gate.set()
    assert wait_done(node, job)["delivered"] == 1
    assert node.get("/api/backup").body.count(PERSON.encode()) == 1
