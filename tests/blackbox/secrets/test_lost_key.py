"""--without-secrets costs the secrets and no message, and nothing is sent or taken without them."""

import time

import pytest

from node import wait_until
from senders import event, signed as signed_by
from steps.access import patch
from steps.cli import apply, good, run_at
from steps.clustering import recover
from steps.delivery import verify
from steps.encryption import (
    Records,
    backup_bytes,
    give_keys,
    new_key,
    signing_secret,
    state,
    wait_key,
)
from steps.inbox import OTHER, change, inbox, post
from steps.metrics import scrape
from steps.monitoring import wait_headline
from steps.storage import restore, shown

pytestmark = pytest.mark.no_key

ORIGINAL = {"body_format": "original", "seconds_retry": 1, "retry_max_seconds": 1}
LOST = {
    "signed": "headers, secret, bearer_token",
    "basic": "basic_auth",
    "hidden": "target",
    "oauth": "oauth_client_secret",
    "tls": "client_key",
    "link": "bearer_token",
}


@pytest.fixture
def lose_key(new_node, receiver, authority, tmp_path):
    """Returns a node whose secrets were removed, its records, and a message that waits."""

    def lose(how, *flags, **topic):
        node = give_keys(new_node(start=False), tmp_path, new_key()).start()
        records = Records(receiver, authority).create(node)
        assert not topic or change(node, "orders", **topic).status == 200
        receiver.down()
        waiting = node.publish(1)["id"]
        assert change(node, "idle", recovery_enabled=True).status == 200
        (backup := tmp_path / "backup").write_bytes(backup_bytes(node))
        node.kill()
        receiver.up()
        if how == "recover":
            said = good(recover(node, "--without-secrets"))
            assert "Publishers that have lost secrets: 6." in said and "must have" not in said
            return give_keys(node, tmp_path).start(), records, waiting
        copy = new_node(start=False)
        summary = restore(backup, copy, "--without-secrets", *flags)
        assert (summary["topics_without_secrets"], summary["publishers_without_secrets"]) == (2, 6)
        assert "secrets_keys" not in summary
        return copy.start(), records, waiting

    return lose


def reasons(node, records):
    told = {name: node.publisher_state(identity) for name, identity in records.ids.items()}
    return {name: each["state_reason"] for name, each in told.items() if not each["active"]}


@pytest.mark.parametrize("how", [["restore"], ["restore", "--deliver"], ["recover"]], ids=" ".join)
def test_nothing_is_sent_or_taken_until_there_are_new_secrets(lose_key, receiver, tmp_path, how):
    node, records, waiting = lose_key(*how)
    good(run_at(node, "publisher", "resume", "--reason", "restored"))
    good(run_at(node, "publisher", "resume", "--host", f"{receiver.host}:{receiver.port}"))
    assert reasons(node, records) == {name: f"secrets lost: {lost}" for name, lost in LOST.items()}
    assert node.post(f"/api/publishers/{records.ids['plain']}/resume").status == 200
    receiver.wait_messages([waiting])
    assert state(node) is None
    assert all(
        post(node, "in", secret=secret).status == 404 for secret in ("", "***", *records.inbox)
    )
    idle = shown(node, "idle")
    assert idle["origin_host"] == f"http://127.0.0.1:{receiver.port}/"
    assert idle["recovery_enabled"] is False
    assert node.post(f"{records.path_of('hidden')}/resume").status == 409
    assert patch(node, records.ids["hidden"], description="d", active=True).status == 409
    assert {each.path for each in receiver.arrived()} == {"/hook/plain"}

    assert node.stop() == 0
    wait_key(give_keys(node, tmp_path, key := new_key()).start(), key)
    secret = signing_secret()
    assert patch(node, records.ids["signed"], secret=secret, active=True).status == 200
    resumed = patch(node, records.ids["hidden"], target=f"{receiver.url}/new", active=True)
    assert resumed.status == 200
    assert all(patch(node, records.ids[name], description="d").status == 200 for name in LOST)
    receiver.wait_for(
        lambda requests: len({each.path for each in requests}) == 3, "both publishers"
    )
    sent = {each.path: each for each in receiver.arrived() if each.message_id == waiting}
    assert set(sent) == {"/hook/plain", "/hook/signed", "/hook/new"}
    signed = sent["/hook/signed"]
    assert verify(signed, secret) and " " not in signed.headers["webhook-signature"]
    assert "authorization" not in signed.headers and "x-key" not in signed.headers
    assert change(node, "in", inbox="github", inbox_secret="new secret").status == 200
    assert post(node, "in", secret="new secret").status == 200


