"""If messages are refused or wait for 15 minutes, one alert names their token or publisher.

A real node is scraped before and after a round of traffic. The shipped rules are then evaluated as
if that round came again each minute, and as if what waits went on waiting.
"""

import json
import re
import subprocess

from link_line import guard
from node import ROOT, wait_until
from receiver import Reply, fail
from steps.access import holder, new_token
from steps.metrics import scrape

RULES = ROOT / "deploy" / "prometheus" / "alerts.yml"
NDJSON = {"content-type": "application/x-ndjson"}
LONG = {"seconds_retry": 3600, "retry_max_seconds": 3600}
STRANGERS = (None, "admin", "po_" + "A" * 43)


def extend(before, after, minutes):
    yield {"series": 'up{job="postoffice",instance="n"}', "values": f"1x{minutes}"}
    for key, value in after.items():
        name, _, labels = key.removesuffix("}").partition("{")
        if not re.match("postoffice_(publisher|producer)_|postoffice_troubles", name):
            continue
        if name.endswith("_total"):
            values = f"{value:f}+{value - before.get(key, 0):f}"
        else:
            values = "0+60" if name.endswith("_age_seconds") and value > 0 else f"{value:f}"
        if not name.endswith("_bucket"):
            series = f'{name}{{job="postoffice",instance="n",{labels}}}'
            yield {"series": series, "values": f"{values}x{minutes}"}


def alerts(folder, before, after, minute):
    """Returns the alerts that fire then, each as its subject, name and severity."""
    asked = {"expr": 'ALERTS{alertstate="firing"}', "eval_time": f"{minute}m", "exp_samples": []}
    case = {
        "interval": "1m",
        "input_series": list(extend(before, after, minute)),
        "promql_expr_test": [asked],
    }
    file = folder / "rules_test.yml"
    file.write_text(json.dumps({"rule_files": [str(RULES)], "tests": [case]}))
    done = subprocess.run(["promtool", "test", "rules", file], capture_output=True, text=True)
    told = done.stdout + done.stderr
    found = [dict(re.findall(r'(\w+)="([^"]*)"', each)) for each in re.findall("{__name.*?}", told)]
    assert found or done.returncode == 0, told
    assert all("topic" in each for each in found if "publisher" in each)
    return sorted(
        (each.get("token") or each.get("name", ""), each["alertname"], each["severity"])
        for each in found
    )


def send(node, payload=1, topic="orders", **more):
    return node.post("/api/messages", {"topic": topic, "payload": payload, **more}).status


def batch(node, lines, **headers):
    return node.post("/api/messages/batch", "\n".join(map(json.dumps, lines)), NDJSON | headers)


def test_each_refused_application_is_named(new_node, tmp_path):
    node = guard(new_node("--max-body-bytes=2097152", "--log-format=json"))
    node.topic()
    node.topic("full", max_backlog_bytes=10000)
    node.publisher("http://127.0.0.1:1/", "full", active=False)
    wait_until(lambda: send(node, "x" * 3000, "full") == 507, "the topic is full")
    good, bad = {"topic": "orders", "payload": 1}, {"topic": "orders", "payload": 1, "date": 2}
    large = {"content-length": str(3 << 20)}
    ways = {
        "rotated": (send, 401),
        "revoked": (send, 401),
        "limited": (send, 403),
        "invalid": (lambda app: send(app, date=2), 400),
        "no-topic": (lambda app: send(app, topic="gone"), 400),
        "large": (lambda app: app.post("/api/messages", b"", large).status, 413),
        "no-space": (lambda app: send(app, "x" * 3000, "full"), 507),
        "bulk": (lambda app: app.post("/api/bulk_messages", {"topic": "orders"}).status, 400),
        "shipper": (lambda app: batch(app, [bad] * 5).status, 200),
        "relay": (lambda app: batch(app, [good, bad], **{"idempotency-key": "k"}).status, 200),
    }
    topics = {"limited": ["full"]}
    apps = {
        name: holder(node, new_token(node, name, "publish", topics.get(name)))
        for name in (*ways, "healthy", "sloppy", "unused")
    }
    node.post("/api/tokens/rotated/rotate", {"overlap_seconds": 0})
    node.delete("/api/tokens/revoked")
    before = scrape(node)
    assert {name: way(apps[name]) for name, (way, _) in ways.items()} == {
        name: status for name, (_, status) in ways.items()
    }
    assert send(apps["healthy"]) == 201
    assert batch(apps["sloppy"], [good] * 20 + [bad]).status == 200
    fired = alerts(tmp_path, before, scrape(node), 16)
    assert [each for each in fired if each[1] != "PostofficeTrouble"] == [
        (name, "PostofficePublishingRefused", "ticket") for name in sorted(ways)
    ]
    for name in ways:  # The advice is to read these lines.
        wait_until(lambda: re.search(f'"request".*"who":"{name}"', node.log()), f"{name} is logged")


