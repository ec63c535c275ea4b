"""What nobody else may have is not given up: a damaged log beside a whole store, a state
that was set aside, a directory in which a command has broken off."""

import resource
import shutil

import pytest

from node import run_program, wait_until
from receiver import ok
from steps.check import check
from steps.clustering import payloads, recover, wait_payloads

pytestmark = pytest.mark.on_disk

SEGMENT_BYTES = 64 * 1024 * 1024


def scramble(node, text):
    """Several letters of the entry that has the text, more than can be put right."""
    for segment in sorted((node.directory / "log" / "log").glob("segment-*")):
        content = bytearray(segment.read_bytes())
        at = content.find(text)
        if at >= 0:
            content[at : at + 4] = b"####"
            segment.write_bytes(content)
            return
    raise AssertionError(f"no segment of {node.directory} has {text}")


def test_an_old_entry_is_damaged_on_the_node_that_is_left(cluster):
    """A member was away for 200 messages. One of the others has a damaged entry of then in
    its log, the third dies for good."""
    leader = cluster.wait_leader()
    leader.topic()
    away, damaged = cluster.others(leader)
    assert away.stop() == 0
    leader.publish("find-this-payload")
    for number in range(200):
        leader.publish(f"number {number}")
    cluster.wait_agreement()
    for node in (leader, damaged):
        assert node.stop() == 0  # Their memory then has no old entries.
    scramble(damaged, b"find-this-payload")
    damaged.start(wait=False)
    away.start(wait=False)
    wait_until(lambda: cluster.leader() is not None, "two of three go on")
    wait_until(lambda: len(payloads(away)) == 201, "the one that was away has all")
    assert len(payloads(damaged)) == 201
    assert cluster.wait_leader().publish("and on")["id"] == 202
    assert not list(damaged.directory.glob("set-aside*"))


def test_old_entries_are_damaged_on_all_nodes(cluster):
    leader = cluster.wait_leader()
    leader.topic()
    leader.publish("find-this-payload")
    for number in range(20):
        leader.publish(number)
    cluster.wait_agreement()
    for node in cluster.nodes:
        assert node.stop() == 0
        scramble(node, b"find-this-payload")
    for node in cluster.nodes:
        node.start(wait=False)
    cluster.wait_leader()
    cluster.wait_agreement()
    assert all(len(payloads(node)) == 21 for node in cluster.nodes)


@pytest.fixture
def remaining(cluster):
    """A node whose other members are lost for good."""
    leader = cluster.wait_leader()
    leader.topic()
    for number in range(20):
        leader.publish(number)
    cluster.wait_agreement()
    for node in cluster.nodes:
        assert node.stop() == 0
    return leader


def test_recover_breaks_off(remaining):
    """It dies while it makes the new log, and is run again."""
    done = recover(remaining, limit=SEGMENT_BYTES // 2)
    assert done.returncode != 0
    remaining.start(wait=False)
    assert remaining.wait_exit() == 1
    assert "`postoffice recover --force-new-cluster' was interrupted" in remaining.log()
    done = recover(remaining)
    assert done.returncode == 0, done
    remaining.start()
    assert len(payloads(remaining)) == 20
    assert remaining.publish("and on")["id"] == 21


def test_recover_takes_what_was_set_aside(remaining, cluster):
    """All three have lost their votes, set aside what they had, and wait."""
    for node in cluster.nodes:
        (node.directory / "log" / "vote").unlink()
        node.start(wait=False)
    for node in cluster.nodes:
        wait_until(
            lambda: (node.directory / "set-aside" / "store").exists(),  # noqa: B023
            "its state is set aside",
        )
        assert node.stop() == 0
    number = cluster.id_of(remaining)
    done = recover(remaining, f"--node-id={number}")
    assert done.returncode == 0, done
    remaining.start()
    assert len(payloads(remaining)) == 20


def test_recover_goes_on_with_a_whole_store(remaining):
    """Whatever has become of the log."""
    for segment in (remaining.directory / "log" / "log").glob("segment-*"):
        segment.write_bytes(b"#" * 4096 + segment.read_bytes()[4096:])
    done = recover(remaining, f"--raft-advertise=127.0.0.1:{remaining.raft_port}")
    assert done.returncode == 0, done
    assert "cannot be read" in done.stdout
    remaining.start()
    assert len(payloads(remaining)) == 20


def test_a_state_set_aside_outlives_another_cluster(cluster):
    """A member is damaged and waits. The others are lost but for one that lacks much: when
    that goes on alone, what only the first had is still there."""
    leader = cluster.wait_leader()
    leader.topic()
    leader.publish("all have it")
    cluster.wait_agreement()
    behind, full = cluster.others(leader)
    assert behind.stop() == 0
    leader.publish("two have it")
    cluster.wait_agreement()
    for node in (leader, full):
        assert node.stop() == 0
    (full.directory / "log" / "vote").unlink()
    full.start(wait=False)
    done = recover(behind)
    assert done.returncode == 0, done
    behind.start(wait=False)
    wait_until(lambda: full.ready() and payloads(full) == {"all have it"}, "it joins")
    for node in (full, behind):  # Two recovered nodes do not serve side by side.
        assert node.stop() == 0
    kept = full.directory.parent / f"{full.directory.name}-kept"
    shutil.move(full.directory / "set-aside", kept)
    shutil.rmtree(full.directory)
    shutil.move(kept, full.directory)
    number = cluster.id_of(full)
    assert recover(full, f"--node-id={number}").returncode == 0
    full.start()
    wait_payloads(full, {"all have it", "two have it"})


def test_restore_breaks_off(node, new_node, tmp_path):
    node.topic()
    node.publish("in the backup")
    file = tmp_path / "some.backup"
    assert run_program("backup", file, f"--url={node.url}").returncode == 0
    copy = new_node(start=False)
    command = ["restore", file, f"--data-dir={copy.directory}"]
    before = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (SEGMENT_BYTES // 2, before[1]))
    try:
        assert run_program(*command).returncode != 0
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, before)
    done = run_program(*command)
    assert done.returncode == 0, done
    done, _ = check(f"--data-dir={copy.directory}")
    assert done.returncode == 0, done
    copy.start()
    wait_payloads(copy, {"in the backup"})


def test_what_the_lost_members_may_have_sent_is_in_doubt(cluster, new_receiver):
    """The member that is recovered stopped before anything was sent."""
    marking, once, later = (new_receiver(ok) for _ in range(3))
    leader = cluster.wait_leader()
    leader.topic()
    first = leader.publisher(marking.url, active=False)["id"]
    second = leader.publisher(once.url, active=False, guarantee="at_most_once")["id"]
    old = [leader.publish(number)["id"] for number in range(20)]
    cluster.wait_agreement()
    for node in cluster.nodes:
        node.kill()
    assert recover(leader).returncode == 0
    leader.start()
    cluster.wait_leader()
    new = leader.publish("new")["id"]
    for publisher in (first, second):
        assert leader.post(f"/api/publishers/{publisher}/resume").status == 200
        leader.wait_backlog(publisher)
    assert {each.message_id: each.marked for each in marking.arrived()} == {
        **dict.fromkeys(old, True),
        new: False,
    }
    assert once.counts() == {new: 1}
    assert leader.publisher_state(second)["ambiguous"] == len(old)
    # What a person decides now is carried out, and a new publisher has seen nothing.
    assert leader.post(f"/api/messages/{old[0]}/retry", {"publisher": second}).status == 200
    once.wait_messages([old[0]])
    leader.publisher(later.url, guarantee="at_most_once")
    later.wait_messages([*old, new])
    assert not any(each.marked for each in later.arrived())
