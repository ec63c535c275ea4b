"""Some webhooks have only headers, such as those of Google Calendar."""

import pytest

from steps.inbox import inbox, post

pytestmark = [pytest.mark.libraries, pytest.mark.sanitize]


# libcurl itself sends to a path with a dot, and would add the type of a form.
@pytest.mark.parametrize("path", ["", "/./"])
@pytest.mark.parametrize("pulls", [False, True])
def test_an_empty_webhook_gets_no_invented_type(node, receiver, new_forward, pulls, path):
    inbox(node, "orders")
    if pulls:
        new_forward([node], receiver.url + path)
    target = "pull://anonymous" if pulls else receiver.url + path
    node.publisher(target, body_format="original", ordering="strict")
    webhooks = (b"", {}), (b"", {"content-type": "text/plain"}), (b"\xff", {})
    for number, (body, headers) in enumerate(webhooks):
        assert post(node, "orders", body, str(number), headers=headers).status == 200
    types = [each.headers.get_all("content-type") for each in receiver.wait_requests(3)]
    assert types == [None, ["text/plain"], ["application/octet-stream"]]
