"""Hypothesis mixes the features at random, and after each step the node must agree with model.py.

No rule has a precondition, and each picks its subject by a number: what Hypothesis draws then
depends on the seed alone, and not on the node's timing.
"""

import contextlib
import dataclasses
import functools
import hmac
import itertools
import json
import os
import sys
import time

import hypothesis
import pytest
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, rule, run_state_machine_as_test

from model import UNDELIVERED, WAITING, Message, Publisher, Topic
from model_check import Checker, eventually, expect
from model_world import DAY, HttpTarget, LinkTarget, PullTarget, Site
from node import DEFAULTS, SEED, run_program

pytestmark = [pytest.mark.long, pytest.mark.release_only("libfaketime and a sanitizer clash")]

SECONDS = int(os.environ.get("POSTOFFICE_MODEL_SECONDS", 600 if DEFAULTS else 0))
SETTINGS = hypothesis.settings(
    max_examples=25,
    stateful_step_count=40,
    phases=[hypothesis.Phase.generate],  # Each attempt to shrink may wait for a minute.
    database=None,
    deadline=None,
    report_multiple_bugs=False,
    suppress_health_check=list(hypothesis.HealthCheck),
)
SECRET = "the secret of the inbox"
TENANT = "x-github-event"  # An attribute that the inbox keeps, too.
NAMES = (f"topic-{number}" for number in itertools.count(1))


def one_of(*values):
    return st.sampled_from(values)


picks = st.integers(0, 59)
seldom = one_of(False, False, False, True)
tenants = one_of("a", "b", "c")
keys = one_of("ann", "bob")
filters = one_of("a", "ab", "bc", None)
modes = one_of("up", "up", "picky", "down")
retentions = one_of(None, 1, 2)
letters = st.tuples(tenants, one_of("ann", "bob", None), seldom, one_of(0, 0, 0, 0, 1, 2, 30))
kinds = one_of(
    {},
    {"gives_up": True},
    {"gives_up": True, "at_most_once": True},
    {"gives_up": True, "ordering": "key"},
    {"ordering": "key"},
    {"ordering": "key", "collapses": True},
    {"gives_up": True, "ordering": "key", "batches": True},
    {"ordering": "strict"},
    {"ordering": "strict", "link": True},
    {"ordering": "key", "pulls": True},
    {"gives_up": True, "at_most_once": True, "pulls": True},
)
subscriptions = st.builds(dict, kinds, tenants=filters, paused=seldom, target=modes, expires=seldom)


def picked(items, pick):
    """A list of one of the items, or an empty one."""
    items = list(items)
    return [items[pick % len(items)]] if items else []


def filter_of(publisher):
    return publisher.tenants and {"attributes": {TENANT: list(publisher.tenants)}}


def sending_of(publisher):
    return {
        "collapse_seconds": 1 if publisher.collapses else None,
        "batch": "array" if publisher.batches else None,
    }


def seconds_of(nights):
    """Half a day is left, so that the time which the test takes does not count."""
    return int((nights - 0.5) * DAY) if nights else None


class Failure(BaseException):
    """Hypothesis lets it pass. It would repeat an Exception, on nodes that may be down by then."""


@contextlib.contextmanager
def without_repetition():
    try:
        yield
    except Exception as error:
        raise Failure from error


def step(decorator=rule, **strategies):
    """A rule after which node and model are compared."""

    def decorate(function):
        @functools.wraps(function)
        def run(self, **arguments):
            name = function.__name__
            if name in self.budget:
                if self.budget[name] == 0:
                    return
                self.budget[name] -= 1
            print(name, arguments)
            with without_repetition():
                function(self, **arguments)
                self.checker.settle()

        return decorator(**strategies)(run)

    return decorate


