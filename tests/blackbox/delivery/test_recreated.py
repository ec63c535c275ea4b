"""A publisher that is created again flags what its predecessor may have sent, and nothing else."""

import pytest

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
        assert all(each.marked for each in requests if each.message_id in repeated)
        # A stall of the machine can leave an attempt's outcome unknown, which is counted.
        unknown = sum(n for name, n in scrape(node).items() if "maybe_duplicate_total" in name)
        assert sum(each.marked for each in requests if each.message_id not in repeated) <= unknown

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
