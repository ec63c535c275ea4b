"""A machine that has other work."""

import contextlib
import os
import subprocess

from node import PATIENCE


@contextlib.contextmanager
def busy_processors(count, loops, nice=0):
    """What starts meanwhile shares `count` processors with `loops` busy loops."""
    # The loops outlast a test's wait, but end by themselves if the test is killed.
    limit = ["timeout", "--foreground", str(2 * PATIENCE)]
    spin = ["nice", "-n", str(nice), *limit, "sh", "-c", "while :; do :; done"]
    before = os.sched_getaffinity(0)
    with contextlib.ExitStack() as stack:
        stack.callback(os.sched_setaffinity, 0, before)
        os.sched_setaffinity(0, sorted(before)[:count])
        for _ in range(loops):
            loop = stack.enter_context(subprocess.Popen(spin))
            stack.callback(loop.terminate)
        yield
