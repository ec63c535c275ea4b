"""How each sender signs, written apart from the program's own table."""

import base64
import calendar
import dataclasses
import hmac
import json
import re
import time

from senders import SECRET
from steps.inbox import inbox

URL = "https://hooks.example/public?shop=7"


@dataclasses.dataclass
class Vendor:
    header: str
    value: str = "{mac}"
    signs: str = "{body}"
    hash: str = "sha256"
    base64: bool = False
    form: str = ""  # Of the time.
    clock: str = ""  # The time's own header.
    oldest: int = 300
    id: str = ""
    scope: str = ""
    more: dict = dataclasses.field(default_factory=dict)  # Other headers that receivers read.
    options: dict = dataclasses.field(default_factory=dict)  # If its name is no kind.

    def signature(self, body, stamp, identity, secret=SECRET, url=URL):
        key = base64.b64decode(secret[6:]) if self.value == "v1,{mac}" else secret.encode()
        text = self.signs.format(body=body.decode(), time=stamp, id=identity, url=url)
        mac = hmac.digest(key, text.encode(), self.hash)
        written = base64.b64encode(mac).decode() if self.base64 else mac.hex()
        return self.value.format(time=stamp, mac=written)

    def event(self, number=1, age=0, secret=SECRET, url=URL, scope="a", **fields):
        """Returns a body and its headers."""
        at = int(time.time()) - age
        date = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(at))
        stamps = {"s": f"{at}", "ms": f"{at}123", "date": f"{date}Z", "ns": f"{date}.123456789Z"}
        stamp, identity = stamps.get(self.form), f"event-{number}"
        headers = {"content-type": "application/json", **self.more}
        event = {"n": number, "event": "made", "payload": {"text": "Grüße"}, **fields}
        for place, value in (self.id, identity), (self.scope, scope), (self.clock, stamp):
            if place:
                (event if place[0] == "/" else headers)[place.lstrip("/")] = value
        body = json.dumps(event, separators=(",", ":"), ensure_ascii=False).encode()
        return body, {**headers, self.header: self.signature(body, stamp, identity, secret, url)}

    def accepts(self, request, since=0, secret=SECRET):
        """Whether the signature is right, and its time no earlier than `since`."""
        value = ",".join(request.headers.get_all(self.header, []))
        inside = re.match(r"ts?=(\d+)", value)
        stamp = inside[1] if inside else ",".join(request.headers.get_all(self.clock, []))
        wanted = self.signature(request.body, stamp, request.headers[self.id], secret)
        if not set(re.split("[, ]+", wanted)) <= set(re.split("[, ]+", value)):
            return False
        if self.form in ("date", "ns"):
            return calendar.timegm(time.strptime(stamp[:19], "%Y-%m-%dT%H:%M:%S")) >= since
        return not self.form or int(stamp[:10]) >= since


# fmt: off
def standard(family):
    return Vendor(f"{family}-signature", "v1,{mac}", "{id}.{time}.{body}", base64=True, form="s",
                  clock=f"{family}-timestamp", id=f"{family}-id", options={"kind": "standard"})


def described(header, signs, place, **more):
    return {"kind": "hmac", "inbox_auth_header": header, "inbox_hmac_signs": signs,
            "inbox_hmac_time": place, **more}


