"""Deliveries through a company's outgoing proxy."""

import json
from pathlib import Path

import pytest

from forward_proxy import ForwardProxy
from google import PubSub
from name_server import NameServer, why_not
from node import Node, run_program, wait_until
from raw_receiver import RawReceiver, read_request
from receiver import Reply, ok
from steps.check import flip

pytestmark = [pytest.mark.libraries, pytest.mark.sanitize]

PASSWORD = "s3cret:with@signs"
IN_URL = "s3cret%3Awith%40signs"


@pytest.fixture
def proxy():
    made = ForwardProxy().up()
    yield made
    made.down()


def keeps_open(connection, _number):
    """Answers each request and keeps the connection."""
    with connection.makefile("rb") as stream:
        while read_request(stream) is not None:
            connection.sendall(b"HTTP/1.1 204 No Content\r\nkeep-alive: timeout=30\r\n\r\n")


def last_error(node, publisher):
    return wait_until(
        lambda: node.publisher_state(publisher)["last_error"], "an attempt has failed"
    )


def test_http_target(new_node, proxy, new_receiver):
    receiver = new_receiver(lambda _: Reply(headers={"keep-alive": "timeout=30"}))
    node = new_node(f"--target-proxy={proxy.url}")
    node.topic()
    one = node.publisher(receiver.url)["id"]
    for number in range(20):
        node.publish(number)
        node.wait_backlog(one)
    assert {each[:2] for each in proxy.seen} == {("POST", receiver.url)}
    assert len(receiver.arrived()) == 20
    assert proxy.connections == 1
    assert "proxy-authorization" not in {name.lower() for name in proxy.seen[0][2]}


def test_https_target(new_node, proxy, authority, request):
    """In a tunnel, which is kept: the proxy sees neither message nor headers, and
    the target's certificate is verified."""
    node = new_node(f"--target-proxy={proxy.url}", f"--target-ca={authority.file}")
    target = RawReceiver(keeps_open, tls=authority.server("localhost"))
    request.addfinalizer(target.close)
    node.topic()
    one = node.publisher(target.url, bearer_token="for-the-target")["id"]
    for number in range(20):
        node.publish(number)
        node.wait_backlog(one)
    (seen,) = proxy.seen
    assert seen[:2] == ("CONNECT", f"localhost:{target.port}")
    assert "for-the-target" not in str(seen)
    assert target.connections == 1

    other = RawReceiver(keeps_open, tls=authority.server("other.test"))
    request.addfinalizer(other.close)
    node.topic("strange")
    strange = node.publisher(other.url, "strange")["id"]
    node.publish(1, "strange")
    assert last_error(node, strange)["class"] == "tls"


def test_password_is_shown_to_the_proxy_alone(new_node, receiver, request):
    proxy = ForwardProxy(f"me:{PASSWORD}").up()
    request.addfinalizer(proxy.down)
    flag = f"--target-proxy=http://me:{IN_URL}@{proxy.address}"
    node = new_node(flag)
    node.topic()
    one = node.publisher(receiver.url)["id"]
    node.publish(1)
    node.wait_backlog(one)
    (arrived,) = receiver.arrived()
    assert "proxy-authorization" not in arrived.headers
    proxy.credentials = "me:another"
    node.publish(2)
    error = last_error(node, one)
    assert error["class"] == "connect"
    assert f"the proxy {proxy.address} answered 407" in str(error)
    title = Path(f"/proc/{node.process.pid}/cmdline").read_text()
    assert proxy.address in title
    printed = run_program("serve", flag, "--print-config").stdout
    assert f"target-proxy\thttp://***@{proxy.address}\tflag\n" in printed
    for text in (title, printed, node.log(), str(error)):
        assert "s3cret" not in text
    proxy.credentials = f"me:{PASSWORD}"
    node.wait_backlog(one)


