"""What the program suggests or warns of fits the options that led to it."""

import re
import shlex

import pytest

from link_line import guard, token
from node import run_program, wait_until
from receiver import fail
from senders import SECRET
from steps.api import on_terminal
from steps.cli import good, run_at
from steps.inbox import inbox, post
from steps.upgrade import wait_level
from terminal import Terminal


def suggested(text, start):
    """Returns the arguments of the suggested command that begins so."""
    command = re.search(rf"postoffice ({start}[^'\n]*)", text)[1]
    return shlex.split(re.sub(r" --url \S+", "", command))


def warnings_of(answer):
    assert answer.status in (200, 201), answer
    return {each["pointer"]: each["detail"] for each in answer.json().get("warnings", [])}


@pytest.mark.parametrize(("flags", "ordering"), [([], "none"), (["--inbox-key=/id"], "key")])
def test_the_suggested_publisher_of_an_inbox_keeps_its_order(node, flags, ordering):
    wait_level(node)
    told = on_terminal(node, "topic", "create", "in", "--inbox=token", *flags, columns=250)
    arguments = suggested(told, "publisher create")
    node.publish(1, "in")
    wait_until(lambda: "publisher create" in run_at(node, "status").stdout, "status suggests one")
    assert suggested(run_at(node, "status").stdout, "publisher create") == arguments
    good(run_at(node, *[each.replace("URL", "http://127.0.0.1:1/") for each in arguments]))
    publisher = node.publisher_state(1)
    assert (publisher["body_format"], publisher["ordering"]) == ("original", ordering)


def test_a_place_with_dots_is_refused_with_its_pointer(node):
    inbox(node, "in", "token")
    for option in "inbox_key", "inbox_id", "inbox_scope":
        for place, refused in ("data.object.id", True), ("x-id", False), ("/a.b", False):
            answer = node.request("PATCH", "/api/topics/in", {option: place})
            assert (answer.status == 400) == (b"write /data/object/id" in answer.body) == refused
    made = node.post("/api/topics", {"name": "new", "inbox": "token", "inbox_key": ".id"})
    assert made.status == 400 and b"write /id" in made.body


def test_a_test_of_an_original_body_says_that_it_has_no_signature(node, new_receiver):
    inbox(node, "in", "stripe")
    for identity, flags in (1, ["--body-format=original"]), (2, []):
        target = f"--target={new_receiver(fail(401)).url}"
        told = on_terminal(node, "publisher", "create", "-t", "in", target, *flags, columns=250)
        tested = run_at(node, *suggested(told, "publisher test"))
        assert tested.returncode == 1 and suggested(told, "publisher test")[-1] == str(identity)
        assert ("A test lacks" in told) == ("A test lacks" in tested.stderr) == bool(flags)


def test_a_pull_target_names_its_worker_and_its_test_says_that_it_waits(node):
    wait_level(node)
    node.topic()
    told = on_terminal(node, "publisher", "create", "-t", "orders", "--target=pull://anonymous")
    assert "postoffice forward" in told and "publisher test" not in told
    assert "token" not in told
    named = on_terminal(node, "publisher", "create", "-t", "orders", "--target=pull://laptop")
    assert "with the token laptop" in named
    test = Terminal("publisher", "test", 1, f"--url={node.url}", columns=250)
    test.wait_for(lambda text: "for a worker" in text, "word of the wait")
    test.process.terminate()
    test.end()


def test_a_link_without_its_type_is_told_so(new_node):
    site, centre = new_node(), new_node()
    for each in site, centre:
        each.topic("sales")
    secret = token(guard(centre), "shop")
    body = {"topic": "sales", "target": f"{centre.url}/api/topics/sales", "bearer_token": secret}
    created = site.post("/api/publishers", {**body, "type": "http"})
    assert '"postoffice"' in warnings_of(created)["/target"]
    assert "--type postoffice" in run_at(site, "publisher", "test", 1).stderr
    wait_level(site)
    created = site.post("/api/publishers", {**body, "type": "postoffice"})
    assert "/target" not in warnings_of(created)


def test_a_target_without_a_scheme_is_told_that_it_is_not_encrypted(node):
    node.topic()
    for target, warns in ("127.0.0.1:1/a", True), ("http://127.0.0.1:1/b", False):
        body = {"topic": "orders", "type": "http", "target": target}
        created = node.post("/api/publishers", body)
        assert ("not encrypted" in warnings_of(created).get("/target", "")) == warns


def test_a_delay_of_zero_is_told_how_to_turn_it_off(node):
    inbox(node, "in", "token", inbox_key="/id", inbox_delay_seconds=5)
    done = run_at(node, "topic", "change", "in", "--inbox-delay-seconds=0")
    assert done.returncode == 1 and "an empty value" in done.stderr
    good(run_at(node, "topic", "change", "in", "--inbox-delay-seconds="))
    assert node.get("/api/topics/in").json()["data"]["inbox_delay_seconds"] is None


def test_a_retry_of_a_delivered_message_names_the_replay_that_sends_it(node, receiver):
    node.topic()
    node.publisher(receiver.url)
    for payload in range(3):
        node.wait_state(node.publish(payload)["id"], "delivered")
    refused = run_at(node, "message", "retry", 2)
    names = {"PUBLISHER": "1", "ID": "2"}
    arguments = suggested(" ".join(refused.stderr.split()), "replay start")
    good(run_at(node, *[names.get(each, each) for each in arguments]))
    assert receiver.wait_requests(4)[3].body == b"1"


def test_restore_suggests_the_node_that_it_has_made(node, tmp_path):
    good(run_at(node, "backup", tmp_path / "backup"))
    flags = ["--data-dir", str(tmp_path / "new"), "--node-id", "7", "--raft-advertise", "a.test:9"]
    told = good(run_program("restore", tmp_path / "backup", *flags))
    assert suggested(told, "serve") == ["serve", *flags]


def test_a_secret_from_a_pipe_is_read_once(node):
    wait_level(node)
    for verb, flags in ("create", ["--inbox=github"]), ("change", []):
        arguments = "topic", verb, "in", *flags, "--inbox-secret-file=/dev/stdin"
        good(run_at(node, *arguments, stdin=SECRET))
    assert post(node, "in").status == 200
    oauth = ["--oauth-token-url=https://a.test/", "--oauth-client-id=a"]
    for start in ["create", "-t", "in", "--target=https://a.test/", "--paused"], ["change", "1"]:
        arguments = "publisher", *start, *oauth, "--oauth-client-secret-file=/dev/stdin"
        good(run_at(node, *arguments, stdin="secret"))


def test_the_advice_for_a_missing_token_works_without_any_token(new_node, tmp_path):
    """The Debian package starts with an empty token file."""
    tokens = tmp_path / "tokens"
    tokens.touch()
    node = new_node(f"--api-tokens-file={tokens}")
    refusal = run_program("topic", "list", f"--url={node.url}").stderr
    arguments = [each.replace("FILE", str(tokens)) for each in suggested(refusal, "token create")]
    made = run_program(*arguments, "--quiet", env={"POSTOFFICE_URL": node.url})
    assert made.returncode == 0, made.stderr
    node.token = made.stdout.strip()
    wait_until(lambda: node.get("/api/topics").status == 200, "the node accepts the token")