class Life(RuleBasedStateMachine):
    """The life of one topic."""

    def __init__(self, site, centre):
        super().__init__()
        self.site, self.centre = site, centre
        self.name = next(NAMES)
        self.path = f"/api/topics/{self.name}"
        self.topic = Topic()
        self.checker = Checker(site, self.name, self.topic)
        self.numbers = itertools.count(1)
        self.published = []
        self.entries = {}  # The file of definitions, by publisher.
        self.deleted = {}  # By publisher: the messages from before its deletion.
        self.erased = []  # Texts that no backup and no compacted file may have.
        self.budget = {"restore": 1, "compact": 2, "restart": 6, "run_a_copy": 1}  # These are slow.
        self.budget["apply_definitions"] = 2
        body = {"name": self.name, "inbox": "github", "inbox_secret": SECRET}
        body["inbox_key"] = "x-never-sent"  # The order of keys needs one; these come by the API.
        site.ask("POST", "/api/topics", {**body, "indexed_fields": ["/bad"]})

    @without_repetition()
    def teardown(self):
        try:
            if sys.exc_info()[0] is None:
                self.end_all_trouble()  # What was held back shows only now.
            if not isinstance(sys.exc_info()[1], Failure):
                self.site.ask("DELETE", f"{self.path}?force=true")
        finally:
            for target in self.checker.targets.values():
                target.close()

    def tell(self, method, path, body=None, **options):
        answer = self.site.ask(method, path, body, **options)
        print("   ", method, path, body or "", "->", answer.status)
        return answer

    @step(
        initialize,
        first=st.lists(subscriptions, min_size=2, max_size=2),
        batch=st.lists(letters, min_size=8, max_size=8),
        nights=retentions,
    )
    def begin(self, first, batch, nights):
        self._retain(nights)
        for options in first:
            self._subscribe(options, from_now=False)
        self._publish(batch)

    # ---- Messages ----

    def _payload(self, message):
        return {"n": message.number, "bad": message.bad, "text": self._text(message)}

    def _text(self, message):
        return f"{self.name}.{message.number}."

    def _publish(self, batch):
        messages, lines = [], []
        for tenant, key, bad, nights in batch:
            message = Message(next(self.numbers), tenant, key, bad)
            line = {"topic": self.name, "key": key, "attributes": {TENANT: tenant}}
            if nights:
                message.due = self.topic.today + nights
                line["schedule_at"] = self.site.time(nights - 0.1)
            messages.append(message)
            lines.append(json.dumps({**line, "payload": self._payload(message)}))
        headers = {"content-type": "application/x-ndjson"}
        answer = self.site.ask("POST", "/api/messages/batch", "\n".join(lines), headers)
        for message, line in zip(messages, answer.body.splitlines(), strict=True):
            message.id = json.loads(line)["id"]
            self.topic.publish(message)
            self.published.append(message)
            print("   ", message)
        for publisher in self.topic.publishers:
            if publisher.collapses and not publisher.paused:
                self._pause(publisher, False)  # It ends the gathering, which would take a second.

    @step(batch=st.lists(letters, min_size=1, max_size=6))
    def publish(self, batch):
        self._publish(batch)

    @step(tenant=tenants, bad=seldom, times=one_of(1, 2))
    def post_to_inbox(self, tenant, bad, times):
        message = Message(next(self.numbers), tenant, None, bad)
        body = json.dumps(self._payload(message)).encode()
        headers = {
            TENANT: tenant,
            "x-github-delivery": str(message.number // 4),  # Four hooks share each id.
            "x-github-hook-id": str(message.number % 4),
            "x-hub-signature-256": "sha256=" + hmac.digest(SECRET.encode(), body, "sha256").hex(),
        }
        for _ in range(times):
            self.site.ask("POST", f"/in/{self.name}", body, headers)
        (found,) = self.site.search(f"topic={self.name}&q={self._text(message)}")
        message.id = found["id"]
        self.topic.publish(message)
        print("   ", message)

    @step(pick=picks)
    def cancel(self, pick):
        for message in picked((each for each in self.topic.messages if each.due), pick):
            self.tell("POST", f"/api/messages/{message.id}/discard")
            self.topic.cancel(message)

    def _by_key(self, verb, key, messages):
        certain = [each for each in messages if not self.topic.is_removed(each, any)]
        for dry_run in (True, False):
            answer = self.tell("POST", f"{self.path}/{verb}", {"key": key, "dry_run": dry_run})
            done = answer.json()["data"]
            assert done["complete"] and len(certain) <= done["messages"] <= len(messages), done

    @step(key=keys)
    def cancel_by_key(self, key):
        messages = [each for each in self.topic.messages if each.due and each.key == key]
        self._by_key("cancel", key, messages)
        for message in messages:
            self.topic.cancel(message)

    def _expect_erased(self, messages):
        for message in messages:
            assert self.site.ask("GET", f"/api/messages/{message.id}", also=[404]).status == 404
            self.topic.remove(message)
            self.erased.append(self._text(message).encode())

    def _expect_nothing_erased_in(self, content, name):
        found = [text for text in self.erased if text in content]
        assert not found, f"{name} still has {found}"

    @step(pick=picks)
    def erase(self, pick):
        stored = [each for each in self.topic.messages if not self.topic.is_removed(each, any)]
        for message in picked(stored, pick):
            self.tell("DELETE", f"/api/messages/{message.id}")
            self._expect_erased([message])

    @step(key=keys)
    def erase_by_key(self, key):
        messages = [each for each in self.topic.messages if each.key == key]
        self._by_key("erase", key, messages)
        self._expect_erased(messages)
        # Retention may have removed some, and left their bytes.
        self.erased += [self._text(each).encode() for each in self.published if each.key == key]

    def _decide(self, verb, states, pick, named):
        """Decides about a message that has a delivery in these states. Yields what it concerns."""
        pairs = itertools.product(self.topic.publishers, self.topic.messages)
        pairs = [(each, message) for each, message in pairs if each.states(message) & states]
        for publisher, message in picked(pairs, pick):
            body = {"publisher": publisher.id} if named else None
            self.tell("POST", f"/api/messages/{message.id}/{verb}", body, also=(404, 409))
            for each in [publisher] if named else self.topic.publishers:
                if message in each.deliveries:
                    yield each, message

    @step(pick=picks, named=st.booleans())
    def discard(self, pick, named):
        for publisher, message in self._decide("discard", UNDELIVERED, pick, named):
            self.topic.discard(publisher, message)

    @step(pick=picks, named=st.booleans())
    def retry(self, pick, named):
        spares = {each: self.topic.spares_discarded(each) for each in self.topic.messages}
        for publisher, message in self._decide("retry", UNDELIVERED | {"discarded"}, pick, named):
            self.topic.retry(publisher, message, named, {False} if named else spares[message])
            self.checker.out_of_order.add((publisher, message.number))

    # ---- Replays ----

    def _replay(self, publisher, body, cancelled=None):
        """Returns the replay, once it has examined all messages or is cancelled."""
        path = f"/api/publishers/{publisher.id}/replay"
        body = {name: value for name, value in body.items() if value}
        for name in ("from", "state", "key", "q"):
            assert self.site.ask("POST", path, {**body, name: ""}, also=[400]).status == 400
        replay = self.tell("POST", path, body).json()["data"]
        if cancelled == "at once":
            self.tell("DELETE", f"/api/replays/{replay['id']}")

        def examined():
            now = self.site.data("GET", f"/api/replays/{replay['id']}")
            expect(now["matched"] is not None, f"the replay does not end: {now}")
            return {**replay, "matched": now["matched"]}

        counted = eventually(examined)
        if cancelled == "when counted":
            self.tell("DELETE", f"/api/replays/{replay['id']}")
        return counted

    @step(
        pick=picks,
        states=one_of([], [], ["filtered"], ["dead", "discarded"], ["delivered", "filtered"]),
        key=one_of(None, None, "ann"),
        by_time=st.booleans(),
        apply_filter=seldom,
        cancelled=one_of(None, None, None, "at once", "when counted", "when counted"),
    )
    def replay(self, pick, states, key, by_time, apply_filter, cancelled):
        for publisher in picked(self.topic.publishers, pick):
            body = {"state": states, "key": key, "apply_filter": apply_filter}
            body["from"] = by_time and self.site.time(-self.topic.today - 1)
            replay = self._replay(publisher, body, cancelled)
            messages = [each for each in publisher.deliveries if key in (None, each.key)]
            least, most = self.topic.replay(publisher, messages, states, apply_filter, cancelled)
            self.checker.out_of_order |= {(publisher, each.number) for each in messages}
            self.checker.settle()
            least = [] if cancelled == "at once" else least
            assert len(least) <= replay["matched"] <= len(most), replay
            later = self.site.data("GET", f"/api/replays/{replay['id']}")
            assert later["matched"] == (later["done"] if cancelled else replay["matched"]), later
            # It counts for a limited time, so a stall may make it fewer.
            outside = sum(publisher.collapses or not publisher.wants(each) for each in most)
            assert (replay.get("outside_filter") or 0) <= outside

    @step(pick=picks, states=one_of([], [], ["dead"]), key=one_of(None, "ann", "bob"))
    def discard_many(self, pick, states, key):
        for publisher in picked(self.topic.publishers, pick):
            self._replay(publisher, {"action": "discard", "state": states, "key": key})
            for message in publisher.deliveries:
                if key in (None, message.key):
                    self.topic.discard(publisher, message, states or UNDELIVERED)

    # ---- Publishers ----

    def _set_target(self, publisher, mode):
        publisher.target = "up" if publisher.link and mode == "picky" else mode
        self.checker.targets[publisher].set(publisher.target)

    def _subscribe(self, options, from_now):
        publisher = Publisher(**options)
        if publisher.pulls:
            target = PullTarget(self.site, next(NAMES))
        else:
            target = LinkTarget(self.centre, next(NAMES)) if publisher.link else HttpTarget()
        self.checker.targets[publisher] = target
        self._set_target(publisher, publisher.target)
        body = {
            **target.options,
            **sending_of(publisher),
            "topic": self.name,
            "active": not publisher.paused,
            "from_now": from_now,
            "filter": filter_of(publisher),
            "expire_after_seconds": seconds_of(publisher.expires),
            "seconds_retry": 1,
            "retry_max_seconds": 1,
            "max_attempts": 1_000_000,
        }
        if not publisher.link:
            body["ordering"] = publisher.ordering
            body["dead_statuses"] = [422] if publisher.gives_up else None
            body["guarantee"] = "at_most_once" if publisher.at_most_once else None
        publisher.id = self.site.data("POST", "/api/publishers", body)["id"]
        print("   ", publisher)
        self.topic.subscribe(publisher, from_now)
        self.entries[publisher] = {**body, "from_now": False}

    @step(options=subscriptions, from_now=seldom)
    def create_publisher(self, options, from_now):
        if len(self.topic.publishers) < 4:
            self._subscribe(options, from_now)

    @step(pick=picks)
    def delete_publisher(self, pick):
        for publisher in picked(self.topic.publishers, pick):
            self.tell("DELETE", f"/api/publishers/{publisher.id}")
            self.topic.slip_day = self.topic.today
            self.deleted[publisher] = self.topic.unsubscribe(publisher)

    # ---- The file of definitions ----

    def _bring_back(self, old, identity):
        """A new publisher takes the target over, and must send it nothing from before."""
        new = dataclasses.replace(old, id=identity, deliveries={}, restored=())
        self.entries[new] = self.entries.pop(old)
        self.checker.targets[new] = self.checker.targets.pop(old)
        self.checker.earlier[new] = self.checker.earlier.pop(old)
        self.topic.subscribe(new, from_now=False, without=self.deleted.pop(old))
        print("   ", new)

    @step(
        pick=picks, by_hand=st.sets(one_of("target", "name")), deletes=seldom, named=st.booleans()
    )
    def apply_definitions(self, pick, by_hand, deletes, named):
        """The file has each publisher that there ever was. Only its names and filters change."""
        for entry in self.entries.values():
            entry.pop("moved_from", None)
        for each in picked(self.topic.publishers, pick):
            changes = {"target": self.entries[each]["target"], "name": next(NAMES)}
            changes["target"] += "" if each.link else "moved"
            self.tell("PATCH", f"/api/publishers/{each.id}", {key: changes[key] for key in by_hand})
            had = self.entries[each].get("name")
            keeps_name = named and had == f"{self.name}-publisher-{each.id}"
            is_moved = "target" in by_hand and not each.link
            if deletes:
                self.delete_publisher(pick=pick)
            elif is_moved and (had or "name" in by_hand) and not keeps_name:
                # A former target does not match a publisher with another name.
                self.entries[each]["moved_from"] = changes["target"]
        for each, entry in self.entries.items():
            name = f"{self.name}-publisher-{each.id}" if named else None
            entry.update(name=name, filter=filter_of(each), active=not each.paused)
        for each in self.deleted:
            self.checker.earlier[each] = len(self.checker.targets[each].accepted())
        node, file = self.site.node, json.dumps({"publishers": list(self.entries.values())})
        done = run_program("apply", "-", f"--url={node.url}", f"--token={node.token}", stdin=file)
        assert done.returncode == 0, done
        rows = self.site.data("GET", f"/api/publishers?topic={self.name}")
        ids = {row["target"]: row["id"] for row in rows}
        for each in list(self.deleted):
            self._bring_back(each, ids[self.entries[each]["target"]])
        assert ids == {entry["target"]: each.id for each, entry in self.entries.items()}

    # ---- Changes of publishers ----

    @step(pick=picks, wanted=filters)
    def change_filter(self, pick, wanted):
        for publisher in picked(self.topic.publishers, pick):
            publisher.tenants = wanted
            if wanted is not None:
                self.topic.slip_day = self.topic.today
            self.tell("PATCH", f"/api/publishers/{publisher.id}", {"filter": filter_of(publisher)})

    def _change_sending(self, publisher):
        self.entries[publisher].update(sending_of(publisher))
        self.tell("PATCH", f"/api/publishers/{publisher.id}", sending_of(publisher))

    @step(pick=picks)
    def set_or_remove_collapse_seconds(self, pick):
        ordered = (each for each in self.topic.publishers if each.ordering != "none")
        for publisher in picked(ordered, pick):
            publisher.collapses = not publisher.collapses
            self._change_sending(publisher)

    @step(pick=picks)
    def set_or_remove_batch(self, pick):
        pushed = (each for each in self.topic.publishers if not each.link and not each.pulls)
        for publisher in picked((each for each in pushed if not each.at_most_once), pick):
            publisher.batches = not publisher.batches
            self._change_sending(publisher)

    def _pause(self, publisher, paused):
        publisher.paused = paused
        self.tell("POST", f"/api/publishers/{publisher.id}/{'pause' if paused else 'resume'}")

    @step(pick=picks)
    def pause_or_resume(self, pick):
        for publisher in picked(self.topic.publishers, pick):
            self._pause(publisher, not publisher.paused)

    @step(pick=picks, mode=modes)
    def change_target(self, pick, mode):
        for publisher in picked(self.topic.publishers, pick):
            print("    of publisher", publisher.id)
            self._set_target(publisher, mode)

    @step()
    def end_all_trouble(self):
        for publisher in self.topic.publishers:
            self._set_target(publisher, "up")
            self._pause(publisher, False)

    # ---- The topic ----

    def _retain(self, nights):
        self.topic.retention = nights
        self.tell("PATCH", self.path, {"retention_seconds": seconds_of(nights)})

    @step(nights=retentions)
    def change_retention(self, nights):
        self._retain(nights)

    @step(
        when_full=one_of("forget_settled", "forget_settled", "drop_oldest", "refuse"),
        then=st.lists(letters, min_size=3, max_size=3),
    )
    def fill_topic(self, when_full, then):
        """With a limit of one byte, the topic must remove all that it may."""
        self.topic.when_full = when_full
        self.tell("PATCH", self.path, {"max_backlog_bytes": 1, "when_full": when_full})
        body = {"topic": self.name, "payload": "too much"}
        assert self.site.ask("POST", "/api/messages", body, also=[507]).status == 507
        self.checker.settle()
        self.tell("PATCH", self.path, {"max_backlog_bytes": None})
        self.checker.settle()
        self.topic.when_full = None
        self._publish(then)

    @step(tenant=tenants, key=keys, pick=picks)
    def search(self, tenant, key, pick):
        search = self.checker.search
        search(f"attr.{TENANT}={tenant}", lambda each: {each.tenant == tenant})
        search(f"key={key}", lambda each: {each.key == key})
        search("field./bad=true", lambda each: {each.bad})
        for publisher in picked(self.topic.publishers, pick):
            search(f"publisher={publisher.id}&state=scheduled", lambda each: {bool(each.due)})
            for state in (WAITING, "delivered", "dead", "ambiguous", "discarded", "filtered"):
                named = "pending&state=retrying" if state == WAITING else state
                search(
                    f"publisher={publisher.id}&state={named}",
                    lambda each: {found == state for found in publisher.states(each)} or {False},
                )

    # ---- The node ----

    @step(kill=st.booleans(), overnight=one_of(True, True, False))
    def restart(self, kill, overnight):
        self.site.stop(kill)
        for publisher in self.topic.publishers if kill else ():
            self.topic.doubt(publisher)
        self.topic.just_woke = False
        if overnight:
            self.site.days_ahead += 1
            self.topic.pass_night()
        self.site.start()

    @step(batch=st.lists(letters, min_size=3, max_size=3))
    def run_a_copy(self, batch):
        """It sends other messages with the ids that the next ones get."""
        if not any(each.link for each in self.topic.publishers):
            self._subscribe({"ordering": "strict", "link": True}, from_now=False)
        links = [each for each in self.topic.publishers if each.link]
        for each in links:
            self._set_target(each, "up")
            self._pause(each, False)
        self.checker.settle()
        self.topic.just_woke = False
        with self.site.copied():
            for other in set(self.topic.publishers) - set(links):
                self.tell("POST", f"/api/publishers/{other.id}/pause")
            for tenant in "abcabc":
                body = {"payload": {"n": -next(self.numbers)}, "attributes": {TENANT: tenant}}
                self.site.ask("POST", "/api/messages", {"topic": self.name, **body})
            for each in links:
                self.site.node.wait_backlog(each.id)
        self._publish(batch)

    @step()
    def compact(self):
        self.site.stop()
        self.topic.just_woke = False
        self.site.offline("compact")
        for file in self.site.node.directory.rglob("*") if self.erased else ():
            if file.is_file():
                self._expect_nothing_erased_in(file.read_bytes().rstrip(b"\0"), file)
        self.site.start()

    @step()
    def restore(self):
        active = [each for each in self.topic.publishers if not each.paused]
        backup = self.site.ask("GET", "/api/backup").body
        self._expect_nothing_erased_in(backup, "the backup")
        self.site.stop()
        self.topic.just_woke = False
        self.site.restore(backup)
        self.site.start()
        self.topic.restore()
        self.checker.settle()
        for publisher in active:
            self._pause(publisher, False)


def test_the_node_does_what_the_manual_promises(new_node, capsys, tmp_path):
    tokens = tmp_path / "tokens"
    made = run_program("token", "create", "--name=admin", "--role=admin", f"--file={tokens}")
    deadline = time.monotonic() + SECONDS
    for seed in itertools.count(SEED):
        nodes = [new_node("--retention=1000d", start=False) for _ in range(2)]
        nodes[0].flags += [f"--api-tokens-file={tokens}", "--target-allow=127.0.0.0/8"]
        nodes[0].token = made.stdout.split()[-1]
        sites = [Site(each) for each in nodes]

        @hypothesis.seed(seed)
        @without_repetition()
        def new_life():
            sites[0].forget_restore()
            capsys.readouterr()  # A failure shows the steps of its own life only.
            print(f"POSTOFFICE_SEED={seed}")
            return Life(*sites)

        try:
            run_state_machine_as_test(new_life, settings=SETTINGS)
        except Failure as failure:
            raise failure.__cause__ from None
        for site in sites:
            site.stop()
            site.offline("check")
            site.node.remove()
            new_node.nodes.remove(site.node)
        if time.monotonic() >= deadline:
            break
