"""A member that has lost its disk gives no final answer before it has its snapshot."""

import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from node import free_port, run_program, wait_until
from steps.process import lives

OF_THE_NODE = {"/api/session", "/api/health", "/api/cluster", "/api/events", "/api/backup"}


@pytest.mark.sanitize
def test_every_request_about_the_state_gets_503(new_node, tmp_path):
    def status(method, path, token=None):
        body = {"key": "k"} if method in ("POST", "PATCH") else None
        headers = {"authorization": f"Bearer {token or made.stdout.split()[-1]}"}
        return node.request(method, path, body, headers).status

    tokens = tmp_path / "tokens"
    made = run_program("token", "create", "--name=admin", "--role=admin", f"--file={tokens}")
    node = new_node(f"--api-tokens-file={tokens}", start=False)
    ports = (node.raft_port, free_port(), free_port())
    members = ",".join(f"{n}={node.host}:{port}" for n, port in enumerate(ports, 1))
    node.flags = [*node.flags, "--node-id=1", f"--initial-cluster={members}"]
    node.start(wait=False)
    wait_until(lambda: lives(node), "it listens")
    requests = [
        (method.upper(), re.sub(r"{\w+}", "1", path))
        for path, methods in node.get("/openapi.json").json()["paths"].items()
        if path.startswith(("/api/", "/in/")) and path not in OF_THE_NODE
        for method in methods.keys() & {"get", "post", "patch", "delete"}
    ]
    assert ("POST", "/api/topics/1/cancel") in requests
    requests.append(("GET", "/api/messages/1?consistency=local"))
    requests.append(("POST", "/api/messages", "a-token-that-only-the-cluster-knows"))
    with ThreadPoolExecutor(len(requests)) as pool:
        answers = dict(zip(requests, pool.map(lambda each: status(*each), requests)))
    assert {each: answer for each, answer in answers.items() if answer != 503} == {}


def test_a_member_with_a_state_shows_links_and_charts_without_a_leader(new_cluster):
    cluster = new_cluster()
    node = cluster.wait_leader()
    node.topic()
    for other in cluster.others(node):
        other.kill()
    wait_until(lambda: not cluster.told_by(node)["leader"], "it has stepped down")
    for path in ("/api/links", "/api/stats", "/api/cluster/definitions"):
        assert node.get(path).status == 200, path
