"""A host that a publisher has reached through a search domain never leads to the public host of
that name, whichever node delivers."""

import pytest

from cluster import Cluster
from name_server import NameServer, why_not
from node import wait_until
from receiver import ok
from steps.access import patch
from steps.upgrade import wait_level

pytestmark = [pytest.mark.libraries]

SERVICE = "orders.shop.svc.test"


@pytest.fixture
def server():
    if (reason := why_not()) is not None:
        pytest.skip(f"no mount namespace here: {reason}")
    addresses = {SERVICE: ["127.0.0.1"], "orders.shop": ["127.0.0.2"]}
    made = NameServer(addresses, options="search svc.test\noptions ndots:5\n")
    yield made
    made.close()


@pytest.fixture
def receivers(new_receiver):
    service, stranger = new_receiver(ok), new_receiver(ok, host="127.0.0.2")
    stranger.down()
    stranger.port = service.port
    stranger.up()
    return service, stranger


def deliver_once(node, service):
    wait_level(node)
    node.topic()
    node.publisher(f"http://orders.shop:{service.port}/", seconds_retry=1)
    node.publish(1)
    node.wait_backlog(1)


def wait_refusal(node):
    message = node.publish(2)["id"]
    wait_until(
        lambda: "search domain lacks it" in str(node.publisher_state(1)["last_error"]),
        "the public name is refused",
    )
    assert node.post("/api/publishers/1/test", {}).json()["data"]["test"]["class"] != "ok"
    return message


@pytest.mark.sanitize
def test_it_outlasts_a_restart_and_a_new_path_and_ends_with_a_dot(server, receivers, new_node):
    service, stranger = receivers
    node = new_node(prefix=server.prefix())
    deliver_once(node, service)
    assert patch(node, 1, target=f"http://ORDERS.shop:{service.port}/new").status == 200
    node.kill()
    del server.addresses[SERVICE]
    message = wait_refusal(node.start())
    assert not stranger.arrived()
    assert patch(node, 1, target=f"http://orders.shop.:{service.port}/").status == 200
    stranger.wait_messages([message])


def test_it_outlasts_a_failover(server, receivers, request):
    service, stranger = receivers
    cluster = Cluster(make=lambda _, *flags: server.make(*flags))
    for node in cluster.nodes:
        request.addfinalizer(node.remove)
        request.addfinalizer(node.close)
    first = cluster.start().wait_leader()
    deliver_once(first, service)
    del server.addresses[SERVICE]
    assert first.stop() == 0
    message = wait_refusal(cluster.wait_leader())
    server.addresses[SERVICE] = ["127.0.0.1"]
    service.wait_messages([message])
    assert not stranger.arrived()