def test_https_target_behind_a_proxy_that_refuses(new_node, authority, request):
    proxy = ForwardProxy("me:right").up()
    request.addfinalizer(proxy.down)
    node = new_node(
        f"--target-proxy=http://me:wrong@{proxy.address}", f"--target-ca={authority.file}"
    )
    target = RawReceiver(keeps_open, tls=authority.server("localhost"))
    request.addfinalizer(target.close)
    node.topic()
    one = node.publisher(target.url, retry_max_seconds=1)["id"]
    node.publish(1)
    error = last_error(node, one)
    assert error["class"] == "connect" and "answered 407" in str(error)
    proxy.credentials, proxy.refusal = None, 403
    error = wait_until(
        lambda: (found := last_error(node, one))["class"] == "policy" and found,
        "the proxy's own rules refuse it",
    )
    assert f"the proxy {proxy.address} answered 403" in str(error)
    assert target.connections == 0
    proxy.refusal = None
    node.wait_backlog(one)


def test_proxy_that_is_down(new_node, proxy, new_receiver):
    """Messages wait for it, and those of exceptions do not."""
    inside = new_receiver(ok, host="127.0.0.2")
    outside = new_receiver(ok)
    node = new_node(f"--target-proxy={proxy.url}", "--target-no-proxy=inside.test, 127.0.0.2,")
    proxy.down()
    node.topic()
    waiting = node.publisher(outside.url, retry_max_seconds=1)["id"]
    direct = node.publisher(inside.url)["id"]
    node.publish(1)
    node.wait_backlog(direct)
    error = last_error(node, waiting)
    assert error["class"] == "connect" and proxy.address in str(error)
    assert not outside.arrived() and not proxy.seen
    proxy.up()
    node.wait_backlog(waiting)
    assert len(outside.arrived()) == 1


def test_denied_addresses_stay_denied(new_node, proxy, new_receiver):
    """What counts is the target's address, and not the proxy's; also for a target
    that is denied later."""
    denied = new_receiver(ok, host="127.0.0.6")
    allowed = new_receiver(ok, host="127.0.0.2")
    node = new_node(
        f"--target-proxy={proxy.url}", "--target-deny=127.0.0.6", "--target-deny=127.0.0.1"
    )
    node.topic()
    answer = node.post(
        "/api/publishers", {"topic": "orders", "type": "http", "target": denied.url}
    )
    assert answer.status >= 400
    one = node.publisher(allowed.url)["id"]
    node.publish(1)
    node.wait_backlog(one)
    assert [each[1] for each in proxy.seen] == [allowed.url]
    node.stop()
    node.flags.append("--target-deny=127.0.0.2")
    node.start()
    node.publish(2)
    error = last_error(node, one)
    assert error["class"] == "policy" and "--target-deny" in str(error)
    assert len(proxy.seen) == 1 and len(allowed.arrived()) == 1


@pytest.fixture
def server():
    reason = why_not()
    if reason is not None:
        pytest.skip(f"no mount namespace here: {reason}")
    made = NameServer()
    yield made
    made.close()


def test_a_proxy_that_moves(server, proxy, receiver, request):
    """Its name leads to other addresses, as that of a load balancer does: connections to the
    old ones, which are still good, are used no more."""
    server.addresses = {"proxy.test": [proxy.host]}
    server.ttl = 1
    node = server.make(
        f"--target-proxy=http://proxy.test:{proxy.port}", "--target-no-proxy=none.test"
    )
    request.addfinalizer(node.remove)
    request.addfinalizer(node.close)
    node.start()
    node.topic()
    one = node.publisher(receiver.url)["id"]
    node.publish(1)
    node.wait_backlog(one)
    for host in ("127.0.0.2", "127.0.0.3", "127.0.0.4"):
        other = ForwardProxy(host=host, port=proxy.port).up()
        request.addfinalizer(other.down)
        server.addresses = {"proxy.test": [host]}

        def moved():
            node.publish(2)
            node.wait_backlog(one)
            return other.seen

        wait_until(moved, f"the one at {host} is used")


