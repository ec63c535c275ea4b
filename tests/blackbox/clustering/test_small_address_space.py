"""A machine with 39 address bits, such as a Raspberry Pi 4."""

import pytest

from steps.clustering import wait_payloads


@pytest.mark.release_only("a sanitizer takes terabytes of address space")
@pytest.mark.parametrize("flags", [[], ["--max-store-bytes=200GiB"]], ids=["default", "large"])
def test_a_node_with_little_address_space_joins(new_node, flags):
    first = new_node()
    first.topic()
    first.publish("kept")
    second = new_node("--node-id=2", f"--join={first.url}", *flags, start=False)
    second.prefix = ["prlimit", f"--as={1 << 39}"]
    wait_payloads(second.start(), {"kept"})
