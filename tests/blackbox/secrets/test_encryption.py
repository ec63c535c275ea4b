"""With --secrets-key-file no secret is in a file, the API is as without it, and a node that lacks
the key does no harm."""

import json
import re

import pytest

from node import run_program, wait_until
from steps.access import patch
from steps.clustering import recover
from steps.encryption import (
    Records, backup_bytes, found, give_keys, id_of, new_key, signing_secret, state, wait_key,
    with_keys, word,
)  # fmt: skip
from steps.metrics import scrape
from steps.storage import restore
from steps.upgrade import wait_level

pytestmark = pytest.mark.no_key


@pytest.mark.sanitize
@pytest.mark.libraries
def test_no_secret_is_in_a_file_a_backup_or_the_output(new_node, receiver, authority, tmp_path):
    key = new_key()
    node = give_keys(new_node(start=False), tmp_path, key)
    node.cluster_secret = None  # Sessions would take their key from it.
    records = Records(receiver, authority).create(node.start())
    records.check(node)
    node.kill()
    records.check(node.start())
    backup = backup_bytes(node)
    assert node.stop() == 0
    assert found({*records.all, key}, node.directory, node.log_path, backup) == set()
    assert not (node.directory / "session-key").exists()


def test_without_a_key_the_search_finds_every_secret(node, receiver, authority):
    """This shows that the test above can fail."""
    records = Records(receiver, authority).create(node)
    records.check(node)
    assert found(records.all, node.directory) == records.all
    assert state(node) is None
    assert scrape(node)['postoffice_secrets_key_info{key="none"}'] == 1


def test_a_new_cluster_never_has_a_plain_secret(new_cluster, receiver, authority, tmp_path):
    cluster = new_cluster(make=with_keys(tmp_path, new_key()))
    records = Records(receiver, authority).create(cluster.wait_leader())
    cluster.wait_agreement()
    records.check(cluster.make_leader(cluster.followers()[0]))
    assert found(records.all, *(node.directory for node in cluster.nodes)) == set()


def test_audit_rows_mask_the_password_of_an_origin_without_a_key(node):
    wait_level(node)
    old, new = word("old"), word("new")
    node.topic(origin_host=f"https://me:{old}@shop.example/")
    change = {"origin_host": f"https://me:{new}@shop.example/"}
    assert node.request("PATCH", "/api/topics/orders", change).status == 200
    assert found({old, new}, backup_bytes(node)) == {new}
    assert node.delete("/api/topics/orders").status == 204
    assert found({old, new}, backup_bytes(node)) == set()
    assert b"https://me:***@shop.example/" in node.get("/api/audit").body


# ---- The API is the same ----


def all_that_shows(node):
    shown = [node.get(f"/api/{path}").json()["data"] for path in ("topics", "publishers")]
    rows = node.get("/api/history?limit=1000").json()["data"]
    shown.append([{**row, "id": 0} for row in rows if row["type"] not in ("leader", "secrets")])
    shown.append(node.get("/api/audit?limit=1000").json()["data"])
    by_chance = r'"\d{4}-\d\d-\d\dT[^"]*"|"(request_id|in_flight|\w+_per_second)": .*'
    return re.sub(by_chance, "", json.dumps(shown, indent=0)).splitlines()


def draw_change(dice, url):
    """Few values, so that many changes repeat the stored one, or take the target of another."""
    path = dice.choice(["a", "b", "%61", "c"])
    choices = {
        "target": [f"{url}/{path}"],
        "target_is_secret": [True, True, False],
        "secret": [*SECRETS, None],
        "bearer_token": ["one", "two", "***", None],
        "headers": [{"x-a": "1"}, {"x-a": "2"}, {"x-a": "***", "x-b": "1"}, None],
        "description": ["d", "e"],
    }
    return {
        name: dice.choice(choices[name]) for name in dice.sample([*choices], dice.randint(1, 3))
    }


