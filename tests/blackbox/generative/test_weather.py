"""Publishers of every kind behind a router that spoils their lines, while an operator works and
nodes restart. A seed decides the weather, the messages and the operator's steps.

    three nodes, TLS between them --- router --- a near site, with two shops
        |                                    |-- another one
    this process: the client,                `-- a far one, with delay, jitter and a link's centre
    and a target on a good line

Finds a request that arrives after it has timed out, and a node that crashes on a bad network.
"""

import contextlib
import http.client
import itertools
import os
import random
import re
import time
from dataclasses import dataclass
from pathlib import Path

import pytest

from certificates import Authority
from cluster import Cluster
from link_line import links, listed
from name_server import OVERLAY, TYPE_A, TYPE_AAAA
from network import HERE, Network, Refused, run
from node import SANITIZED, SEEDS, Node, wait_until
from raw_receiver import RawReceiver
from router import FAULTS, SITES, Router, inside
from steps.clustering import tls_flags
from weather_shops import TOPIC, Shops
from weather_targets import KINDS, Targets

pytestmark = [pytest.mark.sanitize, pytest.mark.cluster, pytest.mark.long]

ROUTER = 4  # Its host in the nodes' network.
WEATHERS = (*FAULTS, "is thin", "delays DNS", "is clear")
STEPS = 15
MESSAGES_PER_STEP = 6
STEP_SECONDS = 2
SPARE_DESCRIPTORS = 4  # Log segments and probes come and go.
CURL_LOOPS = 4  # For HTTP, links, Pub/Sub and recovery.
SPARE_HEAP_KIB = 24 * 1024


def deck(chance, cards):
    """All cards in a random order, again and again."""
    while True:
        yield from chance.sample(cards, len(cards))


@dataclass
class Publisher:
    id: int
    name: str
    kind: str
    options: dict
    first: int  # The number of the first message that it owes.
    paused: bool = False
    deleted: bool = False


