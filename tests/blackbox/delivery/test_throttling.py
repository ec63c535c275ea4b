"""Receivers that are up and say "slower" or "not this one", with the default options."""

import json
import shutil
import subprocess

import pytest

from forward_proxy import ForwardProxy
from google import PubSub, error
from node import free_port, run_program, wait_until
from receiver import Reply, fail, ok

pytestmark = pytest.mark.sanitize

DEFAULTS = {"seconds_retry": 30, "retry_max_seconds": 3600}
NGINX = """
daemon off; master_process off; pid pid; error_log error.log crit;
events {{}}
http {{
    access_log off;
    client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi; scgi_temp_path scgi;
    limit_req_zone $server_port zone=all:1m rate=50r/s;
    server {{ listen 127.0.0.1:{port}; location / {{ {rules} proxy_pass {target}; }} }}
}}
"""


@pytest.fixture
def nginx(tmp_path):
    """Starts a real nginx in front of a receiver, and returns its URL."""
    started = []

    def start(receiver, rules):
        port = free_port()
        target = f"http://127.0.0.1:{receiver.port}"
        (tmp_path / "nginx.conf").write_text(NGINX.format(port=port, rules=rules, target=target))
        program = shutil.which("nginx") or "/usr/sbin/nginx"
        started.append(subprocess.Popen([program, "-p", tmp_path, "-c", "nginx.conf", "-e", "log"]))
        wait_until((tmp_path / "pid").exists, "nginx listens")
        return f"http://127.0.0.1:{port}/"

    yield start
    for process in started:
        process.terminate()
        process.wait()


@pytest.fixture
def pubsub(new_node):
    google = PubSub().up()
    node = new_node(f"--pubsub-endpoint={google.endpoint}", "--pubsub-project=shop")
    node.topic()
    yield node, google
    google.down()


def circuits(node):
    return [row for row in node.get("/api/history").json()["data"] if "circuit" in json.dumps(row)]


@pytest.mark.parametrize("status", [429, 503])
def test_a_rate_limit_of_nginx_is_found(node, nginx, receiver, status):
    url = nginx(receiver, f"limit_req zone=all burst=10 nodelay; limit_req_status {status};")
    node.topic()
    publisher = node.publisher(url, max_attempts=1, **DEFAULTS)["id"]
    node.publish_many(range(300))

    def reason():
        return node.publisher_state(publisher)["state_reason"] or ""

    wait_until(lambda: reason().startswith("throttled to about"), "it is throttled")
    # The state may come and go while the limit is being found.
    wait_until(lambda: node.get("/api/publishers?state=throttled").json()["data"], "it is listed")
    said = "The target takes no more"
    wait_until(lambda: said in run_program("status", "--url", node.url).stdout, "status says so")
    node.wait_backlog(publisher)
    state = node.publisher_state(publisher)
    assert (state["delivered"], state["dead"], state["state"]) == (300, 0, "active")
    assert set(receiver.counts().values()) == {1} and not circuits(node)


@pytest.mark.parametrize("guarantee", ["at_most_once", "at_least_once"])
def test_a_gateway_that_stops_waiting_leaves_doubt(node, nginx, new_receiver, guarantee):
    receiver = new_receiver(lambda request: Reply(after_seconds=0 if request.marked else 5))
    node.topic()
    node.publisher(nginx(receiver, "proxy_read_timeout 200ms;"), guarantee=guarantee)
    careful = guarantee == "at_most_once"
    node.wait_state(node.publish(1)["id"], "ambiguous" if careful else "delivered")
    # nginx also stops waiting for a repetition if this process stands still.
    first, *again = sorted(each.marked for each in receiver.wait_requests(1 if careful else 2))
    assert not first and set(again) == (set() if careful else {True})


@pytest.mark.parametrize("guarantee", ["at_most_once", "at_least_once"])
def test_a_connection_that_breaks_behind_envoy_leaves_doubt(node, new_receiver, guarantee):
    broken = Reply(503, body=b"upstream connect error or disconnect/reset before headers. "
                             b"reset reason: connection termination")
    receiver = new_receiver(lambda request: Reply() if request.marked else broken)
    node.topic()
    node.publisher(receiver.url, guarantee=guarantee)
    careful = guarantee == "at_most_once"
    node.wait_state(node.publish(1)["id"], "ambiguous" if careful else "delivered")
    assert [each.marked for each in receiver.requests] == ([False] if careful else [False, True])


