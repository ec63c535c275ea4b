"""The audit log has each change of the cluster once, when it has happened, and each backup."""

from node import Node, free_port, wait_until
from steps.access import holder, make_token, new_token
from steps.clustering import join, members_of
from steps.upgrade import wait_level


def changes(node):
    """Oldest first."""
    found = node.get("/api/audit?action=cluster").json()["data"]
    return [(each["who"], each["action"], each["subject"]) for each in reversed(found)]


def test_only_a_transfer_that_succeeds_is_recorded(cluster):
    leader = cluster.wait_leader()
    wait_level(leader)
    dead, heir = cluster.followers()
    dead.kill()
    assert leader.post("/api/cluster/transfer", {"to": cluster.id_of(dead)}).status == 409
    assert changes(leader) == []
    assert leader.post("/api/cluster/transfer", {}).status == 200
    assert changes(heir) == [("anonymous", "cluster.transfer", f"node/{cluster.id_of(heir)}")]
    [entry] = heir.get("/api/audit").json()["data"]
    assert entry["before"] == {"leader": cluster.id_of(leader)}


def test_each_change_of_the_members_is_recorded_once(cluster):
    leader = cluster.wait_leader()
    wait_level(leader)
    nowhere = {"raft": f"127.0.0.1:{free_port()}"}
    assert leader.post("/api/cluster/members", nowhere).status == 400
    assert changes(leader) == []
    join(cluster, 4, f"--join={leader.url}")
    wanted = [("system", "cluster.add", "node/4")]
    assert changes(leader) == wanted
    assert leader.delete("/api/cluster/members/4").status == 200
    wanted.append(("anonymous", "cluster.remove", "node/4"))
    assert changes(leader) == wanted
    # The next leader reports the members too.
    others = cluster.others(leader, cluster.nodes[3])
    leader.kill()
    heir = cluster.wait_leader(among=others)
    heir.topic()
    assert 4 not in members_of(heir) and changes(heir) == wanted


def test_a_backup_is_recorded_once_the_cluster_can_write(new_cluster, tmp_path):
    token = make_token(tmp_path / "tokens", "boss", "admin")

    def make(_, *flags):
        node = Node(*flags, f"--api-tokens-file={tmp_path / 'tokens'}")
        node.token = token
        return node

    cluster = new_cluster(make=make)
    leader = cluster.wait_leader()
    wait_level(leader)
    nightly = new_token(leader, "nightly", "backup")
    wanted = []
    for node in (leader, cluster.followers()[0]):
        assert holder(node, nightly).get("/api/backup?dry_run=true").status == 204
        assert holder(node, nightly).get("/api/backup").status == 200
        wanted.append(("nightly", "cluster.backup", f"node/{cluster.id_of(node)}"))
        wait_until(lambda: changes(leader) == wanted, "the backup is recorded")

    last = cluster.followers()[0]
    others = cluster.others(last)
    for node in others:
        node.kill()
    wait_until(lambda: last.get("/api/cluster").json()["data"]["leader"] is None, "nobody leads")
    refused = last.get("/api/backup?dry_run=true")
    assert refused.status == 503 and "knows no leader" in refused.json()["detail"]
    assert last.get("/api/backup?incomplete=true").status == 200
    others[0].start()
    cluster.wait_leader(among=[last, others[0]])
    wanted.append(("boss", "cluster.backup", f"node/{cluster.id_of(last)}"))
    wait_until(lambda: changes(last) == wanted, "it is recorded afterwards")
