"""A receiver that mirrors a topic ends with its latest state. The law is in
tests/unit/delivery/scheduler/test_latest_law.c."""

import json
from datetime import datetime, timedelta, timezone

import pytest

from node import BINARY, wait_until
from receiver import Reply
from steps.cli import good, run_at
from steps.upgrade import needs_released, released, wait_level

pytestmark = pytest.mark.sanitize

MIRRORS = {"ordering": "key", "method": "PUT", "path_template": "/{{/key}}", "dead_statuses": [422]}


class Documents:
    """A receiver's behaviour: it keeps the last version of each URL, unless that is to fail."""

    def __init__(self):
        self.versions, self.failing = {}, {}

    def __call__(self, request):
        version = json.loads(request.body)
        if version in self.failing:
            return Reply(self.failing[version])
        self.versions[request.path.rsplit("/", 1)[1]] = version
        return Reply()


@pytest.fixture
def documents(node, receiver):
    wait_level(node)
    node.topic()
    receiver.behaviour = Documents()
    return receiver.behaviour


def retry(node, message, **body):
    return node.post(f"/api/messages/{message}/retry", body)


def replay(node, **body):
    return node.post("/api/publishers/1/replay", body)


def is_outdated(answer):
    return answer.status == 409 and answer.json()["code"] == "outdated"


def finish(node, started):
    assert started.status == 202, started
    path = f"/api/replays/{started.json()['data']['id']}"
    wait_until(lambda: node.get(path).json()["data"]["state"] == "done", "the replay ends")
    return started.json()["data"]


def overtaken(node, receiver, documents):
    """Returns a dead letter of the key a whose next version has arrived."""
    documents.failing = {1: 422}
    node.publisher(receiver.url, **MIRRORS)
    old = node.publish_keyed(1, "a")
    node.wait_state(node.publish_keyed(2, "a"), "delivered")
    documents.failing = {}
    return old


def test_dead_letters_that_nothing_has_overtaken_are_sent_again(node, receiver, documents):
    documents.failing = {1: 422, 2: 422, 3: 422}
    node.publisher(receiver.url, **MIRRORS)
    *_, last, _ = (node.publish_keyed(version, key) for version, key in enumerate("aabc", 1))
    node.wait_backlog(1)
    documents.failing = {}
    assert retry(node, last).status == 200
    finish(node, replay(node, state="dead"))
    node.wait_backlog(1)
    assert documents.versions == {"a": 2, "b": 3, "c": 4}


def test_an_overtaken_dead_letter_is_sent_only_with_the_later_ones(node, receiver, documents):
    old = overtaken(node, receiver, documents)
    refusals = [
        retry(node, old), retry(node, old, publisher=1), replay(node, state="dead"),
        replay(node, state="dead", dry_run=True), replay(node, to=old), replay(node, q="1"),
    ]
    assert all(map(is_outdated, refusals))
    assert f"replay start 1 --from {old}" in refusals[0].json()["detail"]
    assert finish(node, replay(node, **{"from": old, "key": "a"}))["order"] == "kept"
    assert [json.loads(each.body) for each in receiver.arrived()] == [1, 2, 1, 2]


@pytest.mark.parametrize("words", [("message", "retry", "1"), ("replay", "start", "1", "--to=1")])
def test_only_the_flag_overwrite_forces_it(node, receiver, documents, words):
    overtaken(node, receiver, documents)
    unasked = ["--force"] * (words[0] == "replay")
    assert "--overwrite" in run_at(node, *words, *unasked).stderr
    good(run_at(node, *words, "--overwrite"))
    wait_until(lambda: documents.versions == {"a": 1}, "the old version arrives")


def test_one_refusal_holds_up_no_other_publisher_of_the_host(node, receiver, documents):
    documents.failing = {1: 422}
    node.publisher(f"{receiver.url}/mirror", **MIRRORS)
    node.publisher(f"{receiver.url}/log", dead_statuses=[422])
    node.publish_keyed(1, "a"), node.publish_keyed(2, "a")
    node.wait_backlog(1), node.wait_backlog(2)
    documents.failing = {}
    told = run_at(node, "replay", "start", "--host", receiver.url.split("/")[2], "--state=dead")
    assert told.returncode == 1 and "would overwrite" in told.stderr
    wait_until(lambda: documents.versions == {"a": 2, "log": 1}, "the other one is replayed")


