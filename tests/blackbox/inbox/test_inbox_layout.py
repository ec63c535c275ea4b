"""A re-signed header keeps its sender's layout, because receivers take it apart by position."""

import hmac
import re
import time

import pytest

from senders import SECRET
from steps.inbox import inbox, send

BODY = b'{"a": 1}'


def digest(at):
    return hmac.new(SECRET.encode(), f"{at}.".encode() + BODY, "sha256").hexdigest()


@pytest.mark.parametrize(
    "sent, renewed",
    [
        *[(layout, layout) for layout in ("t={0},v1={1}", "t={0}, v1={1}")],
        *[(layout, layout) for layout in ("v1={1},t={0}", "v1={1}, t={0}")],
        ("id=7, t={0}, v1={1}", "t={0}, v1={1}"),
    ],
)
def test_a_renewed_header_has_the_senders_order_and_space(shared, name, receiver, sent, renewed):
    described = {"inbox_hmac_signs": "{seconds}.{body}", "inbox_hmac_time": "t="}
    inbox(shared, name, "hmac", inbox_auth_header="x-s", inbox_hmac_prefix="v1=", **described)
    shared.publisher(receiver.url, name, body_format="original")
    then = int(time.time()) - 100
    assert send(shared, name, BODY, {"x-s": sent.format(then, digest(then))}).status == 200
    header = receiver.wait_requests(1)[0].headers["x-s"]
    now = int(re.search(r"t=(\d+)", header)[1])
    assert now > then and header == renewed.format(now, digest(now))
