"""The manual's commands and its receiver for batches work as they stand."""

import json
import sqlite3

import pytest

from manual import blocks, wait_ready
from node import wait_until
from receiver import Reply
from sandbox import why_not
from steps.batches import deliver_backlog


def test_the_receiver_stores_each_item_once(node, new_receiver, tmp_path, monkeypatch):
    """The response to the first batch is lost, so its items come again in two other batches."""
    replies = [Reply(504)]
    receiver = new_receiver(lambda _: replies.pop() if replies else Reply())
    options = {"body_format": "envelope", "ordering": "strict"}
    node.wait_backlog(deliver_backlog(node, receiver.url, range(10), **options))
    monkeypatch.chdir(tmp_path)
    sample = {}
    exec(blocks("docs/batches.md", "python")[0], sample)
    for request in receiver.arrived():
        sample["receive"](request.body, request.headers.get("postoffice-replay", ""))
    rows = sqlite3.connect("orders.db").execute("SELECT payload FROM orders ORDER BY rowid")
    assert [json.loads(payload) for payload, in rows] == list(range(10))
    assert len(receiver.arrived()) > 1


@pytest.mark.skipif(why_not() is not None, reason=str(why_not()))
def test_the_commands_send_a_row_to_the_port_of_clickhouse(machine):
    """`listen` stands in for ClickHouse."""
    machine.start("postoffice serve")
    _, received = machine.start("postoffice listen 8123")
    wait_ready(machine)
    wait_until(lambda: "listening" in received(), "the receiver is up")
    machine.run("postoffice topic create orders")
    machine.run("".join(blocks("docs/batches.md")))
    wait_until(lambda: '{"id": 1, "page": "/home"}' in received(), "the row arrives")
    assert "JSONEachRow, topic clicks, attempt 1, batch of 1" in received()
