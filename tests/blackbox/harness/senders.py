"""Signs webhooks as their senders do."""

import base64
import hmac
import json
import time

SECRET = "whsec_" + base64.b64encode(b"the secret of an inbox..").decode()
KINDS = ["github", "stripe", "shopify", "slack", "standard"]


def signed(kind, body, identity="1", secret=SECRET, age=0, now=None):
    """The headers for this body. Stripe and Slack have their id in the body."""
    now = now or str(int(time.time()) - age)
    key = base64.b64decode(secret[6:]) if kind == "standard" else secret.encode()
    lead = {"stripe": f"{now}.", "slack": f"v0:{now}:", "standard": f"{identity}.{now}."}
    digest = hmac.digest(key, lead.get(kind, "").encode() + body, "sha256")
    as_hex, as_base64 = digest.hex(), base64.b64encode(digest).decode()
    return {
        "github": {"X-Hub-Signature-256": f"sha256={as_hex}", "X-GitHub-Delivery": identity},
        "stripe": {"Stripe-Signature": f"t={now},v1={as_hex},v0={'0' * 64}"},
        "shopify": {"X-Shopify-Hmac-Sha256": as_base64, "X-Shopify-Webhook-Id": identity},
        "slack": {"X-Slack-Signature": f"v0={as_hex}", "X-Slack-Request-Timestamp": now},
        "standard": {
            "webhook-id": identity,
            "webhook-timestamp": now,
            "webhook-signature": f"v1,{as_base64}",
        },
    }[kind]


def renamed(headers, old, new):
    return {name.replace(old, new): value for name, value in headers.items()}


def event(identity, **more):
    return json.dumps({"id": identity, "event_id": identity, **more}).encode()
