"""Three members of etcd. Their settings are the defaults, so that every put is synced on
a majority before it is answered, as with us."""

import http.client
import json
import time
from collections.abc import Callable, Sequence
from typing import Any

from peers import MEMBERS, Peers


class Etcd(Peers):
    def __init__(
        self,
        parent: str | None,
        free_port: Callable[[], int],
        *flags: str,
        hosts: Sequence[str] = ("127.0.0.1",) * MEMBERS,
        prefixes: Sequence[Sequence[str]] = ((),) * MEMBERS,
    ) -> None:
        super().__init__("etcd", "etcd-server", parent)
        self.clients = [free_port() for _ in range(MEMBERS)]
        self.hosts = dict(zip(self.clients, hosts))
        peers = [f"http://{host}:{free_port()}" for host in hosts]
        members = ",".join(f"m{number}={url}" for number, url in enumerate(peers))
        for number, peer in enumerate(peers):
            client = f"http://{hosts[number]}:{self.clients[number]}"
            self.start(
                f"--name=m{number}",
                f"--data-dir={self.place / f'data{number}'}",
                f"--listen-client-urls={client}",
                f"--advertise-client-urls={client}",
                f"--listen-peer-urls={peer}",
                f"--initial-advertise-peer-urls={peer}",
                f"--initial-cluster={members}",
                "--logger=zap",
                "--log-level=error",
                *flags,
                prefix=prefixes[number],
            )
        self.port = self.leader_port()

    def _status(self, port: int) -> dict[str, Any]:
        connection = http.client.HTTPConnection(self.hosts[port], port, timeout=5)
        try:
            connection.request("POST", "/v3/maintenance/status", "{}")
            status: dict[str, Any] = json.loads(connection.getresponse().read())
            return status
        except (OSError, ValueError, http.client.HTTPException):
            return {}
        finally:
            connection.close()

    def leader_port(self) -> int:
        """The port of the member that leads."""
        deadline = time.monotonic() + 30
        while time.monotonic() < deadline:
            for port in self.clients:
                status = self._status(port)
                leader = status.get("leader")
                if leader and leader == status["header"]["member_id"]:
                    return port
            time.sleep(0.1)
        self.give_up("elects no leader")
        return 0

    def revision(self) -> int:
        """It grows by one with each put."""
        return int(self._status(self.port)["header"]["revision"])
