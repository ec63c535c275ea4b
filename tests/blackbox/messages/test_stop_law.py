"""Once a discard, a cancel or an erasure has been accepted, no new request begins for a message
that it selects, and all other messages arrive.

Each scene is a topic with one publisher, drawn from the seed. Its receiver holds every request
until the stop has been accepted, then fails or accepts the held ones, and accepts all later ones.
"""

import json
import threading

import pytest

from node import wait_until
from receiver import Reply
from steps.messages import DELAYING, delay, wait_done

KINDS = {
    "default": {},
    "narrow": {"max_in_flight": 2},
    "batch": {"batch": "array", "chunk_size": 4},
    "at_most_once": {"guarantee": "at_most_once"},
    "pull": {},
}
STOPS = (
    "one", "one_named", "all", "key", "text", "filter", "range", "beside_replay", "replay_cancel",
    "erase_key", "erase_one", "cancel_due",
)  # fmt: skip
COUNT = 24
LAST = -1  # The number of the message that is published after the stop.


class Scene:
    def __init__(self, random, name, stop):
        self.name, self.stop_by, self.random = name, stop, random
        self.kind = random.choice(list(KINDS))
        self.ordering = random.choice(("none", "key", "key", "strict"))
        self.keys = [f"k{random.randrange(4)}" for _ in range(COUNT)]
        self.statuses = [random.choice((200, 422, 429, 500, 503)) for _ in range(COUNT)]
        self.replays = stop in ("beside_replay", "replay_cancel")
        self.gate = threading.Event()
        self.held, self.later, self.accepted = [], [], set()

    def __repr__(self):
        return f"{self.name}: {self.stop_by}, {self.kind}, ordering {self.ordering}"

    def answer(self, numbers):
        is_held = not self.gate.is_set()
        (self.held if is_held else self.later).extend(numbers)
        self.gate.wait()
        status = self.statuses[numbers[0]] if is_held else 200
        if status == 200:
            self.accepted.update(numbers)
        return Reply(status)

    def publish(self, node, number):
        word = "odd" if number % 2 else "even"
        message = {"key": self.keys[number], "attributes": {"word": word}}
        answer = node.post(
            "/api/messages", {"topic": self.name, "payload": {"n": number, "w": word}, **message}
        )
        assert answer.status == 201, answer
        return answer.json()["id"]

    def prepare(self, node, base):
        node.topic(self.name, **(DELAYING if self.stop_by == "cancel_due" else {}))
        target = f"{'pull://anonymous' if self.kind == 'pull' else base}/{self.name}"
        options = {"ordering": self.ordering, "seconds_timeout": 600, **KINDS[self.kind]}
        self.id = node.publisher(target, self.name, active=False, **options)["id"]
        self.path = f"/api/publishers/{self.id}"
        publish = self.delay if self.stop_by == "cancel_due" else self.publish
        self.ids = [publish(node, number) for number in range(COUNT)]
        if self.replays:
            self.gate.set()
            node.post(f"{self.path}/resume")

    def delay(self, node, number):
        return delay(node, {"n": number, "k": self.keys[number]}, self.name)

    def begin(self, node):
        node.wait_backlog(self.id, 0 if self.replays else COUNT)
        self.gate.clear()
        self.later.clear()
        self.accepted.clear()
        answer = node.post(f"{self.path}/{'replay' if self.replays else 'resume'}")
        assert answer.status < 300, answer
        self.replay = answer.json()["data"]["id"]

    def stop(self, node):
        """Sets `selected`, and `reported`: how many of them are said to be in flight."""
        wait_until(lambda: self.held, f"a request of {self}")
        number = self.random.choice((self.held[0], self.random.randrange(COUNT)))
        message, key = f"/api/messages/{self.ids[number]}", self.keys[number]
        every = set(range(COUNT))
        of_key = {each for each in every if self.keys[each] == key}
        odd = {each for each in every if each % 2}

        def discard(**selectors):
            return "POST", f"{self.path}/replay", {"action": "discard", **selectors}

        self.selected, (method, path, body) = {
            "one": ({number}, ("POST", f"{message}/discard", {})),
            "one_named": ({number}, ("POST", f"{message}/discard", {"publisher": self.id})),
            "all": (every, discard()),
            "beside_replay": (every, discard()),
            "key": (of_key, discard(key=key)),
            "text": (odd, discard(q="odd")),
            "filter": (odd, discard(filter={"attributes": {"word": "odd"}})),
            "range": (set(range(number, COUNT)), discard(**{"from": self.ids[number]})),
            "replay_cancel": (every, ("DELETE", f"/api/replays/{self.replay}", None)),
            "erase_key": (of_key, ("POST", f"/api/topics/{self.name}/erase", {"key": key})),
            "erase_one": ({number}, ("DELETE", message, None)),
            "cancel_due": (
                of_key,
                ("POST", f"/api/topics/{self.name}/cancel", {"key": key, "discard_due": True}),
            ),
        }[self.stop_by]
        answer = node.request(method, path, body)
        self.job = answer.json()["data"] if answer.status == 202 else None
        if self.stop_by in ("one", "one_named"):
            assert answer.status in (200, 409), answer
            self.reported = int(answer.status == 409)
        else:
            assert answer.status < 300, answer
            self.reported = answer.json()["data"].get("in_flight", 0)

    def release(self, node):
        """Waits for the requests that are on the wire, because those have begun before."""
        wait_until(
            lambda: len(self.held) >= node.publisher_state(self.id)["in_flight"],
            f"the requests of {self} have arrived",
        )
        self.gate.set()

    def judge(self, node, has_failed_over):
        def is_drained():
            node.post(f"{self.path}/resume")  # This ends each backoff.
            return node.publisher_state(self.id)["backlog"] == 0

        self.publish(node, LAST)
        wait_until(is_drained, f"{self} has no backlog")
        begun = [number for number in self.held if number in self.selected]
        assert not self.selected.intersection(self.later), self
        assert len(begun) == len(set(begun)) <= self.reported, self
        answers = [node.get(f"/api/messages/{identity}") for identity in self.ids]
        states = {
            number: answer.json()["data"]["state"]
            for number, answer in enumerate(answers)
            if answer.status != 404  # It was erased.
        }
        spared = {LAST, *(number for number in states if number not in self.selected)}
        # A status of 422 makes no dead letter by default, so only at_most_once gives up.
        given_up = {number for number in states if states[number] == "ambiguous"}
        assert spared - given_up <= self.accepted, self
        assert self.kind == "at_most_once" or not given_up, self
        if not has_failed_over:
            assert not [each for each in self.accepted if states.get(each) == "discarded"], self
        if self.job is not None:
            job = wait_done(node, self.job)
            unknown = len(given_up & self.selected)
            assert job["done"] == job["discarded"] + job["delivered"] + unknown, self


