"""A member that the others have left behind, and whose disk is short."""

import os
from http.client import HTTPException

from node import Node, run_program, wait_until
from steps.clustering import voters
from volume import MIB, run


def on_own_disk(volumes):
    """For Cluster: the third node gets a disk whose size leave_free() changes."""

    def make(number, *flags):
        directory = volumes(2048 * MIB) / "data" if number == 3 else None
        return Node("--min-free-bytes=0", *flags, directory=directory)

    return make


def leave_free(node, free):
    disk = os.statvfs(node.directory)
    used = (disk.f_blocks - disk.f_bfree) * disk.f_frsize
    run("mount", "-o", f"remount,size={used + free}", node.directory.parent)


def has(node, message):
    try:
        return node.get(f"/api/messages/{message}?consistency=local", quiet=True).status == 200
    except (OSError, HTTPException):
        return False


def strand(cluster):
    """Stops the third node, and drops the log that it then misses. Returns a message that it
    lacks. The cluster must have the topic `orders`."""
    cluster.wait_agreement()
    assert cluster.nodes[2].stop() == 0
    return drop_log(cluster)


def drop_log(cluster):
    """The same while the third node is away for another reason."""
    others = cluster.nodes[:2]
    missed = cluster.wait_leader(among=others).publish("missed")["id"]
    for node in others:
        wait_until(lambda: has(node, missed), "its store has the message")  # noqa: B023
    for node in others:
        node.kill()
        done = run_program("compact", f"--data-dir={node.directory}")
        assert done.returncode == 0, done
    for node in others:
        node.start(wait=False)
    cluster.wait_leader(among=others)
    return missed


def is_rebuilt(cluster, missed):
    return has(cluster.nodes[2], missed) and voters(cluster.wait_leader()) == {1, 2, 3}
