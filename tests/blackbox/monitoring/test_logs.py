"""The log as a machine reads it: JSON lines, without secrets, in a file that
may be moved away."""

import base64
import hashlib
import re
import signal

from node import wait_until
from receiver import Reply, fail
from steps.access import basic, bearer
from steps.monitoring import lines_of

SECRET = "whsec_" + base64.b64encode(b"nobody may ever see this one").decode()
BEARER = "bearer-nobody-may-see"
BASIC = "user:password-nobody-may-see"
CLUSTER_SECRET = "a cluster secret that nobody may see"


def secrets_of(*created):
    """In every form in which they might get out."""
    texts = {SECRET, BEARER, BASIC, "password-nobody-may-see", CLUSTER_SECRET}
    texts |= {made["secret"] for made in created if made["secret"]}
    texts.add(base64.b64encode(BASIC.encode()).decode())
    texts |= {text.removeprefix("whsec_") for text in set(texts)}
    return texts


def use_tokens(cluster, node):
    """Through a node that does not lead: made, used rightly and wrongly, shown
    in places where none belongs, revoked. Returns what nobody may find again."""
    boss = node.post("/api/tokens", {"name": "boss", "role": "admin"}).json()["data"]["token"]
    for each in cluster.nodes:
        each.token = boss
    eye = node.post("/api/tokens", {"name": "eye", "role": "read"}).json()["data"]["token"]
    for show, token in [(bearer, eye), (basic, eye), (bearer, boss), (basic, boss)]:
        assert node.get("/api/topics", headers=show(token)).status == 200
        assert node.get("/metrics", headers=show(token)).status == 200
    asked = {"name": "eyes", "origin_host": "h"}
    assert node.post("/api/topics", asked, bearer(eye)).status == 403
    assert node.post("/api/topics", asked, basic(boss)).status == 201
    assert node.get("/api/topics", headers=bearer(eye + "x")).status == 401
    assert node.get("/api/topics", headers={"authorization": f"Token {eye}"}).status == 401
    assert node.get(f"/api/topics?token={eye}").status == 400
    assert node.post("/api/topics", {"name": eye + "/"}).status == 400
    assert node.post("/api/tokens", {"name": "x", "role": eye}).status == 400
    assert node.delete("/api/tokens/eye").status == 204
    assert node.get("/api/topics", headers=bearer(eye)).status == 401
    told = node.get("/api/audit").body.decode() + node.get("/api/tokens").body.decode()
    assert '"token.create"' in told and '"token.revoke"' in told
    texts = {boss, eye}
    texts |= {basic(token)["authorization"].split()[1] for token in (boss, eye)}
    texts |= {hashlib.sha256(token.encode()).hexdigest() for token in (boss, eye)}
    for text in texts:
        assert text not in told, f"{text} is in the audit"
    return texts


def test_three_busy_nodes(new_cluster, receiver, tmp_path):
    secret_file = tmp_path / "secret"
    secret_file.write_text(CLUSTER_SECRET)
    cluster = new_cluster(
        "--log-format=json",
        "--log-level=debug",
        f"--cluster-secret-file={secret_file}",
    )
    node = cluster.followers()[0]
    node.topic()
    created = [
        node.publisher(receiver.url, secret=SECRET, bearer_token=BEARER),
        node.publisher(receiver.url + "/2", basic_auth=BASIC, max_attempts=1),
    ]
    rotated = node.post(f"/api/publishers/{created[0]['id']}/rotate-secret")
    created.append(rotated.json()["data"])
    node.publish_many(range(50))
    wait_until(lambda: len(receiver.requests) == 100, "all were delivered")
    receiver.behaviour = fail(401)
    node.publish(1, headers={"x-request-id": "told-by-the-client"})
    wait_until(lambda: len(receiver.requests) > 101, "the failing one was tried")
    # What a client may put into a line.
    node.get("/%00/quote\"/back\\slash")
    node.get("/api/none", headers={"x-request-id": "nowhere", "authorization": BEARER})
    node.post("/api/publishers", {"bearer_token": BEARER, "secret": SECRET})
    tokens = use_tokens(cluster, node)
    leader = cluster.wait_leader()
    leader.terminate()
    assert leader.wait_exit() == 0
    cluster.wait_leader(among=cluster.others(leader))
    logs = [each.log() for each in cluster.nodes]
    lines = [line for log in logs for line in lines_of(log)]
    asked = [line for line in lines if line["message"] == "request"]
    assert all(line["request_id"] and line["method"] for line in asked)
    # The same on the node that was asked and the one that answered.
    for wanted, least in [("told-by-the-client", 2), ("nowhere", 1)]:
        assert sum(line["request_id"] == wanted for line in asked) >= least
    for text in secrets_of(*created) | tokens:
        for log in logs:
            assert text not in log, f"{text} is in the log"


