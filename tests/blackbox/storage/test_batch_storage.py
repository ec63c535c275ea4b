"""Publishers with the option `batch` on a full disk, and after a repair."""

import pytest

from node import wait_until
from receiver import Reply, fail, hang, ok
from steps.batches import all_items, deliver_backlog, items_of
from steps.storage import start_damaged
from store_file import damage

pytestmark = pytest.mark.on_disk

MIB = 1 << 20


def test_batches_drain_a_full_disk_past_a_bad_message(small_disk, new_node, new_receiver):
    (small_disk / "ballast").write_bytes(b"\0" * (80 * MIB))
    node = new_node("--min-free-bytes=0", directory=small_disk / "data")
    receiver = new_receiver(lambda request: Reply(422 if 7 in items_of(request) else 200))
    publisher = deliver_backlog(node, receiver.url, [0], ordering="strict", max_attempts=1)
    node.wait_backlog(publisher)
    node.post(f"/api/publishers/{publisher}/pause")
    node.publish_many(range(1, 1000))
    node.topic("filler")
    filler = {"topic": "filler", "payload": "x" * 500_000}
    while (answer := node.post("/api/messages", filler)).status == 201:
        pass
    assert answer.status == 507
    assert node.post(f"/api/publishers/{publisher}/resume").status == 200
    node.wait_backlog(publisher)
    taken = [request for request in receiver.arrived() if 7 not in items_of(request)]
    assert all_items(taken) == [number for number in range(1000) if number != 7]
    assert node.publisher_state(publisher)["dead"] == 1 and len(taken) < 200


@pytest.mark.parametrize("on_poison", ["dead_letter", "block"])
@pytest.mark.parametrize("failure", [hang, fail(503, headers={"retry-after": "600"})])
def test_a_repair_flags_the_whole_batch_and_keeps_its_order(node, new_receiver, on_poison, failure):
    """The publisher's progress is lost while a batch is in flight, or waits for its retry."""
    receiver = new_receiver(lambda request: ok(request) if 0 in items_of(request) else failure(0))
    options = {"ordering": "strict", "on_poison": on_poison, "chunk_size": 10}
    publisher = deliver_backlog(node, receiver.url, range(30), seconds_timeout=300, **options)
    receiver.wait_requests(2)
    if failure is not hang:
        wait_until(lambda: node.publisher_state(publisher)["retrying"] == 10, "the batch waits")
    assert node.stop() == 0
    receiver.behaviour = ok
    damage(node, "hot")
    start_damaged(node)
    assert node.post(f"/api/publishers/{publisher}/resume").status == 200
    node.wait_backlog(publisher)
    again = receiver.arrived()[2:]
    assert all_items(again) == list(range(10, 30))
    assert all(request.marked for request in again if min(items_of(request)) < 20)