def test_names(server, proxy, new_receiver, request):
    """Names with addresses are judged by them; others are known to the proxy
    alone, which is found by its own name."""
    server.addresses = {
        "proxy.test": ["127.0.0.1"],
        "denied.test": ["127.0.0.2", "127.0.0.6"],
        "inside.test": ["127.0.0.1"],
    }
    node = server.make(
        f"--target-proxy=http://proxy.test:{proxy.port}",
        "--target-no-proxy=.inside.test,inside.test",
        "--target-deny=127.0.0.6",
    )
    request.addfinalizer(node.remove)
    request.addfinalizer(node.close)
    node.start()
    receiver = new_receiver(ok)
    publishers = {}
    for host in ("outside.test", "hang.test", "inside.test", "denied.test"):
        node.topic(host)
        publishers[host] = node.publisher(f"http://{host}:{receiver.port}/", host)["id"]
        node.publish(host, host)
    for host in ("outside.test", "hang.test", "inside.test"):
        node.wait_backlog(publishers[host])
    error = last_error(node, publishers["denied.test"])
    assert error["class"] == "policy" and "--target-deny" in str(error)
    reached = {each[1].split("/")[2].split(":")[0] for each in proxy.seen}
    assert reached == {"outside.test", "hang.test"}


@pytest.mark.parametrize("is_allowed", [False, True])
def test_a_customers_name_reaches_the_proxy_only_after_a_check(
    server, proxy, new_receiver, request, is_allowed
):
    server.addresses = {"known.test": ["127.0.0.1"]}
    allowed = "127.0.0.1,255.255.255.255" if is_allowed else "127.0.0.1"
    node = server.make(f"--target-proxy={proxy.url}", f"--customer-allow={allowed}")
    request.addfinalizer(node.remove)
    request.addfinalizer(node.close)
    node.start()
    receiver = new_receiver(ok)
    node.topic()
    hosts = ["known.test", "outside.test", "hang.test"]
    for host in hosts:
        url = f"http://{host}:{receiver.port}/"
        publisher = node.publisher(url, of_customer="yes", seconds_timeout=5)["id"]
        for _ in range(2):  # The second one finds the failure in the cache.
            test = node.post(f"/api/publishers/{publisher}/test", {}).body
            assert (b"--customer-allow 255.255.255.255" in test) == (
                host != "known.test" and not is_allowed
            ), test
    reached = {each[1].split("/")[2].split(":")[0] for each in proxy.seen}
    assert reached == set(hosts if is_allowed else hosts[:1])


def test_file_is_read_when_it_changes(new_node, proxy, receiver, tmp_path):
    file = tmp_path / "proxy"
    file.write_text("http://me:s3cret@127.0.0.1:1\n")
    node = new_node(f"--target-proxy-file={file}")
    node.topic()
    one = node.publisher(receiver.url, retry_max_seconds=1)["id"]
    node.publish(1)
    last_error(node, one)
    file.write_text("http://me:s3cret@nonsense\n")
    wait_until(lambda: "cannot reload the proxy" in node.log(), "it is refused")
    file.write_text(f"{proxy.url}\n")
    node.wait_backlog(one)
    assert len(proxy.seen) == 1
    assert "s3cret" not in node.log()


def external_account(folder, base):
    """Credentials that get their tokens from a server at this address."""
    (folder / "subject").write_text("from kubernetes")
    path = folder / "external.json"
    path.write_text(
        json.dumps(
            {
                "type": "external_account",
                "audience": "//iam.googleapis.com/pool",
                "subject_token_type": "urn:ietf:params:oauth:token-type:jwt",
                "token_url": f"{base}/token",
                "credential_source": {"file": str(folder / "subject")},
            }
        )
    )
    return path


