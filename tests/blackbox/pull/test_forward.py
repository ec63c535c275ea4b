"""`postoffice forward` between real nodes and a real service."""

import json
import re
import signal
import threading
import time
from datetime import datetime, timedelta, timezone
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from node import free_port, run_program, wait_until
from puller import SECRET, TARGET, cause, delivery, metric
from receiver import Reply, fail, hang, ok
from steps.targets import Secure
from steps.upgrade import wait_level


@pytest.fixture
def orders(node):
    wait_level(node)
    node.topic()
    return node


@pytest.mark.quick
@pytest.mark.sanitize
def test_requests_reach_the_service_and_get_a_line_each(orders, receiver, new_forward):
    orders.publisher("pull://anonymous/a%20b?c=d", secret=SECRET)
    orders.publisher("pull://anonymous")
    forward = new_forward([orders], receiver.url, env={"POSTOFFICE_BEARER_TOKEN": "local"})
    message = orders.publish("grüße")["id"]
    orders.wait_state(message, "delivered")
    got = {each.path: each for each in receiver.arrived()}
    assert got.keys() == {"/hook/a%20b?c=d", "/hook"}
    assert json.loads(got["/hook"].body) == "grüße"
    assert got["/hook"].headers["authorization"] == "Bearer local"
    assert got["/hook/a%20b?c=d"].headers["webhook-signature"].startswith("v1,")
    assert forward.stop() == 0
    line = r"^\d\d:\d\d:\d\d POST /\S*, topic orders, message 1, attempt 1 -> 200 \(\d+ ms\)$"
    assert len(re.findall(line, forward.output(), re.M)) == 2


@pytest.mark.sanitize
def test_without_a_url_it_prints_and_checks_signatures(orders, new_forward):
    forward = new_forward([orders], f"--secret={SECRET}")
    forward.wait_output("no publisher names this token")
    orders.publisher(TARGET, secret=SECRET)
    orders.wait_state(orders.publish("\x1b[2J")["id"], "delivered")
    assert "signature is valid" in forward.output() and "\x1b" not in forward.output()
    assert forward.stop(signal.SIGINT) == 0


@pytest.mark.sanitize
def test_what_the_service_does_is_the_result(orders, receiver, new_forward):
    publisher = orders.publisher(TARGET, guarantee="at_most_once", max_attempts=1)["id"]
    forward = new_forward([orders], receiver.url)
    receiver.behaviour = fail(302, headers={"location": receiver.url}, body=b"moved \xff" * 99999)
    dead = orders.wait_state(orders.publish("redirected")["id"], "dead")["deliveries"][0]
    assert dead["history"][0]["response"].startswith("moved") and len(receiver.arrived()) == 1

    receiver.behaviour = ok  # The next request meets a connection that was kept.
    orders.wait_state(orders.publish("taken")["id"], "delivered")
    receiver.behaviour = hang
    message = orders.publish("unanswered")["id"]
    receiver.wait_requests(3)
    receiver.release()
    orders.wait_state(message, "ambiguous")
    assert len(receiver.arrived()) == 3

    receiver.down()
    message = orders.publish("waits")["id"]
    wait_until(lambda: len(delivery(orders, message)["history"]) > 1, "it is tried again")
    assert "forwards to" in orders.publisher_state(publisher)["diagnosis"]["advice"]
    receiver.behaviour = fail(503, headers={"retry-after": "600"})
    receiver.up()
    wait_until(lambda: delivery(orders, message)["history"][-1]["status"] == 503, "it is refused")
    soon = (datetime.now(timezone.utc) + timedelta(minutes=5)).isoformat()
    assert delivery(orders, message)["next_attempt_at"] > soon
    assert forward.stop() == 0


@pytest.mark.sanitize
def test_an_https_service_needs_a_trusted_certificate(orders, authority, new_forward, request):
    service = Secure(authority.server("localhost"))
    request.addfinalizer(service.close)
    orders.publisher(TARGET, max_attempts=1, retry_max_seconds=1)
    message = orders.publish(1)["id"]
    forward = new_forward([orders], service.url)
    forward.wait_output("certificate")
    assert forward.stop() == 0 and service.requests == []
    new_forward([orders], service.url, env={"SSL_CERT_FILE": str(authority.file)})
    orders.wait_state(message, "delivered")
    done = run_program("forward", service.url, "--target-ca=/missing", f"--url={orders.url}")
    assert done.returncode == 2 and "No such file" in done.stderr


@pytest.mark.sanitize
def test_results_fit_into_a_small_limit_for_bodies(new_node, receiver, new_forward):
    node = new_node("--max-body-bytes=2048", "--max-message-bytes=1024")
    wait_level(node)
    node.topic()
    publisher = node.publisher(TARGET, dead_statuses=[422])["id"]
    node.publish_many(range(4))
    receiver.behaviour = fail(422, body=b"x" * 4000)
    new_forward([node], receiver.url)
    wait_until(lambda: node.publisher_state(publisher)["dead"] == 4, "all have their results")
    assert len(receiver.arrived()) == 4


def test_a_small_result_does_not_keep_a_large_one_in_its_poll(new_node, receiver, new_forward):
    node = new_node("--max-body-bytes=2048", "--max-message-bytes=1024")
    wait_level(node)
    node.topic()
    publisher = node.publisher(TARGET, dead_statuses=[422])["id"]
    ids = node.publish_many(range(16))
    large = fail(422, body=b"x" * 4000)
    receiver.behaviour = lambda each: (large if each.message_id in ids[7::8] else fail(422))(each)
    new_forward([node], receiver.url)
    wait_until(lambda: node.publisher_state(publisher)["dead"] == 16, "all have their results")