NAMED = {
    "github": Vendor("x-hub-signature-256", "sha256={mac}", id="x-github-delivery",
                     scope="x-github-hook-id"),
    "stripe": Vendor("stripe-signature", "t={time},v1={mac}", "{time}.{body}", form="s", id="/id",
                     scope="/account"),
    "shopify": Vendor("x-shopify-hmac-sha256", base64=True, id="x-shopify-webhook-id",
                      scope="x-shopify-shop-domain",
                      more={"x-shopify-topic": "orders/paid", "x-shopify-api-version": "2025-01"}),
    "slack": Vendor("x-slack-signature", "v0={mac}", "v0:{time}:{body}", form="s",
                    clock="x-slack-request-timestamp", id="/event_id", scope="/team_id"),
    "standard": standard("webhook"),
    "bitbucket": Vendor("x-hub-signature", "sha256={mac}",
                        more={"x-event-key": "repo:push", "x-request-uuid": "same"}),
    "calendly": Vendor("calendly-webhook-signature", "t={time},v1={mac}", "{time}.{body}",
                       form="s"),
    "docusign": Vendor("x-docusign-signature-1", base64=True),
    "grafana": Vendor("x-grafana-alerting-signature"),
    "hubspot": Vendor("x-hubspot-signature-v3", signs="POST{url}{body}{time}", base64=True,
                      form="ms", clock="x-hubspot-request-timestamp",
                      more={"x-hubspot-signature": "older"}),
    "intercom": Vendor("x-hub-signature", "sha1={mac}", hash="sha1"),
    "jira": Vendor("x-hub-signature", "sha256={mac}",
                   more={"x-atlassian-webhook-identifier": "same"}),
    "lemonsqueezy": Vendor("x-signature", more={"x-event-name": "order_created"}),
    "meta": Vendor("x-hub-signature-256", "sha256={mac}"),
    "notion": Vendor("x-notion-signature", "sha256={mac}", id="/id", scope="/subscription_id"),
    "paddle": Vendor("paddle-signature", "ts={time};h1={mac}", "{time}:{body}", form="s",
                     id="/event_id"),
    "pagerduty": Vendor("x-pagerduty-signature", "v1={mac}", id="x-webhook-id"),
    "razorpay": Vendor("x-razorpay-signature", id="x-razorpay-event-id"),
    "sentry": Vendor("sentry-hook-signature",
                     more={"sentry-hook-resource": "issue", "request-id": "any"}),
    "square": Vendor("x-square-hmacsha256-signature", signs="{url}{body}", base64=True,
                     id="/event_id", scope="/merchant_id", more={"x-square-signature": "older"}),
    "twitch": Vendor("twitch-eventsub-message-signature", "sha256={mac}", "{id}{time}{body}",
                     form="ns", clock="twitch-eventsub-message-timestamp", oldest=600,
                     id="twitch-eventsub-message-id",
                     more={"twitch-eventsub-message-type": "notification"}),
    "typeform": Vendor("typeform-signature", "sha256={mac}", base64=True),
    "vercel": Vendor("x-vercel-signature", hash="sha1", id="/id"),
    "woocommerce": Vendor("x-wc-webhook-signature", base64=True,
                          more={"x-wc-webhook-delivery-id": "same"}),
    "zendesk": Vendor("x-zendesk-webhook-signature", signs="{time}{body}", base64=True,
                      form="date", clock="x-zendesk-webhook-signature-timestamp",
                      scope="x-zendesk-webhook-invocation-id"),
    "zoom": Vendor("x-zm-signature", "v0={mac}", "v0:{time}:{body}", form="s",
                   clock="x-zm-request-timestamp", oldest=7200),
}
VENDORS = {
    **NAMED,
    "clerk": standard("svix"),
    "resend": standard("svix"),
    "linear": Vendor("linear-signature", options=described("linear-signature", None, None)),
    "mux": Vendor("mux-signature", "t={time},v1={mac}", "{time}.{body}", form="s",
                  options=described("mux-signature", "{seconds}.{body}", "t=",
                                    inbox_hmac_prefix="v1=")),
    "workos": Vendor("workos-signature", "t={time}, v1={mac}", "{time}.{body}", form="ms",
                     options=described("workos-signature", "{milliseconds}.{body}", "t=",
                                       inbox_hmac_prefix="v1=")),
    "all-parts": Vendor("x-s", signs="{url} {id} {body}{time}", form="s", clock="x-t", id="x-i",
                        options=described("x-s", "{url} {id} {body}{seconds}", "X-T",
                                          inbox_id="x-i")),
}
# fmt: on
# tests/blackbox/clients/vendors.cjs has their libraries.
JUDGED = """github stripe shopify slack standard hubspot notion paddle razorpay square zoom clerk
            resend mux workos""".split()


def open_inbox(node, name, sender):
    vendor = VENDORS[sender]
    url = {"inbox_url": URL} if "{url}" in vendor.signs else {}
    inbox(node, name, **{"kind": sender, **url, **vendor.options})
    return vendor
