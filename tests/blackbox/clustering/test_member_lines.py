"""Bad lines between members, and between the command line and its node.

Finds an entry that crosses a slow network twice, and a transfer between members that times out
only because it is large.
"""

import json
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import Cluster
from marks import slow
from name_server import OVERLAY, NameServer
from network import HERE, Network, Refused, run
from node import BINARY, Node, environment, run_program, wait_until
from router import Router
from steps.clustering import tls_flags


@pytest.fixture
def network(request):
    try:
        made = Network(congestion_control=getattr(request, "param", None))
    except Refused as refused:
        pytest.skip(f"no network namespaces here: {refused}")
    yield made
    made.close()


@pytest.fixture
def make(network, tmp_path):
    secret = tmp_path / "secret"
    secret.write_text("a secret of these tests alone")
    return network.node(secret)


@pytest.fixture
def wired(make, new_cluster, request):
    made = new_cluster(*getattr(request, "param", ()), make=make)
    made.wait_leader().topic()
    made.wait_agreement()
    return made


@pytest.fixture
def lone(make, request):
    made = make(1)
    request.addfinalizer(made.remove)
    try:
        made.start().topic()
        yield made
    finally:
        made.close()


def message(length):
    return json.dumps({"topic": "orders", "payload": "x" * length})


# ---- Members ----


@pytest.mark.parametrize("rate", ["1mbit", pytest.param("256kbit", marks=slow)])
def test_a_large_entry_crosses_a_thin_line_once(network, wired, rate):
    """It takes more than two election timeouts."""
    length = 900_000
    leader, follower = wired.wait_leader(), wired.followers()[0]
    host = wired.id_of(follower)
    network.throttle(host, rate)
    before = network.carried(host)
    leader.publish("x" * length)
    index = wired.told_by(leader)["commit_index"]

    def caught_up():
        leader.publish("small")
        told = wired.told_by(leader)["members"][host - 1]
        assert network.carried(host) - before < 1.6 * length
        return told["applied_index"] >= index

    wait_until(caught_up, "the follower has the entry", timeout=120)
    wired.wait_agreement()
    assert network.carried(host) - before < 1.6 * length


@pytest.mark.parametrize("wired", [["--election-timeout-ms=1000"]], indirect=True, ids=["1s"])
def test_a_follower_behind_a_thin_line_keeps_its_leader(network, wired):
    leader, follower = wired.wait_leader(), wired.followers()[0]
    network.throttle(wired.id_of(follower), "1mbit", queue="2s")
    leader.publish("x" * 600_000)
    index = wired.told_by(leader)["commit_index"]

    def caught_up():
        follower.publish("forwarded")
        return wired.told_by(leader)["members"][wired.id_of(follower) - 1]["applied_index"] >= index

    wait_until(caught_up, "the follower has the entry")


@slow
def test_a_leader_whose_lines_are_all_thin_stays_and_commits(network, wired):
    """For two seconds no heartbeat arrives either, so parts of the entry must stand in for them."""
    leader = wired.wait_leader()
    term = wired.told_by(leader)["term"]
    ports = {wired.id_of(follower): follower.raft_port for follower in wired.followers()}
    for host in ports:
        # TCP takes a round trip to repair a loss, and that must be well below the election timeout.
        network.throttle(host, "512kbit", queue="100ms")

    def carry(length):
        goals = {host: network.carried(host) + length for host in ports}
        wait_until(
            lambda: published.done() or all(network.carried(host) > goals[host] for host in ports),
            "the entry is on its way",
        )

    with ThreadPoolExecutor(1) as pool:
        published = pool.submit(leader.publish, "x" * 900_000)
        carry(64_000)
        for host, port in ports.items():
            network.starve(host, port, wired.id_of(leader))
        carry(128_000)
        network.heal()
        published.result()
    assert wired.told_by(leader)["term"] == term


