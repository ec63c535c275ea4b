"""A new store has pages of 4 KiB on every machine, because LMDB before 0.9.30 can fail to split a
larger page, at every start. large_pages.c imitates the machine, and checks each alignment."""

import json
import struct
import subprocess
from pathlib import Path

import pytest

from node import run_program
from steps.clustering import wait_payloads
from steps.storage import backup, shown

pytestmark = pytest.mark.release_only("a sanitizer makes its own mappings")

LARGE = 16384


@pytest.fixture(scope="module")
def large_pages(tmp_path_factory):
    """The environment of a program on such a machine."""
    library = tmp_path_factory.mktemp("shim") / "large_pages.so"
    source = Path(__file__).with_name("large_pages.c")
    subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", library, source], check=True)
    return {"LD_PRELOAD": str(library)}


@pytest.fixture
def node(new_node, large_pages):
    """It is not started."""
    return new_node(prefix=["env", f"LD_PRELOAD={large_pages['LD_PRELOAD']}"], start=False)


def page_size(folder):
    with open(folder / "data.mdb", "rb") as file:
        return struct.unpack_from("<I", file.read(64), 40)[0]


def make_empty_store(folder, page):
    """Writes the two meta pages with which LMDB begins a file."""
    empty_tree = struct.pack("<H4Q", 0, 0, 0, 0, 0) + b"\xff" * 8
    folder.mkdir(parents=True)
    with open(folder / "data.mdb", "wb") as file:
        for number in (0, 1):
            meta = struct.pack("<QHHIIIQQ", number, 0, 8, 0, 0xBEEFC0DE, 1, 0, 1 << 20)
            meta += struct.pack("<IH", page, 8) + empty_tree + bytes(6) + empty_tree
            file.write((meta + struct.pack("<QQ", 1, 0)).ljust(page, b"\0"))


def test_a_busy_topic_beside_quiet_ones_does_not_stop_the_node(node):
    """These numbers made Debian 12's LMDB fail with pages of 16 KiB."""
    node.start().topic("readings")
    for number in range(17):
        node.topic(f"alarm{number}")
        node.publish(number, f"alarm{number}")
    lines = [json.dumps({"topic": "readings", "payload": number}) for number in range(235)]
    lines.insert(100, json.dumps({"topic": "alarm0", "payload": 0}))
    for batches in range(1, 31):
        kind = {"content-type": "application/x-ndjson"}
        assert node.post("/api/messages/batch", "\n".join(lines), kind).status == 200
        assert shown(node, "readings")["messages"] == 235 * batches
    assert node.stop() == 0
    node.start().publish(1, "readings")
    assert [page_size(node.directory / each) for each in ("store", "index")] == [4096, 4096]


def test_a_restored_store_has_small_pages(node, large_pages, tmp_path):
    node.start().topic()
    backup(node, tmp_path / "backup")
    copy = tmp_path / "copy"
    done = run_program("restore", tmp_path / "backup", f"--data-dir={copy}", env=large_pages)
    assert done.returncode == 0, done
    assert page_size(copy / "store") == 4096


def test_a_store_with_large_pages_opens_and_gets_small_ones_from_compact(node, large_pages):
    make_empty_store(node.directory / "store", LARGE)
    node.start().topic()
    node.publish("old")
    assert node.stop() == 0
    wait_payloads(node.start(), {"old"})
    assert node.stop() == 0
    assert page_size(node.directory / "store") == LARGE
    for command in ("check", "compact", "check"):
        done = run_program(command, f"--data-dir={node.directory}", env=large_pages)
        assert done.returncode == 0, done
    assert page_size(node.directory / "store") == 4096
    wait_payloads(node.start(), {"old"})
