"""An ordinary cluster is upgraded under load, taken back, and upgraded for good. After each step,
every job of its users works with the command line of both versions."""

import itertools
import json
import subprocess

import pytest

from cluster import ClusterWriters
from node import BINARY, PATIENCE, environment, wait_until
from receiver import Reply, ok
from released_data import LEVELS, VERSIONS
from steps.upgrade import level, needs_released, of_version, released, wait_level

pytestmark = [needs_released, pytest.mark.own_suite, pytest.mark.on_disk]

LAST = VERSIONS[-1]
WRITES = {"method": "PUT", "path_template": "/{{/payload/id}}"}
OPTIONS = {
    "plain": {},
    "strict": {"ordering": "strict"},
    "writer": WRITES,
    "mirror": {"ordering": "key", **WRITES},
    "picky": {"dead_statuses": [422]},
}
PLAIN, PICKY = 2, 6


def run(program, node, *arguments):
    done = subprocess.run(
        [program, *map(str, arguments), f"--url={node.url}"],
        env=environment(), capture_output=True, text=True, timeout=PATIENCE, check=False,
    )
    assert done.returncode == 0, done
    return done.stdout


def do_jobs(program, node, receiver, definitions, number):
    def send(text, *flags):
        payload = json.dumps({"id": 1, "text": f"{text}-{number}."})
        run(program, node, "send", "--topic=documents", *flags, payload)

    def paths(text):
        needle = f"{text}-{number}.".encode()
        return [each.path.split("/")[2] for each in receiver.arrived() if needle in each.body]

    run(program, node, "apply", definitions)
    assert node.publisher_state(PLAIN + 2)["ordering"] == "none"
    run(program, node, "publisher", "pause", PLAIN)
    send("wrong", "--key=1")
    run(program, node, "publisher", "discard", PLAIN)
    run(program, node, "publisher", "resume", PLAIN)
    send("later", f"--key=later-{number}", "--schedule-at=2100-01-01T00:00:00Z")
    run(program, node, "message", "cancel", "--topic=documents", f"--key=later-{number}")
    receiver.behaviour = lambda request: Reply(422 if "picky" in request.path else 200)
    send("right", f"--key=person-{number}")
    wait_until(lambda: set(paths("right")) == set(OPTIONS), "all publishers deliver")
    wait_until(lambda: node.publisher_state(PICKY)["backlog"] == 0, "it is a dead letter")
    receiver.behaviour = ok
    run(program, node, "replay", "start", PICKY, "--state=dead")
    wait_until(lambda: paths("right").count("picky") >= 2, "the dead letter is sent again")
    wait_until(lambda: node.publisher_state(PICKY)["backlog"] == 0, "the replay ends")
    assert "plain" not in paths("wrong") and not paths("later")
    run(program, node, "message", "erase", "--topic=documents", f"--key=person-{number}")
    run(program, node, "status")


def test_nothing_stops(new_cluster, new_receiver, tmp_path):
    cluster = new_cluster(make=of_version(LAST))
    old, loaded, receiver = released(LAST), new_receiver(ok), new_receiver(ok)
    leader = cluster.wait_leader()
    wait_until(lambda: level(leader) == LEVELS[LAST], "the release has reached its level")
    leader.topic()
    leader.topic("documents")
    leader.publisher(loaded.url)
    for name, options in OPTIONS.items():
        leader.publisher(f"{receiver.url}/{name}", "documents", name=name, **options)
    definitions = tmp_path / "definitions.json"
    definitions.write_text(run(old, leader, "export"))
    run(BINARY, leader, "cluster", "hold-level")
    writers = ClusterWriters(cluster).start()
    numbers = itertools.count()

    def work(leader):
        writers.wait_count(50)
        for program in (old, BINARY):
            do_jobs(program, leader, receiver, definitions, next(numbers))

    for binary, node in itertools.product((BINARY, old, BINARY), cluster.nodes):
        assert node.stop() == 0
        cluster.wait_leader(other_than=node)
        node.binary = binary
        node.start()
        cluster.make_leader(node)
        work(node)
    assert level(node) == LEVELS[LAST]
    run(BINARY, node, "cluster", "release-level")
    wait_level(node)
    work(node)
    writers.stop().check(loaded)
    cluster.wait_agreement()