def test_rejected_messages_hold_no_good_one_back(node, new_receiver):
    receiver = new_receiver(lambda request: Reply(422 if request.body == b'"bad"' else 200))
    node.topic()
    node.publisher(receiver.url, seconds_retry=3600, retry_max_seconds=3600)
    node.publish_many(["bad"] * 100)
    node.wait_state(node.publish("good")["id"], "delivered")
    assert not circuits(node)


def test_a_message_that_a_user_retries_is_the_next_probe(node, new_receiver):
    taken = []
    receiver = new_receiver(lambda request: Reply(200 if request.body in taken else 404))
    node.topic()
    node.publisher(receiver.url, **DEFAULTS)
    node.publish_many(["bad"] * 30)
    wait_until(lambda: circuits(node), "the circuit opens")
    good = node.publish("good")["id"]
    node.wait_state(good, "retrying")
    taken.append(b'"good"')
    assert node.post(f"/api/messages/{good}/retry").status == 200
    node.wait_state(good, "delivered")


@pytest.mark.parametrize("ordering", ["none", "key"])
def test_a_run_of_failing_messages_holds_no_good_one_back(node, new_receiver, ordering):
    receiver = new_receiver(lambda request: Reply(404 if request.body == b'"bad"' else 200))
    node.topic()
    node.publisher(receiver.url, ordering=ordering, **DEFAULTS)
    node.publish_many(["bad"] * 60)
    wait_until(lambda: circuits(node), "the circuit opens")
    node.wait_state(node.publish("good")["id"], "delivered")


def test_a_message_that_always_times_out_becomes_a_dead_letter(node, new_receiver):
    receiver = new_receiver(lambda _request: Reply(hang=True))
    node.topic()
    node.publisher(receiver.url, seconds_timeout=1, max_attempts=6)
    node.wait_state(node.publish(1)["id"], "dead")
    assert len(receiver.wait_requests(6)) == 6 and not circuits(node)


def test_a_gateway_error_under_an_order_opens_the_circuit(node, new_receiver):
    node.topic()
    publisher = node.publisher(new_receiver(fail(502)).url, ordering="strict", max_attempts=2)["id"]
    node.publish_many(range(3))
    wait_until(lambda: circuits(node), "the circuit opens")
    assert node.publisher_state(publisher)["dead"] == 0


def test_one_failed_request_to_pubsub_opens_no_circuit(pubsub):
    node, google = pubsub
    google.refusal = lambda _: error(503, "UNAVAILABLE", "") if len(google.requests) == 1 else None
    node.publish_many(range(20))
    publisher = node.publisher("orders", type="pubsub", **DEFAULTS)["id"]
    wait_until(lambda: node.publisher_state(publisher)["retrying"] == 20, "the request has failed")
    node.wait_state(node.publish("new")["id"], "delivered")
    assert not circuits(node)


@pytest.mark.parametrize("refusal", [fail(500), fail(429, headers={"retry-after": "3600"})])
def test_resume_ends_every_wait(node, new_receiver, refusal):
    receiver = new_receiver(refusal)
    node.topic()
    publisher = node.publisher(receiver.url, seconds_retry=3600, retry_max_seconds=3600)["id"]
    node.publish_many(range(2))
    wait_until(lambda: node.publisher_state(publisher)["retrying"] == 2, "both wait")
    receiver.behaviour = ok
    assert node.post(f"/api/publishers/{publisher}/resume").status == 200
    node.wait_backlog(publisher)


def test_expired_messages_die_while_the_circuit_is_open(node):
    node.topic()
    publisher = node.publisher(
        f"http://127.0.0.1:{free_port()}/",
        seconds_retry=3600,
        retry_max_seconds=3600,
        expire_after_seconds=2,
    )["id"]
    for _ in range(10):
        node.publish_many(range(1000))
    wait_until(lambda: node.publisher_state(publisher)["dead"] == 10_000, "all have expired")
    assert node.publisher_state(publisher)["state"] == "circuit_open"


