"""An https server that never closes an idle connection, and a node whose clocks can jump."""

import signal
import time

from raw_receiver import RawReceiver, read_request
from steps.clustering import REAL_MONOTONIC, Clock
from steps.upgrade import wait_level


class Host:
    """`status_of(connection)` gives the status; with None the connection is closed instead."""

    def __init__(self, tls, header="", **address):
        self.header = header
        self.status_of = lambda _connection: 200
        self.used = []  # The connection of each request, numbered from 1.
        self.flagged = 0
        self.resumed = []  # For each connection.
        self.open = {}
        self.server = RawReceiver(self.serve, tls=tls, **address)
        self.port = self.server.port

    def url(self, name="localhost", path="/"):
        return f"https://{name}:{self.port}{path}"

    def serve(self, connection, number):
        self.resumed.append(connection.session_reused)
        self.open[number] = connection
        try:
            with connection.makefile("rb") as stream:
                while (request := read_request(stream)) is not None:
                    self.used.append(number)
                    self.flagged += "maybe-duplicate: true" in request[0]
                    if (status := self.status_of(number)) is None:
                        return
                    head = f"HTTP/1.1 {status} X\r\n{self.header}content-length: 0\r\n\r\n"
                    connection.sendall(head.encode())
        finally:
            del self.open[number]


class Sender:
    """Starts the node with a copy of the authority's file."""

    def __init__(self, node, authority, place):
        self.node = node
        self._clock, self._skipped = Clock(place, "+0"), 0
        self._trusted = place / "trusted.pem"
        self._trusted.write_text(authority.file.read_text())
        node.prefix += [each for each in self._clock.prefix if each != REAL_MONOTONIC[0]]
        node.prefix.append("NO_FAKE_STAT=1")  # Or each jump would reload the authorities.
        node.flags.append(f"--target-ca={self._trusted}")
        wait_level(node.start())

    def subscribe(self, url, topic="orders", **options):
        self.node.topic(topic)
        return self.node.publisher(url, topic, **options)["id"]

    def deliver(self, topic="orders"):
        self.node.wait_state(self.node.publish(1, topic)["id"], "delivered")

    def skip(self, seconds):
        """Returns when the node has looked at its idle connections twice."""
        self._skipped += seconds
        for _ in range(4):
            self._skipped += 0.3
            self._clock.set(f"+{self._skipped:.1f}")
            time.sleep(0.02)
            self.node.get("/api/cluster")

    def trust_only(self, authority):
        self._trusted.write_text(authority.file.read_text())
        self.node.process.send_signal(signal.SIGHUP)
        self.node.wait_log("CA certificates for targets read")
