"""A terminal asks before a change of options can remove undelivered messages or makes a topic
refuse new ones, and only then.

Finds a forgotten unit that empties a topic.
"""

import pytest

from node import wait_until
from receiver import fail
from steps.api import on_terminal
from steps.cli import good, run_at
from steps.upgrade import wait_level
from terminal import run_on_terminal

DROPS = {"max_backlog_bytes": 10**8, "when_full": "drop_oldest"}
WAITING, DEAD = {"active": False}, {"dead_statuses": [422]}
DELIVERED = {"success_statuses": [422]}
PUBLISHERS_OPTIONS = ("dead_letter_seconds", "expire_after_seconds", "collapse_seconds")
# The options of the topic and of its publisher, the flag, and words of the question.
CHANGES = [
    (DROPS, WAITING, "--max-backlog-bytes=20", "quota of 20 B, it would drop its oldest"),
    (DROPS, DEAD, "--max-backlog-bytes=20", "even undelivered ones (3 dead)"),
    (DROPS, None, "--max-backlog-bytes=20", "even undelivered ones. "),
    (DROPS, WAITING, "--max-backlog-bytes=", "quota of 1.0 KiB"),
    ({"max_backlog_bytes": 3200}, WAITING, "--when-full=drop_oldest", "(3 waiting)"),
    ({}, None, "--retention-seconds=1", "its 3 messages would be removed undelivered after 1s"),
    ({"retention_seconds": 10**7}, None, "--retention-seconds=", "undelivered after 7d"),
    ({"retention_seconds": 999}, None, "--retention-seconds=", None),
    ({}, None, "--retention-seconds=365d", None),
    ({}, DEAD, "--dead-letter-seconds=7", "(3 dead). Dead letters would be discarded after 7s"),
    ({}, {**WAITING, "dead_letter_seconds": 60}, "--expire-after-seconds=7", "at the age of 7s"),
    ({}, {**WAITING, "expire_after_seconds": 60}, "--dead-letter-seconds=7", "at the age of 1m"),
    ({}, {**WAITING, "ordering": "key"}, "--collapse-seconds=5", "3 waiting messages. It would"),
    ({}, {**WAITING, "ordering": "key", "collapse_seconds": 9}, "--collapse-seconds=5", None),
    ({}, {**DELIVERED, "ordering": "key"}, "--collapse-seconds=5", None),
    (DROPS, WAITING, "--max-backlog-bytes=20MiB", None),
    ({**DROPS, "max_backlog_bytes": 3200}, WAITING, "--retention-seconds=1d", None),
    (DROPS, DELIVERED, "--max-backlog-bytes=2000", None),
    ({}, DELIVERED, "--max-backlog-bytes=2000", None),
    ({}, DELIVERED, "--max-backlog-bytes=20", "With a quota of 20 B, it would refuse new messages"),
    ({}, WAITING, "--max-backlog-bytes=2000", "it would refuse new messages"),
    ({}, None, "--max-backlog-bytes=4000", "it would refuse new messages"),
    ({"max_backlog_bytes": 3900}, DELIVERED, "--when-full=refuse", "it would refuse new messages"),
    ({"max_backlog_bytes": 3900}, WAITING, "--max-backlog-bytes=4000", None),
    ({}, WAITING, "--max-backlog-bytes=5000", None),
    ({"when_full": "refuse"}, WAITING, "--max-backlog-bytes=1", None),
    ({}, WAITING, "--retention-seconds=1", None),
    ({"retention_seconds": 999}, None, "--retention-seconds=1d", None),
    ({}, WAITING, "--expire-after-seconds=7", None),
    ({}, {**DEAD, "dead_letter_seconds": 999}, "--expire-after-seconds=7", None),
    ({}, WAITING, "--dead-letter-seconds=7", None),
    ({}, {**DEAD, "dead_letter_seconds": 999}, "--dead-letter-seconds=7d", None),
]


@pytest.fixture
def node(new_node):
    made = new_node("--topic-max-bytes=1KiB")
    wait_level(made)
    return made


@pytest.fixture
def fill(node, new_receiver):
    receiver = new_receiver(fail(422))

    def make(name, topic, publisher):
        node.topic(name, **{"max_backlog_bytes": 10**8, **topic})
        node.publish_many(["x" * 1000] * 3, name)
        made = publisher and node.publisher(receiver.url, name, **publisher)
        if made and made["active"]:
            node.wait_backlog(made["id"])
        return made and made["id"]

    return make


@pytest.mark.sanitize
def test_a_terminal_asks_exactly_if_messages_can_go_or_are_refused(node, fill):
    for number, (topic, publisher, flag, words) in enumerate(CHANGES):
        identity = fill(f"t{number}", topic, publisher)
        option = flag[2:].split("=")[0].replace("-", "_")
        is_publishers = option in PUBLISHERS_OPTIONS
        kind, which = ("publisher", identity) if is_publishers else ("topic", f"t{number}")

        def stored():
            return node.get(f"/api/{kind}s/{which}").json()["data"][option]

        before, command = stored(), [kind, "change", which, flag, f"--url={node.url}"]
        status, told = run_on_terminal(*command, answer="n")
        if words is not None:
            assert words in told and "nothing was changed" in told, (number, told)
            assert (status, stored()) == (1, before)
            status, told = run_on_terminal(*command, answer="y")
        assert (status, "[y/N]" in told) == (0, words is not None), (number, told)
        assert stored() != before


def test_scripts_and_previews_are_not_asked(node, fill):
    piped, redirected = fill("piped", DROPS, WAITING), fill("redirected", DROPS, DEAD)
    preview = ["publisher", "change", redirected, "--dead-letter-seconds=1", "--dry-run"]
    assert "[y/N]" not in on_terminal(node, *preview, answer="n")
    good(run_at(node, "topic", "change", "piped", "--max-backlog-bytes=20"))
    on_terminal(node, "topic", "change", "redirected", "--max-backlog-bytes=20")
    for each in (piped, redirected):
        wait_until(lambda: node.publisher_state(each)["discarded"] == 3, "they are dropped")


def test_a_terminal_asks_before_a_header_is_lost(node, fill):
    identity = fill("orders", {}, {**WAITING, "headers": {"X-Api-Key": "abc123"}})
    command = ["publisher", "change", identity, "--header=x-tenant=acme", f"--url={node.url}"]

    def names():
        return {name.lower() for name in node.publisher_state(identity)["headers"]}

    status, told = run_on_terminal(*command, answer="n")
    assert (status, names()) == (1, {"x-api-key"}) and "--header 'x-api-key=***'" in told.lower()
    status, told = run_on_terminal(*command, "--header=x-api-key=***", answer="n")
    assert (status, names()) == (0, {"x-api-key", "x-tenant"}), told
    good(run_at(node, *command[:-1]))
    assert names() == {"x-tenant"}