def test_status_names_the_mtu_if_only_small_packets_arrive(network, wired):
    leader, (narrow, other) = wired.wait_leader(), wired.followers()
    network.narrow(wired.id_of(narrow), wired.id_of(leader))
    leader.publish("x" * 5000)

    def warning(node):
        lines = run_program("status", f"--url={node.url}").stdout.splitlines()
        return [line for line in lines if "MTU" in line]

    for node in (leader, other):
        (line,) = wait_until(lambda node=node: warning(node), "status warns")
        assert line.startswith(f"  node {wired.id_of(narrow)}: ")
    network.heal()
    wired.wait_agreement()
    wait_until(lambda: not warning(leader) and not warning(other), "the warning ends")


def test_members_connect_with_tls_over_a_long_round_trip(authority, request):
    """Their handshake takes four round trips, of 0.7 s each."""
    try:
        router = Router()
        request.addfinalizer(router.close)
        sites = [router.site(), router.site(delay_ms=350)]
    except Refused as refused:
        pytest.skip(f"no line with delay here: {refused}")

    def make(number, *flags):
        site = sites[number - 1]
        tls = tls_flags(authority, authority.issue(site.address))
        prefix = ["ip", "netns", "exec", site.namespace]
        return Node("--insecure-no-auth", *flags, *tls, host=site.address, prefix=prefix)

    nodes = Cluster(size=2, make=make).nodes
    for node in nodes:
        request.addfinalizer(node.remove)
        node.start(wait=False)
        request.addfinalizer(node.kill)
    for node in nodes:
        wait_until(lambda node=node: "connected to a member" in node.log(), "they are connected")


def unsent(network, host):
    """The bytes that the kernel of this host still means to send."""
    lines = run("ip", "netns", "exec", network.namespace(host), "ss", "-Htn").splitlines()
    return sum(int(line.split()[2]) for line in lines)


def test_a_forwarded_request_ends_with_its_node(network, wired):
    leader, follower = wired.wait_leader(), wired.followers()[0]
    host = wired.id_of(follower)
    network.narrow(wired.id_of(leader), host)
    client = follower.connect()
    client.request("POST", "/api/messages", message(8000), {"content-type": "application/json"})
    wait_until(lambda: unsent(network, host) > 8000, "the request is on its way")
    follower.kill()
    network.heal()
    client.close()
    wait_until(lambda: unsent(network, host) == 0, "nothing is on its way")
    assert leader.publish("the first")["id"] == 1


@slow
@pytest.mark.parametrize("network", ["cubic"], indirect=True)
def test_a_forwarded_request_may_take_more_than_a_minute(network, wired):
    """With BBR it often starves the follower's other connections (docs/troubleshooting.md)."""
    follower = wired.followers()[0]
    network.slow(wired.id_of(follower), "100kbit")
    answer = follower.post("/api/messages", message(900_000), connection=follower.connect(300))
    assert answer.status == 201, answer


@slow
@pytest.mark.parametrize("network", ["cubic"], indirect=True)
def test_the_answer_to_a_forwarded_request_may_take_more_than_a_minute(network, wired):
    """BBR can starve the other connections in this direction too."""
    identity = wired.wait_leader().publish("x" * 900_000)["id"]
    follower = wired.followers()[0]
    wired.wait_agreement()
    network.throttle(wired.id_of(follower), "100kbit")
    answer = follower.get(f"/api/messages/{identity}", connection=follower.connect(300))
    assert answer.status == 200, answer


# Resets the connections that are older than these rules, and counts the new ones.
RESET = """
table inet dials {{
    counter silent {{}}
    counter working {{}}
    set fresh {{ type inet_service; flags dynamic; }}
    chain output {{
        type filter hook output priority 0;
        ip daddr {silent} counter name silent accept
        tcp dport {port} tcp flags syn add @fresh {{ tcp sport }} counter name working
        tcp dport {port} tcp sport != @fresh tcp flags & rst == 0 reject with tcp reset
    }}
}}
"""


