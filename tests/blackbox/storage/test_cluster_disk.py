"""The disk of one node hangs or fails: the others go on, and what was
acknowledged is there."""

import re
import shutil
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from cluster import Cluster, ClusterWriters
from marks import slow
from node import SANITIZED, Node, wait_until
from steps.api import metric
from steps.messages import PERSON, erase, places, share_large_records
from volume import MIB, Volume

pytestmark = pytest.mark.on_disk

IN_FLIGHT = 8
SHIM = Path(__file__).with_name("faulty_disk.c")
GIB = 1 << 30


@pytest.fixture(scope="module")
def shim(tmp_path_factory):
    """The library of faulty_disk.c, built for this run."""
    library = tmp_path_factory.mktemp("shim") / "faulty_disk.so"
    compiler = shutil.which("cc")
    if compiler is None:
        pytest.skip("no C compiler to build tests/blackbox/storage/faulty_disk.c with")
    subprocess.run(
        [compiler, "-std=gnu23", "-D_GNU_SOURCE", "-shared", "-fPIC", "-O2"]
        + ["-o", library, SHIM],
        check=True,
    )
    return library


class FaultyNode(Node):
    """The disk of its log, of its store or of both can hang and fail."""

    def __init__(self, place, shim, *flags):
        self.place = place
        place.mkdir()
        prefix = ["env", f"LD_PRELOAD={shim}", f"FAULTY_DISK={place}"]
        if SANITIZED:  # Its runtime wants to be the first library otherwise.
            prefix.append("ASAN_OPTIONS=exitcode=99:verify_asan_link_order=0")
        super().__init__(*flags, prefix=prefix)

    def strike(self, fault, target):
        """`stall`, `slow` or `fail`, for files with this in their path."""
        self.struck_at = len(self.log())
        (self.place / "stalled").unlink(missing_ok=True)
        made = self.place / "made"
        made.write_text(target)
        made.rename(self.place / fault)

    def has_said(self, pattern):
        """Since the last strike."""
        return re.search(pattern, self.log()[self.struck_at :])

    def wait_stalled(self):
        wait_until((self.place / "stalled").exists, "a write waits for the disk")

    def repair(self):
        for fault in ("stall", "slow", "fail"):
            (self.place / fault).unlink(missing_ok=True)


@pytest.fixture(scope="module")
def faulty(request, shim, tmp_path_factory):
    """One cluster for the tests of this file: each leaves it whole."""
    place = tmp_path_factory.mktemp("faults")
    made = Cluster(
        make=lambda number, *flags: FaultyNode(place / str(number), shim, *flags)
    )
    request.addfinalizer(lambda: [node.remove() for node in made.nodes])
    yield made.start()
    made.close()


@pytest.fixture
def cluster(faulty):
    yield faulty
    for node in faulty.nodes:
        node.repair()
        if node.process is None:
            node.start()


@pytest.fixture
def writers(cluster, name, receiver):
    """Publishers at work on all nodes, and a receiver."""
    leader = cluster.wait_leader()
    leader.topic(name)
    leader.publisher(receiver.url, topic=name, max_in_flight=IN_FLIGHT)
    made = ClusterWriters(cluster, topic=name, timeout=4).start()
    made.wait_count(50)
    yield made
    made.stop()


def settle(cluster, receiver, writers, doubts):
    writers.wait_count(20)
    history = writers.stop()
    history.check(receiver, doubts, IN_FLIGHT)
    history.check_stored(cluster.up(), step=10)
    cluster.wait_agreement()


def test_a_new_node_is_ready_only_when_it_has_its_state(shim, tmp_path, request):
    node = FaultyNode(tmp_path / "faults", shim)
    request.addfinalizer(node.remove)
    request.addfinalizer(node.close)
    node.segment_bytes = "256KiB"  # Each write that prepares it is slow too.
    node.strike("slow", "/data/log/")
    node.start(wait=False)
    wait_until(lambda: any(node.ready() for _ in range(200)), "the node is ready")
    assert node.request("GET", "/api/backup").status == 200


LOG_HANGS = "a write to the log is stalled; transferring leadership"
STORE_HANGS = "the store is stalled; transferring leadership"


@pytest.mark.parametrize(
    "target, causes",
    [("/data/log/", [LOG_HANGS]), ("/data/", [LOG_HANGS, STORE_HANGS])],
    ids=["log", "all"],
)
def test_leader_whose_disk_hangs_gives_way(cluster, receiver, writers, target, causes):
    """It says why, another one leads, and it follows when the disk is back."""
    leader = cluster.wait_leader()
    leader.strike("stall", target)
    cluster.wait_leader(among=cluster.others(leader))
    writers.wait_count(8)
    assert leader.process.poll() is None
    wait_until(lambda: any(leader.has_said(cause) for cause in causes), "it says why")
    leader.repair()
    settle(cluster, receiver, writers, 1)


