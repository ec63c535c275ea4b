"""The priority of a node's background threads."""

import os
from pathlib import Path

from node import wait_until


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