def test_bytes_that_are_no_text(new_node):
    node = new_node("--log-format=json")
    connection = node.connect()
    connection.connect()
    connection.sock.sendall(b"GET /\xff\xfe\xc3 HTTP/1.1\r\nhost: h\r\n\r\n")
    assert connection.sock.recv(1000).startswith(b"HTTP/1.1 404")
    connection.close()
    wait_until(lambda: b'"status":404' in node.log_path.read_bytes(), "it is logged")
    lines_of(node.log_path.read_bytes().decode())  # It would not, were one byte no UTF-8.


def test_a_flood_is_counted(new_node):
    node = new_node("--log-format=json")
    connection = node.connect()
    for _ in range(1000):
        node.get("/none", connection=connection, quiet=True)
    connection.close()
    metrics = node.get("/metrics").body.decode()
    assert node.stop() == 0  # Now the log is written.
    asked = [line for line in lines_of(node.log()) if line.get("path") == "/none"]
    silenced = int(re.search(r"^postoffice_log_silenced_total (\d+)$", metrics, re.M)[1])
    assert silenced > 0
    assert len(asked) + silenced == 1000


def test_a_new_publisher_is_no_error(node, receiver):
    """Of a topic that has messages already: the first look is too early."""
    node.topic()
    message = node.publish(1)["id"]
    node.publisher(receiver.url)
    receiver.wait_messages({message})
    assert " error " not in node.log()


def test_moved_away(new_node):
    """As logrotate does it: rename, then SIGHUP."""
    node = new_node("--log-format=json")
    moved = node.log_path.with_suffix(".1")
    node.log_path.rename(moved)
    node.get("/before")
    node.process.send_signal(signal.SIGHUP)
    wait_until(node.log_path.exists, "there is a new file")
    node.get("/after")
    try:
        wait_until(lambda: "/after" in node.log(), "the new file has the new line")
        assert "/before" in moved.read_text()
        assert "/after" not in moved.read_text()
        lines_of(node.log())
    finally:
        moved.unlink()


def test_a_failure_at_debug_says_who_was_blamed_and_what_followed(new_node, new_receiver):
    node = new_node("--log-format=json", "--log-level=debug")
    answers = iter([200, 422, 429, 429, *[502] * 5])
    receiver = new_receiver(lambda _request: Reply(next(answers, 200)))

    def failures():
        whole = node.log().rpartition("\n")[0]
        return [line for line in lines_of(whole) if line["message"] == "an attempt failed"]

    node.topic()
    publisher = node.publisher(receiver.url, max_in_flight=1)["id"]
    node.publish_many(range(10))
    node.wait_backlog(publisher)
    wait_until(lambda: len(failures()) == 8, "each failure is logged")
    lines = failures()
    told = [(line["status"], line["blamed"], line["failures_in_a_row"], line["breaker_before"],
             line["breaker"]) for line in lines]
    assert told == [
        (422, "message", 0, "closed", "closed"),
        *[(429, "load", 0, "closed", "closed")] * 2,
        (502, "message", 1, "closed", "closed"),
        *[(502, "target", count, "closed", "closed") for count in (2, 3, 4)],
        (502, "target", 5, "closed", "open"),
    ]
    assert (lines[0]["window"], lines[-1]["window"]) == (1, 0)
    receiver.behaviour = fail(429)
    node.publish_many(range(100))
    wait_until(lambda: any(line["pace_per_minute_before"] == 0 < line["pace_per_minute"]
                           for line in failures()[8:]), "a line shows that the pace begins")
