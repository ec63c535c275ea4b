"""Lingering connections never raise the number of connections that a server has from a cluster."""

import threading

import pytest

from node import wait_until
from quiet_hosts import Host, Sender
from steps.metrics import scrape

pytestmark = [pytest.mark.libraries, pytest.mark.release_only("the clock's library comes first")]

NAMES = [f"t{number}.hooks.test" for number in range(12)]


@pytest.fixture
def host(authority, request):
    made = Host(authority.server("*.hooks.test", more_names=["DNS:localhost"]))
    request.addfinalizer(made.server.close)
    return made


def respond_together(host, count):
    """Makes the next requests wait for each other, so that each needs its own connection."""
    goal, lock = len(host.used) + count, threading.Lock()

    def respond(_connection):
        with lock:
            wait_until(lambda: len(host.used) >= goal, "all requests have come")
        return 200

    host.status_of = respond


@pytest.mark.parametrize("threads", [1, 8])
def test_a_server_has_no_more_connections_than_the_largest_burst_needed(
    names, authority, host, tmp_path, request, seed, threads
):
    names.addresses = {name: ["127.0.0.1"] for name in NAMES}
    node = names.make(f"--sender-threads={threads}")
    request.addfinalizer(node.remove)
    request.addfinalizer(node.close)
    sender = Sender(node, authority, tmp_path)
    for name in NAMES:
        sender.subscribe(host.url(name), name)
    largest = 0
    for _ in range(8):
        burst = seed.sample(NAMES, seed.randint(1, 4))
        largest = max(largest, len(burst))
        respond_together(host, len(burst))
        for message in [node.publish(1, name)["id"] for name in burst]:
            node.wait_state(message, "delivered")
        # A lingering connection would end by itself after 52 seconds.
        wait_until(lambda: len(host.open) <= largest, "the replaced connections have ended", 15)
        sender.skip(2)
    assert host.open
    assert scrape(node)["postoffice_delivery_attempts_failed_total"] == 0


def test_a_former_leader_closes_its_idle_connections(new_cluster, authority, host):
    cluster = new_cluster(f"--target-ca={authority.file}")
    leader = cluster.wait_leader()
    leader.topic()
    leader.publisher(host.url())
    leader.wait_state(leader.publish(1)["id"], "delivered")
    cluster.make_leader(cluster.others(leader)[0])
    wait_until(lambda: not host.open, "the connection has ended", 15)
