"""Each kind of request has one User-Agent, because firewalls refuse a request without."""

import re

import pytest

from forward_proxy import ForwardProxy
from google import PubSub, key_file
from node import run_program, wait_until
from origin_host import OriginHost
from receiver import fail
from steps.targets import CLIENT, SECRET, TokenServer
from steps.upgrade import wait_level

pytestmark = [pytest.mark.libraries, pytest.mark.sanitize]


@pytest.fixture
def up(request):
    def start(server):
        request.addfinalizer(server.down)
        return server.up()

    return start


def assert_agent(*requests):
    assert requests
    for each in requests:
        (agent,) = each.headers.get_all("user-agent", [""])
        assert re.fullmatch(r"[Pp]ostoffice/[\d.]+", agent), (each.method, each.path)


def test_token_requests_and_origin_polls_have_a_user_agent(node, receiver, up):
    tokens, origin = up(TokenServer()), up(OriginHost())
    origin.keep("orders", 1)
    wait_level(node)
    node.topic(origin_host=origin.url, recovery_enabled=True)
    node.publisher(
        receiver.url, oauth_token_url=tokens.token_url, oauth_client_id=CLIENT,
        oauth_client_secret=SECRET,
    )  # fmt: skip
    node.publish(2)
    assert_agent(*receiver.wait_requests(1), *tokens.wait_requests(1), *origin.wait_requests(2))


def test_requests_to_pubsub_have_a_user_agent(new_node, up, tmp_path):
    google = up(PubSub())
    key, _ = key_file(tmp_path)
    node = new_node(f"--pubsub-endpoint={google.endpoint}", f"--pubsub-credentials={key}")
    wait_level(node)
    node.topic()
    node.publisher("orders", type="pubsub")
    node.publish(1)
    assert_agent(*google.wait_requests(1))


def test_a_tunnel_is_asked_for_with_a_user_agent(new_node, up):
    proxy = up(ForwardProxy())
    proxy.refusal = 403
    node = new_node(f"--target-proxy={proxy.url}")
    node.topic()
    node.publisher("https://localhost:1/")
    node.publish(1)
    method, _, headers = wait_until(lambda: proxy.seen, "the proxy is asked")[0]
    assert method == "CONNECT" and headers.get("User-Agent", "").startswith("Postoffice/")


def test_a_joining_node_and_the_command_line_have_a_user_agent(new_node, new_receiver):
    member = new_receiver(fail(404))
    run_program("topic", "list", f"--url={member.url}")
    joining = new_node("--node-id=2", f"--join={member.url}", start=False).start(wait=False)
    member.wait_for(lambda got: any("/api/cluster" in each.path for each in got), "the join")
    joining.kill()
    assert_agent(*member.arrived())