SECRETS = [signing_secret() for _ in range(3)]


def draw_request(dice, url):
    if dice.random() < 0.2:
        change = dice.choice([
            {"inbox": "github", "inbox_secret": dice.choice(SECRETS)},
            {"inbox": None},
            {"origin_host": f"https://me:{dice.choice(['p', 'q', '***'])}@shop.example/"},
            {"retention_seconds": dice.choice([1000, 2000])},
        ])  # fmt: skip
        return "PATCH", "/api/topics/orders", change
    if dice.random() < 0.1:
        new = {"topic": "orders", "target": f"{url}/d", **draw_change(dice, url)}
        return "POST", "/api/publishers", new
    return "PATCH", f"/api/publishers/{dice.randint(1, 3)}", draw_change(dice, url)


def test_the_api_is_the_same_with_and_without_a_key(new_node, receiver, seed, tmp_path):
    """One node has no key. The other is switched on, rotated and switched off amid the changes."""
    keys = ["none"]
    plain, sealed = new_node(), give_keys(new_node(start=False), tmp_path, *keys).start()
    for node in (plain, sealed):
        node.topic()
        node.publisher(f"{receiver.url}/a", secret=SECRETS[0], target_is_secret=True)
    for key in (new_key(), new_key(), "none"):
        keys.insert(0, key)
        give_keys(sealed, tmp_path, *keys)
        for step in range(120):
            if step == 40:
                wait_key(sealed, key)
            request = draw_request(seed, receiver.url)
            assert plain.request(*request).status == sealed.request(*request).status, request
        assert sealed.stop() == 0
        assert all_that_shows(sealed.start()) == all_that_shows(plain)


def test_a_rotation_of_a_signing_secret_is_sealed(new_node, receiver, authority, tmp_path):
    node = give_keys(new_node(start=False), tmp_path, new_key()).start()
    records = Records(receiver, authority).create(node)
    rotated = node.post(f"{records.path_of('signed')}/rotate-secret").json()["data"]["secret"]
    del records.signing[1]  # The oldest and the latest go on signing.
    records.signing.append(rotated)
    records.check(node)
    assert found({*records.all, rotated}, node.directory) == set()
    assert patch(node, records.ids["plain"], target=f"{receiver.url}/{records.path}").status == 409


# ---- A node without the key ----


@pytest.mark.parametrize("end", ["kill", "stop"])
def test_a_node_without_its_key_stops_and_keeps_its_data(
    new_node, receiver, authority, tmp_path, end
):
    key = new_key()
    node = give_keys(new_node(start=False), tmp_path, key).start()
    records = Records(receiver, authority).create(node)
    receiver.down()
    waiting = node.publish(1)["id"]
    getattr(node, end)()
    receiver.up()
    for keys in ([], [new_key()], ["none"]):
        node.log_path.write_text("")
        assert give_keys(node, tmp_path, *keys).start(wait=False).wait_exit() == 1
        remedy = f"key {id_of(key)}, which this node lacks: add it to --secrets-key-file"
        assert remedy in node.log()
        assert "repair" not in node.log()
    assert receiver.arrived() == []
    give_keys(node, tmp_path, key).start()
    wait_until(lambda: receiver.counts()[waiting] >= 4, "the waiting message has arrived")
    records.check(node)


def test_a_node_needs_its_key_before_it_has_any_secret(new_node, tmp_path):
    """Otherwise it could not encrypt the first one."""
    key = new_key()
    node = give_keys(new_node(start=False), tmp_path, key).start()
    wait_key(node, key)
    assert node.stop() == 0
    assert give_keys(node, tmp_path).start(wait=False).wait_exit() == 1
    assert f"key {id_of(key)}, which this node lacks" in node.log()


