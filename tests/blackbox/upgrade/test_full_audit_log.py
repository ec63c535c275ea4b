"""Members of 1.3.0 and of this version agree on a full audit log, and use only what both know."""

import asyncio
from pathlib import Path

import pytest

from cluster import PATIENT, Cluster
from node import BINARY, wait_until
from steps.cli import apply, good
from steps.upgrade import FOLDER, level, needs_released, wait_level

pytestmark = [pytest.mark.own_suite, pytest.mark.no_key, needs_released]

ROWS, CLIENTS = 50_000, 50


def erase_nothing(node, count):
    """Each request adds a routine entry."""
    body = '{"key": "nobody"}'
    request = (f"POST /api/topics/orders/erase HTTP/1.1\r\nhost: localhost\r\n"
               f"content-length: {len(body)}\r\n\r\n{body}").encode()

    async def client():
        reader, writer = await asyncio.open_connection(node.host, node.port)
        done = 0
        while done < count // CLIENTS:
            writer.write(request)
            head = (await reader.readuntil(b"\r\n\r\n")).lower()
            await reader.readexactly(int(head.split(b"content-length: ")[1].split()[0]))
            assert head[9:12] in (b"200", b"429"), head
            done += head[9:12] == b"200"
        writer.close()

    async def all_clients():
        await asyncio.gather(*[client() for _ in range(CLIENTS)])

    asyncio.run(all_clients())


def created_topics(node):
    found, cursor = [], ""
    while cursor is not None:
        page = node.get(f"/api/audit?action=topic.create{cursor}").json()
        found += [entry["subject"] for entry in page["data"]]
        cursor = page["next_cursor"] and f"&cursor={page['next_cursor']}"
    return found


@pytest.fixture
def mixed(new_cluster):
    cluster = Cluster(*PATIENT)
    new_cluster.clusters.append(cluster)
    cluster.nodes[2].binary = Path(FOLDER) / "1.3.0" / "postoffice"
    cluster.start().make_leader(cluster.nodes[0])
    wait_until(lambda: level(cluster.nodes[0]) == 10, "the level of 1.3.0")
    return cluster


def test_routine_entries_leave_first_once_all_members_know_that(mixed):
    new, _, old = mixed.nodes
    new.topic()
    erase_nothing(new, ROWS + 100)
    new.topic("second")
    mixed.wait_agreement()
    assert created_topics(new) == ["topic/second"]
    assert old.stop() == 0
    old.binary = BINARY
    wait_level(old.start())
    erase_nothing(mixed.make_leader(new), ROWS + 100)
    mixed.wait_agreement()
    assert created_topics(new) == ["topic/second"]


def test_an_old_leader_still_renews_credentials(mixed, tmp_path):
    new, _, old = mixed.nodes
    mixed.make_leader(old)
    entry = {"topic": "orders", "target": "https://crm.example/", "secret": {"env": "SECRET"}}
    file = {"topics": [{"name": "orders"}], "publishers": [entry]}
    for letter in "AB":
        secret = "whsec_" + letter * 32
        good(apply(new, tmp_path, file, "--renew-credentials", env={"SECRET": secret}))
        compared = new.post("/api/publishers/1/compare", {"secret": secret})
        assert compared.json()["data"]["changes"] == []
