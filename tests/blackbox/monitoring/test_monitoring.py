"""/metrics by Prometheus's own checker, and what is made for it: the alert rules
and the dashboard of deploy/ name nothing that a node does not tell."""

import json
import re
import subprocess
import time

import pytest
import yaml

from node import ROOT, run_program, wait_until
from receiver import fail
from steps.prometheus import scrape
from steps.upgrade import wait_level

RULES = ROOT / "deploy" / "prometheus" / "alerts.yml"
RULE_TESTS = sorted(RULES.parent.glob("*_test.yml"))
DASHBOARD = ROOT / "deploy" / "grafana" / "postoffice.json"
NAME = re.compile(r"\b(?:postoffice|process)_[a-z_]+\b")
OF_HISTOGRAM = re.compile("_(bucket|sum|count)$")


def promtool(*arguments, stdin=None):
    done = subprocess.run(
        ["promtool", *map(str, arguments)],
        input=stdin,
        capture_output=True,
        text=True,
        timeout=1200,  # It computes days of series, on a busy machine.
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    # What it only finds odd is said, and ends with 0.
    return done.stdout + done.stderr


def families(text):
    return set(re.findall("^# TYPE ([a-z_]+) ", text, re.MULTILINE))


def value(text, series):
    found = re.search(f"^{re.escape(series)} ([0-9.]+)$", text, re.MULTILINE)
    return None if found is None else float(found[1])


def test_promtool_finds_nothing_amiss(node, receiver):
    node.topic()
    good = node.publisher(receiver.url)["id"]
    bad = node.publisher(receiver.url + "/bad", max_attempts=1)["id"]
    node.publish_many(range(5))
    for publisher in (good, bad):  # Two 503 in a row are an outage, which makes no dead letter.
        node.wait_backlog(publisher)
    receiver.behaviour = fail(503)
    node.publish(1)
    node.wait_backlog(bad)
    node.post("/api/publishers/999/pause")
    assert promtool("check", "metrics", stdin=scrape(node)) == ""


def test_promtool_on_each_of_three(cluster):
    first = cluster.nodes[0]
    first.topic()
    first.publish(1)
    for node in cluster.nodes:
        assert promtool("check", "metrics", stdin=scrape(node)) == ""


def test_requests_by_route(node):
    """Whatever clients ask for, labels are those of the table of routes."""
    node.topic()
    node.publish(1)
    node.publish(2)
    node.post("/api/messages", {"topic": "none", "payload": 1, "attributes": {}})
    for number in range(30):
        node.get(f"/made-up/{number}")
        node.request("BREW", f"/api/topics/t{number}")
        node.get(f"/api/messages/{1000 + number}")
    text = scrape(node)
    of = "postoffice_http_requests_total"
    route = 'method="POST",route="/api/messages"'
    assert value(text, f'{of}{{{route},code="2xx"}}') == 2
    assert value(text, f'{of}{{{route},code="4xx"}}') == 1
    assert value(text, f'{of}{{method="",route="",code="4xx"}}') == 60
    one = 'method="GET",route="/api/messages/{id}"'
    assert value(text, f'{of}{{{one},code="4xx"}}') == 30
    duration = "postoffice_http_request_duration_seconds"
    assert value(text, f"{duration}_count{{{one}}}") == 30
    assert value(text, f'{duration}_bucket{{{one},le="+Inf"}}') == 30
    assert value(text, f"{duration}_sum{{{one}}}") > 0
    assert "made-up" not in text


def test_figures_of_the_process(node):
    text = scrape(node)
    assert value(text, "process_resident_memory_bytes") / 1024 == pytest.approx(
        node.resident_kib(), rel=0.5
    )
    assert value(text, "process_cpu_seconds_total") > 0
    assert 5 < value(text, "process_open_fds") < value(text, "process_max_fds")
    # The kernel tells the start since the machine's own.
    with open(f"/proc/{node.process.pid}/stat") as file:
        ticks = int(file.read().rsplit(")", 1)[1].split()[19])
    with open("/proc/stat") as file:
        booted = next(int(line.split()[1]) for line in file if line.startswith("btime"))
    started = value(text, "process_start_time_seconds")
    assert started == pytest.approx(booted + ticks / 100, abs=5)
    assert value(text, "postoffice_raft_leaderships_total") == 1
    assert value(text, "postoffice_writable") == 1
    assert value(text, "postoffice_store_limit_bytes") == 64 << 30


def test_idempotency_keys_are_counted(node):
    node.topic()
    for number in range(3):
        node.publish(1, headers={"idempotency-key": f"k{number}"})
    wait_until(
        lambda: value(scrape(node), "postoffice_idempotency_keys") == 3,
        "three keys are counted",
    )


def test_members_are_told(cluster):
    leader = cluster.wait_leader()
    away = cluster.followers()[0]
    for node in cluster.nodes:
        text = scrape(node)
        assert value(text, "postoffice_raft_leader_known") == 1
        assert value(text, "postoffice_raft_is_leader") == (node is leader)
    number = cluster.id_of(away)
    series = f'postoffice_member_up{{member="{number}"}}'
    wait_until(lambda: value(scrape(leader), series) == 1, "it is told to be up")
    away.kill()
    wait_until(lambda: value(scrape(leader), series) == 0, "it is told to be away")
    away.start()
    wait_until(lambda: value(scrape(leader), series) == 1, "it is told to be back")


def test_a_publisher_that_no_person_has_paused(node, new_receiver):
    node.topic()
    target = new_receiver(fail(410)).url
    node.publisher(target + "/paused", active=False)
    node.publisher(target)
    node.publish(1)

    def halted():
        return re.findall("^postoffice_publisher_halted(.*)$", scrape(node), re.MULTILINE)

    assert wait_until(halted, "it is told") == ['{publisher="2",topic="orders",reason="gone"} 1']
    assert re.search("^paused +2 ", run_program("status", f"--url={node.url}").stdout, re.MULTILINE)
    node.post("/api/publishers/2/pause", {"reason": "gone for good, as agreed"})
    assert halted() == []


def test_an_authority_that_expires_first_counts(new_node, tmp_path):
    def openssl(words):
        subprocess.run(["openssl", *words.split()], cwd=tmp_path, capture_output=True, check=True)

    key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    openssl(f"req -x509 {key} -keyout ca.key -out ca.pem -days 2 -subj /CN=ca")
    openssl(
        f"req -x509 {key} -keyout own.key -out own.pem -days 365 -subj /CN=own"
        " -CA ca.pem -CAkey ca.key -addext subjectAltName=IP:127.0.0.1"
    )
    own, own_key, ca = (tmp_path / name for name in ("own.pem", "own.key", "ca.pem"))
    node = new_node(
        f"--cluster-tls-cert={own}", f"--cluster-tls-key={own_key}", f"--cluster-tls-ca={ca}"
    )
    wait_level(node)
    node.topic()
    chain = {"client_certificate": own.read_text() + ca.read_text()}
    node.publisher("https://127.0.0.1:9/", active=False, client_key=own_key.read_text(), **chain)
    pattern = r"^postoffice_(?:cluster|publisher)_certificate_expiry\S* (\d+)$"
    ends = re.findall(pattern, scrape(node), re.MULTILINE)
    assert [round((int(end) - time.time()) / 86400) for end in ends] == [2, 2]


def test_alert_rules():
    promtool("check", "rules", RULES)
    promtool("test", "rules", *RULE_TESTS)
    told = set(re.findall(r"alert: (\w+)", RULES.read_text()))
    cases = "".join(each.read_text() for each in RULE_TESTS)
    tested = set(re.findall(r"alertname: (\w+)", cases))
    assert told == tested
    for group in yaml.safe_load(RULES.read_text())["groups"]:
        for rule in group["rules"]:
            assert rule["annotations"]["description"], rule["alert"]


def test_the_manual_lists_each_alert_with_its_severity():
    (group,) = yaml.safe_load(RULES.read_text())["groups"]
    text = (ROOT / "docs" / "monitoring.md").read_text()
    listed = re.findall(r"(\**)`(Postoffice\w+)`", text)
    assert sorted((name, bold != "") for bold, name in listed) == sorted(
        (rule["alert"], "page" in rule["labels"]["severity"]) for rule in group["rules"]
    )


def expressions(found):
    """Every query of the dashboard, wherever it stands."""
    if isinstance(found, dict):
        for name, inner in found.items():
            if name in ("expr", "definition"):
                yield inner
            else:
                yield from expressions(inner)
    elif isinstance(found, list):
        for inner in found:
            yield from expressions(inner)


def test_the_copies_of_the_rules_are_up_to_date():
    subprocess.run([ROOT / "scripts/alert-rules", "--check"], check=True)


def test_what_is_named_is_told(shared):
    told = families(scrape(shared))
    dashboard = json.loads(DASHBOARD.read_text())
    queries = [*expressions(dashboard), RULES.read_text()]
    assert len(queries) > 40
    named = {name for query in queries for name in NAME.findall(query)}
    missing = {name for name in named if OF_HISTOGRAM.sub("", name) not in told}
    assert missing == set()
    panels = dashboard["panels"]
    assert len({panel["id"] for panel in panels}) == len(panels)
    places = [(panel["gridPos"]["x"], panel["gridPos"]["y"]) for panel in panels]
    assert len(set(places)) == len(places), "panels lie on one another"


def test_the_manual_names_metrics_that_exist(shared):
    text = (ROOT / "docs" / "monitoring.md").read_text()
    named = set(re.findall(r"`(postoffice_[a-z_]+)`", text))
    assert len(named) > 5 and named <= families(scrape(shared))