def counted(inside, name):
    told = json.loads(run(*inside, "nft", "--json", "list", "counter", "inet", "dials", name))
    return told["nftables"][-1]["counter"]["packets"]


def test_the_address_that_worked_last_is_dialed_first(network, make, request):
    names = NameServer(host=network.address(HERE))
    request.addfinalizer(names.close)
    # The resolver sorts addresses by their distance from the node's own, so the silent one is near.
    silent, moved = network.address(3), network.move(2, 200)
    network.deafen(3, 1)
    names.addresses = {"one.test": [network.address(1)], "two.test": [silent, moved]}
    cluster = Cluster(size=2, make=make)
    one, two = cluster.nodes
    two.host = moved
    for node in cluster.nodes:
        request.addfinalizer(node.remove)
        node.prefix += ["sh", "-c", OVERLAY, str(names.file)]
        node.flags[-1] = f"--initial-cluster=1=one.test:{one.raft_port},2=two.test:{two.raft_port}"
        # Otherwise the first leader would replace each name by an address.
        name = "one" if node is one else "two"
        node.flags.append(f"--raft-advertise={name}.test:{node.raft_port}")
        request.addfinalizer(lambda node=node: node.process and node.kill())
    cluster.start()

    wait_until(lambda: "connected to a member" in one.log(), "all connections are open")
    assert "no answer within" in one.log(), "the silent address was not the first"

    inside = ["ip", "netns", "exec", network.namespace(1)]

    def is_settled():
        told = run(*inside, "ss", "-Htn", f"dport = :{two.raft_port}")
        return [line.split()[0] for line in told.splitlines()] == ["ESTAB"] * 3

    def reconnects_directly():
        wait_until(is_settled, "no dial is under way")
        run(*inside, "nft", "-f", "-", stdin=RESET.format(silent=silent, port=two.raft_port))
        wait_until(lambda: counted(inside, "working") >= 3, "the working address is dialed")
        to_silent = counted(inside, "silent")
        run(*inside, "nft", "delete", "table", "inet", "dials")
        return to_silent == 0

    # A node that has just started also asks whether it must be rebuilt, on connections of its own.
    wait_until(reconnects_directly, "the silent address is left alone")


# ---- The command line ----


def start_program(network, *arguments):
    """Runs it on host 2."""
    return subprocess.Popen(
        ["ip", "netns", "exec", network.namespace(2), BINARY, *arguments],
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
        env=environment(), text=True,
    )  # fmt: skip


def test_an_interrupted_send_sends_nothing_later(network, lone):
    network.narrow(1, 2)
    with start_program(network, "send", f"--url={lone.url}", "--topic=orders", "9" * 8000) as send:
        wait_until(lambda: unsent(network, 2) > 8000, "the request is on its way")
        send.kill()
    network.heal()
    wait_until(lambda: unsent(network, 2) == 0, "nothing is on its way")
    assert lone.publish("the first")["id"] == 1


@slow
def test_send_takes_as_long_as_its_line_needs(network, lone, tmp_path):
    network.throttle(1, "112kbit")
    file = tmp_path / "lines"
    file.write_text(f'"{"x" * 1000}"\n' * 1000)
    with start_program(
        network, "send", f"--url={lone.url}", "--topic=orders", f"--file={file}"
    ) as send:
        _, errors = send.communicate(timeout=300)
    assert send.returncode == 0 and "retrying" not in errors, errors
    assert lone.publish("the next")["id"] == 1001


@slow
def test_backup_says_that_its_line_has_died(network, lone, tmp_path):
    lone.publish_many(["x" * 1000] * 900)
    network.throttle(2, "1mbit")
    with start_program(network, "backup", f"--url={lone.url}", tmp_path / "backup") as backup:
        wait_until(lambda: network.carried(2) > 200_000, "the download runs")
        network.part([1], [2])
        _, errors = backup.communicate(timeout=300)
    assert backup.returncode == 1
    assert f"no backup was made: nothing has come from {lone.host} for 60 s, after " in errors
