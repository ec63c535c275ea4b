"""What a node finds on its machine: limits, and other versions of libraries."""

import re
from pathlib import Path

import pytest

from node import Node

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


@pytest.mark.parametrize("threads", [1, 16])
def test_a_cluster_serves_with_the_descriptors_that_a_refusal_asks_for(
    new_node, new_cluster, threads
):
    flag = f"--http-threads={threads}"
    refused = new_node(flag, prefix=["prlimit", "--nofile=30"], start=False)
    refused.start(wait=False)
    assert refused.wait_exit() == 1
    least = int(re.search(r"open files is 30: raise it to at least (\d+)", refused.log())[1])
    limited = ["prlimit", f"--nofile={least}"]
    cluster = new_cluster(flag, make=lambda _, *flags: Node(*flags, prefix=limited))
    leader = cluster.wait_leader()
    leader.topic()
    leader.publish(1)
    cluster.wait_agreement()
    for node in cluster.nodes:
        spare = least - len(list(Path(f"/proc/{node.process.pid}/fd").iterdir()))
        assert spare > 32


def test_no_other_libraft_is_loaded(node):
    """The shared library's name covers versions that lose entries."""
    maps = Path(f"/proc/{node.process.pid}/maps").read_text()
    assert "libuv" in maps
    assert "libraft" not in maps
