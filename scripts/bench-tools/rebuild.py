"""A large store: how fast a member that lost its volume is rebuilt and what that costs
publishing, how soon a node is ready after kill -9, and how fast a backup is."""

import shutil
import subprocess
import threading
import time

from nodes import Cluster
from publish import run_wrk

FILL_BULK = 1000
CONNECTIONS = 64
MB = 1e6


def published(cluster):
    return cluster.metric("postoffice_messages_published_total")


def fill(cluster, messages):
    began = time.monotonic()
    while published(cluster) < messages:
        run_wrk(cluster, 4, 5, FILL_BULK)
    took = time.monotonic() - began
    store = cluster.leader.metric("postoffice_store_file_bytes")
    print(f"{published(cluster):,.0f} messages in {took:.0f} s, store {store / 1e9:.1f} GB")
    return store


class Load:
    """Publishes until it is told to stop."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.stop = threading.Event()
        self.thread = threading.Thread(target=self._run)

    def _run(self):
        while not self.stop.is_set():
            run_wrk(self.cluster, CONNECTIONS, 1)

    def __enter__(self):
        self.thread.start()
        self.began, self.count = time.monotonic(), published(self.cluster)
        return self

    def rate(self):
        return (published(self.cluster) - self.count) / (time.monotonic() - self.began)

    def __exit__(self, *_):
        self.stop.set()
        self.thread.join()


def rate_alone(cluster, seconds):
    with Load(cluster) as load:
        time.sleep(seconds)
        return load.rate()


def rebuild(cluster, seconds):
    """Wipes a follower's directory, and watches it come back."""
    lost = next(node for node in cluster.nodes if node is not cluster.leader)
    before = rate_alone(cluster, seconds)
    lost.kill()
    shutil.rmtree(lost.place / "data")
    most = {"bytes": 0, "leader": 0.0, "lost": 0.0}
    copied = None
    with Load(cluster) as load:
        began = time.monotonic()
        lost.start_again()
        while not lost.probe("/readyz"):
            members = cluster.leader.get("/api/cluster")["data"]["members"]
            progress = next((m["progress"] for m in members if m["progress"]), None)
            if progress:
                most["bytes"] = progress["bytes"]
                copied = (time.monotonic(), load.rate())
            most["leader"] = max(most["leader"], cluster.leader.anonymous_mib())
            most["lost"] = max(most["lost"], lost.anonymous_mib())
            time.sleep(0.1)
        took = time.monotonic() - began
    during = copied[1]
    print(
        f"lost volume: ready after {took:.1f} s, {most['bytes'] / MB:,.0f} MB copied at "
        f"{most['bytes'] / MB / (copied[0] - began):,.0f} MB/s; most anonymous memory: sender "
        f"{most['leader']:.0f} MiB, receiver {most['lost']:.0f} MiB\n"
        f"publishing: {before:,.0f}/s before, {during:,.0f}/s meanwhile "
        f"({during / before:.2f})",
        flush=True,
    )
    return lost


def restart(node):
    node.kill()
    began = time.monotonic()
    node.start_again()
    while not node.probe("/readyz"):
        time.sleep(0.02)
    print(f"kill -9 to ready: {time.monotonic() - began:.1f} s", flush=True)


def backup(node, binary):
    file = node.place / "backup"
    began = time.monotonic()
    url = f"http://127.0.0.1:{node.port}"
    subprocess.run([binary, "backup", file, "--url", url], check=True, capture_output=True)
    subprocess.run(["sync", file], check=True)
    took = time.monotonic() - began
    size = file.stat().st_size
    file.unlink()
    print(f"backup: {size / MB:,.0f} MB in {took:.1f} s, {size / MB / took:,.0f} MB/s", flush=True)


def bench(arguments):
    cluster = Cluster(arguments.binary, arguments.data_dir, arguments.flags)
    try:
        fill(cluster, arguments.stored)
        lost = rebuild(cluster, arguments.seconds)
        restart(lost)
        backup(lost, arguments.binary)
    finally:
        cluster.close()
