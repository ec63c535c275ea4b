"""Three servers of NATS with a stream that is replicated to all. The settings are the
defaults: a message is acknowledged once a majority has taken it, and synced to disk
within two minutes. With `synced` it is synced first, which needs NATS 2.10.
So does `compressed`, whose stream has one replica, because only its size is measured."""

import json
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from typing import Any

from peers import MEMBERS, Peers

STREAM = "bench"
STARTS = 6
READY_SECONDS = 20
CONFIGURATION = """
server_name: "{name}"
listen: "127.0.0.1:{client}"
jetstream {{ store_dir: "{place}"{sync} }}
cluster {{ name: "bench", listen: "127.0.0.1:{peer}", routes: [{routes}] }}
"""


class JetStream(Peers):
    def __init__(
        self, parent: str | None, free_port: Callable[[], int], synced: bool = False,
        compressed: bool = False,
    ) -> None:
        super().__init__("nats-server", "nats-server", parent)
        printed = subprocess.check_output([self.binary, "--version"], text=True)
        self.version = printed.split()[-1].removeprefix("v")
        self.can_sync = [int(part) for part in self.version.split(".")[:2]] >= [2, 10]
        for _ in range(STARTS):  # A new cluster sometimes never gets ready.
            clients = self._start_anew(free_port, synced)
            self._any = next(iter(clients.values()))
            if leader := self._create(compressed and self.can_sync):
                self.port = clients[leader]
                return
            print("bench: NATS has not become ready", file=sys.stderr)
        self.give_up("does not make the stream")

    def _start_anew(self, free_port: Callable[[], int], synced: bool) -> dict[str, int]:
        """Replaces the servers with empty ones, and returns their ports by name."""
        while self.processes:
            self.processes[-1].kill()
            self.processes.pop().wait()
        sync = ', sync_interval: "always"' if synced else ""
        clients = {f"s{number}": free_port() for number in range(MEMBERS)}
        peers = [free_port() for _ in range(MEMBERS)]
        routes = ", ".join(f'"nats://127.0.0.1:{peer}"' for peer in peers)
        for (name, client), peer in zip(clients.items(), peers):
            settings = self.place / f"{name}.conf"
            place = self.place / name
            shutil.rmtree(place, ignore_errors=True)
            settings.write_text(
                CONFIGURATION.format(
                    name=name, client=client, peer=peer, routes=routes, place=place, sync=sync
                )
            )
            self.start("--config", str(settings))
        return clients

    def ask(self, subject: str, request: dict[str, Any]) -> dict[str, Any]:
        """An answer of JetStream's API, or an empty one."""
        body = json.dumps(request).encode()
        try:
            with socket.create_connection(("127.0.0.1", self._any), timeout=5) as connection:
                lines = connection.makefile("rwb")
                lines.write(b'CONNECT {"verbose":false}\r\nSUB answer 1\r\n')
                lines.write(f"PUB $JS.API.{subject} answer {len(body)}\r\n".encode())
                lines.write(body + b"\r\n")
                lines.flush()
                while line := lines.readline():
                    if line.startswith(b"MSG "):
                        told: dict[str, Any] = json.loads(lines.read(int(line.split()[-1])))
                        return told
        except (OSError, ValueError):
            pass
        return {}

    def _create(self, compressed: bool) -> str | None:
        """Makes the stream; returns the name of the server that leads it, if one does in time."""
        wanted = {
            "name": STREAM, "subjects": [STREAM], "storage": "file", "retention": "limits",
            "num_replicas": MEMBERS, "max_consumers": -1, "max_msgs": -1, "max_bytes": -1,
            **({"compression": "s2", "num_replicas": 1} if compressed else {}),
        }  # fmt: skip
        deadline = time.monotonic() + READY_SECONDS
        while time.monotonic() < deadline:
            self.ask(f"STREAM.CREATE.{STREAM}", wanted)
            leader = self.ask(f"STREAM.INFO.{STREAM}", {}).get("cluster", {}).get("leader")
            if leader:
                return str(leader)
            time.sleep(0.2)
        return None

    def add_consumer(self, in_flight: int) -> None:
        """A durable one, which pushes to the subject `delivered`."""
        wanted = {
            "durable_name": STREAM, "deliver_subject": "delivered", "deliver_policy": "all",
            "ack_policy": "explicit", "max_ack_pending": in_flight,
        }  # fmt: skip
        subject = f"CONSUMER.DURABLE.CREATE.{STREAM}.{STREAM}"
        request = {"stream_name": STREAM, "config": wanted}
        deadline = time.monotonic() + READY_SECONDS
        while "config" not in (answer := self.ask(subject, request)):
            if time.monotonic() > deadline:
                self.give_up(f"does not make the consumer ({answer})")
            time.sleep(0.2)

    def acknowledged(self) -> int:
        return int(self.ask(f"CONSUMER.INFO.{STREAM}.{STREAM}", {})["ack_floor"]["stream_seq"])

    def messages(self) -> int:
        return int(self.ask(f"STREAM.INFO.{STREAM}", {})["state"]["messages"])

    def bytes_for_each(self, payloads: list[str]) -> float:
        """Stores them. Only full blocks are compressed, so the last one is left out."""
        with socket.create_connection(("127.0.0.1", self.port), timeout=30) as connection:
            connection.sendall(b'CONNECT {"verbose":false}\r\n')
            for count, payload in enumerate(payloads, 1):
                connection.sendall(f"PUB {STREAM} {len(payload)}\r\n{payload}\r\n".encode())
                while count % 1000 == 0 and self.messages() < count:
                    time.sleep(0.02)
            time.sleep(3)  # It compresses in the background.
        blocks = self.place.glob(f"**/streams/{STREAM}/msgs/*.blk")
        *full, last = sorted(blocks, key=lambda path: int(path.stem))
        first_of_last = int.from_bytes(last.read_bytes()[4:12], "little")
        return sum(path.stat().st_size for path in full) / (first_of_last - 1)