def test_a_stop_finishes_what_it_has(orders, new_receiver, new_forward):
    stopped = threading.Event()
    receiver = new_receiver(lambda _: stopped.wait(60) and Reply())
    publisher = orders.publisher(TARGET)["id"]
    orders.publish_many(range(5))
    forward = new_forward([orders], receiver.url, "--max=3")
    receiver.wait_requests(3)
    forward.process.terminate()
    stopped.set()
    assert forward.process.wait(60) == 0
    orders.wait_backlog(publisher, 2)
    forward.start()
    orders.wait_backlog(publisher)
    assert receiver.most_in_flight == 3 and not any(each.marked for each in receiver.arrived())


def test_with_an_interval_it_drains_and_then_pauses(orders, receiver, new_forward):
    publisher = orders.publisher(TARGET, ordering="strict")["id"]
    ids = orders.publish_many(range(20))
    new_forward([orders], receiver.url, "--interval=1h")
    orders.wait_backlog(publisher)
    assert [each.message_id for each in receiver.arrived()] == ids
    time.sleep(2.5)  # Its last poll waits for two seconds.
    wait_until(lambda: metric(orders, "pull_polls") == 0, "it has paused")
    orders.publish(1)
    wait_until(lambda: cause(orders, publisher) == "absent", "the message waits")


def test_an_interval_does_not_begin_while_a_rate_limit_holds_messages(
    orders, receiver, new_forward
):
    publisher = orders.publisher(TARGET, rate_limit_per_minute=20)["id"]
    orders.publish_many(range(2))
    new_forward([orders], receiver.url, "--interval=1h")
    orders.wait_backlog(publisher)


def test_it_waits_for_its_node_but_not_for_a_wrong_command(new_node, new_forward):
    node = new_node(start=False)
    forward = new_forward([node])
    forward.wait_output("Trying again")
    wait_level(node.start())
    forward.wait_output("fetching from")
    assert node.post("/api/tokens", {"name": "admin", "role": "admin"}).status == 201
    done = run_program("forward", f"--url={node.url}", "--token=po_wrong")
    assert done.returncode == 1 and "unknown" in done.stderr
    for wrong in ("localhost", "http://localhost/?a", "--max=0", "--interval=2d", "--wait=51"):
        assert run_program("forward", wrong, f"--url={node.url}").returncode == 2


@pytest.mark.sanitize
def test_a_node_cannot_lead_it_away_from_its_url(receiver, new_forward):
    paths = ["/../a", "/a/%2e%2e/%2E./b", "/..%2fa", "/..;/a", "@127.0.0.1/", "a", "/a b", ""]
    headers = {"host": "other", "content-length": "0", "x-a": "1\r\nx-b: 2", "x-c:": "3", "x-d": ""}
    headers |= {"authorization": "Bearer theirs", "transfer-encoding": "chunked"}
    request = {"seconds_timeout": 30, "headers": headers, "body": "text"}
    requests = [{**request, "receipt": f"r{path}", "path": path} for path in [*paths, "//a..b"]]
    answers = ["<html>", json.dumps({"data": requests, "stale": [], "publishers": 1})]
    results = {}

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            body = json.loads(self.rfile.read(int(self.headers["content-length"])))
            results.update({each["receipt"]: each["status"] for each in body.get("results", [])})
            self.send_response(200)
            self.end_headers()
            self.wfile.write((answers.pop(0) if answers else '{"data":[],"stale":[]}').encode())

        def log_message(self, *_arguments):
            pass

    with ThreadingHTTPServer(("127.0.0.1", free_port()), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        forward = new_forward([f"http://127.0.0.1:{server.server_port}"], receiver.url)
        wait_until(lambda: len(results) == len(requests), "all have results")
        assert forward.stop() == 0
        server.shutdown()
    assert results == {f"r{path}": 0 for path in paths} | {"r//a..b": 200}
    (got,) = receiver.arrived()
    assert (got.path, got.body) == ("/hook//a..b", b"text")
    assert {name.lower() for name in got.headers} - {"content-type"} == {
        "host", "accept", "content-length", "x-d"
    }  # fmt: skip
    assert got.headers["host"] != "other"


def test_order_holds_over_handovers_and_kills_of_leaders_and_of_itself(
    cluster, receiver, new_forward
):
    leader = cluster.wait_leader()
    wait_level(leader)
    leader.topic()
    publisher = leader.publisher(TARGET, ordering="strict", seconds_timeout=5)["id"]
    forward = new_forward(cluster.nodes, receiver.url)

    def goes_on():
        """Leaves a backlog, which the next fault meets."""
        ids.extend(cluster.wait_leader().publish_many(range(150)))
        receiver.wait_messages(ids[:-120])

    ids = []
    goes_on()
    cluster.make_leader(cluster.others(leader)[0])
    goes_on()
    assert forward.stop() == 0
    forward.start()
    goes_on()
    assert not any(each.marked for each in receiver.arrived())
    (leader := cluster.wait_leader()).kill()
    goes_on()
    leader.start()
    forward.stop(signal.SIGKILL)
    forward.start()
    goes_on()
    cluster.wait_leader().wait_backlog(publisher)
    arrived = [each.message_id for each in receiver.arrived()]
    assert arrived == sorted(arrived) and set(arrived) == set(ids)
    unmarked = [each.message_id for each in receiver.arrived() if not each.marked]
    assert len(unmarked) == len(set(unmarked)) >= len(ids) - 2


def test_a_url_needs_no_scheme_but_a_host(orders, receiver, new_forward):
    orders.publisher("pull://anonymous")
    new_forward([orders], receiver.url.removeprefix("http://"))
    orders.wait_state(orders.publish(1)["id"], "delivered")
    for text in "3000", ":3000", "http:/localhost:3000", "https:localhost", "localhost/a:1":
        assert run_program("forward", text, f"--url={orders.url}").returncode == 2