def test_a_target_that_returns_is_found_before_the_next_probe(node, receiver):
    receiver.down()
    node.topic()
    publisher = node.publisher(receiver.url, seconds_retry=3600, retry_max_seconds=3600)["id"]
    node.publish_many(range(20))
    wait_until(lambda: circuits(node), "the circuit opens")
    receiver.up()
    node.wait_backlog(publisher)
    assert sorted(receiver.counts()) == list(range(1, 21))


# ---- Options for receivers with habits ----


@pytest.mark.parametrize("way", ["direct", "proxy"])
def test_listed_statuses_mean_delivered_or_dead(new_node, new_receiver, request, way):
    receiver = new_receiver(lambda each: Reply(int(each.body)))
    proxy = ForwardProxy().up()
    request.addfinalizer(proxy.down)
    node = new_node(*([f"--target-proxy={proxy.url}"] if way == "proxy" else []))
    node.topic()
    flags = ["--success-status=302", "--dead-status=410", "--dead-status=500"]
    made = run_program(
        "publisher", "create", "-t", "orders", "--target", receiver.url, *flags, "--url", node.url
    )
    assert made.returncode == 0, made
    node.kill()
    state = node.start().publisher_state(1)
    assert (state["success_statuses"], state["dead_statuses"]) == ([302], [410, 500])
    for status, expected in ((302, "delivered"), (410, "dead"), (500, "dead"), (301, "retrying")):
        [delivery] = node.wait_state(node.publish(status)["id"], expected)["deliveries"]
        assert [attempt["status"] for attempt in delivery["history"]] == [status]
    assert node.publisher_state(1)["state"] == "active"


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"dead_statuses": 422}, "a list of statuses from 300 to 599"),
        ({"dead_statuses": [200]}, "a list of statuses from 300 to 599"),
        ({"dead_statuses": ["4xx"]}, "a list of statuses from 300 to 599"),
        ({"dead_statuses": [400, 400]}, "twice"),
        ({"dead_statuses": list(range(400, 417))}, "more than 16"),
        ({"dead_statuses": [302], "success_statuses": [302]}, "is in success_statuses"),
    ],
)
def test_bad_statuses_are_refused(shared, name, options, words):
    shared.topic(name)
    answer = shared.post("/api/publishers", {"topic": name, "target": "http://a.test/", **options})
    assert answer.status == 400 and list(answer.errors) == ["dead_statuses"]
    assert words in answer.json()["detail"]


def test_own_headers_replace_user_agent_and_content_type(node, receiver):
    own = {"User-Agent": "shop/1", "Content-Type": "application/vnd.api+json"}
    node.topic()
    node.publisher(receiver.url, headers=own)
    node.publish(1)
    [got] = receiver.wait_requests(1)
    assert {name: got.headers.get_all(name) for name in own} == {k: [v] for k, v in own.items()}


def test_a_limit_per_minute_leaves_the_next_message_pending(node, receiver):
    node.topic()
    publisher = node.publisher(receiver.url, rate_limit_per_minute=1)["id"]
    node.publish_many(range(3))
    node.wait_backlog(publisher, 2)
    state = node.publisher_state(publisher)
    assert (state["state"], state["state_reason"]) == ("throttled", "rate_limit_per_minute")
    assert node.message(2)["state"] == "pending" and len(receiver.arrived()) == 1
    node.request("PATCH", f"/api/publishers/{publisher}", {"rate_limit_per_minute": 600})
    node.wait_backlog(publisher)


def test_subscribers_can_tell_repetitions_and_replays(pubsub):
    node, google = pubsub
    late = error(504, "DEADLINE_EXCEEDED", "")
    google.refusal = lambda _: late if len(google.requests) == 1 else None
    publisher = node.publisher("orders", type="pubsub")["id"]
    message = node.publish(1, attributes={"postoffice-id": "msg_earlier"})
    node.wait_backlog(publisher)
    replay = node.post(f"/api/publishers/{publisher}/replay", {}).json()["data"]["id"]
    wait_until(lambda: len(google.messages) == 2, "it is replayed")
    repeated, replayed = (each["attributes"] for each in google.messages)
    assert repeated == {"postoffice-id": message["public_id"], "postoffice-maybe-duplicate": "true"}
    assert replayed["postoffice-replay"] == str(replay)
    assert all(each.body.count(b'"postoffice-id"') == 1 for each in google.arrived())
