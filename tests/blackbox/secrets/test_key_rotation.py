"""Keys are switched on, rotated and switched off in any order, and nothing else shows it."""

import os
import shutil
import signal
import time

import pytest

import openapi
from node import run_program, wait_until
from steps.api import on_terminal
from steps.cli import good, run_at
from steps.encryption import (
    Records, backup_bytes, found, give_keys, id_of, new_key, signing_secret, state, wait_key,
    with_keys,
)  # fmt: skip
from steps.metrics import scrape
from steps.monitoring import counts, wait_headline
from steps.upgrade import wait_level
from volume import MIB

pytestmark = pytest.mark.no_key


def looks(node, records):
    """Returns what a reseal must leave as it is."""
    answers = [node.get(path) for path in (*map(records.path_of, records.ids), "/api/topics/idle")]
    rows = [
        node.get(f"/api/{path}").json() for path in ("history?type=publisher", "history?type=topic")
    ]
    others = ("cluster.transfer", "cluster.backup")  # The tests cause these themselves.
    audit = [row for row in node.get("/api/audit").json()["data"] if row["action"] not in others]
    return [each.headers["etag"] for each in answers], rows, audit


def reload(node, folder, *keys):
    give_keys(node, folder, *keys).process.send_signal(signal.SIGHUP)
    node.wait_log("keys=" + ",".join(id_of(key) or "none" for key in keys))


def test_the_history_has_each_rotation(new_node, tmp_path):
    first, second = new_key(), new_key()
    node = give_keys(new_node(start=False), tmp_path, first).start()
    wait_key(node, first)
    wait_level(node)
    for keys in (second, first), ("none", second):
        wait_key(give_keys(node, tmp_path, *keys), keys[0])
    rows = node.get("/api/history?type=secrets").json()["data"]
    assert [row["detail"] for row in rows][:2] == ["none", id_of(second)]
    assert id_of(second) in good(run_at(node, "history", "--type=secrets"))


def test_switching_on_rotating_and_switching_off_change_nothing_else(
    new_node, receiver, authority, tmp_path
):
    node = new_node()
    records = Records(receiver, authority).create(node)
    before, first, second = looks(node, records), new_key(), new_key()
    assert node.stop() == 0
    wait_key(give_keys(node, tmp_path, first).start(), first)
    assert found(records.all, backup_bytes(node)) == set()
    assert node.stop() == 0
    assert found(records.all, node.directory) != set()
    good(run_program("compact", f"--data-dir={node.directory}"))
    assert found(records.all, node.directory) == set()
    node.start()
    for new, old in ((second, first), ("none", second)):
        wait_key(give_keys(node, tmp_path, new, old), new)
        records.check(node)
        assert node.stop() == 0
        records.check(give_keys(node, tmp_path, *([] if new == "none" else [new])).start())
        assert looks(node, records) == before


def test_a_key_is_used_only_when_all_members_have_it(new_cluster, receiver, authority, tmp_path):
    cluster, key = new_cluster(), new_key()
    first, second, last = cluster.nodes
    records = Records(receiver, authority).create(first)
    for node in (first, second):
        assert node.stop() == 0
        give_keys(node, tmp_path, key).start()
    cluster.make_leader(first)
    wait_until(
        lambda: wait_headline(first, "secrets")[0].startswith("Nodes 1 and 3 differ"), "it says who"
    )
    assert last.stop() == 0
    wait_until(
        lambda: "not in use yet" in wait_headline(first, "secrets")[0], "it waits for node 3"
    )
    time.sleep(2)  # The leader chooses the key once a second.
    assert state(first) == {"key": None, "waiting_records": 0}
    give_keys(last, tmp_path, key).start()
    for node in cluster.nodes:
        wait_key(node, key)
    cluster.wait_agreement()
    records.check(cluster.make_leader(last))
    assert counts(last).get("secrets", 0) == 0


