# SECRET=whsec_... PORT=8000 python3 receiver.py
import base64
import hmac
import os
import time
from http.server import BaseHTTPRequestHandler, HTTPServer

key = base64.b64decode(os.environ.get("SECRET", "").removeprefix("whsec_"))
if not key:
    raise SystemExit("SECRET is not the secret of a publisher")
seen: set[tuple[str, str]] = set()  # Keep this in your database, and write it with your work.


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        message, sent = self.headers["webhook-id"], self.headers.get("webhook-timestamp", "")
        digest = hmac.digest(key, f"{message}.{sent}.".encode() + body, "sha256")
        signatures = self.headers.get("webhook-signature", "").encode().split()
        signed = any(hmac.compare_digest(s, b"v1," + base64.b64encode(digest)) for s in signatures)
        valid = signed and abs(time.time() - int(sent)) <= 300
        replay = self.headers.get("postoffice-replay", "")
        # A copy that a link has stored again has another webhook-id, and the same origin id.
        origin = (self.headers.get("postoffice-origin-id", message), replay)
        is_copy = "postoffice-maybe-duplicate" in self.headers and origin in seen
        if valid and (message, replay) not in seen and not is_copy:
            print(body.decode(), flush=True)  # Your work goes here.
            seen.update([(message, replay), origin])
        self.send_response(204 if valid else 401)
        self.end_headers()


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Receiver).serve_forever()
