"""What a node finds on its machine: limits, and other versions of libraries."""

import os
from pathlib import Path

import pytest

from node import wait_until

GIB = 1 << 30


@pytest.mark.release_only("a sanitizer takes terabytes of address space")
def test_little_address_space(new_node):
    limited = ["prlimit", f"--as={150 * GIB}"]
    node = new_node(prefix=limited)
    node.topic()
    node.publish(1)
    refused = new_node(f"--max-store-bytes={200 * GIB}", prefix=limited, start=False)
    refused.start(wait=False)
    assert refused.wait_exit() == 1
    assert "--max-store-bytes" in refused.log()


def test_no_other_libraft_is_loaded(node):
    """The shared library's name covers versions that lose entries."""
    maps = Path(f"/proc/{node.process.pid}/maps").read_text()
    assert "libuv" in maps
    assert "libraft" not in maps


def test_background_threads_give_way_from_the_priority_of_the_process(new_node):
    """With a fixed niceness they starved in a process that had a high priority."""
    node = new_node(prefix=["nice", "-n", "3"])
    pid = node.process.pid
    own = os.getpriority(os.PRIO_PROCESS, pid)

    def readers():
        tasks = Path(f"/proc/{pid}/task").iterdir()
        ids = [int(each.name) for each in tasks if (each / "comm").read_text() == "store-reader\n"]
        return {os.getpriority(os.PRIO_PROCESS, each) for each in ids}

    wait_until(lambda: readers() == {own, min(own + 10, 19)}, "searches give way")
