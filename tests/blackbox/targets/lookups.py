"""Finds out to which addresses a node connects for a host."""

import re

from node import free_port


class Lookups:
    """Nobody listens on the port, so the node tries each address, and its error lists them."""

    def __init__(self, node):
        self.node, self._port, self._publishers = node, free_port(), {}
        node.topic()

    def at_another_port(self, host):
        self._port, self._publishers = free_port(), {}
        return self(host)

    def __call__(self, host):
        if host not in self._publishers:
            target = f"http://{host}:{self._port}/{len(self._publishers)}"
            self._publishers[host] = self.node.publisher(target, seconds_timeout=10)["id"]
        path = f"/api/publishers/{self._publishers[host]}/test"
        result = self.node.post(path).json()["data"]["test"]
        if result["class"] == "dns":
            return set()
        assert result["class"] == "connect", result
        addresses = set(re.findall(r"127\.\d+\.\d+\.\d+|::1\b", result["response"]))
        assert addresses, result
        return addresses
