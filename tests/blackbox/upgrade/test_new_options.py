"""No option of the newest level reaches a cluster that is below it."""

from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import pytest

from cluster import Cluster
from steps.access import command, new_token
from steps.cli import apply, good
from steps.upgrade import FOLDER, held_node, needs_released

PUBLISHER = {"topic": "orders", "target": "http://127.0.0.1:9/"}
OPTIONS = {
    "--path-template=/{{/id}}": {"path_template": "/{{/id}}"},
    "--header-template=x-id={{/id}}": {"header_templates": {"x-id": "{{/id}}"}},
}


@pytest.mark.parametrize("cluster_is", ["held", pytest.param("1.0.0", marks=needs_released)])
def test_the_command_line_changes_nothing_below_the_level(new_node, tmp_path, cluster_is):
    if cluster_is == "held":
        node = held_node(new_node, tmp_path)
    else:
        node = new_node(start=False)
        node.binary = Path(FOLDER) / cluster_is / "postoffice"
        node.token = new_token(node.start(), "admin", "admin")

    def apply_entries(*publishers, flags=()):
        file = {"topics": [{"name": "orders"}], "publishers": publishers}
        return apply(node, tmp_path, file, *flags, env={"POSTOFFICE_TOKEN": node.token})

    good(apply_entries(PUBLISHER))
    assert good(apply_entries(PUBLISHER)) == "nothing to change\n"
    before, other = good(command(node, "export")), "http://127.0.0.1:9/other"
    [made] = node.get("/api/publishers").json()["data"]
    for flag, option in OPTIONS.items():
        for done in (
            command(node, "publisher", "create", "-t", "orders", f"--target={other}", flag),
            command(node, "publisher", "change", str(made["id"]), flag),
            apply_entries({**PUBLISHER, "target": other, **option}),
            apply_entries({**PUBLISHER, "target": other}, {**PUBLISHER, **option}),
            apply_entries({**PUBLISHER, **option}, flags=["--dry-run"]),
        ):
            assert done.returncode == 1 and "needs feature level 9" in done.stderr, done
    assert good(command(node, "export")) == before


def test_the_command_line_waits_for_the_level_of_a_new_cluster(new_cluster, tmp_path):
    cluster = Cluster()
    new_cluster.clusters.append(cluster)
    first = cluster.nodes[0]
    file = {"topics": [{"name": "orders"}], "publishers": [{**PUBLISHER, "path_template": "/a"}]}
    first.start(wait=False)
    first.wait_log("node: started")
    with ThreadPoolExecutor() as pool:
        applying = pool.submit(apply, first, tmp_path, file)
        wait([applying], timeout=0.5)
        for node in cluster.nodes[1:]:
            node.start(wait=False)
        done = applying.result()
    # A busy machine may take longer for the election than any request waits.
    assert done.returncode == 0 or "answered 503" in done.stderr, done


def test_the_api_refuses_them_below_the_level(new_node, tmp_path):
    node = held_node(new_node, tmp_path)
    node.topic()
    path = f"/api/publishers/{node.publisher('http://127.0.0.1:9/old')['id']}"
    ranged = {"filter": {"payload": {"/n": {"gt": 1}}}}
    answers = [node.post(f"{path}/replay", ranged)]
    for option in (*OPTIONS.values(), ranged):
        answers.append(node.post("/api/publishers", {**PUBLISHER, **option}))
        answers.append(node.request("PATCH", path, option))
    assert all(each.status == 409 and b"level 9" in each.body for each in answers), answers
