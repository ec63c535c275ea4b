"""Token servers and gateways that depart from the standard of OAuth."""

import base64
import json

import pytest

from receiver import Reply, fail
from steps.targets import CLIENT, MARK, SECRET, TokenServer, attempts_of
from steps.upgrade import wait_level
from test_oauth import credentials, last_error


@pytest.fixture
def node(trusting, name):
    wait_level(trusting)
    trusting.topic(name)
    return trusting


@pytest.fixture
def tokens():
    made = TokenServer().up()
    yield made
    made.down()


@pytest.mark.parametrize(("mark", "kind"), [(b"", "BearerToken"), (b"", "JWT"), (MARK, "Bearer")])
def test_tokens_by_other_names(node, name, tokens, new_receiver, mark, kind):
    tokens.valid.add("A")
    body = json.dumps({"access_token": "A", "token_type": kind})
    tokens.reply = Reply(200, {}, mark + body.encode())
    publisher = node.publisher(new_receiver(tokens.judges).url, name, **credentials(tokens))
    answer = node.post(f"/api/publishers/{publisher['id']}/test").json()
    assert answer["data"]["test"]["status"] == 204, answer


def test_a_gateway_answers_403_to_an_old_token(node, name, tokens, new_receiver):
    target = new_receiver(lambda got: Reply(204 if tokens.judges(got).status == 204 else 403))
    publisher = node.publisher(target.url, name, max_attempts=1, **credentials(tokens))
    assert attempts_of(node, name, publisher) == 1
    tokens.valid.clear()
    assert attempts_of(node, name, publisher) == 1
    assert tokens.given == ["token-1", "token-2"]


def test_a_token_server_does_not_decode_the_secret(node, name, tokens, new_receiver):
    tokens.pair_of = lambda request: tuple(
        base64.b64decode(request.headers["authorization"].split()[1]).decode().split(":", 1)
    )
    publisher = node.publisher(new_receiver(tokens.judges).url, name, **credentials(tokens))
    answer = node.post(f"/api/publishers/{publisher['id']}/test").json()
    assert answer["data"]["test"]["status"] == 204, answer
    tokens.valid.clear()
    assert attempts_of(node, name, publisher) == 1
    assert [tokens.pair_of(each) == (CLIENT, SECRET) for each in tokens.arrived()] == [0, 1, 1]


@pytest.mark.parametrize(
    ("words", "told"),
    [
        (lambda _: "The client is disabled", "the answer was 401 The client is disabled"),
        (lambda request: f"wrong: {request.headers['authorization']}", "the answer was 401"),
    ],
)
def test_the_words_of_a_token_server(node, name, new_receiver, tokens, words, told):
    tokens.behaviour = lambda got: Reply(401, {}, json.dumps({"message": words(got)}).encode())
    publisher = node.publisher(new_receiver(fail()).url, name, **credentials(tokens))
    node.publish(1, name)
    assert last_error(node, publisher["id"])["text"].endswith(told)