def test_strangers_and_customers_fire_nothing(node, tmp_path):
    guard(node).topic()
    shop = holder(node, new_token(node, "shop", "publish"))
    customer = holder(node, new_token(node, "acme", "subscribe", ["orders"]))
    before = scrape(node)
    assert [send(holder(node, each)) for each in STRANGERS * 5] == [401] * 15
    assert send(customer) == 403
    assert alerts(tmp_path, before, scrape(node), 30) == []
    assert send(shop) == 201
    assert alerts(tmp_path, before, scrape(node), 30) == []


def test_each_stuck_publisher_has_one_alert(node, new_receiver, tmp_path):
    broken = [b"bad"]

    def picky(status):
        def reply(got):
            return Reply(status if any(each in got.body for each in broken) else 200)

        return new_receiver(reply).url

    once = {"guarantee": "at_most_once", "ordering": "strict", "on_poison": "block"}
    by_key = {"ordering": "key", "on_poison": "block"}
    delay = new_receiver(fail(429, headers={"retry-after": "3600"})).url
    stuck, quiet = ("PostofficePublisherStuck", "ticket"), None
    ways = {  # The target, options, messages, the diagnosis, the backlog, and the alert.
        "absent": ("pull://anonymous", {}, ["good"], "absent", 1, stuck),
        "down": (
            "http://127.0.0.1:1/", {}, ["good"] * 9, "circuit_open", 9,
            ("PostofficeCircuitOpen", "ticket"),
        ),
        "blocked": (picky(500), by_key, ["bad", "good"], "blocked", 2, stuck),
        "undecided": (
            picky(504), once, ["bad", "good"], "undecided", 1, ("PostofficeAmbiguous", "ticket"),
        ),
        "failing": (picky(500), {}, ["bad"], "failing", 1, stuck),
        "rejects-all": (picky(422), {}, ["bad"] * 3, "rejected", 3, stuck),
        "rejects-many": (picky(422), {}, ["bad", "good"] * 10, "rejected", 10, stuck),
        "delayed": (delay, {}, ["good"] * 2, "retry_after", 2, stuck),
        "healthy": (picky(500), {}, ["good"], None, 0, quiet),
        "paused": (picky(500), {"active": False}, ["good"] * 5, "paused", 5, quiet),
        "one-bad": (picky(422), {}, ["bad", "good", "good"], "rejected", 1, quiet),
    }  # fmt: skip
    ids, labels = {}, {}
    for name, (target, options, *_) in ways.items():
        node.topic(name)
        ids[name] = node.publisher(target, name, name=name, **LONG, **options)["id"]
        labels[name] = f'publisher="{ids[name]}",topic="{name}"'
    before = scrape(node)
    for name, (_, _, payloads, *_) in ways.items():
        batch(node, [{"topic": name, "payload": each, "key": "k"} for each in payloads])

    def settled():
        now = scrape(node)
        for name, (*_, cause, backlog, _) in ways.items():
            told = f'postoffice_publisher_diagnosis{{{labels[name]},cause="{cause}"}}' in now
            waiting = now[f"postoffice_publisher_backlog_messages{{{labels[name]}}}"]
            if waiting != backlog or told != (cause is not None):
                return None
        key = f"postoffice_publisher_retrying_messages{{{labels['rejects-many']}}}"
        return now if now[key] == 10 else None

    after = wait_until(settled, "each publisher has its diagnosis")
    wanted = sorted((name, *way[-1]) for name, way in ways.items() if way[-1])
    assert alerts(tmp_path, before, after, 17) == wanted
    late = ("one-bad", "PostofficeBacklogOld", "ticket")
    assert alerts(tmp_path, before, after, 70) == sorted([*wanted, late])

    broken.clear()
    assert "resume" in node.publisher_state(ids["blocked"])["diagnosis"]["advice"]
    for name in ("blocked", "failing", "rejects-all", "rejects-many"):
        node.post(f"/api/publishers/{ids[name]}/resume")
        node.wait_backlog(ids[name])
