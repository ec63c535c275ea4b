"""A page of the store that the system cannot provide is a signal, not an error
code: the node says which file it was and ends as for any failed disk."""

import os
import re
import signal

import pytest

pytestmark = pytest.mark.on_disk


def test_a_store_that_is_cut_is_named(node):
    node.topic()
    ids = node.publish_many("x" * 5000 for _ in range(200))
    node.stop()
    node.start()
    data = node.directory / "store" / "data.mdb"
    os.truncate(data, 2 * os.sysconf("SC_PAGE_SIZE"))
    try:
        node.get(f"/api/messages/{ids[100]}")
    except OSError:
        pass  # It ended before it answered.
    assert node.wait_exit() == 1
    # Another thread may still log while the process ends.
    fatal = next(line for line in node.log().splitlines() if "fatal error; this node stops" in line)
    assert re.search(rf"{re.escape(str(data))} at offset \d+", fatal)


@pytest.mark.release_only("the sanitizer's handler reports the signal")
def test_a_signal_that_was_sent_keeps_its_effect(node):
    node.process.send_signal(signal.SIGBUS)
    assert node.wait_exit() == -signal.SIGBUS
