"""A publisher that is created again flags what its predecessor may have sent, and nothing else."""

import pytest

from receiver import Reply
from steps.metrics import scrape
from steps.upgrade import wait_level


@pytest.mark.sanitize
@pytest.mark.parametrize("restarts", [False, True])
def test_only_messages_from_before_the_deletion_are_flagged(node, receiver, restarts):
    def create(path, **options):
        return node.publisher(receiver.url + path, active=False, **options)["id"]

    def expect_flags(identity, path, repeated):
        before = len(receiver.requests)
        assert node.post(f"/api/publishers/{identity}/resume", {}).status == 200
        node.wait_backlog(identity)
        requests = [each for each in receiver.requests[before:] if each.path.endswith(path)]
        assert {each.message_id for each in requests} == {each["id"] for each in node.messages()}
        # Later attempts may be flagged for an unknown outcome.
        flags = [(each.message_id, each.marked) for each in requests if each.attempt == 1]
        assert flags and flags == [(number, number in repeated) for number, _ in flags]

    # A request on a kept connection that breaks would be flagged within its first attempt.
    receiver.behaviour = lambda _: Reply(headers={"connection": "close"})
    wait_level(node)
    node.topic()
    first, neighbour = create("/a"), create("/b")
    node.publish_many([1, 2])
    expect_flags(first, "/a", [])
    assert node.delete(f"/api/publishers/{first}").status == 204
    node.publish(3)
    again, elsewhere = create("/a", target_is_secret=restarts), create("/c")
    if restarts:
        assert node.stop() == 0
        node.start()
    expect_flags(again, "/a", [1, 2])
    expect_flags(neighbour, "/b", [])
    expect_flags(elsewhere, "/c", [])
    counted = [n for name, n in scrape(node).items() if "publisher_maybe_duplicate_total" in name]
    assert sum(counted) >= 2