class World:
    def __init__(self, stack, seed, folder):
        self.chance = random.Random(seed)
        self.began = time.monotonic()
        self.network = Network(hosts=ROUTER)
        stack.callback(self.network.close)
        self.router = Router(self.network.namespace(ROUTER))
        stack.callback(self.router.close)
        delay_ms = self.chance.choice([20, 60, 150])
        self.sites = [self.router.site(), self.router.site()]
        self.sites.append(self.router.site(delay_ms, jitter_ms=delay_ms // 2))
        self.authority = Authority(folder)
        self.targets = Targets(stack, self.sites, self.authority, self.chance)
        self.inbox = self.targets.inbox
        self.near = RawReceiver(self.inbox.serve_http1, host=self.network.address(HERE))
        stack.callback(self.near.close)
        self.cluster = Cluster(*self.targets.flags(), make=self._make_node)
        self.nodes = self.cluster.nodes
        far = self.sites[-1]
        self.centre = Node(
            "--insecure-no-auth", *tls_flags(self.authority, self.authority.issue(far.address)),
            host=far.address, prefix=["ip", "netns", "exec", far.namespace],
        )  # fmt: skip
        for node in [*self.nodes, self.centre]:
            stack.callback(node.remove)
            stack.callback(lambda node=node: node.process and node.kill())
        self.shops = Shops(stack, self.sites[0], folder)
        self.publishers = []
        self.ids = []  # Of the messages, by their numbers.
        self.kept = 0  # Messages that the origin host has got.
        self.late_names = False
        self._serial = itertools.count()

    def _make_node(self, number, *flags):
        namespace, address = self.network.namespace(number), self.network.address(number)
        run("ip", "-n", namespace, "route", "add", SITES, "via", self.network.address(ROUTER))
        resolver = ["sh", "-c", OVERLAY, str(self.targets.names.file)]
        return Node(
            "--insecure-no-auth", *flags, *tls_flags(self.authority, self.authority.issue(address)),
            host=address, prefix=["ip", "netns", "exec", namespace, *resolver],
        )  # fmt: skip

    def say(self, text):
        print(f"{time.monotonic() - self.began:5.1f} s, message {len(self.ids)}: {text}")

    def check_alive(self):
        for node in self.cluster.up():
            code = node.process.poll()
            assert code is None, f"node {self.cluster.id_of(node)} has died with {code}"

    def ask(self, method, path, body=None):
        """Repeats a request, as clients do, until a node has carried it out."""
        serial = next(self._serial)
        headers = {"idempotency-key": f"request-{serial}"} if method == "POST" else {}
        nodes = itertools.islice(itertools.cycle(self.nodes), serial % len(self.nodes), None)

        def answered():
            self.check_alive()
            with contextlib.suppress(OSError, http.client.HTTPException):
                answer = next(nodes).request(method, path, body, headers, quiet=method == "GET")
                return answer.status not in (503, 504) and answer
            return None

        answer = wait_until(answered, f"{method} {path} is answered")
        assert answer.status < 300 or (method, answer.status) == ("DELETE", 404), answer
        return answer.json() if answer.body else None

    def state(self, publisher):
        return self.ask("GET", f"/api/publishers/{publisher.id}")["data"]

    def delivery(self, publisher, number):
        """None if the publisher is deleted."""
        deliveries = self.ask("GET", f"/api/messages/{self.ids[number]}")["data"]["deliveries"]
        return next((each for each in deliveries if each["publisher"] == publisher.id), None)

    def tell(self, publisher, number):
        """What both sides know of a message, for a failure."""
        arrivals = [
            f"{each.at - self.began:.2f} s{', marked' * each.marked}"
            for each in self.inbox.of(publisher.name)
            if each.number == number
        ]
        line = self.targets.site_of.get(publisher.kind, self.sites[0]).line
        known = self.delivery(publisher, number) if publisher.kind in KINDS else None
        return f"{publisher.name} on {line}, message {number}: arrived at {arrivals}; {known}"

    # ---- Messages ----

    def publish(self):
        length = self.chance.choices([50, 3000, 40_000], [12, 6, 1])[0]
        key = self.chance.choice("abcd")
        payload = {"n": len(self.ids), "key": key, "fill": "x" * length}
        message = {"topic": "orders", "key": key, "payload": payload}
        self.ids.append(self.ask("POST", "/api/messages", message)["id"])
        if self.late_names:
            self.targets.names.late = {TYPE_A: 0.3, TYPE_AAAA: 2} if key < "c" else {TYPE_A: 2}

    def keep_at_origin(self):
        self.targets.origin.keep("kept", {"n": self.kept, "key": "", "fill": "x" * 1000})
        self.kept += 1

    def poll_origin(self):
        """Each change of the topic brings the next poll forward."""
        self.ask("PATCH", "/api/topics/kept", {"retention_seconds": 9000 + next(self._serial)})

    # ---- The operator ----

    def create(self, kind, topic="orders", **options):
        name = f"{kind}-{len(self.publishers)}"
        if kind in KINDS:
            options = {"seconds_timeout": 3, **self.targets.options(kind, name)}
        options.setdefault("target", f"http://{self.network.address(HERE)}:{self.near.port}/{name}")
        retries = {"seconds_retry": 1, "retry_max_seconds": 2, "max_attempts": 1000}
        made = self.ask("POST", "/api/publishers", {"topic": topic, **retries, **options})
        self.publishers.append(Publisher(made["data"]["id"], name, kind, options, len(self.ids)))
        return self.publishers[-1]

    def pause(self, publisher):
        """Or resumes it."""
        publisher.paused = not publisher.paused
        verb = "pause" if publisher.paused else "resume"
        self.ask("POST", f"/api/publishers/{publisher.id}/{verb}")

    def change(self, publisher):
        change = {
            "seconds_timeout": self.chance.choice([2, 3, 5]),
            "max_in_flight": self.chance.choice([4, 16, 64]),
        }
        if publisher.kind != "pubsub":
            change["target"] = publisher.options["target"].replace(
                f"/{publisher.name}", f"/{next(self._serial)}/{publisher.name}"
            )
        self.ask("PATCH", f"/api/publishers/{publisher.id}", change)

    def delete(self, publisher):
        publisher.deleted = True
        self.ask("DELETE", f"/api/publishers/{publisher.id}")

    def replace(self, publisher):
        self.delete(publisher)
        self.create(publisher.kind)

    def living(self):
        return [publisher for publisher in self.publishers if not publisher.deleted]

    def restart(self, who, how):
        node = self.cluster.wait_leader() if who == "leader" else self.cluster.followers()[0]
        self.say(f"node {self.cluster.id_of(node)}, the {who}, gets {how}")
        self.check_alive()
        if how == "SIGKILL":
            node.kill()
        else:
            assert node.stop() == 0
        node.start(wait=False)

    # ---- The link ----

    def at_centre(self):
        """Requests to the centre do not cross its line meanwhile."""
        return inside(self.sites[-1].namespace)

    def link(self):
        with self.at_centre():
            self.centre.start().topic("orders")
            self.centre.topic(TOPIC)
        self.shops.open(self.centre.url)
        target = f"{self.centre.url}/api/topics/orders"
        made = self.create("link", type="postoffice", target=target, seconds_timeout=3)
        with self.at_centre():
            wait_until(lambda: links(self.centre, "orders"), "the centre knows the link")
        return made

    def restart_centre(self):
        self.say("the centre gets SIGKILL")
        assert self.centre.process.poll() is None, "the centre has died"
        self.centre.kill()
        self.centre.start(wait=False)

    # ---- The weather ----

    def set_weather(self, site, weather):
        self.say(f"{site.line} {weather}")
        site.clear()
        if weather == "is thin":
            site.thin(self.chance.choice(["128kbit", "512kbit"]))
        elif weather in FAULTS:
            site.spoil(weather)


# ---- The run ----


def descriptors(node):
    """Without the socket pairs that libcurl opens when a kind of request is first made."""
    pairs = len(Path(f"/proc/{node.process.pid}/net/unix").read_text().splitlines()[1:]) // 2
    return len(os.listdir(f"/proc/{node.process.pid}/fd")) - 2 * min(pairs, CURL_LOOPS)


def is_connected(world, node):
    """It has three connections to each other member, and three from it."""
    namespace = world.network.namespace(world.cluster.id_of(node))
    ports = " or ".join(f"sport :{n.raft_port} or dport :{n.raft_port}" for n in world.nodes)
    found = run("ip", "netns", "exec", namespace, "ss", "-Htn", "state", "established", ports)
    return len(found.splitlines()) == 6 * (len(world.nodes) - 1)


def live_through_the_weather(world, good):
    chance = world.chance
    weathers = deck(chance, WEATHERS)
    actions = deck(chance, [world.pause, world.pause, world.change, world.replace])
    restarts = [("leader", "SIGKILL"), ("leader", "SIGTERM"), ("follower", "SIGKILL")]
    restarts = dict(zip(chance.sample(range(1, STEPS - 3), len(restarts)), restarts))
    centre_restarts = chance.sample(range(1, STEPS), 2)
    now = {}
    for step, site in zip(range(STEPS), itertools.cycle(world.sites)):
        now[site] = next(weathers)
        world.set_weather(site, now[site])
        world.late_names = "delays DNS" in now.values()
        world.shops.sell()
        if step == STEPS // 2:
            world.say("a shop is set back")
            world.shops.set_back()
        world.keep_at_origin()
        if step % 3 == 0:
            world.poll_origin()
        for _ in range(MESSAGES_PER_STEP):
            world.publish()
            time.sleep(STEP_SECONDS / MESSAGES_PER_STEP * chance.choice([0, 0, 0.5, 1, 3.5]))
        if step in centre_restarts:
            world.restart_centre()
        publisher = chance.choice([each for each in world.living() if each.kind in KINDS])
        action = next(actions)
        world.say(f"{action.__name__} {publisher.name}")
        action(publisher)
        # The weather stands still meanwhile, so a good line that waits for a bad one waits in vain.
        wait_until(lambda: not missing(world, good), "the good line has everything")
        if step in restarts:
            world.restart(*restarts[step])


def missing(world, publisher):
    world.check_alive()
    arrived = {arrival.number for arrival in world.inbox.of(publisher.name)}
    return sorted(set(range(publisher.first, len(world.ids))) - arrived)


def wait_for_all(world):
    for publisher in world.living():
        if publisher.paused:
            world.pause(publisher)

    def waiting():
        states = [world.state(publisher) for publisher in world.living()]
        time.sleep(0.3)
        return [state for state in states if state["backlog"] > state["ambiguous"]]

    def recovered():
        if world.targets.origin.kept:
            world.poll_origin()
            time.sleep(1)
        return not world.targets.origin.kept

    wait_until(recovered, "the origin host is empty")
    try:
        wait_until(lambda: not waiting(), "every backlog is gone")
    finally:
        for state in waiting():
            print("still waiting:", state)


# ---- The promises ----


def check_arrived(world, publisher):
    for number in missing(world, publisher):
        assert "guarantee" in publisher.options, f"lost: {world.tell(publisher, number)}"
        assert world.delivery(publisher, number)["state"] == "ambiguous"


def check_duplicates(world, publisher):
    seen = {}
    for arrival in world.inbox.of(publisher.name):
        number = arrival.number
        if number in seen:
            assert "guarantee" not in publisher.options, f"twice: {world.tell(publisher, number)}"
            assert arrival.identity == seen[number], f"two ids: {world.tell(publisher, number)}"
            assert arrival.marked, f"not marked: {world.tell(publisher, number)}"
        seen[number] = arrival.identity


def check_order(world, publisher):
    ordering = publisher.options.get("ordering")
    last = {}
    for arrival in world.inbox.of(publisher.name) if ordering else ():
        lane = arrival.key if ordering == "key" else None
        before = last.get(lane, arrival)
        # A batch in doubt is repeated whole, so a request may begin inside the previous one.
        is_repeated = arrival.number in before.batch and arrival.number == arrival.batch[0]
        assert arrival.number >= before.number or is_repeated, (
            f"after message {before.number}: {world.tell(publisher, arrival.number)}"
        )
        last[lane] = arrival


def check_arrivals(world):
    for publisher in world.publishers:
        check_duplicates(world, publisher)
        check_order(world, publisher)


def check_link(world):
    """The centre has each message once, in order and unmarked."""
    with world.at_centre():
        wait_until(world.centre.ready, "the centre is ready")
        stored = listed(world.centre, "orders")
        world.shops.check(world.centre)
    numbers = [int(re.search(r"\d+", each["preview"])[0]) for each in stored]
    assert numbers == list(range(len(world.ids)))
    assert not [each for each in stored if each["link"]["maybe_duplicate"]]


def check_resources(world, before):
    for publisher in world.living():
        world.delete(publisher)
    world.ask("PATCH", "/api/topics/kept", {"recovery_enabled": False})
    for node in world.nodes:
        try:
            wait_until(
                lambda node=node: descriptors(node) <= before["descriptors"] + SPARE_DESCRIPTORS,
                f"the descriptors are back at {before['descriptors']}",
            )
        except AssertionError:
            print(run("ls", "-l", f"/proc/{node.process.pid}/fd"))
            print(run("nsenter", f"--target={node.process.pid}", "--net", "ss", "-tunop"))
            raise
        # The sanitizer keeps what is freed, and reports leaks at the exit instead.
        grown = node.anonymous_kib() - before["heap"]
        world.say(f"a heap has grown by {grown} KiB")
        assert SANITIZED or grown <= SPARE_HEAP_KIB


@pytest.fixture(params=SEEDS, ids="seed-{}".format)
def world(request, tmp_path):
    print(f"POSTOFFICE_SEED={request.param}")
    with contextlib.ExitStack() as stack:
        try:
            made = World(stack, request.param, tmp_path)
        except Refused as refused:
            pytest.skip(f"no router here: {refused}")
        yield made


def test_promises_hold_in_any_weather(world):
    world.cluster.start()
    world.ask("POST", "/api/topics", {"name": "orders"})
    origin = {"origin_host": world.targets.origin.url, "recovery_enabled": True}
    world.ask("POST", "/api/topics", {"name": "kept", **origin})
    wait_until(lambda: all(is_connected(world, node) for node in world.nodes), "all are connected")
    before = {
        "descriptors": max(map(descriptors, world.nodes)),
        "heap": max(map(Node.anonymous_kib, world.nodes)),
    }
    good, recovered = world.create("good"), world.create("recovered", "kept")
    dead = world.create("dead", target=f"http://{world.sites[0].nowhere}/")
    for kind in KINDS:
        world.create(kind)
    linked = world.link()
    forward = world.targets.forward(world.nodes)

    live_through_the_weather(world, good)
    world.late_names = False
    for site in world.sites:
        world.set_weather(site, "is clear")
    world.delete(dead)
    wait_for_all(world)
    world.shops.close()
    world.say("everything has arrived")
    assert forward.stop() == 0

    assert world.state(good)["last_error"] is None
    assert {each.number for each in world.inbox.of(recovered.name)} == set(range(world.kept))
    for publisher in world.living():
        if publisher not in (recovered, linked):
            check_arrived(world, publisher)
    check_arrivals(world)
    check_resources(world, before)
    check_arrivals(world)  # A late copy would be there by now.
    check_link(world)
    world.centre.close()
    world.cluster.wait_agreement()
    world.cluster.close()
