"""A customer's endpoint is signed from its first request on."""

import re

import pytest

from steps.access import command, limited, new_token
from steps.cli import apply, good
from steps.delivery import verify
from steps.metrics import scrape
from steps.publishers import SECRET
from terminal import plain, run_on_terminal

GENERATED = r"whsec_[A-Za-z0-9+/]{43}="


@pytest.fixture
def customer(node):
    node.topic()
    node.token = new_token(node, "boss", "admin")
    return limited(node, "orders")


@pytest.mark.parametrize("unset", [{}, {"secret": None}, {"secret": ""}])
def test_the_first_request_is_signed_with_a_secret_shown_once(node, customer, receiver, unset):
    node.publish("waiting")
    secret = customer.publisher(receiver.url, **unset)["secret"]
    assert re.fullmatch(GENERATED, secret)
    assert verify(receiver.wait_requests(1)[0], secret)
    assert customer.publisher(receiver.url + "/2")["secret"] != secret
    for path in ("publishers", "publishers/1", "audit", "history"):
        assert secret.encode() not in node.get(f"/api/{path}").body
    assert secret not in node.log()


def test_only_a_customers_endpoint_without_a_secret_gets_one(node, customer, receiver):
    assert customer.publisher(receiver.url + "/1", secret=SECRET)["secret"] == SECRET
    assert re.fullmatch(GENERATED, node.publisher(receiver.url + "/2", of_customer="yes")["secret"])
    assert node.publisher(receiver.url + "/3", of_customer="yes", secret=None)["secret"] is None
    assert node.publisher(receiver.url + "/4")["secret"] is None


def test_a_definitions_file_gets_no_secret_that_nobody_would_see(node, tmp_path, receiver):
    publisher = {"topic": "orders", "target": receiver.url, "of_customer": "yes"}
    good(apply(node, tmp_path, {"topics": [{"name": "orders"}], "publishers": [publisher]}))
    assert node.publisher_state(1)["secret"] is None


def test_the_command_line_prints_the_secret_once(node, customer, receiver):
    def create(path):
        return ("publisher", "create", "-t", "orders", f"--target={receiver.url}/{path}")

    on_terminal = run_on_terminal(*create(1), f"--url={node.url}", f"--token={customer.token}")
    (first,) = re.findall(GENERATED, plain(on_terminal[1]))
    (second,) = re.findall(GENERATED, good(command(customer, *create(2))))
    assert not re.findall(GENERATED, good(command(customer, *create(2))))
    node.publish(1)
    requests = sorted(receiver.wait_requests(2), key=lambda request: request.path)
    assert verify(requests[0], first) and verify(requests[1], second)


def test_the_metrics_mark_a_customers_publisher(node, customer, receiver):
    customer.publisher(receiver.url + "/1")
    node.publisher(receiver.url + "/2")
    series = sorted(each for each in scrape(node) if "publisher_info{" in each)
    assert ['of_customer="yes"' in each for each in series] == [True, False]