@pytest.mark.parametrize("source", ["external", "metadata"])
def test_pubsub(new_node, proxy, new_receiver, request, tmp_path, source):
    """With its token server, but for the one that is part of the machine."""
    google = PubSub().up()
    request.addfinalizer(google.down)
    tokens = new_receiver(lambda _: Reply(200, {}, b'{"access_token":"one","expires_in":3600}'))
    here = f"127.0.0.1:{tokens.port}"
    path = external_account(tmp_path, f"http://{here}")
    node = new_node(
        f"--target-proxy={proxy.url}", f"--pubsub-endpoint={google.endpoint}",
        "--pubsub-project=shop",
        f"--pubsub-credentials={path if source == 'external' else 'metadata'}",
        prefix=["env", f"GCE_METADATA_HOST={here}"],
    )  # fmt: skip
    wait_until(
        lambda: node.get("/api/cluster").json()["data"]["level"] >= 3, "its level is reached"
    )
    node.topic()
    one = node.publisher("orders-out", type="pubsub")["id"]
    node.publish({"n": 1})
    node.wait_backlog(one)
    assert google.payloads() == [{"n": 1}]
    assert google.arrived()[0].headers["authorization"] == "Bearer one"
    through = [each[1].removeprefix("http://") for each in proxy.seen]
    published = f"127.0.0.1:{google.port}/v1/projects/shop/topics/orders-out:publish"
    assert through == ([f"{here}/token"] if source == "external" else []) + [published]


def test_a_process_that_begins_anew_knows_the_password(new_cluster, receiver, request):
    """It gets the command line as it was before the password was hidden."""
    proxy = ForwardProxy(f"me:{PASSWORD}").up()
    request.addfinalizer(proxy.down)
    cluster = new_cluster(f"--target-proxy=http://me:{IN_URL}@{proxy.address}")
    leader = cluster.wait_leader()
    leader.topic()
    one = leader.publisher(receiver.url)["id"]
    leader.publish("find-this-payload")
    leader.wait_backlog(one)
    cluster.wait_agreement()
    damaged = cluster.others(leader)[0]
    assert damaged.stop() == 0
    flip(damaged.directory / "store" / "data.mdb", b"find-this-payload")
    damaged.start()
    wait_until(lambda: "rebuilt from the other members" in damaged.log(), "it is found")
    cluster.make_leader(damaged)
    damaged.publish(2)
    damaged.wait_backlog(one)
    assert len(receiver.arrived()) == 2 and len(proxy.seen) == 2
    assert "s3cret" not in Path(f"/proc/{damaged.process.pid}/cmdline").read_text()


def test_the_environments_proxy_is_not_used(proxy, receiver, request):
    """Neither its proxies nor its exceptions: they are for other programs."""
    other = ForwardProxy().up()
    request.addfinalizer(other.down)
    for flags, expected in (([], 0), ([f"--target-proxy={proxy.url}"], 1)):
        node = Node(
            *flags,
            prefix=["env", f"http_proxy={other.url}", f"all_proxy={other.url}", "no_proxy=*"],
        )
        request.addfinalizer(node.remove)
        request.addfinalizer(node.close)
        node.start()
        node.topic()
        one = node.publisher(receiver.url)["id"]
        node.publish(1)
        node.wait_backlog(one)
        assert len(proxy.seen) == expected
    assert not other.seen


@pytest.mark.parametrize(
    "flag, words",
    [
        ("--target-proxy=https://me:s3cret@proxy.test:1", "it does not begin with http://"),
        ("--target-proxy=http://me:s3cret@proxy.test", "it has no port"),
        ("--target-no-proxy=http://inside.test", "--target-no-proxy"),
    ],
)
def test_settings_that_are_wrong(flag, words, tmp_path):
    done = run_program("serve", flag, f"--data-dir={tmp_path}")
    assert done.returncode == 2 and words in done.stderr
    assert "s3cret" not in done.stderr + done.stdout