def test_leader_whose_store_hangs_gives_way(cluster, receiver, writers):
    """What it can no longer apply it can no longer acknowledge."""
    leader = cluster.wait_leader()
    leader.strike("stall", "/data/store/")
    # Publishing goes on until a second commit is due, and with few messages each takes 30 s.
    leader.wait_stalled()
    cluster.wait_leader(among=cluster.others(leader))
    writers.wait_count(8)
    wait_until(lambda: leader.has_said(STORE_HANGS), "it says why")
    leader.repair()
    settle(cluster, receiver, writers, 1)


def test_an_erasure_that_outlasts_its_request_goes_on(tmp_path, shim):
    node = FaultyNode(tmp_path / "faults", shim)
    try:
        node.start()
        node.topic(retention_seconds=1)
        node.topic("kept")
        share_large_records(node, "orders")
        wait_until(lambda: not node.messages("topic=orders"), "retention has removed them")
        node.strike("stall", "/data/log/")
        threading.Timer(5, node.repair).start()
        answer = node.post("/api/topics/orders/erase", {"key": PERSON})
        told = answer.json()["data"]
        assert (told["messages"], told["complete"]) == (0, False)
        assert places(node) == ["backup"]
        assert erase(node) == 0 and places(node) == []
    finally:
        node.close()


def test_leader_stays_when_a_disk_that_all_share_returns(cluster, receiver, writers):
    leader = cluster.wait_leader()
    term = cluster.told_by(leader)["term"]

    def has_hung():
        """It writes nothing if it already waits for followers that were struck just before."""
        writers.wait_count(8)
        for node in [*cluster.others(leader), leader]:
            node.strike("stall", "/data/log/")
        until = time.monotonic() + 10
        while not leader.has_said(LOG_HANGS) and time.monotonic() < until:
            time.sleep(0.02)
        for node in cluster.nodes:
            node.repair()
        return leader.has_said(LOG_HANGS)

    wait_until(has_hung, "it wants to give way")
    writers.wait_count(8)
    assert cluster.told_by(leader)["term"] == term
    settle(cluster, receiver, writers, 0)


def test_leadership_leaves_slow_disks(cluster, receiver, writers):
    """The heir alone has what was published last when it takes over: it commits
    that, and the old leader answers its publishers by the new one's log."""
    leader = cluster.wait_leader()
    [heir, other] = cluster.followers()
    for node in (leader, other):
        node.strike("slow", "/data/log/")
    writers.wait_count(20)
    answer = leader.post("/api/cluster/transfer", {"to": cluster.id_of(heir)})
    assert answer.status == 200, answer
    cluster.wait_leader(among=[heir])
    settle(cluster, receiver, writers, 0)
    assert not writers.history.failures()


def test_what_is_done_is_not_done_again(cluster, name):
    """Changes that are on their way when leadership goes: the old leader learns
    from the new one's log that they are made, and tells so."""
    leader = cluster.wait_leader()
    [heir, other] = cluster.followers()
    for node in (leader, other):
        node.strike("slow", "/data/log/")
    stop = threading.Event()

    def make(maker):
        made = []
        while not stop.is_set():
            topic = {"name": f"{name}-{maker}-{len(made)}", "origin_host": "h"}
            made.append(leader.post("/api/topics", topic, quiet=True))
        return made

    with ThreadPoolExecutor() as pool:
        makers = [pool.submit(make, maker) for maker in range(8)]
        time.sleep(0.5)
        answer = leader.post("/api/cluster/transfer", {"to": cluster.id_of(heir)})
        time.sleep(0.5)
        stop.set()
        answers = [answer for maker in makers for answer in maker.result()]
    for node in (leader, other):
        node.repair()
    assert answer.status == 200, answer
    assert [answer for answer in answers if answer.status != 201] == []


def publish(node, topic):
    return node.post(
        "/api/messages", {"topic": topic, "payload": 1, "attributes": {}}, quiet=True
    )