def test_a_definitions_file_gives_the_secrets_back_and_resumes_nothing(
    lose_key, receiver, tmp_path
):
    node, records, waiting = lose_key("recover")
    env = {
        "URL": f"{receiver.url}/{records.path}",
        "SECRET": records.signing[0],
        "TOKEN": records.bearer,
    }
    wanted = {
        "hidden": {"target": {"env": "URL"}, "target_is_secret": True},
        "signed": {"target": f"{receiver.url}/signed", "secret": {"env": "SECRET"},
                   "bearer_token": {"env": "TOKEN"}},
    }  # fmt: skip
    file = {"publishers": [{"topic": "orders", **each} for each in wanted.values()]}
    for _ in range(2):
        assert records.path not in good(apply(node, tmp_path, file, env=env))
    assert set(reasons(node, records)) == set(LOST)
    for name in wanted:
        assert node.post(f"{records.path_of(name)}/resume").status == 200
    receiver.wait_for(
        lambda requests: len({each.path for each in requests}) == 3, "both publishers"
    )
    sent = {each.path: each for each in receiver.arrived() if each.message_id == waiting}
    assert set(sent) == {"/hook/plain", "/hook/signed", f"/hook/{records.path}"}
    assert verify(sent["/hook/signed"], records.signing[0])
    assert sent["/hook/signed"].headers["authorization"] == f"Bearer {records.bearer}"


def halted(node):
    return [name for name in scrape(node) if name.startswith("postoffice_publisher_halted{")]


def test_the_pause_fires_the_alert_and_says_what_to_do(lose_key):
    node, records, _ = lose_key("restore", "--deliver")
    assert len(halted(node)) == 6 and all('reason="restored"' in name for name in halted(node))
    assert "and only then resume it" in wait_headline(node, "publisher_paused")[1]
    imitation = {"reason": "secrets lost: secret"}
    assert node.post(f"{records.path_of('plain')}/pause", imitation).status == 200
    assert len(halted(node)) == 6


def test_the_pause_holds_retention(lose_key):
    node, records, waiting = lose_key("restore", "--deliver", retention_seconds=1)
    for identity in (records.ids[name] for name in ("plain", "basic", "hidden")):
        assert node.delete(f"/api/publishers/{identity}").status == 204
    assert node.post(f"/api/messages/{waiting}/discard").status == 200
    time.sleep(1)  # The witness must be younger.
    node.topic("witness", retention_seconds=1)
    for _ in range(2):  # The second sweep has begun after the message was due.
        node.publish(1, "witness")
        wait_until(lambda: shown(node, "witness")["messages"] == 0, "retention has run")
    assert shown(node)["messages"] == 1
    assert node.post(f"{records.path_of('signed')}/resume").status == 200
    wait_until(lambda: shown(node)["messages"] == 0, "the message is removed")


@pytest.mark.parametrize("how", ["restore", "recover"])
def test_stored_webhooks_wait_for_a_new_inbox_secret_and_are_signed_with_it(
    new_node, receiver, tmp_path, how
):
    node = give_keys(new_node(start=False), tmp_path, new_key()).start()
    kinds = ("github", "shopify", "stripe", "standard")
    receiver.down()
    ids = {}
    for kind in kinds:
        inbox(node, kind, kind)
        ids[kind] = node.publisher(f"{receiver.url}/{kind}", kind, **ORIGINAL)["id"]
        assert post(node, kind, event("1"), kind=kind).status == 200
    both = node.publisher(f"{receiver.url}/both", "github", bearer_token="b", **ORIGINAL)["id"]
    node.publisher(f"{receiver.url}/envelope", "github", seconds_retry=1, retry_max_seconds=1)
    (backup := tmp_path / "backup").write_bytes(backup_bytes(node))
    node.kill()
    receiver.up()
    if how == "recover":
        good(recover(node, "--without-secrets"))
    else:
        restore(backup, node := new_node(start=False), "--without-secrets")
    give_keys(node, tmp_path, new_key()).start()
    good(run_at(node, "publisher", "resume", "--reason", "restored"))
    receiver.wait_requests(1)
    told = [node.publisher_state(each)["state_reason"] for each in (*ids.values(), both)]
    assert told == ["secrets lost: inbox_secret"] * 4 + ["secrets lost: bearer_token, inbox_secret"]
    assert {each.path for each in receiver.arrived()} == {"/hook/envelope"}
    assert f"postoffice publisher show {both}" in good(run_at(node, "status"))

    for kind in kinds:
        assert change(node, kind, inbox=kind, inbox_secret=OTHER).status == 200
        assert node.post(f"/api/publishers/{ids[kind]}/resume").status == 200
    receiver.wait_for(lambda requests: len({each.path for each in requests}) == 5, "all are sent")
    sent = {each.path.removeprefix("/hook/"): each for each in receiver.arrived()}
    for kind in kinds:
        got = sent[kind].headers
        now = got["webhook-timestamp"] or got.get("stripe-signature", "")[2:12]
        identity = got["webhook-id"] if kind == "standard" else "1"
        for name, value in signed_by(kind, sent[kind].body, identity, OTHER, now=now).items():
            assert value.split(",v0=")[0].split()[-1] in got[name], (kind, name)
