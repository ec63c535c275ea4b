"""What a node meets as a pod of a StatefulSet; tests/kubernetes has the real thing."""

import http.client
import json
import signal
import time

import pytest

from name_server import NameServer, why_not
from node import Node, wait_until

POD = ["env", "KUBERNETES_SERVICE_HOST=kubernetes.invalid"]
OVERLAY = 'mount --bind "$0" /etc/resolv.conf && mount --bind /dev/null /etc/hosts && exec "$@"'


def test_it_waits_for_the_lock_of_its_predecessor(new_node):
    first = new_node()
    second = new_node(directory=first.directory, prefix=POD, start=False)
    second.start(wait=False)
    time.sleep(1)
    assert second.process.poll() is None
    first.kill()
    wait_until(second.ready, "it has started")


def test_a_member_starts_in_spite_of_wrong_definitions(new_cluster, tmp_path):
    file = tmp_path / "definitions.json"
    file.write_text(json.dumps({"topics": []}))
    member = new_cluster(f"--definitions={file}").followers()[0]
    file.write_text("{")
    assert member.stop() == 0
    member.start()
    member.wait_log("starting without it")


def test_a_removed_member_sends_clients_elsewhere(cluster):
    leader, gone = cluster.wait_leader(), cluster.followers()[0]
    leader.topic()
    assert leader.delete(f"/api/cluster/members/{cluster.id_of(gone)}").status == 200

    def refusal():
        try:
            answer = gone.post("/api/messages", {"topic": "orders", "payload": 1, "attributes": {}})
        except (OSError, http.client.HTTPException):  # It restarts in place.
            return None
        return answer if answer.status == 503 and b"was removed" in answer.body else None

    answer = wait_until(refusal, "it says why it refuses")
    assert answer.headers["connection"] == "close"


def test_a_pod_alone_goes_on_listening_for_a_while(new_node):
    node = new_node()
    assert node.stop() == 0
    command = [*POD, *(word for word in node.command() if "shutdown-delay" not in word)]
    node.command = lambda: command
    node.start()
    node.process.send_signal(signal.SIGTERM)
    wait_until(lambda: node.get("/readyz").status == 503, "it stops")
    time.sleep(1)
    assert node.get("/livez").status == 200
    node.kill()


@pytest.mark.skipif(why_not() is not None, reason=str(why_not()))
def test_a_moved_member_is_reached_while_its_name_is_cached(new_cluster, request):
    names = NameServer({"third.nodes": ["127.0.0.9"]})
    request.addfinalizer(names.close)
    prefix = ["unshare", "--mount", "sh", "-c", OVERLAY, str(names.file)]

    def make(number, *flags):
        node = Node(*flags, prefix=prefix, host="127.0.0.9" if number == 3 else "127.0.0.1")
        if number == 3:
            node.flags.append(f"--raft-advertise=third.nodes:{node.raft_port}")
        original = node.command
        node.command = lambda: [w.replace("3=127.0.0.9", "3=third.nodes") for w in original()]
        return node

    third = new_cluster(make=make).nodes[2]
    assert third.stop() == 0
    third.host = "127.0.0.1"
    names.names["127.0.0.1"] = "third.nodes-of-others.example"
    third.start(wait=False)
    wait_until(lambda: names.asked.count("1.0.0.127.in-addr.arpa") >= 3, "they have asked")
    assert not third.ready(), "a process with another name is not the member"
    names.names["127.0.0.1"] = "third.nodes.default.svc.cluster.local"
    wait_until(third.ready, "it is reached")