def test_new_leader_first_applies_what_was_acknowledged(cluster, name):
    """The others have a topic in their logs and cannot apply it: the one that
    takes over neither refuses a message for it nor hides it."""
    leader = cluster.wait_leader()
    others = cluster.others(leader)
    for node in others:
        node.strike("stall", "/data/store/")
    leader.topic(f"{name}-before")
    for node in others:
        node.wait_stalled()
    leader.topic(name)
    leader.kill()
    new = wait_until(
        lambda: next(
            (n for n in others if cluster.told_by(n)["leader"] == cluster.id_of(n)), None
        ),
        "another one is elected",
    )
    answer = publish(new, name)
    assert answer.status in (503, 504), answer
    for node in others:
        node.repair()
    wait_until(lambda: publish(new, name).status == 201, "it takes messages")
    topics = new.get("/api/topics?limit=1000").json()["data"]
    assert name in [topic["name"] for topic in topics]


def test_follower_whose_disk_hangs_is_not_missed(cluster, receiver, writers):
    leader = cluster.wait_leader()
    term = cluster.told_by(leader)["term"]
    [hanging, _] = cluster.followers()
    hanging.strike("stall", "/data/")
    writers.wait_count(100)
    hanging.repair()
    settle(cluster, receiver, writers, 0)
    assert cluster.told_by(leader)["term"] == term


@pytest.mark.parametrize(
    "role,target",
    [("leader", "/data/log/"), ("leader", "/data/store/"), ("follower", "/data/log/")],
    ids=["leader-log", "leader-store", "follower-log"],
)
def test_node_whose_disk_fails_ends(cluster, receiver, writers, role, target):
    """After a failed sync nothing is known about the disk: the process ends
    with words. With a disk that works it comes back by itself."""
    leader = cluster.wait_leader()
    victim = leader if role == "leader" else cluster.followers()[0]
    victim.strike("fail", target)
    assert victim.wait_exit() == 1
    assert victim.has_said("fatal error; this node stops.*Input/output error")
    cluster.wait_leader(among=cluster.up())
    writers.wait_count(20)
    victim.repair()
    victim.start()
    settle(cluster, receiver, writers, 1 if role == "leader" else 0)


# ---- Away for too long ----


def wait_rebuilt(cluster, node):
    """Waits for as long as the snapshot advances: it has a low priority, so other tests slow it."""

    def copied():
        views = filter(None, map(cluster.told_by, cluster.others(node)))
        copies = [member.get("progress") for view in views for member in view["members"]]
        return max((copy["bytes"] for copy in copies if copy), default=0)

    most = 0
    while not node.ready():
        most = max(most, copied())
        wait_until(lambda: node.ready() or copied() > most, "the snapshot advances")


@slow
def test_a_member_that_was_away_too_long_is_rebuilt(tmp_path, new_cluster):
    """Beyond what the log is kept for, it gets a copy of the state."""
    if shutil.disk_usage(tmp_path).free < 12 * GIB:
        pytest.skip("less than 12 GiB of free disk")
    size = 12 << 20
    cluster = new_cluster(f"--max-message-bytes={16 << 20}", "--max-body-bytes=33554432")
    leader = cluster.wait_leader()
    leader.topic()
    leader.publish(0)
    cluster.wait_agreement()
    away = cluster.followers()[0]
    away.kill()
    body = b'{"topic":"orders","attributes":{},"payload":"%s"}' % (b"x" * size)
    written = 0
    while written < 1.5 * GIB:  # A disk this busy may cost a leader its place.
        leader = cluster.wait_leader()
        written += size if leader.post("/api/messages", body).status == 201 else 0
    away.start(wait=False)
    wait_rebuilt(cluster, away)
    cluster.wait_agreement()
    assert "it is rebuilt from another member" in away.log()
    message = leader.publish("after")["id"]
    local = f"/api/messages/{message}?consistency=local"
    wait_until(lambda: away.get(local).status == 200, "it has what came later")


@slow
def test_a_copy_that_keeps_failing_keeps_no_log(tmp_path, new_node):
    """The disk of a node that joins is too small for the state."""
    if shutil.disk_usage(tmp_path).free < 6 * GIB:
        pytest.skip("less than 6 GiB of free disk")
    leader = new_node()
    leader.topic()
    leader.topic("passing", retention_seconds=1)
    bulk = ["0" * 1_000_000] * 10
    for _ in range(15):
        leader.publish_many(bulk)
    volume = Volume(tmp_path).mount_memory(150 * MIB)
    joining = Node("--node-id=2", f"--join={leader.url}", directory=volume.path / "data")
    try:
        joining.start(wait=False)
        wait_until(lambda: "too little space" in joining.log(), "its copy fails")
        for _ in range(170):
            leader.publish_many(bulk, "passing")

        def log_bytes():
            return metric(leader, "postoffice_log_size_bytes")

        wait_until(lambda: log_bytes() < 1.4 * GIB, "the log is within its bound")
    finally:
        joining.kill()
        joining.remove()
        volume.close()
