"""Leadership is to move to a member that cannot use it."""

from cluster import standing_still


def test_a_stopping_member_is_not_chosen_and_does_not_stay_leader(new_cluster, receiver):
    cluster = new_cluster()
    leader = cluster.wait_leader()
    stopping, other = cluster.followers()  # Of equals, the first is chosen.
    leader.topic()
    leader.publisher(receiver.url)
    assert stopping.stop() == 0
    stopping.flags.append("--shutdown-delay-seconds=120")
    stopping.start().terminate()
    try:
        stopping.publish("after its notice")
        cluster.wait_agreement()
        leader.post("/api/cluster/transfer", {})
        leader.wait_log(f"transferring leadership node={cluster.id_of(other)}")

        cluster.wait_leader().post("/api/cluster/transfer", {"to": cluster.id_of(stopping)})
        heir = cluster.wait_leader(among=[leader, other])
        receiver.wait_messages([heir.publish("it goes on")["id"]])
    finally:
        stopping.kill()


def test_a_transfer_that_times_out_is_no_invalid_request(cluster):
    leader = cluster.wait_leader()
    heir = cluster.followers()[0]
    with standing_still(heir):
        answer = leader.post("/api/cluster/transfer", {"to": cluster.id_of(heir)})
    assert answer.status == 409 and "in time" in answer.json()["detail"], answer
