"""A host that the cluster has reached through a search domain never leads to the public host of
that name, whichever node sends and whatever the request is for."""

import pytest

from cluster import Cluster
from forward_proxy import ForwardProxy
from name_server import NameServer, why_not
from node import wait_until
from origin_host import OriginHost
from receiver import Reply, ok
from steps.access import patch
from steps.api import wait_told
from steps.storage import backup, restore
from steps.targets import CLIENT, SECRET, TokenServer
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
def stranger_beside(new_receiver):
    """Returns a maker of the public host, on the port of a server in the search domain."""

    def make(service):
        stranger = new_receiver(ok, host="127.0.0.2")
        stranger.down()
        stranger.port = service.port
        stranger.up()
        return stranger

    return make


@pytest.fixture
def receivers(new_receiver, stranger_beside):
    service = new_receiver(ok)
    return service, stranger_beside(service)


def deliver_once(node, service, host="orders.shop", **options):
    wait_level(node)
    node.topic()
    node.publisher(f"http://{host}:{service.port}/", seconds_retry=1, **options)
    node.publish(1)
    node.wait_backlog(1)


def restart_without_service(node, server):
    node.kill()
    del server.addresses[SERVICE]
    return node.start()


def wait_refusal(node):
    message = node.publish(2)["id"]
    wait_until(
        lambda: "search domain lacks it" in str(node.publisher_state(1)["last_error"]),
        "the public name is refused",
    )
    assert node.post("/api/publishers/1/test", {}).json()["data"]["test"]["class"] == "dns"
    return message


@pytest.mark.sanitize
def test_it_outlasts_a_restart_and_a_new_path_and_ends_with_a_dot(server, receivers, new_node):
    service, stranger = receivers
    node = new_node(prefix=server.prefix())
    deliver_once(node, service)
    assert patch(node, 1, target=f"http://ORDERS.shop:{service.port}/new").status == 200
    message = wait_refusal(restart_without_service(node, server))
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


def test_it_holds_for_a_new_publisher_of_a_restored_cluster(server, receivers, new_node, tmp_path):
    service, stranger = receivers
    node, copy = new_node(prefix=server.prefix()), new_node(prefix=server.prefix(), start=False)
    deliver_once(node, service)
    backup(node, tmp_path / "backup")
    restore(tmp_path / "backup", copy)
    del server.addresses[SERVICE]
    copy.start().topic("other")
    new = copy.publisher(f"http://orders.shop:{service.port}/other", topic="other")["id"]
    assert b"search domain lacks it" in copy.post(f"/api/publishers/{new}/test", {}).body
    assert not stranger.arrived()


def test_it_holds_for_a_token_server(server, stranger_beside, new_receiver, new_node, request):
    tokens = TokenServer().up()
    request.addfinalizer(tokens.down)
    stranger = stranger_beside(tokens)
    node = new_node(prefix=server.prefix())
    deliver_once(
        node,
        new_receiver(tokens.judges),
        "127.0.0.1",
        oauth_token_url=f"http://orders.shop:{tokens.port}/token",
        oauth_client_id=CLIENT,
        oauth_client_secret=SECRET,
    )
    wait_refusal(restart_without_service(node, server))
    assert not stranger.arrived()


def test_it_holds_for_a_proxy(server, stranger_beside, receiver, new_node, request):
    proxy = ForwardProxy().up()
    request.addfinalizer(proxy.down)
    stranger = stranger_beside(proxy)
    node = new_node(f"--target-proxy=http://orders.shop:{proxy.port}", prefix=server.prefix())
    deliver_once(node, receiver, "outside.test")
    wait_refusal(restart_without_service(node, server))
    assert not stranger.arrived()


def test_an_absent_host_is_not_left_to_a_proxy(server, receivers, new_node, request):
    proxy = ForwardProxy().up()
    request.addfinalizer(proxy.down)
    node = new_node(prefix=server.prefix())
    deliver_once(node, receivers[0])
    node.flags.append(f"--target-proxy={proxy.url}")
    wait_refusal(restart_without_service(node, server))
    assert not proxy.seen


def test_it_holds_for_an_origin_host(server, stranger_beside, new_node, request):
    app = OriginHost().up()
    request.addfinalizer(app.down)
    stranger = stranger_beside(app)
    node = new_node(prefix=server.prefix())
    wait_level(node)
    app.keep("orders", 1)
    node.topic(origin_host=f"http://orders.shop:{app.port}/messages/", recovery_enabled=True)
    wait_until(lambda: not app.kept, "the host is empty")
    wait_told(restart_without_service(node, server), "search domain lacks it")
    assert not stranger.arrived()


def test_a_node_that_tries_names_alone_first_finds_the_service(server, receivers, new_node):
    service, stranger = receivers
    node = new_node(prefix=server.prefix())
    deliver_once(node, service)
    node.kill()
    node.prefix = [*server.prefix(), "env", "RES_OPTIONS=ndots:1"]
    service.wait_messages([node.start().publish(2)["id"]])
    assert not stranger.arrived()


def test_a_host_that_only_fails_in_a_search_domain_is_not_kept(server, receivers, new_node):
    """A wildcard in a search domain catches public names by mistake."""
    service, public = receivers
    service.behaviour = lambda request: Reply(404)
    node = new_node(prefix=server.prefix())
    wait_level(node)
    node.topic()
    node.publisher(f"http://orders.shop:{service.port}/", seconds_retry=1)
    message = node.publish(1)["id"]
    wait_until(lambda: node.publisher_state(1)["last_error"], "an attempt has failed")
    restart_without_service(node, server)
    public.wait_messages([message])


def test_autopath_leads_no_message_to_the_public_host(server, receivers, new_node):
    """CoreDNS's autopath answers for a missing Service with an alias of the public name."""
    service, stranger = receivers
    node = new_node(prefix=server.prefix())
    deliver_once(node, service)
    server.aliases[SERVICE] = ("orders.shop", 1)
    wait_refusal(restart_without_service(node, server))
    assert not stranger.arrived()


def test_autopath_bans_no_public_host(server, receivers, new_node):
    service, public = receivers
    server.aliases[SERVICE] = ("orders.shop", 1)
    node = new_node(prefix=server.prefix())
    deliver_once(node, service)
    del server.aliases[SERVICE]
    restart_without_service(node, server).publish(2)
    public.wait_requests(2)
