"""Targets with names: looked up once for all who wait, kept for a while, and
nobody is held up by the names of others."""

from pathlib import Path

import pytest

from name_server import NameServer, why_not
from node import free_port, wait_until
from receiver import hang, ok
from steps.access import limited, new_token, patch
from steps.api import wait_told
from steps.targets import Secure
from steps.upgrade import wait_level

pytestmark = [pytest.mark.libraries, pytest.mark.sanitize]

HANGING = 200


@pytest.fixture(scope="module", autouse=True)
def allowed():
    reason = why_not()
    if reason is not None:
        pytest.skip(f"no mount namespace here: {reason}")


@pytest.fixture
def server():
    made = NameServer()
    yield made
    made.close()


# Refused, and of this machine: should the guard fail, nobody else is asked. Which
# addresses are refused by default is for tests/unit/targets/address/test_address_policy.c.
DENIED = "127.0.0.6"


@pytest.fixture
def node(server, request):
    made = server.make(f"--target-deny={DENIED}")
    request.addfinalizer(made.remove)
    try:
        yield made.start()
    finally:
        made.close()


def threads_of(node):
    return len(list(Path(f"/proc/{node.process.pid}/task").iterdir()))


def test_names_that_hang_hold_up_nobody(node, server, new_receiver):
    """Hundreds of names are asked for in vain, without a thread for each; one
    that is known, one that is not, and a literal are served meanwhile."""
    server.addresses = {"known.test": ["127.0.0.1"], "new.test": ["127.0.0.1"]}
    receivers = {host: new_receiver(ok) for host in ("known.test", "new.test", "127.0.0.1")}
    node.topic("bad")
    for number in range(HANGING):
        node.publisher(f"http://hang{number}.test/", "bad", seconds_timeout=60)
    before = threads_of(node)
    publishers = {}
    for host, receiver in receivers.items():
        node.topic(host)
        publishers[host] = node.publisher(f"http://{host}:{receiver.port}/", host)["id"]
    node.publish(1, "known.test")
    node.wait_backlog(publishers["known.test"])

    node.publish(1, "bad")
    wait_until(
        lambda: len({n for n in server.asked if n.startswith("hang")}) == HANGING,
        "all are asked for",
    )
    assert threads_of(node) <= before + 4
    for host, receiver in receivers.items():
        message = node.publish(2, host)["id"]
        receiver.wait_messages([message])
        node.wait_backlog(publishers[host])
        assert node.publisher_state(publishers[host])["last_error"] is None


def test_one_look_up_for_all_who_wait(node, server, new_receiver):
    server.addresses["one.test"] = ["127.0.0.1"]
    server.ttl = 60
    receiver = new_receiver(ok)
    node.topic()
    publisher = node.publisher(f"http://one.test:{receiver.port}/", max_in_flight=16)["id"]
    node.publish_many(range(100))
    node.wait_backlog(publisher)
    assert server.asked.count("one.test") == 2  # An A and an AAAA.


@pytest.mark.parametrize("timeout", [1, 30])
def test_an_outage_of_the_name_server_is_none_of_ours(node, server, new_receiver, timeout):
    """What was known once serves on while no server answers, and leaves the target its
    time: nothing is sent that cannot be answered any more."""
    server.addresses["one.test"] = ["127.0.0.1"]
    receiver = new_receiver(ok)
    node.topic()
    url = f"http://one.test:{receiver.port}/"
    publisher = node.publisher(url, seconds_timeout=timeout)["id"]
    node.publish(1)
    node.wait_backlog(publisher)
    server.silent = True
    asked = len(server.asked)
    number = 0

    def asked_in_vain():
        nonlocal number
        number += 1
        node.publish(number)
        node.wait_backlog(publisher)
        return len(server.asked) > asked

    wait_until(asked_in_vain, "its time is over and the server was asked")
    node.publish("still")
    node.wait_backlog(publisher)
    assert node.publisher_state(publisher)["last_error"] is None
    assert set(receiver.counts().values()) == {1}