def numbers_in(body):
    items = json.loads(body)
    items = items if isinstance(items, list) else [items]
    return [item.get("payload", item)["n"] for item in items]


@pytest.mark.parametrize("fails_over", [False, True], ids=["steady", "failover"])
def test_what_is_stopped_is_not_sent(cluster, new_receiver, new_forward, seed, fails_over):
    seed.seed(seed.random() + fails_over)
    scenes = {f"s{at}": Scene(seed, f"s{at}", stop) for at, stop in enumerate(STOPS * 2)}
    receiver = new_receiver(
        lambda request: scenes[request.path.split("/")[-1]].answer(numbers_in(request.body))
    )
    base = receiver.url.removesuffix("/hook")
    leader = cluster.wait_leader()
    try:
        for scene in scenes.values():
            scene.prepare(leader, base)
        new_forward(cluster.nodes, base, "--max=200")
        for step in Scene.begin, Scene.stop:
            for scene in scenes.values():
                step(scene, leader)
        if fails_over:
            leader.kill()
            leader = cluster.wait_leader(other_than=leader)
            leader.topic("taken-over")
        for scene in scenes.values():
            scene.release(leader)
        for scene in scenes.values():
            scene.judge(leader, fails_over)
    finally:
        for scene in scenes.values():
            scene.gate.set()
    cluster.wait_agreement()
