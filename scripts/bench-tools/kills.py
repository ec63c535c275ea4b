"""How long publishing pauses when the leader is killed, frozen or cut off, and what clients see.

Each member has a network namespace, so this needs root. Every 20 ms a request goes to one of the
followers, whether or not the earlier ones were answered, and every second request has a key. The
pause lasts from the fault to the first success of a request that began after it. An error is any
other result; no request is retried. etcd gets the same faults, load and election timeout.
"""

import argparse
import contextlib
import http.client
import itertools
import random
import signal
import statistics
import sys
import tempfile
import threading
import time
import uuid
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from etcd import Etcd
from nodes import MEMBERS, TOPIC, free_port

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/blackbox/harness"))

import node as harness_node  # noqa: E402
from cluster import Cluster  # noqa: E402
from network import Network, Refused  # noqa: E402

FAULTS = ("kill", "freeze", "cut")
INTERVAL_SECONDS = 0.02
CLIENT_TIMEOUTS = 10  # A client gives up after so many election timeouts.


class Ours:
    path = "/api/messages"
    body = f'{{"topic":"{TOPIC}","payload":"x"}}'
    has_keys = True

    def __init__(self, binary: Path, network: Any, secret: str, flags: list[str]) -> None:
        self.cluster = Cluster(*flags, make=network.node(secret))
        for node in self.cluster.nodes:
            node.binary = binary
        self.cluster.start().wait_leader().topic(TOPIC)
        self.addresses = [(node.host, node.port) for node in self.cluster.nodes]

    def leader(self) -> int:
        return int(self.cluster.nodes.index(self.cluster.wait_leader()))

    def send_signal(self, member: int, number: int) -> None:
        self.cluster.nodes[member].process.send_signal(number)

    def start_again(self, member: int) -> None:
        self.cluster.nodes[member].wait_exit()
        self.cluster.nodes[member].start()

    def close(self) -> None:
        for node in self.cluster.nodes:
            node.kill()
            node.remove()


class Theirs(Etcd):
    path = "/v3/kv/put"
    body = '{"key":"eA==","value":"eA=="}'
    has_keys = False

    def __init__(self, parent: str | None, network: Any, timers: argparse.Namespace) -> None:
        super().__init__(
            parent,
            free_port,
            f"--election-timeout={timers.election_timeout_ms}",
            f"--heartbeat-interval={timers.heartbeat_ms}",
            "--pre-vote",  # As with us, and by default from etcd 3.5 on.
            hosts=[network.address(host) for host in network.hosts],
            prefixes=[("ip", "netns", "exec", network.namespace(host)) for host in network.hosts],
        )
        self.addresses = [(host, port) for port, host in self.hosts.items()]

    def leader(self) -> int:
        return self.clients.index(self.leader_port())

    def send_signal(self, member: int, number: int) -> None:
        self.processes[member].send_signal(number)


@dataclass
class Result:
    has_key: bool
    began: float
    ended: float
    succeeded: bool


def send(system: Ours | Theirs, member: int, has_key: bool, seconds: float) -> Result:
    began = time.monotonic()
    headers = {"idempotency-key": str(uuid.uuid4())} if has_key else {}
    host, port = system.addresses[member]
    connection = http.client.HTTPConnection(host, port, timeout=seconds)
    try:
        connection.request("POST", system.path, system.body, headers)
        succeeded = connection.getresponse().status in (200, 201)
    except (OSError, http.client.HTTPException):
        succeeded = False
    connection.close()
    return Result(has_key, began, time.monotonic(), succeeded)


class Load(threading.Thread):
    def __init__(self, system: Ours | Theirs, members: list[int], seconds: float) -> None:
        super().__init__(daemon=True)
        self.system, self.members, self.seconds = system, members, seconds
        self.results: list[Result] = []
        self.ending = threading.Event()

    def request(self, member: int, has_key: bool) -> None:
        self.results.append(send(self.system, member, has_key, self.seconds))

    def run(self) -> None:
        ways = itertools.cycle(itertools.product(self.members, (self.system.has_keys, False)))
        threads = []
        while not self.ending.wait(INTERVAL_SECONDS):
            threads.append(threading.Thread(target=self.request, args=next(ways), daemon=True))
            threads[-1].start()
        for thread in threads:
            thread.join()

    def successes_since(self, moment: float) -> list[float]:
        return [each.ended for each in self.results if each.succeeded and each.began >= moment]