@pytest.mark.long
def test_no_order_of_edits_and_restarts_stops_a_node(
    new_cluster, receiver, authority, tmp_path, seed
):
    """Nodes get each new first line in any order, and some skip one."""
    keys = [new_key()]
    cluster = new_cluster(make=with_keys(tmp_path, *keys))
    records = Records(receiver, authority).create(cluster.wait_leader())
    before = looks(cluster.wait_leader(), records)
    for key in (new_key(), new_key(), "none", new_key()):
        keys.insert(0, key)
        is_complete = len(keys) != 2
        for node in seed.sample(cluster.nodes, 3 if is_complete else 2):
            reload(node, tmp_path, *keys)
            if seed.random() < 0.5:
                victim = seed.choice(cluster.nodes)
                victim.kill()
                victim.start()
        if is_complete:
            wait_key(cluster.wait_leader(), key)
    cluster.wait_agreement()
    records.check(cluster.wait_leader())
    assert looks(cluster.wait_leader(), records) == before
    assert not any(node.ended_badly or node.process.poll() for node in cluster.nodes)


def test_a_bad_file_changes_nothing_and_a_dropped_key_is_remembered(
    new_node, receiver, authority, tmp_path
):
    old, new = new_key(), new_key()
    node = give_keys(new_node(start=False), tmp_path, old).start()
    records = Records(receiver, authority).create(node)
    give_keys(node, tmp_path, new, new[:-4])
    node.wait_log("cannot reload the keys for secrets; keeping the old ones")
    assert "line 2 " in node.log() and new[:-4] not in node.log()
    assert state(node)["key"] == id_of(old)
    give_keys(node, tmp_path, new)
    node.wait_log("--secrets-key-file lacks the key that is in use")
    wait_key(node, new)
    records.check(node)


def test_the_state_shows_in_status_the_api_and_metrics(new_node, tmp_path):
    key = new_key()
    node = give_keys(new_node(start=False), tmp_path, key).start()
    answer = node.get("/api/cluster")
    openapi.load()["getCluster"].check(answer)
    assert answer.json()["data"]["secrets"] == {"key": id_of(key), "waiting_records": 0}
    assert answer.json()["data"]["members"][0]["secrets_key"] == id_of(key)
    series = scrape(node)
    assert series[f'postoffice_secrets_key_info{{key="{id_of(key)}"}}'] == 1
    assert series["postoffice_secrets_waiting_records"] == 0
    assert id_of(key) in good(run_at(node, "status"))
    assert f"encrypted with key {id_of(key)}; records that wait: 0" in on_terminal(node, "status")
    (narrow,) = (
        line for line in on_terminal(node, "status", columns=40).splitlines() if id_of(key) in line
    )
    assert len(narrow) <= 40


@pytest.mark.on_disk
def test_a_rotation_waits_on_a_full_disk_and_then_ends(
    volumes, new_node, receiver, authority, tmp_path
):
    old, new, disk = new_key(), new_key(), volumes(400 * MIB)
    node = new_node("--min-free-bytes=0", directory=disk / "data", start=False)
    records = Records(receiver, authority).create(give_keys(node, tmp_path, old).start())
    for number in range(200):
        node.publisher(f"{receiver.url}/{number}", "idle", secret=signing_secret())
    assert node.stop() == 0
    # A copy lacks the space that the store has reserved, which would be enough for the rotation.
    store = node.directory / "store" / "data.mdb"
    os.replace(shutil.copy(store, disk / "copy"), store)
    with open(disk / "ballast", "wb") as file:
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(disk).free - 12 * MIB)
    node.start()
    wait_until(lambda: node.get("/readyz/write").status == 503, "it knows that its disk is full")
    reload(node, tmp_path, new, old)
    waiting = {"key": id_of(new), "waiting_records": 208}
    wait_until(lambda: state(node) == waiting, "all records wait")
    time.sleep(2.5)  # With space, the leader would convert them within a second.
    assert state(node) == waiting
    title, _ = wait_headline(node, "secrets")
    assert title == "Topics and publishers still to be encrypted with the new key: 208"
    assert scrape(node)["postoffice_secrets_waiting_records"] == 208
    assert node.stop() == 0
    (disk / "ballast").unlink()
    checked = good(run_program("check", f"--data-dir={node.directory}"))
    assert id_of(old) in checked and id_of(new) in checked
    wait_key(node.start(), new)
    assert node.stop() == 0
    records.check(give_keys(node, tmp_path, new).start())
