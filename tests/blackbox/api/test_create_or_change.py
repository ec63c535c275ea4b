"""Creating a publisher with some options, and changing a plain one to them, agree. So do the
previews and a definitions file."""

import itertools

import pytest

from steps.cli import apply
from steps.upgrade import wait_level

BASES = {
    "http": {"target": "http://127.0.0.1:9/a"},
    "pull": {"target": "pull://w/a"},
    "pubsub": {"type": "pubsub", "target": "projects/p-123456/topics/aaa"},
    "link": {"type": "postoffice", "target": "http://127.0.0.1:9/api/topics/a"},
}
VALUES = {
    "ordering": ["key", "strict", "none", None],
    "max_in_flight": [4, None],
    "guarantee": ["at_most_once"],
    "body_format": ["envelope", "original"],
    "secret": ["text:abcdefghijklmnopqrstuvwx", "short"],
    "headers": [{"x-a": "b"}, {"authorization": "b"}, {"host": "b"}, {"x-a": "{{/key}}"}],
    "basic_auth": ["a:b"],
    "bearer_token": ["abc"],
    "oauth_token_url": ["https://a.example/"],
    "success_statuses": [[409]],
    "dead_statuses": [[400], [409]],
    "target_is_secret": [True, None],
    "method": ["PUT"],
    "body_template": ['{"a":"{{/payload/a}}"}', '{"a":"{{/a}}"}'],
    "path_template": ["/{{/payload/a}}"],
    "header_templates": [{"x-a": "{{/key}}"}, {"x-s": "{{/signature/hex}}"}],
    "delete_path": ["/{{/payload/id}}"],
    "collapse_seconds": [5],
    "batch": ["array"],
    "on_poison": ["block", None],
    "expire_after_seconds": [3],
    "seconds_retry": [7200, None],
    "chunk_size": [5, None],
    "max_attempts": [1, None],
    "filter": [{"attributes": {"a": "b"}}, {"attributes": {"a": "b*"}}],
    "target": [
        *["http://127.0.0.1:9/b", "pull://w/b", "bbb", "127.0.0.1:9/b", "http://u:p@127.0.0.1:9/b"],
        *["http://127.0.0.1:9/api/topics/b", "http://127.0.0.1:9/?token=x8Kq2LmN9pR4sT7vW1yZ"],
    ],
}
SINGLES = [{name: value} for name, values in VALUES.items() for value in values]
SINGLES.append({"delete_when": {"payload": {"/op": "d"}}, "delete_path": "/{{/payload/id}}"})
SINGLES.append({**SINGLES[-1], "ordering": "key"})
PAIRS = [{**a, **b} for a, b in itertools.combinations(SINGLES, 2) if not a.keys() & b.keys()]
OWN = {"id", "created_at", "updated_at", "paused_at", "diagnosis", "now", "state_since"}


@pytest.fixture
def node(new_node):
    made = new_node("--pubsub-project=p-123456")
    wait_level(made)
    made.topic()
    return made


def verdict(answer):
    """Returns the errors, or the warnings."""
    if answer.status >= 300:
        return answer.status, answer.errors
    return 200, sorted((one["pointer"], one["detail"]) for one in answer.json().get("warnings", []))


def options_of(answer):
    shown = answer.json()["data"] if answer.status < 300 else {}
    return {name: value for name, value in shown.items() if name not in OWN}


def plain(node, base):
    answer = node.post("/api/publishers", base)
    assert answer.status == 201, answer
    return f"/api/publishers/{answer.json()['data']['id']}"


@pytest.mark.parametrize("kind", BASES)
def test_creating_and_changing_agree(node, seed, kind):
    base = {"topic": "orders", "active": False, **BASES[kind]}
    path = plain(node, base)
    accepted, defaults = 0, options_of(node.get(path))
    node.delete(path)
    for options in SINGLES + seed.sample(PAIRS, 60):
        previews = [node.post("/api/publishers/preview", {**base, **options})]
        created = node.post("/api/publishers", {**base, **options})
        if created.status == 201:
            accepted += 1
            node.delete(f"/api/publishers/{created.json()['data']['id']}")
        path = plain(node, base)
        previews += [node.post(f"{path}/{route}", options) for route in ("preview", "compare")]
        changed = node.request("PATCH", path, options)
        node.delete(path)
        for other in (changed, *previews):
            assert verdict(other) == verdict(created), options
        assert options_of(changed) == options_of(created), options
        if not any(options.values()):
            assert options_of(created) == defaults, options
    assert 20 < accepted < len(SINGLES) + 40


@pytest.mark.parametrize("kind", BASES)
def test_a_file_is_refused_if_the_api_refuses_it(node, tmp_path, seed, kind):
    base = {"topic": "orders", "name": "one", "active": False, **BASES[kind]}
    credentials = {"secret", "basic_auth", "bearer_token", "target"}  # A file only refers to those.
    for options in seed.sample([each for each in PAIRS if not each.keys() & credentials], 12):
        file = {"publishers": [{**base, **options}]}
        is_refused = node.post("/api/publishers/preview", {**base, **options}).status != 200
        assert apply(node, tmp_path, file, "--dry-run").returncode == is_refused, options
        path = plain(node, base)
        assert apply(node, tmp_path, file, "--dry-run").returncode == is_refused, options
        node.delete(path)


def test_a_publisher_with_a_private_target_becomes_a_customers_with_a_warning(node):
    base = {"topic": "orders", "active": False, "target": "http://10.0.0.1/"}
    refused = node.post("/api/publishers", {**base, "of_customer": "yes"})
    path = plain(node, base)
    changed = node.request("PATCH", path, {"of_customer": "yes"})
    assert verdict(changed) == (200, [("/target", *refused.errors["target"])])
    assert verdict(node.request("PATCH", path, {"max_attempts": 3})) == (200, [])
