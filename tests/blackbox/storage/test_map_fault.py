"""A page of the store that the system cannot provide is a signal, not an error
code: the node says which file it was and ends as for any failed disk."""

import contextlib
import os
import re
import signal
import time

import pytest

pytestmark = pytest.mark.on_disk


def read_after_a_cut(node, data):
    """Returns False if a commit has come between. It grows the file again, so that the page is
    damaged instead of missing."""
    node.topic()
    ids = node.publish_many("x" * 5000 for _ in range(200))
    node.stop()
    node.start()
    time.sleep(0.5)  # The commits of a start are then rarely under way.
    size = 2 * os.sysconf("SC_PAGE_SIZE")
    os.truncate(data, size)
    with contextlib.suppress(OSError):  # It may end before it answers.
        node.get(f"/api/messages/{ids[100]}")
    return data.stat().st_size == size


def test_a_store_that_is_cut_is_named(new_node):
    for _ in range(5):
        node = new_node()
        data = node.directory / "store" / "data.mdb"
        if read_after_a_cut(node, data):
            break
        node.kill()
    assert node.wait_exit() == 1
    # Another thread may still log while the process ends.
    fatal = next(line for line in node.log().splitlines() if "fatal error; this node stops" in line)
    assert re.search(rf"{re.escape(str(data))} at offset \d+", fatal)


@pytest.mark.release_only("the sanitizer's handler reports the signal")
def test_a_signal_that_was_sent_keeps_its_effect(node):
    node.process.send_signal(signal.SIGBUS)
    assert node.wait_exit() == -signal.SIGBUS
