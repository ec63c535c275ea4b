"""Who may be a member of a cluster that runs.

Finds two processes with one identity, and a member that is locked out by its own old connections.
"""

import shutil
import threading
from pathlib import Path

from cluster import PATIENT
from node import Node, free_port, wait_until
from steps.monitoring import wait_headline


def told_of(node, member):
    told = node.get("/api/cluster", quiet=True).json()["data"]["members"]
    return next(each for each in told if each["id"] == member)


def test_a_copy_of_a_member_is_refused(new_cluster):
    """A cloned machine: the original serves on, and everybody says so."""
    cluster = new_cluster()
    original = cluster.followers()[0]
    number = cluster.id_of(original)
    original.topic()
    assert original.stop() == 0
    copy = Node(*original.flags)
    shutil.copytree(original.directory, copy.directory)
    try:
        original.start()
        copy.start(wait=False)

        def everybody_says_so():
            for each in cluster.nodes:
                reason = told_of(each, number)["state_reason"]
                if each is not original and "a second process" not in (reason or ""):
                    return False
                original.publish(1)
            return True

        wait_until(everybody_says_so, "the others name the copy")
        headline = wait_headline(original, "member_faulty")
        assert headline == (f"Node {number} reports a fault", "Read its log.")
        own = wait_until(
            lambda: (told := told_of(copy, number))["state_reason"] and told,
            "the copy says that it is refused",
        )
        assert own["state"] == "quarantined"
        assert "another one is this node" in own["state_reason"]
        assert copy.get("/readyz").status == 503
        copy.wait_log("copies of one data directory")
        assert told_of(original, number)["state_reason"] is None
    finally:
        copy.close()
        copy.remove()


def test_secrets_change_while_clients_publish(new_cluster, tmp_path):
    """The three steps of docs/cluster.md, with a restart in each: its new
    connections are those that a wrong secret would refuse."""

    def make(number, *flags):
        home = tmp_path / str(number)
        home.mkdir()
        (home / "secret").write_text("the first secret of this cluster\n")
        return Node(*flags, f"--cluster-secret-file={home / 'secret'}")

    def secret_of(node):
        return Path(node.flags[-2].partition("=")[2])

    def read_by(node, times):
        return lambda: node.log().count("cluster secrets read") >= times

    cluster = new_cluster(make=make)
    cluster.nodes[0].topic()
    failures, stop = [], threading.Event()

    def publish():
        number = 0
        while not stop.wait(0.01):
            number += 1
            answer = cluster.nodes[0].post(
                "/api/messages",
                {"topic": "orders", "payload": number, "attributes": {}},
                quiet=True,
            )
            if answer.status != 201:
                failures.append(answer)

    def change(times, files):
        for node in cluster.nodes:
            for suffix, text in files.items():
                path = secret_of(node).with_name("secret" + suffix)
                path.unlink() if text is None else path.write_text(text)
        for node in cluster.nodes:
            wait_until(read_by(node, times), "the new secrets were read")
        # A node alone with its new state must get on with all others.
        node = cluster.nodes[times % 2 + 1]
        assert node.stop() == 0
        node.start()

    old, new = "the first secret of this cluster", "the second one, a new one"
    publisher = threading.Thread(target=publish)
    publisher.start()
    try:
        change(1, {".also": new})
        change(2, {"": new, ".also": old})
        change(3, {".also": None})
    finally:
        stop.set()
        publisher.join()
    assert not failures
    for node in cluster.nodes:
        assert "do both nodes have the same cluster secret" not in node.log()
    # Who comes with the old one now is a stranger.
    late = cluster.nodes[1]
    assert late.stop() == 0
    secret_of(late).write_text(old)
    late.start(wait=False)
    wait_until(
        lambda: "does not know the cluster's secret" in cluster.nodes[0].log(),
        "the old secret is refused",
    )


def test_members_whose_secrets_differ_by_a_byte_order_mark_agree(new_cluster, tmp_path):
    def make(number, *flags):
        file = tmp_path / str(number)
        file.write_text("the secret of this cluster\r\n", "utf-8-sig" if number == 2 else "utf-8")
        return Node(*flags, f"--cluster-secret-file={file}")

    cluster = new_cluster(make=make)
    assert ["byte order mark" in node.log() for node in cluster.nodes] == [False, True, False]


def test_a_leader_that_asks_from_another_address_does_not_dial_itself(new_cluster):
    """Until the next election the others send it to their leader."""
    cluster = new_cluster(*PATIENT)
    leader = cluster.wait_leader()
    leader.kill()
    leader.raft_port = free_port()
    leader.start()
    assert "as is this one" not in leader.log()
