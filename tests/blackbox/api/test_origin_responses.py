"""The ways in which an origin host says that it has no messages."""

import pytest

from node import wait_until
from origin_host import OriginHost
from receiver import Reply
from steps.targets import MARK
from steps.upgrade import wait_level


@pytest.fixture
def node(trusting, name):
    wait_level(trusting)
    trusting.topic(name)
    return trusting


@pytest.mark.parametrize(
    ("status", "body", "error"),
    [
        (200, b"null\n", None),
        (204, b"", None),
        (200, b"", None),
        (200, MARK + b"[]", None),
        (200, b" nothing", "at byte 1"),
    ],
)
def test_an_origin_host_has_nothing(node, name, request, status, body, error):
    """It lists an entry first, so that the node asks again at once."""
    host = OriginHost().up()
    request.addfinalizer(host.down)
    host.keep(name, 1, {})
    host.refusal = lambda _: None if host.kept else Reply(status, {}, body)
    path = f"/api/topics/{name}"
    node.request("PATCH", path, {"origin_host": host.url, "recovery_enabled": True})
    wait_until(lambda: not host.kept, "the entry is fetched")
    for retention in (1000, 2000):  # A changed topic is polled, once the last poll has ended.
        asked = len(host.arrived())
        node.request("PATCH", path, {"retention_seconds": retention})
        host.wait_requests(asked + 1)
    found = node.get(path).json()["data"]["recovery"]["last_error"]
    assert found is None if error is None else found.endswith(error)
    node.request("PATCH", path, {"recovery_enabled": False})
