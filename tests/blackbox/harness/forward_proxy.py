"""A company's outgoing proxy on loopback: requests for http targets come whole,
https targets get a tunnel. It reaches nothing but loopback."""

import base64
import contextlib
import http.client
import socket
import socketserver
import threading
from http.server import BaseHTTPRequestHandler
from urllib.parse import urlsplit

from node import free_port
from proxy import pour
from receiver import raise_unless_disconnected


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def setup(self):
        super().setup()
        self.owner.connections += 1
        self.owner.open.add(self.connection)

    def finish(self):
        self.owner.open.discard(self.connection)
        with contextlib.suppress(OSError):
            super().finish()

    def log_message(self, *_):
        pass

    def _answer(self, status, body=b"", headers=()):
        self.send_response(status)
        for name, value in headers:
            if name.lower() not in ("content-length", "transfer-encoding", "connection"):
                self.send_header(name, value)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def _passes(self):
        self.owner.seen.append((self.command, self.path, dict(self.headers.items())))
        shown = self.headers.get("proxy-authorization")
        if self.owner.credentials is not None and shown != self.owner.wanted():
            self._answer(407, headers=[("proxy-authenticate", "Basic")])
            return False
        if self.owner.refusal is not None:
            self._answer(self.owner.refusal)
            return False
        return True

    def do_POST(self):
        body = self.rfile.read(int(self.headers["content-length"]))
        if not self._passes():
            return
        url = urlsplit(self.path)
        # Names are all of this machine.
        host = url.hostname if url.hostname.startswith("127.") else "127.0.0.1"
        target = http.client.HTTPConnection(host, url.port, timeout=60)
        headers = {
            name: value
            for name, value in self.headers.items()
            if not name.lower().startswith("proxy-")
        }
        with contextlib.closing(target):
            target.request("POST", url.path, body, headers)
            answer = target.getresponse()
            self._answer(answer.status, answer.read(), answer.getheaders())

    def do_CONNECT(self):
        if not self._passes():
            return
        port = int(self.path.rpartition(":")[2])
        with socket.create_connection(("127.0.0.1", port)) as target:
            self.send_response(200)
            self.end_headers()
            back = threading.Thread(
                target=pour, args=(target, self.connection), daemon=True
            )
            back.start()
            pour(self.connection, target)
            back.join()
        self.close_connection = True


class _Server(socketserver.ThreadingMixIn, socketserver.TCPServer):
    allow_reuse_address = True
    daemon_threads = True
    block_on_close = False
    request_queue_size = 256
    handle_error = raise_unless_disconnected


class ForwardProxy:
    """`credentials`: "user:password" that it wants. `refusal`: the status that
    everybody gets. `seen` has method, target and headers of each request."""

    def __init__(self, credentials=None, *, host="127.0.0.1", port=None):
        self.credentials = credentials
        self.refusal = None
        self.host = host
        self.port = port or free_port()
        self.address = f"{host}:{self.port}"
        self.url = f"http://{self.address}"
        self.seen = []
        self.connections = 0
        self.open = set()
        self._server = None

    def wanted(self):
        return "Basic " + base64.b64encode(self.credentials.encode()).decode()

    def up(self):
        handler = type("Handler", (_Handler,), {"owner": self})
        self._server = _Server((self.host, self.port), handler)
        threading.Thread(
            target=self._server.serve_forever, args=(0.02,), daemon=True
        ).start()
        return self

    def down(self):
        """Refuses connections from now on and cuts those there are."""
        if self._server is None:
            return
        self._server.shutdown()
        self._server.server_close()
        self._server = None
        for connection in list(self.open):
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