def test_a_scheduled_message_counts_from_its_release(node, receiver, documents):
    """It has a lower id than the dead letter, and a later place."""
    documents.failing = {1: 422}
    node.publisher(receiver.url, **MIRRORS)
    due = datetime.now(timezone.utc) + timedelta(seconds=2)
    lines = [{"payload": 2, "schedule_at": due.isoformat()}, {"payload": 1}]
    batch = "".join(json.dumps({"topic": "orders", "key": "a", **each}) + "\n" for each in lines)
    ndjson = {"content-type": "application/x-ndjson"}
    assert node.post("/api/messages/batch", batch.encode(), headers=ndjson).status == 200
    node.wait_state(1, "delivered")
    assert is_outdated(retry(node, 2)) and is_outdated(replay(node, state="dead"))


def test_removed_messages_leave_a_doubt(node, receiver, documents):
    """The dead letter outlasts the next version of its key."""
    old = overtaken(node, receiver, documents)
    assert node.request("PATCH", "/api/topics/orders", {"retention_seconds": 1}).status == 200
    wait_until(lambda: node.get(f"/api/messages/{old + 1}").status == 404, "it is removed")
    for answer in (retry(node, old), replay(node, state="dead"), replay(node, **{"from": old})):
        assert is_outdated(answer) and "removed" in answer.json()["detail"]
    (left,) = replay(node, as_search=True, dry_run=True).json()["data"]["left"]
    assert (left["reason"], left["state"], left["messages"]) == ("outdated", "dead", 1)
    assert finish(node, replay(node))["order"] == "kept"
    assert documents.versions == {"a": 2}
    assert finish(node, replay(node, force=True))["order"] == "partial"
    assert documents.versions == {"a": 1}


def test_an_erasure_does_not_shorten_a_replay(node, receiver, documents):
    node.publisher(receiver.url, **MIRRORS)
    _, erased, _ = (node.publish_keyed(version, key) for version, key in enumerate("abc", 1))
    node.wait_backlog(1)
    assert node.request("DELETE", f"/api/messages/{erased}").status == 200
    documents.versions = {}
    assert finish(node, replay(node))["order"] == "kept"
    assert documents.versions == {"a": 1, "c": 3}


@needs_released
def test_an_erasure_by_an_earlier_release_does_not_shorten_a_replay(new_node, receiver):
    """Its store does not tell an erasure from retention."""
    node = new_node(start=False)
    node.binary = released("2.0.0")
    node.start()
    node.topic()
    node.publisher(receiver.url, ordering="key")
    _, erased, _ = (node.publish_keyed(version, key) for version, key in enumerate("abc", 1))
    node.wait_backlog(1)
    assert node.delete(f"/api/messages/{erased}").status == 200
    assert node.stop() == 0
    node.binary = BINARY
    node.start()
    wait_level(node)
    assert replay(node, dry_run=True).json()["data"]["matched"] == 2


def test_a_replay_leaves_out_no_message_within_the_retention(node, receiver, documents):
    old = overtaken(node, receiver, documents)
    node.request("PATCH", "/api/topics/orders", {"retention_seconds": 1})
    wait_until(lambda: node.get(f"/api/messages/{old + 1}").status == 404, "it is removed")
    node.request("PATCH", "/api/topics/orders", {"retention_seconds": 3600})
    assert is_outdated(replay(node))
    assert node.request("PATCH", "/api/publishers/1", {"method": "POST"}).status == 200
    tried = replay(node, dry_run=True).json()["data"]
    assert (tried["matched"], tried["order"]) == (1, "partial")


def test_a_replay_begins_behind_what_a_quota_has_removed(node, receiver, documents):
    old = overtaken(node, receiver, documents)
    quota = {"max_backlog_bytes": 1 << 20}
    assert node.request("PATCH", "/api/topics/orders", quota).status == 200
    for number in range(12):
        node.wait_state(node.publish_keyed("x" * 100_000, f"large{number}"), "delivered")
    assert node.get(f"/api/messages/{old + 1}").status == 404
    assert finish(node, replay(node))["order"] == "kept"
    assert documents.versions["a"] == 2