def test_a_target_that_moves_is_found(node, server, new_receiver):
    old = new_receiver(ok, host="127.0.0.1")
    new = new_receiver(ok, host="127.0.0.2")
    new.down()
    new.port = old.port
    new.up()
    server.addresses["one.test"] = ["127.0.0.1"]
    node.topic()
    publisher = node.publisher(f"http://one.test:{old.port}/")["id"]
    node.publish(1)
    node.wait_backlog(publisher)
    server.addresses["one.test"] = ["127.0.0.2"]
    old.down()

    def arrives():
        node.publish(2)
        return new.arrived()

    wait_until(arrives, "its new address is used")


def test_a_target_that_moves_leaves_a_living_one(node, server, new_receiver):
    """Its old place answers on: what is kept alive there is used no more."""
    old = new_receiver(ok, host="127.0.0.1")
    new = new_receiver(ok, host="127.0.0.2")
    new.down()
    new.port = old.port
    new.up()
    server.addresses["moves.test"] = ["127.0.0.1"]
    node.topic()
    node.publisher(f"http://moves.test:{old.port}/", max_in_flight=1)
    node.publish(1)
    old.wait_requests(1)
    server.addresses["moves.test"] = ["127.0.0.2"]

    def arrives():
        node.publish(2)
        return new.arrived()

    wait_until(arrives, "its new address is used")


def test_a_search_domain_that_fails_hides_no_name(request, new_receiver):
    """As in Kubernetes: a name with few dots is looked for in each domain of the
    search list before it is asked for as it stands."""
    server = NameServer({"hook.example.test": ["127.0.0.1"]},
                        options="search bad.test other.test\noptions ndots:5\n")
    request.addfinalizer(server.close)
    server.failing = ["bad.test"]
    node = server.make()
    request.addfinalizer(node.remove)
    request.addfinalizer(node.close)
    node.start()
    node.topic()
    receiver = new_receiver(ok)
    publisher = node.publisher(f"http://hook.example.test:{receiver.port}/")["id"]
    node.publish(1)
    node.wait_backlog(publisher)
    assert node.publisher_state(publisher)["last_error"] is None
    assert set(server.asked) == {"hook.example.test.bad.test", "hook.example.test.other.test",
                                 "hook.example.test"}


def test_a_wildcard_covers_a_name_with_an_underscore(server, authority, request):
    receiver = Secure(authority.server("*.apps.test"))
    request.addfinalizer(receiver.close)
    server.addresses = {"my_shop.apps.test": ["127.0.0.1"]}
    node = server.make(f"--target-ca={authority.file}")
    request.addfinalizer(node.remove)
    request.addfinalizer(node.close)
    node.start()
    node.topic()
    one = node.publisher(receiver.url.replace("localhost", "my_shop.apps.test"))["id"]
    node.publish(1)
    node.wait_backlog(one)
    assert len(receiver.requests) == 1


def test_addresses_of_one_kind_are_enough(node, server, receiver, new_receiver):
    """AAAA is never answered: that holds up nothing, as is seen by another
    target whose time is over later."""
    server.addresses["one.test"] = ["127.0.0.1"]
    server.unanswered = [28]
    node.topic()
    slow = node.publisher(new_receiver(hang).url, seconds_timeout=2)["id"]
    publisher = node.publisher(f"http://one.test:{receiver.port}/", seconds_timeout=60)["id"]
    node.publish(1)
    wait_until(lambda: node.publisher_state(slow)["last_error"], "the other one has failed")
    state = node.publisher_state(publisher)
    assert state["delivered"] == 1 and state["last_error"] is None


def test_the_next_address_is_tried_at_once(node, server, receiver, new_receiver):
    """However many refuse, or may not be reached: it is served long before
    another target's time-out is over. By itself libcurl waits for longer."""
    server.addresses["many.test"] = ["127.0.0.3", "127.0.0.4", DENIED, "127.0.0.5", "127.0.0.1"]
    node.topic()
    slow = node.publisher(new_receiver(hang).url, seconds_timeout=2)["id"]
    publisher = node.publisher(f"http://many.test:{receiver.port}/", seconds_timeout=60)["id"]
    node.publish(1)
    wait_until(lambda: node.publisher_state(slow)["last_error"], "the other one has failed")
    state = node.publisher_state(publisher)
    assert state["delivered"] == 1 and state["last_error"] is None


