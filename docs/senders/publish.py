"""Publishes each line of standard input once, although nodes fail. Needs Python 3.9.

    POSTOFFICE_URL=http://a:4000,http://b:4000,http://c:4000 python3 publish.py orders
"""

import http.client
import json
import os
import sys
import time
import urllib.error
import urllib.request
import uuid

nodes = os.environ.get("POSTOFFICE_URL", "http://127.0.0.1:4000").split(",")
token = os.environ.get("POSTOFFICE_TOKEN")


class Refused(RuntimeError):
    """The same request would be refused again."""

    def __init__(self, status: int, text: str):
        super().__init__(text)
        self.status = status


def post(path: str, body: bytes, headers: dict[str, str]) -> bytes:
    """Sends the same bytes to one node after the other, for up to a minute."""
    if token:
        headers = {**headers, "authorization": f"Bearer {token}"}
    deadline = time.monotonic() + 60
    while True:
        request = urllib.request.Request(nodes[0].rstrip("/") + path, body, headers)
        try:
            with urllib.request.urlopen(request, timeout=15) as answer:
                return bytes(answer.read())
        except urllib.error.HTTPError as error:
            failure = f"{error.code} {error.read().decode(errors='replace')}"
            if error.code < 500 and error.code != 429:
                raise Refused(error.code, failure) from None
        except (OSError, http.client.HTTPException) as error:
            failure = repr(error)
        if time.monotonic() > deadline:
            raise RuntimeError(f"it may or may not be stored: {failure}")
        nodes.append(nodes.pop(0))
        time.sleep(0.2)


def publish(topic: str, payload: str, key: str) -> int:
    """The payload is JSON text, and is sent as it is: a float would round long numbers."""
    json.loads(payload)  # Anything but one value could change the rest of the body.
    body = f'{{"topic": {json.dumps(topic)}, "payload": {payload}}}'.encode()
    headers = {"content-type": "application/json", "idempotency-key": key}
    return int(json.loads(post("/api/messages", body, headers))["id"])


if __name__ == "__main__":
    for line in filter(str.strip, sys.stdin):
        # A key from your data, such as "order-42-paid", also survives a restart of this program.
        print(publish(sys.argv[1], line, str(uuid.uuid4())), flush=True)