def test_a_checked_replay_warns_of_no_overwriting(node, receiver, documents):
    documents.failing = {1: 422}
    node.publisher(receiver.url, **MIRRORS)
    node.wait_state(node.publish_keyed(1, "a"), "dead")
    for which in (["1"], ["--host", receiver.url.split("/")[2]]):
        words = ("replay", "start", *which, "--state=dead", "--dry-run")
        told = run_at(node, *words).stderr
        assert "new messages wait" in told and "can overwrite" not in told
        assert "can overwrite" in run_at(node, *words, "--overwrite").stderr


def test_a_new_order_holds_for_a_waiting_retry(node, receiver, documents):
    documents.failing = {1: 500}
    node.publisher(receiver.url, **{**MIRRORS, "ordering": "none"})
    node.wait_state(node.publish_keyed(1, "a"), "retrying")
    assert node.request("PATCH", "/api/publishers/1", {"ordering": "key"}).status == 200
    node.publish_keyed(2, "a")
    node.wait_state(node.publish_keyed(3, "b"), "delivered")
    assert documents.versions == {"b": 3}
    documents.failing = {}
    node.wait_backlog(1)
    assert documents.versions == {"a": 2, "b": 3}


def test_a_narrowed_filter_sends_the_latest_wanted_message(node, receiver, documents):
    documents.failing = {3: 500}
    node.publisher(receiver.url, active=False, collapse_seconds=1, **MIRRORS)
    *_, last = (node.publish_keyed(version, "a") for version in (1, 2, 3))
    assert node.post("/api/publishers/1/resume").status == 200
    node.wait_state(last, "retrying")
    narrowed = {"filter": {"payload": {"": [1, 2]}}}
    assert node.request("PATCH", "/api/publishers/1", narrowed).status == 200
    node.wait_backlog(1)
    assert documents.versions == {"a": 2}


@pytest.mark.parametrize(
    ("arrived", "waiting", "is_replayed", "last_word"),
    [([1, 2], 2, True, 2), ([1, 2], 3, False, 2), ([1], 2, False, None)],
    ids=["a replay has queued it", "the filter will stop a later one", "nothing later has arrived"],
)
def test_a_waiting_message_counts_if_a_narrowed_filter_will_not_stop_it(
    node, receiver, documents, arrived, waiting, is_replayed, last_word
):
    node.publisher(receiver.url, seconds_retry=600, **MIRRORS)
    for version in arrived:
        node.wait_state(node.publish_keyed(version, "a"), "delivered")
    documents.failing = {waiting: 500}
    if is_replayed:
        assert replay(node).status == 202
    else:
        node.publish_keyed(waiting, "a")
    wait_until(lambda: json.loads(receiver.arrived()[-1].body) == waiting
               and len(receiver.arrived()) == len(arrived) + 1 + is_replayed, "it fails")
    wait_until(lambda: node.publisher_state(1)["in_flight"] == 0, "its result is stored")
    narrowed = {"filter": {"payload": {"": 1}}}
    assert node.request("PATCH", "/api/publishers/1", narrowed).status == 200
    answer = replay(node, dry_run=True)
    assert is_outdated(answer) == (last_word is not None), answer
    if last_word is not None:
        assert f"overwrite message {last_word}," in answer.json()["detail"]
        assert "another key with --key" in answer.json()["detail"]
        assert replay(node, dry_run=True, key="b").status == 200


def test_a_queued_message_counts_as_one_that_a_replay_takes(node, receiver, documents):
    node.publisher(receiver.url, **MIRRORS)
    old, _ = node.publish_keyed(1, "a"), node.publish_keyed(2, "a")
    node.wait_backlog(1)
    assert node.post("/api/publishers/1/pause").status == 200
    assert replay(node, to=old, force=True).status == 202
    wait_until(lambda: node.publisher_state(1)["backlog"] == 1, "the old one is queued")
    narrowed = {"filter": {"payload": {"": 1}}}
    assert node.request("PATCH", "/api/publishers/1", narrowed).status == 200
    assert is_outdated(replay(node, dry_run=True))


def test_a_replay_that_has_stopped_halfway_is_shown_until_it_is_repeated(node, receiver, documents):
    def shown():
        problems = node.get("/api/troubles").json()["data"]
        return [each for each in problems if each["kind"] == "outdated"]

    node.publisher(receiver.url, **MIRRORS)
    node.publish_keyed(1, "a"), node.publish_keyed(2, "a")
    node.wait_backlog(1)
    documents.failing = {2: 500}
    started = replay(node).json()["data"]
    wait_until(lambda: len(receiver.arrived()) >= 4, "the later message fails")
    assert "stopped halfway" in run_at(node, "replay", "cancel", str(started["id"])).stderr
    node.wait_backlog(1)
    assert documents.versions == {"a": 1}
    (problem,) = wait_until(shown, "the problem is shown")
    documents.failing = {}
    good(run_at(node, *problem["command"].split()[1:]))
    wait_until(lambda: documents.versions == {"a": 2} and not shown(), "the command repairs it")


