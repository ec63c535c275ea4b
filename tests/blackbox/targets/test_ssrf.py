"""SSRF protection: addresses that cannot be a target."""

import pytest

from steps.access import limited, new_token, patch
from steps.api import assert_problem
from steps.publishers import create


def test_own_ports_are_no_targets(shared, name):
    shared.topic(name)
    for port in (shared.port, shared.raft_port):
        for host in ("127.0.0.1", "localhost", "[::ffff:127.0.0.1]", "0x7f000001"):
            answer = create(shared, name, target=f"http://{host}:{port}/x")
            assert_problem(answer, 400)
            assert answer.errors["target"] == [
                "is a forbidden address: a port of the cluster itself"
            ]


def test_strict_policy(new_node, name):
    node = new_node("--target-policy=strict", "--target-allow=10.1.0.0/16",
                    "--target-deny=8.8.8.0/24,1.1.1.7")
    node.topic(name)
    for target in ("http://127.0.0.1:9/", "http://10.2.3.4/", "http://192.168.1.1/",
                   "http://8.8.8.9/", "http://1.1.1.7/", "http://localhost/"):
        answer = create(node, name, target=target)
        assert_problem(answer, 400)
        assert list(answer.errors) == ["target"]
    for target in ("http://10.1.2.3/", "http://1.1.1.8/", "https://example.com/"):
        assert create(node, name, target=target, active=False).status == 201


@pytest.mark.parametrize("flags", [[], ["--target-allow=127.0.0.0/8,10.0.0.0/8"]])
def test_a_customers_url_leads_to_no_private_address(new_node, receiver, flags):
    node = new_node(*flags, start=False)
    node.customer_allow = None
    node.start().topic()
    node.token = new_token(node, "admin", "admin")
    customer = limited(node, "orders")
    own = customer.publisher("https://hooks.example/", active=False)["id"]
    oauth = {"oauth_client_id": "a", "oauth_client_secret": "b"}
    hosts = ("127.0.0.1", "localhost", "[::1]", "10.1.2.3", "[::ffff:192.168.0.1]", "[fd00::1]")
    for host in hosts:
        url = f"http://{host}:9/"
        for answer in (
            create(customer, "orders", target=url, active=False),
            create(node, "orders", target=url, active=False, of_customer="yes"),
            patch(customer, own, target=url),
            patch(customer, own, oauth_token_url=url, **oauth),
        ):
            assert answer.status == 400 and b"not a public address" in answer.body, answer
    node.publisher(receiver.url)
    node.publish(1)
    receiver.wait_requests(1)
