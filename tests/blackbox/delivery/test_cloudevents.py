"""The body format `cloudevents`."""

import json

import pytest

from steps.upgrade import wait_level


@pytest.fixture
def node(trusting, name):
    wait_level(trusting)
    trusting.topic(name)
    return trusting


def test_an_attribute_with_a_long_name_is_an_extension(node, name, receiver):
    node.publisher(receiver.url, name, body_format="cloudevents")
    node.publish(1, name, {"originatingdepartment": "sales"})
    assert json.loads(receiver.wait_requests(1)[0].body)["originatingdepartment"] == "sales"
