"""A cluster of x86-64 and arm64. The latter runs under qemu, which shows neither its speed nor its
weak memory ordering."""

import json
import os
import shutil

import pytest

from cluster import Cluster
from node import ROOT, Node, wait_until
from steps.metrics import scrape
from steps.upgrade import wait_level

pytestmark = [
    pytest.mark.skipif("POSTOFFICE_ARM64" not in os.environ, reason="scripts/test --release"),
    pytest.mark.own_suite,
]

SAVED = "postoffice_compression_saved_bytes"
FILTER = {"payload": {"/price": {"gte": 0.5}, "/name": {"contains": "é"}}}


def member(number, *flags):
    # qemu does not pass on the question of which user has connected.
    flags = (*flags, "--no-auth-host=localhost")
    node = Node(*flags, "--compress", "--max-store-bytes=1GiB", "--shutdown-delay-seconds=0")
    if number == 3:
        node.binary = ROOT / "build-arm64" / "emulated"
    return node


@pytest.fixture
def mixed():
    cluster = Cluster(make=member).start()
    yield cluster
    cluster.close()


def rebuild(node):
    """Without binfmt, an emulated node cannot restart itself to install its snapshot."""

    def is_back():
        if node.process.poll() is not None:
            assert "cannot restart itself" in node.log()
            node.kill()
            node.start(wait=False)
        return Cluster.told_by(node) is not None and node.ready()

    node.stop()
    shutil.rmtree(node.directory)
    node.start(wait=False)
    wait_until(is_back, "the member is rebuilt")


def test_each_processor_leads_packs_and_rebuilds_the_other(mixed, receiver, seed):
    x86, _, arm = mixed.nodes
    wait_level(mixed.wait_leader())
    x86.topic()
    publisher = x86.publisher(receiver.url, filter=FILTER, ordering="key", active=False)["id"]
    sent = []
    for leader, other in ((x86, arm), (arm, x86)):
        mixed.make_leader(leader)
        saved = scrape(leader)[SAVED]
        payloads = [{"price": seed.random(), "name": "".join(seed.choices("aéß水", k=3)),
                     "text": " ".join(seed.choices(["größe", "paid", "注文"], k=300))}
                    for _ in range(200)]
        for payload in payloads:
            leader.publish_keyed(payload, payload["name"])
        sent += payloads
        wait_until(lambda: scrape(leader)[SAVED] > saved, "the leader has packed messages")
        mixed.wait_agreement()
        rebuild(other)
        mixed.wait_agreement()

        # It unpacks what the other processor has packed.
        mixed.make_leader(other)
        assert other.post(f"/api/publishers/{publisher}/resume").status == 200
        other.wait_backlog(publisher)
        assert other.post(f"/api/publishers/{publisher}/pause").status == 200
        mixed.wait_agreement()
    arrived = {each.message_id: json.loads(each.body) for each in receiver.arrived()}
    assert sorted(arrived.values(), key=str) == sorted(
        (each for each in sent if each["price"] >= 0.5 and "é" in each["name"]), key=str)
