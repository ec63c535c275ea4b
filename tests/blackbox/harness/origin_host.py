"""An application that keeps what it could not publish, and lists it as the Django
client of the original does: the oldest hundred, or `?limit=` of them."""

import json
from urllib.parse import parse_qs, urlsplit

from receiver import Receiver, Reply


class OriginHost(Receiver):
    """`refusal(request)` may return another Reply."""

    def __init__(self):
        super().__init__(self._answer)
        self.url = f"http://{self.host}:{self.port}/messages/"
        self.kept = {}
        self.refusal = lambda request: None
        self._next = 1

    def keep(self, topic, payload, attributes=None, bulk=False, **more):
        entry = {
            "id": self._next,
            "topic": topic,
            "payload": payload,
            "attributes": attributes,
            "bulk": bulk,
            **more,
        }
        self._next += 1
        self.kept[entry["id"]] = entry
        return entry["id"]

    def keep_bulk(self, topic, payloads):
        whole = [{"topic": topic, "attributes": {}, "payload": each} for each in payloads]
        return self.keep(topic, whole, {}, bulk=True)

    def _answer(self, request):
        refusal = self.refusal(request)
        if refusal is not None:
            return refusal
        url = urlsplit(request.path)
        if request.method == "DELETE":
            identity = int(url.path.removeprefix("/messages/").removesuffix("/"))
            assert url.path == f"/messages/{identity}/"
            return Reply(204 if self.kept.pop(identity, None) else 404)
        assert request.method == "GET" and url.path == "/messages/"
        limit = int(parse_qs(url.query).get("limit", ["100"])[0])
        entries = list(self.kept.values())[:limit]
        return Reply(
            200, {"content-type": "application/json"}, json.dumps(entries).encode()
        )
