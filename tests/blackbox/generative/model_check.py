"""Compares what targets got, and what searches and counters say, with the model."""

import collections
import time

from model import SETTLED, WAITING
from node import PATIENCE


class NotYet(Exception):
    """A difference that the node may still make up for."""


def expect(condition, text):
    if not condition:
        raise NotYet(text)


def eventually(check):
    deadline, pause = time.monotonic() + PATIENCE, 0.01
    while True:
        try:
            return check()
        except NotYet as difference:
            if time.monotonic() > deadline:
                raise AssertionError(f"the node and the model differ: {difference}") from None
        time.sleep(pause)
        pause = min(1.5 * pause, 0.3)


def state_of(delivery):
    return WAITING if delivery["state"] in ("pending", "retrying") else delivery["state"]


class Checker:
    def __init__(self, site, name, topic):
        self.site, self.name, self.topic = site, name, topic
        self.targets = {}  # By publisher, also deleted ones.
        # By publisher: how many messages its target had taken from a deleted one.
        self.earlier = collections.Counter()
        self.out_of_order = set()  # (publisher, number) that were retried or replayed.
        # By (publisher, number): how often it may have arrived. It outlives both.
        self.allowed = collections.Counter()

    def settle(self):
        """Waits until the node rests in a state that the model allows, and notes which."""
        self.topic.deliver()
        for publisher in self.topic.publishers:
            for message, outcomes in publisher.deliveries.items():
                self.allowed[publisher, message.number] = max(each.accepted for each in outcomes)
        topic = self.topic
        if topic.may_spare() and any(topic.is_removed(each, any) for each in topic.messages):
            self.site.wait_retention()  # It must not remove them during the next step.
        listed, seen = eventually(self._compare)
        for (publisher, message), outcomes in seen.items():
            if all(each.state != WAITING for each in outcomes):
                publisher.deliveries[message] = outcomes
        for message in [each for each in self.topic.messages if each.id not in listed]:
            self.topic.remove(message)

    def _compare(self):
        got = {each: self._accepted(each) for each in self.targets}
        rows = self.site.data("GET", f"/api/publishers?topic={self.name}")
        rows = {row["id"]: row for row in rows}
        expect(not any(row["in_flight"] for row in rows.values()), "requests are in flight")
        listed = {each["id"]: each for each in self.site.search(f"topic={self.name}")}
        # An old count with a new state would pass for a replay that has not sent the message.
        expect(got == {each: self._accepted(each) for each in self.targets}, "messages arrive")
        strangers = listed.keys() - {each.id for each in self.topic.messages}
        assert not strangers, f"the messages {strangers} should not be there"
        seen = {}
        for message in self.topic.messages:
            if message.id in listed:
                seen.update(self._compare_stored(message, listed[message.id], got))
            else:
                self._compare_removed(message, got)
        self._compare_counters(rows, listed)
        return listed, seen

    def _accepted(self, publisher):
        numbers = self.targets[publisher].accepted()[self.earlier[publisher]:]
        counts = collections.Counter(numbers)
        for number, count in counts.items():
            assert count <= self.allowed[publisher, number], (
                f"publisher {publisher.id} has sent number {number}, and should not ({count} times)"
            )
        lanes = collections.defaultdict(list)
        for message in publisher.deliveries:
            if counts[message.number] and (publisher, message.number) not in self.out_of_order:
                lanes[publisher.lane(message)].append(numbers.index(message.number))
        for lane, places in lanes.items():
            assert lane is None or places == sorted(places), (
                f"publisher {publisher.id} has broken the order of {lane}: {numbers}"
            )
        return counts

    def _compare_stored(self, message, row, got):
        states = {each["publisher"]: state_of(each) for each in row["deliveries"]}
        for publisher in self.topic.publishers:
            found = states.get(publisher.id), got[publisher][message.number]
            outcomes = publisher.deliveries.get(message)
            text = f"publisher {publisher.id} has {message} as {found}, not as {outcomes}"
            if outcomes is None:
                expect(found[0] == (None if message.due is None else "scheduled"), text)
                continue
            fitting = {each for each in outcomes if (each.state, each.accepted) == found}
            expect(fitting, text)
            yield (publisher, message), fitting
        expect(not self.topic.is_removed(message, all), f"{message} is still stored: {states}")

    def _compare_removed(self, message, got):
        expect(self.topic.is_removed(message, any), f"{message} is lost")
        for publisher in self.topic.publishers:
            counts = {each.accepted for each in publisher.deliveries.get(message, ())} or {0}
            expect(
                got[publisher][message.number] in counts,
                f"{message} is removed, and publisher {publisher.id} has not delivered it",
            )

    def _compare_counters(self, rows, listed):
        scheduled = sum(each.due is not None for each in self.topic.messages)
        topic = self.site.data("GET", f"/api/topics/{self.name}")
        wanted = {"messages": len(listed) - scheduled, "scheduled": scheduled}
        expect(wanted.items() <= topic.items(), f"the topic is {topic}, not {wanted}")
        expect(bool(topic["bytes"]) == bool(listed), f"the topic has {topic['bytes']} bytes")
        assert rows.keys() == {each.id for each in self.topic.publishers}
        for publisher in self.topic.publishers:
            row = rows[publisher.id]
            assert row["active"] != publisher.paused, row
            counts = collections.Counter(
                state_of(delivery)
                for message in listed.values()
                for delivery in message["deliveries"]
                if delivery["publisher"] == publisher.id
            )
            text = f"publisher {publisher.id} has {counts}, but counts"
            early = row["backlog"] - counts[WAITING]
            queued = sum(each.queued for some in publisher.deliveries.values() for each in some)
            expect(0 <= early <= queued, f"{text} a backlog of {row['backlog']}")
            counts["discarded"] -= early
            for name in ("scheduled", "dead", "ambiguous"):
                expect(row[name] == counts[name], f"{text} {row[name]} {name}")
            # These go on counting what was removed.
            for name in ("delivered", "discarded", "filtered"):
                expect(row[name] >= counts[name], f"{text} {row[name]} {name}")
            total = sum(row[name] for name in ("backlog", *SETTLED))
            ever = sum(each is publisher for each, _ in self.allowed)
            expect(total == ever, f"{text} {total} of {ever} messages in all")

    def search(self, query, matches):
        """`matches(message)` is the set of possible answers to whether it is found."""

        def compare():
            found = [each["id"] for each in self.site.search(f"topic={self.name}&{query}")]
            text = f"{query} finds {found}"
            assert len(set(found)) == len(found), text
            assert set(found) <= {each.id for each in self.topic.messages}, text
            for message in self.topic.messages:
                possible = matches(message)
                if self.topic.is_removed(message, any):
                    possible.add(False)
                expect((message.id in found) in possible, f"{text}, which is wrong for {message}")

        eventually(compare)
