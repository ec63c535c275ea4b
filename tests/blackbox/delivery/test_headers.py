"""The option `headers` of publishers."""

import string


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