def test_a_member_without_the_key_is_not_rebuilt(new_cluster, receiver, authority, tmp_path):
    key = new_key()
    cluster = new_cluster(make=with_keys(tmp_path, key))
    records = Records(receiver, authority).create(cluster.wait_leader())
    cluster.wait_agreement()
    member = cluster.followers()[0]
    assert member.stop() == 0
    assert give_keys(member, tmp_path).start(wait=False).wait_exit() == 1
    give_keys(member, tmp_path, key).start()
    records.check(cluster.make_leader(member))
    assert "rebuil" not in member.log() and not list(member.directory.glob("set-aside*"))


def test_a_node_that_joins_without_the_key_stays_a_learner(new_node, tmp_path):
    key = new_key()
    first = give_keys(new_node("--node-id=1", start=False), tmp_path, key).start()
    first.topic(inbox="github", inbox_secret=word("inbox"))
    late = new_node("--node-id=2", f"--join={first.url}", start=False).start(wait=False)
    assert late.wait_exit() == 1
    assert id_of(key) in late.log()
    members = first.get("/api/cluster").json()["data"]["members"]
    assert [member["role"] for member in members] == ["voter", "learner"]
    first.publish(1)
    wait_key(give_keys(late, tmp_path, key).start(), key)


def test_offline_commands_need_no_key_and_name_it(new_node, receiver, authority, tmp_path):
    key = new_key()
    node = give_keys(new_node(start=False), tmp_path, key).start()
    records = Records(receiver, authority).create(node)
    (backup := tmp_path / "backup").write_bytes(backup_bytes(node))
    node.kill()
    for subject in (backup, f"--data-dir={node.directory}"):
        report = json.loads(run_program("check", subject, "--json").stdout)
        assert report["secrets_keys"] == [id_of(key)]
        assert id_of(key) in run_program("check", subject).stdout
    compacted = run_program("compact", f"--data-dir={node.directory}")
    assert f"--secrets-key-file must have the key {id_of(key)}." in compacted.stdout
    records.check(node.start())
    assert node.stop() == 0
    copy = give_keys(new_node(start=False), tmp_path, key)
    assert restore(backup, copy, "--deliver")["secrets_keys"] == [id_of(key)]
    receiver.requests.clear()
    records.check(copy.start())


def test_recover_needs_no_key_and_names_it(new_cluster, receiver, authority, tmp_path):
    key = new_key()
    cluster = new_cluster(make=with_keys(tmp_path, key))
    survivor = cluster.wait_leader()
    records = Records(receiver, authority).create(survivor)
    for node in cluster.nodes:
        node.kill()
    assert f"--secrets-key-file must have the key {id_of(key)}." in recover(survivor).stdout
    records.check(survivor.start())


@pytest.mark.parametrize("text", ["", "# no key\n", "c2hvcnQ=\n", None])
def test_a_bad_file_stops_the_start(new_node, tmp_path, text):
    node = give_keys(new_node(start=False), tmp_path, new_key())
    if text is None:
        node.key_file.unlink()
    else:
        node.key_file.write_text(text)
    assert node.start(wait=False).wait_exit() != 0
    assert "--secrets-key-file" in node.log() and "c2hvcnQ" not in node.log()
    assert not node.directory.exists()


def test_a_session_outlives_a_restart_but_not_the_key(new_node, tmp_path):
    """The node first starts without a key, so it has a file that older disk copies have too."""
    node = new_node(start=False)
    node.cluster_secret = None  # Sessions would take their key from it.
    node.start()
    token = node.post("/api/tokens", {"name": "me", "role": "admin"}).json()["data"]["token"]
    statuses = []
    key = new_key()
    for keys in ([key], [key], ["none", key]):
        cookie = node.post("/api/session", {"token": token}).headers["set-cookie"].split(";")[0]
        assert node.stop() == 0
        give_keys(node, tmp_path, *keys).start()
        statuses.append(node.get("/api/topics", headers={"cookie": cookie}).status)
        assert (node.directory / "session-key").exists() == (keys[0] == "none")
    assert statuses == [401, 200, 401]
