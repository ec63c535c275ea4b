"""A publisher that is created again flags what its predecessor may have sent, and nothing else."""

import pytest

from steps.upgrade import wait_level


@pytest.mark.sanitize
@pytest.mark.parametrize("restarts", [False, True])
def test_only_messages_from_before_the_deletion_are_flagged(node, receiver, restarts):
    def create(path, **options):
        return node.publisher(receiver.url + path, active=False, **options)["id"]

    def flags_of(identity, count):
        before = len(receiver.requests)
        assert node.post(f"/api/publishers/{identity}/resume", {}).status == 200
        node.wait_backlog(identity)
        requests = receiver.wait_requests(before + count)[before:]
        return [each.marked for each in sorted(requests, key=lambda each: each.message_id)]

    wait_level(node)
    node.topic()
    first, neighbour = create("/a"), create("/b")
    node.publish_many([1, 2])
    assert flags_of(first, 2) == [False, False]
    assert node.delete(f"/api/publishers/{first}").status == 204
    node.publish(3)
    again, elsewhere = create("/a", target_is_secret=restarts), create("/c")
    if restarts:
        assert node.stop() == 0
        node.start()
    assert flags_of(again, 3) == [True, True, False]
    assert flags_of(neighbour, 3) == flags_of(elsewhere, 3) == [False] * 3
