"""What 1.1.0 does with delete_when and delete_path, as docs/upgrade.md says."""

import json
import subprocess
from pathlib import Path

import pytest

from cluster import Cluster
from node import PATIENCE, environment, wait_until
from puller import Forward
from steps.access import patch
from steps.cli import apply, good, run_at
from steps.publishers import create
from steps.upgrade import FOLDER, level, needs_released, wait_level

pytestmark = needs_released

DELETES = {"delete_when": {"payload": {"/op": "d"}}, "delete_path": "/{{/payload/id}}"}
DELETION = {"op": "d", "id": 7}


@pytest.fixture
def old():
    return Path(FOLDER) / "1.1.0" / "postoffice"


def test_they_wait_for_the_last_member(old, new_cluster, receiver, tmp_path):
    cluster = Cluster()
    new_cluster.clusters.append(cluster)
    new, _, last = cluster.nodes
    program, last.binary = last.binary, old
    cluster.start().make_leader(new)
    wait_until(lambda: level(new) == 9, "the level of 1.1.0")
    new.topic()
    new.publisher(receiver.url, active=False)
    new.publish(DELETION)
    for answer in (create(new, "orders", **DELETES), patch(new, 1, **DELETES)):
        assert answer.status == 409 and b"level 10" in answer.body
    cluster.make_leader(last)
    flags = [f"--delete-when={json.dumps(DELETES['delete_when'])}", "--delete-path=/{{/key}}"]
    file = {"publishers": [{"topic": "orders", "target": receiver.url, **DELETES}]}
    for done in (run_at(last, "publisher", "change", "1", *flags), apply(last, tmp_path, file)):
        assert done.returncode == 1 and "needs feature level 10" in done.stderr, done
    assert last.stop() == 0
    last.binary = program
    last.start()
    wait_level(cluster.make_leader(last))
    assert patch(last, 1, active=True, **DELETES).status == 200
    assert receiver.wait_requests(1)[0].method == "DELETE"
    cluster.wait_agreement()


def test_an_old_leader_warns_of_them_and_sends_a_deletion_as_a_document(old, new_node, receiver):
    node = new_node(start=False)
    node.binary = old
    node.start().topic()
    answer = create(node, "orders", target=receiver.url, **DELETES)
    assert answer.status == 201
    assert [each["pointer"][1:] for each in answer.json()["warnings"]] == list(DELETES)
    node.publish(DELETION)
    [request] = receiver.wait_requests(1)
    assert (request.method, json.loads(request.body)) == ("POST", DELETION)


def test_an_old_export_omits_them_so_applying_it_removes_them(old, node, tmp_path):
    wait_level(node)
    node.topic()
    node.publisher("http://127.0.0.1:9/", **DELETES)
    exported = subprocess.check_output(
        [old, "export", f"--url={node.url}"], env=environment(), text=True, timeout=PATIENCE
    )
    plan = good(apply(node, tmp_path, exported))
    assert all(name in plan and node.publisher_state(1)[name] is None for name in DELETES)


def test_an_old_forward_never_deletes_and_passes_the_others_on(old, node, receiver, request):
    wait_level(node)
    node.topic()
    node.publisher("pull://anonymous", seconds_timeout=1, **DELETES)
    messages = node.publish_many([{}, DELETION, {}, {}])
    del messages[1]
    forward = Forward([node.url], receiver.url)
    forward.command[0] = old
    request.addfinalizer(forward.start().close)
    receiver.wait_messages(messages)
    assert set(receiver.counts()) == set(messages)
    assert node.message(2)["state"] != "delivered"
