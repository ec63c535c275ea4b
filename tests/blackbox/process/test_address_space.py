"""A node whose address space is limited."""

import pytest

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
