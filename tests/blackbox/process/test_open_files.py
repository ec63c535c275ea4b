"""How clients, targets and the node itself share a low limit of open files."""

import contextlib
import json
import re
import resource
import threading
from pathlib import Path

import pytest

from dark import silent_port
from node import PATIENCE, Node, few_files, free_port, wait_until
from receiver import Reply, hang, ok
from steps.targets import level_reached

pytestmark = pytest.mark.libraries

FEW = 8  # Files of the log or of /proc that may be open for a moment.


def descriptors(node):
    return {int(each.name) for each in Path(f"/proc/{node.process.pid}/fd").iterdir()}


@contextlib.contextmanager
def free_descriptors(node, count):
    """Lowers the limit of a running node."""
    limit = resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE)
    lowered = (len(descriptors(node)) + count, limit[1])
    resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, lowered)
    yield lowered[0]
    resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, limit)


def client(node, clients):
    return clients.enter_context(contextlib.closing(node.connect()))


@pytest.mark.parametrize("threads", [1, 16])
def test_a_cluster_serves_with_the_descriptors_that_a_refusal_asks_for(
    new_node, new_cluster, threads
):
    flag = f"--http-threads={threads}"
    refused = new_node(flag, prefix=["prlimit", "--nofile=30"], start=False)
    refused.start(wait=False)
    assert refused.wait_exit() == 1
    least = int(re.search(r"open files is 30: raise it to at least (\d+)", refused.log())[1])
    limited = ["prlimit", f"--nofile={least}"]
    cluster = new_cluster(flag, make=lambda _, *flags: Node(*flags, prefix=limited))
    leader = cluster.wait_leader()
    leader.topic()
    leader.publish(1)
    cluster.wait_agreement()
    for node in cluster.nodes:
        # For clients, targets, probes and the handshakes of members.
        assert least - len(descriptors(node)) > 8 + 8 + 32 + 64


@pytest.mark.parametrize("kinds", [("http", "pubsub"), ("pubsub", "http")], ids="-".join)
def test_idle_connections_of_one_kind_of_target_yield_to_another(new_node, new_receiver, kinds):
    """Clients and targets have 152 descriptors each."""
    each = 110
    together = threading.Barrier(each)

    def answer(_request):
        together.wait(PATIENCE)
        return Reply(200, {"keep-alive": "timeout=60"}, b'{"messageIds":["1"]}')

    target = new_receiver(answer)
    node = new_node(
        f"--pubsub-endpoint=http://127.0.0.1:{target.port}",
        "--pubsub-project=shop",
        prefix=few_files(512),
    )
    level_reached(node)
    publishers = {}
    for kind in kinds:
        node.topic(kind)
        address = target.url if kind == "http" else "out"
        publishers[kind] = [
            node.publisher(f"{address}{n}", kind, type=kind)["id"] for n in range(each)
        ]
    with contextlib.ExitStack() as clients:
        for _ in range(130):
            assert node.get("/api/session", connection=client(node, clients)).status == 200
        before = len(descriptors(node))
        for kind, made in publishers.items():
            node.publish(1, kind)
            for publisher in made:
                node.wait_backlog(publisher)
                assert node.publisher_state(publisher)["last_error"] is None
        assert len(descriptors(node)) - before <= 152 + 152 // 8 + FEW


@pytest.fixture
def limited(names, request):
    """A node that asks `names`, and has 152 descriptors for targets."""
    made = names.make()
    request.addfinalizer(made.remove)
    request.addfinalizer(made.close)
    made.prefix += few_files(512)
    return made.start()


def test_a_second_address_is_tried_beside_many_slow_requests(limited, names, new_receiver):
    slow, working = new_receiver(ok), new_receiver(ok)
    limited.topic("slow")
    publishers = [limited.publisher(f"{slow.url}{n}", "slow")["id"] for n in range(120)]
    limited.publish(1, "slow")
    for publisher in publishers:
        limited.wait_backlog(publisher)
    slow.behaviour = hang
    limited.publish(2, "slow")
    slow.wait_requests(240)
    names.addresses["shop.test"] = ["::1", "127.0.0.1"]
    limited.topic()
    with silent_port("::1", working.port):
        publisher = limited.publisher(f"http://shop.test:{working.port}/")["id"]
        working.wait_messages([limited.publish(1)["id"]])
    slow.release()
    assert limited.publisher_state(publisher)["last_error"] is None


def test_silent_targets_with_two_addresses_leave_descriptors_free(limited, names, new_receiver):
    """Their 110 requests would have 220 sockets, which is all that the clients leave."""
    node, healthy = limited, new_receiver(lambda _: Reply(headers={"connection": "close"}))
    names.addresses["dark.test"] = ["::1", "127.0.0.1"]
    node.topic()
    node.topic("dark")
    publisher = node.publisher(healthy.url)["id"]
    port = free_port()
    with contextlib.ExitStack() as stack:
        for host in names.addresses["dark.test"]:
            stack.enter_context(silent_port(host, port))
        for _ in range(125):
            assert node.get("/api/session", connection=client(node, stack)).status == 200
        url = f"http://dark.test:{port}/"
        dark = [node.publisher(f"{url}{n}", "dark", seconds_timeout=3)["id"] for n in range(110)]
        counts = []
        node.publish(1, "dark")

        def have_failed():
            counts.append(len(descriptors(node)))
            healthy.wait_messages([node.publish(1)["id"]])
            return node.publisher_state(dark[-1])["last_error"]

        assert "no answer" in wait_until(have_failed, "they time out")["text"]
    assert resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE)[0] - max(counts) > 128 + FEW
    assert node.publisher_state(publisher)["last_error"] is None


def test_clients_leave_descriptors_for_probes_and_the_log(node):
    with free_descriptors(node, 120) as limit, contextlib.ExitStack() as clients:
        for _ in range(20):
            answer = node.get("/api/session", connection=client(node, clients))
            if answer.status != 200:
                break
        assert answer.status == 503
        assert node.get("/livez").status == 200
        # The idle ones are closed, though they are far below their share.
        wait_until(lambda: node.get("/api/session").status == 200, "it takes clients again")
        for _ in range(120):
            last = client(node, clients)
            last.connect()
        # They are accepted in order.
        with contextlib.suppress(ConnectionError):
            node.get("/livez", connection=last)
        assert limit - len(descriptors(node)) > 96 - FEW


def test_a_delivery_waits_for_descriptors_and_says_so(node, receiver):
    """Targets leave 128 free, and clients 112."""
    node.topic()
    publisher = node.publisher(receiver.url)["id"]
    with free_descriptors(node, 120):
        message = node.publish(1)["id"]
        for text in ("Too many open files", "Raise the leader's limit of open files"):
            wait_until(lambda text=text: text in json.dumps(node.publisher_state(publisher)), text)
    receiver.wait_messages([message])