@pytest.mark.parametrize(
    ("host", "cause", "words"),
    [
        ("none.test", "dns", "none.test: there is no such name"),
        ("empty.test", "dns", "empty.test: it has no address"),
        ("failing.test", "dns", "the name servers failed"),
        ("hang.test", "dns", "no name server answered"),
        ("denied.test", "policy", "refused by --target-deny"),
        ("own.test", "policy", "a port of the cluster itself"),
    ],
)
def test_what_becomes_of(node, server, host, cause, words):
    server.addresses.update(
        {"empty.test": [], "denied.test": [DENIED], "own.test": ["127.0.0.1"]}
    )
    server.failing = ["failing.test"]
    node.topic()
    port = node.port if host == "own.test" else 80
    publisher = node.publisher(f"http://{host}:{port}/", seconds_timeout=1)["id"]
    message = node.publish(1)["id"]
    error = wait_until(
        lambda: node.publisher_state(publisher)["last_error"], "it fails"
    )
    assert error["class"] == cause and error["status"] is None
    assert words in error["text"]
    [delivery] = node.message(message)["deliveries"]
    assert delivery["history"][0]["class"] == cause


@pytest.mark.parametrize("path", ["", "/postoffice"])
def test_a_proxy_before_the_node_serves_targets_too(server, receiver, request, path):
    """The receiver stands for an Ingress, whose hosts share address and port."""
    server.addresses |= {name: ["127.0.0.1"] for name in ("admin.test", "crm.test")}
    own = f"http://admin.test:{receiver.port}{path}"
    node = server.make()
    request.addfinalizer(node.remove)
    request.addfinalizer(node.close)
    node.start().topic()
    earlier = node.publisher(f"{own}/api/messages", active=False)["id"]
    assert node.stop() == 0
    node.flags.append(f"--advertise-url={own}/")
    node.start()

    def tried(publisher):
        return node.post(f"/api/publishers/{publisher}/test").json()["data"]["test"]["class"]

    assert tried(earlier) == "policy"
    site = f"http://admin.test:{receiver.port}"
    paths = ["//postoffice/api", "/%70ostoffice", "/./a/../postoffice/", "/../postoffice?a=/.."]
    for target in [own, own.replace(".test", ".TEST."), *(site + each for each in paths)]:
        refused = node.post("/api/publishers", {"topic": "orders", "target": target})
        assert "the cluster itself" in refused.errors["target"][0], target
    node.topic("recovered", origin_host=own, recovery_enabled=True)
    wait_told(node, "the cluster itself", "recovered")
    for target in [f"http://crm.test:{receiver.port}{path}/", *([f"{own}-hook"] if path else [])]:
        assert tried(node.publisher(target, active=False)["id"]) is None


def test_members_by_other_names_are_no_targets(server, request):
    """A name that leads to where a member listens, which is known to the
    cluster by yet another name."""
    ports = {"member.test": free_port(), "api": free_port()}
    server.addresses |= {name: ["127.0.0.9"] for name in ("member.test", "sneaky.test")}
    node = server.make(
        f"--raft-advertise=member.test:{ports['member.test']}",
        f"--advertise-url=http://member.test:{ports['api']}",
    )
    request.addfinalizer(node.remove)
    request.addfinalizer(node.close)
    node.start()
    node.topic()

    def tried(port):
        target = f"http://sneaky.test:{port}/"
        if target not in publishers:
            publishers[target] = node.publisher(target, active=False)["id"]
        return node.post(f"/api/publishers/{publishers[target]}/test").json()["data"]["test"]

    publishers = {}
    for port in ports.values():
        told = wait_until(
            lambda: (t := tried(port))["class"] == "policy" and t, "it is refused"
        )
        assert "a port of the cluster itself" in told["response"]
    assert tried(free_port())["class"] == "connect"
    server.addresses["member.test"] = ["127.0.0.10"]
    wait_until(
        lambda: tried(ports["member.test"])["class"] == "connect", "the member has moved"
    )


