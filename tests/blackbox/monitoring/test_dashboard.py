"""The Grafana dashboard's queries, in a real Prometheus that watches two clusters."""

import json
import re
import subprocess
import urllib.parse
import urllib.request

import pytest

from link_line import link
from marks import slow
from node import PATIENCE, free_port, wait_until
from steps.inbox import inbox
from test_monitoring import DASHBOARD, expressions

BOARD = json.loads(DASHBOARD.read_text())
TILES = [panel for panel in BOARD["panels"] if panel["type"] == "stat"]
VARIABLES = {each["name"]: each for each in BOARD["templating"]["list"]}
JOB = "postoffice-nodes"


class Prometheus:
    """Its clusters have one job, as they have under the Prometheus operator."""

    def __init__(self, folder):
        self.address, self.targets = f"127.0.0.1:{free_port()}", folder / "targets.json"
        self.watch()
        scrape = {"job_name": JOB, "file_sd_configs": [{"files": [str(self.targets)]}]}
        config = {
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "scrape_configs": [scrape],
        }
        (folder / "config.yml").write_text(json.dumps(config))
        self.process = subprocess.Popen(
            ["prometheus", "--config.file=config.yml", "--storage.tsdb.path=data",
             f"--web.listen-address={self.address}"], cwd=folder,
        )  # fmt: skip

    def watch(self, **namespaces):
        groups = [
            {"labels": {"namespace": name}, "targets": [f"{n.host}:{n.port}" for n in nodes]}
            for name, nodes in namespaces.items()
        ]
        self.targets.with_suffix(".new").write_text(json.dumps(groups))
        self.targets.with_suffix(".new").rename(self.targets)

    def ask(self, query, namespace):
        values = {"job": JOB, "namespace": namespace, "publisher": ".*"}
        values |= {"__rate_interval": "1m", "__range": "5m"}
        query = urllib.parse.quote(re.sub(r"\$(\w+)", lambda found: values[found[1]], query))
        url = f"http://{self.address}/api/v1/query?query={query}"
        with urllib.request.urlopen(url, timeout=PATIENCE) as answer:
            return json.load(answer)["data"]["result"]

    def is_ready(self):
        try:
            return bool(self.ask("vector(1)", ""))
        except OSError:
            return False

    def choices(self, name):
        query = re.fullmatch(r"query_result\((.*)\)", VARIABLES[name]["query"]["query"])[1]
        return sorted(each["metric"].get(name, "") for each in self.ask(query, ""))

    def tiles(self, namespace):
        """The value and the colour of each."""
        shown = {}
        for tile in TILES:
            (series,) = self.ask(tile["targets"][0]["expr"], namespace)
            value = float(series["value"][1])
            steps = tile["fieldConfig"]["defaults"]["thresholds"]["steps"]
            reached = [step for step in steps if step["value"] is None or step["value"] <= value]
            shown[tile["title"]] = value, reached[-1]["color"]
        return shown

    def wait_tiles(self, namespace, colour=None, tiles=()):
        """Until these tiles show that, and all have this colour if one is given."""

        def holds():
            shown = self.tiles(namespace)
            colours = {each for _, each in shown.values()}
            return dict(tiles).items() <= shown.items() and (colour is None or colours == {colour})

        wait_until(holds, f"{namespace} is {colour} with {tiles}")


@pytest.fixture
def prometheus(tmp_path):
    made = Prometheus(tmp_path)
    try:
        wait_until(made.is_ready, "Prometheus answers")
        yield made
    finally:
        made.process.kill()
        made.process.wait()


def test_it_shows_one_cluster_as_it_is_now():
    for name in ("job", "namespace"):
        assert not VARIABLES[name]["multi"] and not VARIABLES[name]["includeAll"]
    for query in expressions([BOARD["panels"], BOARD["annotations"]]):
        one = re.sub(r'\w+{job="\$job",namespace="\$namespace"', "", query)
        assert not re.search(r"postoffice_|process_|\bup\b", one), query
    # A tile shows the last value of a range, however old it is.
    assert all(query["instant"] for tile in TILES for query in tile["targets"])


@slow
def test_it_is_red_through_an_outage(prometheus, cluster, node, receiver):
    leader = cluster.wait_leader()
    leader.topic()
    prometheus.watch(production=cluster.nodes, staging=[node])
    prometheus.wait_tiles("production", "green", {"Leader": (1, "green"), "Nodes up": (1, "green")})
    prometheus.wait_tiles("staging", "green", {"Nodes up": (1, "green")})

    leader.publisher(f"http://127.0.0.1:{free_port()}/", seconds_retry=1)
    leader.publisher(receiver.url)
    leader.publish_many(range(20))
    inbox(leader, "hooks", max_backlog_bytes=1 << 20)
    for _ in range(5):
        leader.post("/in/hooks", {})
    node.topic()
    link(node, leader.url, "orders")
    trouble = {"Targets down": (1, "orange"), "Backlog": (20, "green")}
    prometheus.wait_tiles("production", tiles=trouble)

    def has_data(query):
        # A rate needs a delivery after the first scrape of its series.
        leader.publish(0)
        return prometheus.ask(re.sub("(>|==) 0", ">= 0", query), "production")

    for query in expressions([BOARD["panels"]]):
        wait_until(lambda: has_data(query), f"there is data for {query}")
    (dead,) = (each for each in BOARD["panels"] if each["id"] == 23)
    assert prometheus.ask(dead["targets"][0]["expr"], "production") == []

    cluster.nodes[0].kill()
    prometheus.wait_tiles("production", tiles={"Nodes up": (2 / 3, "orange")})
    cluster.nodes[1].kill()
    no_majority = {"Leader": (0, "red"), "Nodes that take messages": (0, "red")}
    prometheus.wait_tiles("production", tiles=no_majority)
    cluster.nodes[2].kill()
    prometheus.wait_tiles("production", "red")

    prometheus.watch(staging=[node])
    wait_until(lambda: not prometheus.ask('up{namespace="production"}', ""), "its pods are gone")
    prometheus.wait_tiles("production", "red")
    prometheus.wait_tiles("staging", "green")
    assert prometheus.choices("job") == [JOB]
    assert prometheus.choices("namespace") == ["production", "staging"]
