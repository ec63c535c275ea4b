"""The option `headers` of publishers."""

import string

import pytest


def test_a_value_arrives_whatever_it_begins_or_ends_with(node, receiver):
    node.topic()
    publisher = node.publisher(receiver.url)["id"]
    values = ["", *(form.format(c) for form in ("{}", "a{}", "{}a") for c in string.punctuation)]
    for count, first in enumerate(range(0, len(values), 16), 1):
        headers = {f"x-{n}": value for n, value in enumerate(values[first : first + 16])}
        changed = node.request("PATCH", f"/api/publishers/{publisher}", {"headers": headers})
        assert changed.status == 200, changed
        node.publish(1)
        arrived = receiver.wait_requests(count)[-1].headers
        assert {name: arrived[name] for name in headers} == headers


@pytest.mark.sanitize
def test_own_headers_replace_user_agent_and_content_type(node, receiver):
    own = {"User-Agent": "shop/1", "Content-Type": "application/vnd.api+json"}
    node.topic()
    node.publisher(receiver.url, headers=own)
    node.publish(1)
    [got] = receiver.wait_requests(1)
    assert {name: got.headers.get_all(name) for name in own} == {k: [v] for k, v in own.items()}