@contextlib.contextmanager
def failing(system: Ours | Theirs, network: Any, leader: int, fault: str) -> Iterator[None]:
    if fault == "kill":
        system.send_signal(leader, signal.SIGKILL)
        yield
        system.start_again(leader)
    elif fault == "freeze":
        system.send_signal(leader, signal.SIGSTOP)
        yield
        system.send_signal(leader, signal.SIGCONT)
    else:
        network.unplug(leader + 1)
        yield
        network.plug(leader + 1)


def fail_once(
    system: Ours | Theirs, network: Any, fault: str, timeout: float, chance: random.Random
) -> tuple[float, list[Result]]:
    """Returns the pause in election timeouts, and all requests."""
    harness_node.wait_until(
        lambda: all(send(system, each, False, timeout).succeeded for each in range(MEMBERS)),
        "all members accept requests",
    )
    time.sleep(2)  # The followers redial each other, too.
    leader = system.leader()
    load = Load(system, [n for n in range(MEMBERS) if n != leader], CLIENT_TIMEOUTS * timeout)
    load.start()
    time.sleep(chance.uniform(0.3, 0.6))
    with failing(system, network, leader, fault):
        failed = time.monotonic()
        harness_node.wait_until(lambda: load.successes_since(failed), "publishing resumes")
        load.ending.set()
        load.join()
    pause = min(load.successes_since(failed)) - failed
    return pause / timeout, load.results


def errors(results: list[Result], has_key: bool) -> str:
    failed = [not each.succeeded for each in results if each.has_key == has_key]
    return f"{sum(failed)} of {len(failed)}" if failed else ""


def measure(name: str, system: Ours | Theirs, network: Any, timeout: float, count: int) -> None:
    chance = random.Random(count)
    with contextlib.closing(system):
        for fault in FAULTS:
            runs = [fail_once(system, network, fault, timeout, chance) for _ in range(count)]
            pauses = [pause for pause, _ in runs]
            results = [each for _, of_run in runs for each in of_run]
            print(
                f"| {name} | {fault} | {statistics.mean(pauses):.2f} | {min(pauses):.2f} "
                f"| {max(pauses):.2f} | {errors(results, True)} | {errors(results, False)} |",
                flush=True,
            )


def bench(arguments: argparse.Namespace) -> None:
    flags = ["--election-timeout-ms=1000", "--heartbeat-ms=100", *arguments.flags]
    parser = argparse.ArgumentParser()
    parser.add_argument("--election-timeout-ms", type=int)
    parser.add_argument("--heartbeat-ms", type=int)
    timers, _ = parser.parse_known_args(flags)
    timeout = timers.election_timeout_ms / 1000
    harness_node.DATA = arguments.data_dir
    try:
        network = Network()
    except Refused as refused:
        sys.exit(f"bench: kills needs network namespaces: {refused}")
    print(f"\n{arguments.kills} faults a row; the pause is in election timeouts of {timeout:g} s\n")
    print("| program | fault | mean pause | min | max | errors with a key | without |")
    print("|---|---|---|---|---|---|---|", flush=True)
    with contextlib.closing(network), tempfile.NamedTemporaryFile("w") as secret:
        print(uuid.uuid4(), file=secret, flush=True)
        for name, binary in (("Postoffice", arguments.binary), ("the other", arguments.against)):
            if binary is not None:
                ours = Ours(binary, network, secret.name, flags)
                measure(name, ours, network, timeout, arguments.kills)
        if not arguments.without_etcd:
            theirs = Theirs(arguments.data_dir, network, timers)
            measure("etcd", theirs, network, timeout, arguments.kills)
