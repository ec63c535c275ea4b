"""Some webhooks have only headers, such as those of Google Calendar."""

import contextlib

import pytest

from senders import SECRET, signed
from steps.upgrade import wait_level

pytestmark = [pytest.mark.libraries, pytest.mark.sanitize]


# libcurl itself sends to a path with a dot, and would add the type of a form.
@pytest.mark.parametrize("path", ["", "/./"])
@pytest.mark.parametrize("pulls", [False, True])
def test_an_empty_webhook_gets_no_invented_type(node, receiver, new_forward, pulls, path):
    wait_level(node)
    node.topic(inbox="github", inbox_secret=SECRET)
    if pulls:
        new_forward([node], receiver.url + path)
    target = "pull://anonymous" if pulls else receiver.url + path
    node.publisher(target, body_format="original", ordering="strict")
    webhooks = (b"", {}), (b"", {"content-type": "text/plain"}), (b"\xff", {})
    for number, (body, headers) in enumerate(webhooks):
        with contextlib.closing(node.connect()) as connection:
            sent = {**signed("github", body, str(number)), **headers}
            connection.request("POST", "/in/orders", body, sent)
            assert connection.getresponse().status == 200
    types = [each.headers.get_all("content-type") for each in receiver.wait_requests(3)]
    assert types == [None, ["text/plain"], ["application/octet-stream"]]
