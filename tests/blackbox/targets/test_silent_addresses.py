"""Addresses that never answer a SYN: a machine that is off, a firewall that drops, broken IPv6."""

import select

import pytest

from dark import light, silent_port
from name_server import TYPE_A
from node import free_port, wait_until
from receiver import Reply

pytestmark = pytest.mark.sanitize


@pytest.fixture
def silent():
    with silent_port() as listener:
        yield f"http://127.0.0.1:{listener.getsockname()[1]}"


@pytest.fixture
def asking(names, request):
    """A node that asks `names`."""
    made = names.make()
    request.addfinalizer(made.remove)
    try:
        yield made.start()
    finally:
        made.close()


def closing(_request):
    """Each request needs a new connection."""
    return Reply(headers={"connection": "close"})


def first_error(node, publisher):
    return wait_until(lambda: node.publisher_state(publisher)["last_error"], "it fails")


def assert_delivers(node, receiver):
    """New connections, which get the numbers of descriptors that were closed, all work."""
    node.topic("healthy")
    publisher = node.publisher(receiver.url, "healthy")["id"]
    node.publish_many(range(50), "healthy")
    node.wait_backlog(publisher)
    assert node.publisher_state(publisher)["last_error"] is None
    assert len(receiver.arrived()) == 50


@pytest.mark.parametrize("who", ["target", "proxy", "token server", "Pub/Sub"])
def test_a_silent_address_fails_its_own_requests_only(new_node, new_receiver, silent, who):
    healthy = new_receiver(closing, host="127.0.0.2")
    flags = {
        "proxy": [f"--target-proxy={silent}", "--target-no-proxy=127.0.0.2"],
        "Pub/Sub": [f"--pubsub-endpoint={silent}", "--pubsub-project=shop"],
    }
    options = {
        "token server": {
            "oauth_token_url": silent,
            "oauth_client_id": "shop",
            "oauth_client_secret": "secret",
        },
        "Pub/Sub": {"type": "pubsub"},
    }
    node = new_node(*flags.get(who, []))
    node.topic()
    target = "orders" if who == "Pub/Sub" else silent
    publisher = node.publisher(target, seconds_timeout=1, **options.get(who, {}))["id"]
    node.publish(1)
    error = first_error(node, publisher)
    assert error["class"] == "connect"
    assert "127.0.0.1 port" in error["text"] and "no answer in 1 s" in error["text"]
    assert_delivers(node, healthy)


@pytest.mark.parametrize("action", ["pause", "delete"])
def test_a_connection_attempt_can_be_given_up(node, new_receiver, silent, action):
    node.topic()
    publisher = node.publisher(silent)["id"]
    node.publish_many(range(8))
    wait_until(lambda: node.publisher_state(publisher)["in_flight"] == 8, "all wait to connect")
    if action == "pause":
        assert node.post(f"/api/publishers/{publisher}/pause").status == 200
    else:
        assert node.delete(f"/api/publishers/{publisher}").status in (200, 204)
    assert_delivers(node, new_receiver(closing))


def test_a_dead_ipv6_address_does_no_harm(asking, names, new_receiver):
    receiver = new_receiver(closing)
    names.addresses["shop.test"] = ["::1", "127.0.0.1"]
    with silent_port("::1", receiver.port):
        receiver.url = f"http://shop.test:{receiver.port}/"
        assert_delivers(asking, receiver)


def test_the_address_that_worked_is_tried_first(asking, names, new_receiver):
    """The first address comes back after the first message, and gets no connection."""
    working = new_receiver(closing, host="127.0.0.3")
    names.addresses["shop.test"] = ["127.0.0.2", "127.0.0.3"]
    asking.topic()
    with silent_port("127.0.0.2", working.port) as first:
        target = f"http://shop.test:{working.port}/"
        publisher = asking.publisher(target, ordering="strict", seconds_timeout=2)["id"]
        asking.publish(0)
        asking.wait_backlog(publisher)
        light(first)
        asking.publish_many(range(5))
        asking.wait_backlog(publisher)
        assert not select.select([first], [], [], 0)[0]


def test_an_error_names_the_addresses_and_the_next_attempt_begins_elsewhere(asking, names):
    hosts = ["127.0.0.2", "127.0.0.3"]
    names.addresses["shop.test"] = hosts
    port = free_port()
    asking.topic()
    with silent_port(hosts[0], port), silent_port(hosts[1], port):
        asking.publisher(f"http://shop.test:{port}/", seconds_timeout=1)
        message = asking.publish(1)["id"]

        def errors():
            [delivery] = asking.message(message)["deliveries"]
            return [attempt["response"] for attempt in delivery["history"]]

        assert f"127.0.0.2, 127.0.0.3 port {port}" in wait_until(errors, "it fails")[0]
        wait_until(
            lambda: any("127.0.0.3, 127.0.0.2" in each for each in errors()),
            "they are tried in another order",
        )


def test_a_late_ipv4_answer_is_waited_for(asking, names, receiver):
    """Nobody listens at the IPv6 address."""
    names.addresses["shop.test"] = ["::1", "127.0.0.1"]
    names.late[TYPE_A] = 0.3
    receiver.url = f"http://shop.test:{receiver.port}/"
    assert_delivers(asking, receiver)


def test_a_lost_ipv4_answer_leaves_the_old_address(asking, names, new_receiver):
    receiver = new_receiver(closing)
    names.ttl = 1
    names.addresses["shop.test"] = ["::1", "127.0.0.1"]
    asking.topic()
    publisher = asking.publisher(f"http://shop.test:{receiver.port}/")["id"]
    asking.publish(0)
    asking.wait_backlog(publisher)
    names.unanswered = [TYPE_A]
    asked = len(names.asked)

    def asked_twice():
        asking.publish(1)
        asking.wait_backlog(publisher)
        return len(names.asked) > asked + 3

    wait_until(asked_twice, "half an answer was stored, and the name is looked up again")
    assert asking.publisher_state(publisher)["last_error"] is None