def test_the_advice_for_such_a_replay_works_after_a_removal(node, receiver, documents):
    def commands():
        problems = node.get("/api/troubles").json()["data"]
        return [each["command"] for each in problems if each["kind"] == "outdated"]

    old = overtaken(node, receiver, documents)
    node.wait_state(node.publish_keyed(3, "b"), "delivered")
    documents.failing = {1: 422, 3: 500}
    started = replay(node, **{"from": old}).json()["data"]
    wait_until(lambda: node.publisher_state(1)["backlog"] == 1, "only the last one is left")
    assert node.request("PATCH", "/api/topics/orders", {"retention_seconds": 1}).status == 200
    wait_until(lambda: node.get(f"/api/messages/{old + 1}").status == 404, "it is removed")
    assert node.request("PATCH", "/api/topics/orders", {"retention_seconds": 3600}).status == 200
    good(run_at(node, "replay", "cancel", str(started["id"])))
    (command,) = wait_until(commands, "the problem is shown")
    assert "--from" not in command


def test_an_erasure_does_not_make_a_filtered_replay_repair_a_stopped_one(node, receiver, documents):
    def shown(started):
        return node.get(f"/api/replays/{started['id']}").json()["data"]

    node.publisher(receiver.url, **MIRRORS)
    *_, erased = (node.publish_keyed(version, key) for version, key in enumerate("aabc", 1))
    node.wait_backlog(1)
    documents.failing = {2: 500}
    stopped = replay(node, key="a").json()["data"]
    wait_until(lambda: len(receiver.arrived()) >= 6, "the later message fails")
    good(run_at(node, "replay", "cancel", str(stopped["id"])))
    wait_until(lambda: shown(stopped)["ended_at"], "the replay has stopped")
    other = replay(node, filter={"payload": {"": 3}}).json()["data"]
    wait_until(lambda: shown(other)["state"] == "done", "another document is sent again")
    assert node.delete(f"/api/messages/{erased}").status == 200
    wait_until(lambda: shown(other)["request"]["erased"], "its filter is erased")
    assert documents.versions["a"] == 1
    assert "outdated" in [each["kind"] for each in node.get("/api/troubles").json()["data"]]


@pytest.mark.parametrize(
    ("statuses", "stop", "is_halfway"),
    [([504], "cancel", True), ([500], "cancel", False), ([504], "discard", True),
     ([500], "discard", False), ([504, *[500] * 11], "cancel", True)],
)
def test_a_stop_is_halfway_if_a_failed_request_may_have_arrived(
    node, receiver, documents, statuses, stop, is_halfway
):
    def stop_replay(number):
        if stop == "cancel":
            good(run_at(node, "replay", "cancel", str(number)))
        for message in (2, 1) if stop == "discard" else ():
            assert node.post(f"/api/messages/{message}/discard").status == 200
        node.wait_backlog(1)

    def last_failure():
        (delivery,) = node.message(1)["deliveries"]
        return node.publisher_state(1)["in_flight"] == 0 and delivery["history"][-1]

    node.publisher(receiver.url, seconds_retry=600, retry_max_seconds=600, **MIRRORS)
    node.publish_keyed(1, "a"), node.publish_keyed(2, "a")
    node.wait_backlog(1)
    for number, status in enumerate(statuses):
        before = last_failure()
        documents.failing = {1: status}
        assert (node.post("/api/publishers/1/resume") if number else replay(node)).status < 300
        wait_until(lambda: last_failure() not in (False, before), "it fails")  # noqa: B023
    stop_replay(1)
    assert node.get("/api/replays/1").json()["data"]["stopped_halfway"] == is_halfway

    # A repair that is stopped before it has sent anything is none.
    node.post("/api/publishers/1/pause")
    assert replay(node).status == 202
    node.wait_backlog(1, 2)
    stop_replay(2)
    kinds = [each["kind"] for each in node.get("/api/troubles").json()["data"]]
    assert ("outdated" in kinds) == is_halfway