def test_a_customer_does_not_reach_what_the_vendor_may(server, new_receiver, request):
    """Neither by a name, nor over a connection that the vendor has left, nor for a token."""
    internal, outside = new_receiver(ok), new_receiver(ok, host="127.0.0.2")
    server.addresses = {"internal.test": ["127.0.0.1"]}
    vendor = server.make("--target-allow=127.0.0.0/8")
    vendor.customer_allow = "127.0.0.2"
    request.addfinalizer(vendor.remove)
    request.addfinalizer(vendor.close)
    wait_level(vendor.start())
    vendor.token = new_token(vendor, "boss", "admin")
    vendor.topic()
    customer = limited(vendor, "orders")
    named = f"http://internal.test:{internal.port}"
    oauth = {"oauth_token_url": named, "oauth_client_id": "a", "oauth_client_secret": "b"}
    own = vendor.publisher(f"{named}/own")["id"]
    vendor.publish(1)
    vendor.wait_backlog(own)

    made = customer.publisher(f"{named}/made")["id"]
    moved = customer.publisher(f"{named}/old", active=False)["id"]
    assert patch(customer, moved, target=f"{named}/moved", active=True).status == 200
    with_token = customer.publisher(f"{outside.url}/oauth", **oauth)["id"]
    confined = vendor.publisher(f"{named}/confined", of_customer="confined")["id"]
    for each in (made, moved, with_token, confined):
        error = wait_until(lambda: vendor.publisher_state(each)["last_error"], "it is refused")
        assert "not a public address" in error["text"] and "--" not in error["text"]
    for literal in ({"target": internal.url}, {**oauth, "oauth_token_url": internal.url}):
        assert patch(customer, made, **literal).status == 400
    vendor.wait_backlog(customer.publisher(outside.url)["id"])

    assert patch(vendor, made, target=f"http://INTERNAL.test:{internal.port}/a@b").status == 200
    assert vendor.stop() == 0
    vendor.start()
    assert vendor.post(f"/api/publishers/{made}/test").json()["data"]["test"]["class"] == "policy"
    vouched = f"http://127.0.0.1:{internal.port}/vouched"
    assert patch(vendor, made, target=vouched).status == 400
    assert patch(vendor, made, target=vouched, of_customer="no").status == 200
    vendor.wait_backlog(made)
    assert [each.path for each in internal.arrived()] == ["/own", "/vouched"]


def test_a_link_local_record_is_no_stray_one_if_it_is_alone(server, receiver, request):
    """A proxy would connect to it, so the node must refuse it first."""
    server.addresses = {"alone.test": ["fe80::1"]}
    vendor = server.make()
    request.addfinalizer(vendor.remove)
    request.addfinalizer(vendor.close)
    vendor.flags += [f"--target-proxy=http://127.0.0.1:{receiver.port}"]
    vendor.start().topic()
    made = vendor.publisher("http://alone.test/", of_customer="yes")["id"]
    vendor.publish(1)
    wait_until(lambda: receiver.arrived() or vendor.publisher_state(made)["last_error"], "it tries")
    assert not receiver.arrived()
    assert vendor.publisher_state(made)["last_error"]["class"] == "policy"


@pytest.mark.parametrize("order", [1, -1])
def test_a_stray_record_blocks_only_its_own_address(server, new_receiver, request, order):
    """The vendor has left a connection to the address that is forbidden to the customer."""
    internal, outside = new_receiver(ok), new_receiver(ok, host="127.0.0.2")
    outside.down()
    outside.port = internal.port
    outside.up()
    server.addresses = {"both.test": ["127.0.0.1"]}
    vendor = server.make()
    vendor.customer_allow = "127.0.0.2"
    request.addfinalizer(vendor.remove)
    request.addfinalizer(vendor.close)
    vendor.start()
    url = f"http://both.test:{internal.port}"
    for topic, whose in (("own", "no"), ("theirs", "yes")):
        vendor.topic(topic)
        vendor.publisher(f"{url}/{topic}", topic, of_customer=whose, seconds_retry=1)
    vendor.publish(1, "own")
    vendor.wait_backlog(1)
    server.addresses["both.test"] = ["127.0.0.1", "127.0.0.2"][::order]
    outside.wait_messages([vendor.publish(number, "theirs")["id"] for number in range(5)])
    assert [each.path for each in internal.arrived()] == ["/own"]
