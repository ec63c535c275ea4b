"""An https server that never closes an idle connection, and a node whose clock can jump."""

import os
import signal
import subprocess
import time

from raw_receiver import RawReceiver, read_request
from steps.upgrade import wait_level

# Moves only the clock that runs during a suspend, by a second for each byte of a file. libfaketime
# would also move the one that threads wait on, and they would oversleep.
CLOCK = """
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *now)
{
    struct stat skipped;
    int rc = syscall(SYS_clock_gettime, clock, now);
    if (clock == CLOCK_BOOTTIME && stat(SKIPPED, &skipped) == 0)
        now->tv_sec += skipped.st_size;
    return rc;
}
"""


class Host:
    """`status_of(connection)` gives the status; with None the connection is closed instead."""

    def __init__(self, tls, header="", **address):
        self.header = header
        self.body = ""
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
                    headers = f"{self.header}content-length: {len(self.body)}\r\n"
                    connection.sendall(f"HTTP/1.1 {status} X\r\n{headers}\r\n{self.body}".encode())
        finally:
            del self.open[number]


class Sender:
    """Starts the node with a copy of the authority's file."""

    def __init__(self, node, authority, place):
        self.node = node
        self._skipped, library = place / "skipped", place / "clock.so"
        self._skipped.touch()
        subprocess.run(
            ["cc", "-shared", "-fPIC", f'-DSKIPPED="{self._skipped}"', "-o", library, "-xc", "-"],
            input=CLOCK, text=True, check=True,
        )  # fmt: skip
        self._trusted = place / "trusted.pem"
        self._trusted.write_text(authority.file.read_text())
        node.prefix += ["env", f"LD_PRELOAD={library}"]
        node.flags.append(f"--target-ca={self._trusted}")
        wait_level(node.start())

    def subscribe(self, url, topic="orders", **options):
        self.node.topic(topic)
        return self.node.publisher(url, topic, **options)["id"]

    def deliver(self, topic="orders"):
        self.node.wait_state(self.node.publish(1, topic)["id"], "delivered")

    def skip(self, seconds):
        """Returns when the node has looked at its idle connections twice."""
        os.truncate(self._skipped, self._skipped.stat().st_size + seconds)
        for _ in range(3 if seconds else 0):
            time.sleep(0.26)
            self.node.get("/api/cluster")

    def trust_only(self, authority):
        self._trusted.write_text(authority.file.read_text())
        self.node.process.send_signal(signal.SIGHUP)
        self.node.wait_log("CA certificates for targets read")
