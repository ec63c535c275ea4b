"""A pod or an address fails while healthy ones wait.

Finds a failing pod or address that keeps a publisher's messages.
"""

import contextlib
import socket
import threading
import time

import h2.config
import h2.connection
import h2.events
import pytest

from dark import light, silent_port
from forward_proxy import ForwardProxy
from link_line import link, stored
from name_server import TYPE_A
from node import free_port, wait_until
from proxy import pour
from puller import TARGET
from raw_receiver import RawReceiver, read_request
from steps.targets import NO_APPLICATION_PROTOCOL
from steps.upgrade import wait_level

pytestmark = [pytest.mark.libraries, pytest.mark.sanitize]

WAYS = ["http", "https", "libcurl", "HTTP/2", "proxy", "tunnel", "forward"]


def speak_http1(connection, answer):
    with connection.makefile("rb") as stream:
        while (request := read_request(stream)) is not None:
            if (status := answer(request[1])) is not None:
                head = f"HTTP/1.1 {status} X\r\nkeep-alive: timeout=60\r\ncontent-length: 2"
                connection.sendall(f"{head}\r\n\r\nno".encode())


def speak_http2(connection, answer):
    state = h2.connection.H2Connection(h2.config.H2Configuration(client_side=False))
    state.initiate_connection()
    while data := connection.recv(65536):
        for event in state.receive_data(data):
            if isinstance(event, h2.events.DataReceived) and event.data:
                if (status := answer(event.data)) is not None:
                    state.send_headers(event.stream_id, [(":status", str(status))])
                    state.send_data(event.stream_id, b"no", end_stream=True)
        connection.sendall(state.data_to_send())


class Service:
    """Each connection leads to a pod of its own. `status_of(pod, payload)` gives the status; with
    None the request hangs."""

    def __init__(self, status_of, tls=None, http2=None, **address):
        self.requests = []  # (pod, payload), as they came.
        self._status_of, self._http2 = status_of, http2
        self.server = RawReceiver(self._serve, tls=tls, **address)
        self.url = self.server.url.replace("http:", "https:") if http2 else self.server.url

    def _serve(self, connection, pod):
        def answer(body):
            self.requests.append((pod, int(body)))
            return self._status_of(pod, int(body))

        if self._http2 is None:
            speak_http1(connection, answer)
        elif b"\x02h2" in connection.recv(4096, socket.MSG_PEEK):
            with self._http2.wrap_socket(connection, server_side=True) as secure:
                speak_http2(secure, answer)
        else:
            connection.recv(4096)
            connection.sendall(NO_APPLICATION_PROTOCOL)

    @property
    def pods(self):
        return [pod for pod, _ in self.requests]


@pytest.fixture
def new_service(request):
    def make(status_of, **options):
        service = Service(status_of, **options)
        request.addfinalizer(service.server.close)
        return service

    return make


@pytest.fixture
def subscribe(new_node, new_service, new_forward, authority, request):
    """Returns a node, and the service that its publisher 1 reaches in this way."""

    def make(way, status_of, **options):
        flags, security = [f"--target-ca={authority.file}"], {}
        if way == "HTTP/2":
            security["http2"] = authority.server("localhost", protocols=["h2"])
        elif way in ("https", "libcurl", "tunnel"):
            security["tls"] = authority.server("localhost")
        service = new_service(status_of, **security)
        if way == "proxy":  # The proxy's own pods respond.
            flags.append(f"--target-proxy=http://127.0.0.1:{service.server.port}")
        elif way == "tunnel":
            proxy = ForwardProxy().up()
            request.addfinalizer(proxy.down)
            flags.append(f"--target-proxy={proxy.url}")
        node = new_node(*flags)
        wait_level(node)
        node.topic()
        urls = {"forward": TARGET, "libcurl": service.url + "/./"}
        node.publisher(urls.get(way, service.url), **options)
        if way == "forward":
            new_forward([node], service.url)
        return node, service

    return make


# ---- Connections ----


@pytest.mark.parametrize("way", WAYS)
def test_a_failure_ends_its_own_connection_and_leaves_nothing_in_doubt(subscribe, way):
    """Messages 0 and 1 are in flight while 2 fails, and 3 follows."""
    released = threading.Event()

    def status_of(_pod, payload):
        if payload < 2:
            released.wait(60)
        return 500 if payload == 2 else 200

    node, service = subscribe(way, status_of, guarantee="at_most_once", max_attempts=1)
    held = node.publish_many([0, 1])
    wait_until(lambda: len(service.requests) == 2, "two are in flight")
    [failed] = node.wait_state(node.publish(2)["id"], "dead")["deliveries"]
    assert [(each["status"], each["response"]) for each in failed["history"]] == [(500, "no")]
    node.wait_state(node.publish(3)["id"], "delivered")
    released.set()
    for message in held:
        node.wait_state(message, "delivered")
    node.publish_many(range(4, 24))
    node.wait_backlog(1)
    assert service.pods.count(service.pods[2]) == 1
    assert sorted(payload for _, payload in service.requests) == list(range(24))


def test_only_statuses_that_may_be_the_peers_end_a_connection(node, new_service):
    ending, keeping = [302, 401, 404, 500, 502, 503], [200, 400, 409, 413, 422, 429]
    node.topic()
    services = {}
    for status in ending + keeping:
        services[status] = new_service(lambda _pod, _payload, status=status: status)
        node.publisher(services[status].url, max_in_flight=1, success_statuses=[409])
    node.publish_many([0, 1])
    wait_until(lambda: all(len(each.pods) >= 2 for each in services.values()), "each has got two")
    assert [status for status, each in services.items() if each.pods[1] != 1] == ending


def test_a_timeout_ends_a_connection_of_http2(subscribe):
    node, service = subscribe(
        "HTTP/2", lambda pod, _: None if pod == service.pods[0] else 200,
        seconds_timeout=2, max_in_flight=1,
    )  # fmt: skip
    node.publish_many([0, 1])
    wait_until(lambda: len(service.pods) >= 2, "the first has timed out")
    assert service.pods[1] != service.pods[0]


def test_the_request_after_a_failure_takes_no_idle_connection(subscribe):
    together = threading.Barrier(3)

    def status_of(pod, payload):
        if payload < 3:
            together.wait(60)
        return 500 if payload == 3 and pod <= 3 else 200

    node, service = subscribe("http", status_of)
    node.publish_many(range(3))
    node.wait_backlog(1)
    node.publish(3)
    wait_until(lambda: len(service.pods) >= 5, "it is retried")
    assert service.pods[4] == 4


@pytest.mark.parametrize("way", ["https", "libcurl"])
def test_failures_cost_one_connection_a_second(subscribe, way):
    node, service = subscribe(
        way, lambda _, payload: 404 if payload % 2 else 200, dead_statuses=[404], max_in_flight=1
    )
    began = time.monotonic()
    node.publish_many(range(200))
    node.wait_backlog(1)
    assert 2 <= len(set(service.pods)) <= 2 + time.monotonic() - began


def test_a_link_leaves_a_failing_pod_of_the_centre(new_node, request):
    site, centre = new_node(), new_node()
    failed = []

    def serve(connection, pod):
        if pod == 1:
            speak_http1(connection, lambda body: failed.append(body) or 500)
            return
        with socket.create_connection((centre.host, centre.port)) as onward:
            threading.Thread(target=pour, args=(onward, connection), daemon=True).start()
            pour(connection, onward)

    service = RawReceiver(serve)
    request.addfinalizer(service.close)
    for node in (site, centre):
        wait_level(node)
        node.topic()
    link(site, f"http://127.0.0.1:{service.port}", "orders", seconds_retry=1, active=False)
    site.publish_many(range(5))
    assert site.post("/api/publishers/1/resume").status == 200
    wait_until(lambda: len(failed) > 1 or len(stored(centre, "orders")) == 5, "it is retried")
    assert len(failed) == 1


# ---- Addresses ----

HOSTS = ["127.0.0.2", "127.0.0.3", "127.0.0.4"]


@pytest.fixture
def asking(names, request):
    """A node for which shop.test has all of HOSTS."""
    names.addresses["shop.test"] = HOSTS
    made = names.make()
    request.addfinalizer(made.remove)
    with contextlib.closing(made):
        made.start().topic()
        yield made


@pytest.mark.parametrize("failure", [500, None])
def test_the_next_address_follows_one_that_keeps_failing(asking, new_service, failure):
    port = free_port()
    new_service(lambda _, payload: failure if payload else 200, host=HOSTS[0], port=port)
    healthy = new_service(lambda *_: 200, host=HOSTS[1], port=port)
    asking.publisher(f"http://shop.test:{port}/", seconds_timeout=2, seconds_retry=1)
    asking.wait_state(asking.publish(0)["id"], "delivered")
    asking.publish_many(range(1, 9))
    asking.wait_backlog(1)
    assert {payload for _, payload in healthy.requests} == set(range(1, 9))


@pytest.mark.parametrize("failure", ["status", "certificate"])
def test_a_failing_ipv6_address_is_left_until_ipv4_fails(
    asking, names, new_service, authority, failure
):
    """Since 8.10, libcurl begins with IPv6 whatever the order of the addresses."""
    names.addresses["shop.test"] = ["::1", HOSTS[0]]
    names.late[TYPE_A] = 0.3  # A late answer for IPv6 would not be waited for.
    port, right = free_port(), authority.server("shop.test")
    shown = authority.server("other.test") if failure == "certificate" else right
    sick = new_service(lambda *_: 502, tls=shown, host="::1", port=port)
    new_service(lambda _, payload: 200 if payload < 8 else 502, tls=right, host=HOSTS[0], port=port)
    asking.publisher(
        f"https://shop.test:{port}/", ca_certificate=authority.file.read_text(), max_in_flight=1
    )
    asking.publish_many(range(8))
    asking.wait_backlog(1)
    assert sick.server.connections > 0 and asking.publisher_state(1)["delivered"] == 8
    if failure == "status":  # After a failed handshake, an address gets no turn for a minute.
        sick.server.close()
        new_service(lambda *_: 200, tls=right, host="::1", port=port)
        asking.publish_many(range(8, 16))
        asking.wait_backlog(1)
        assert asking.publisher_state(1)["delivered"] == 16


def test_bad_messages_do_not_drive_the_others_to_a_failing_address(asking, new_service):
    port = free_port()
    new_service(lambda _, payload: 500 if payload % 5 else 200, host=HOSTS[0], port=port)
    sick = new_service(lambda *_: 500, host=HOSTS[1], port=port)
    asking.publisher(f"http://shop.test:{port}/", max_in_flight=1, dead_statuses=[500])
    asking.publish_many(range(20))
    asking.wait_backlog(1)
    assert sick.requests == []


def test_a_wrong_password_moves_nobody_to_another_address(asking, new_service):
    """All publishers of a name share its addresses."""
    port = free_port()
    new_service(lambda _, payload: 401 if payload else 200, host=HOSTS[0], port=port)
    standby = new_service(lambda *_: 503, host=HOSTS[1], port=port)
    asking.publisher(f"http://shop.test:{port}/", max_in_flight=1, dead_statuses=[401])
    asking.wait_state(asking.publish_many(range(8))[-1], "dead")
    asking.topic("other")
    asking.publisher(f"http://shop.test:{port}/", "other")
    time.sleep(1.1)  # The next failure closes the connection that both would use.
    asking.wait_state(asking.publish(8)["id"], "dead")
    asking.wait_state(asking.publish(0, "other")["id"], "delivered")
    assert standby.requests == []


def test_a_blip_does_not_leave_a_name_at_an_address_that_refuses_all(asking, new_service):
    port = free_port()
    standby = new_service(lambda *_: 404, host=HOSTS[1], port=port)
    new_service(lambda *_: 200 if standby.requests else 500, host=HOSTS[0], port=port)
    asking.publisher(f"http://shop.test:{port}/", max_in_flight=1, seconds_retry=1,
                     retry_max_seconds=1)
    asking.publish_many(range(20))
    asking.wait_backlog(1)
    assert asking.publisher_state(1)["delivered"] == 20


def test_an_address_whose_handshake_fails_loses_its_turn(asking, names, new_service, authority):
    names.addresses["shop.test"] = HOSTS[:2]
    port = free_port()
    for host, name in zip(HOSTS, ["shop.test", "other.test"]):
        new_service(lambda *_: 500, tls=authority.server(name), host=host, port=port)
    asking.publisher(
        f"https://shop.test:{port}/", ca_certificate=authority.file.read_text(),
        max_in_flight=1, dead_statuses=[500], seconds_retry=1, retry_max_seconds=1,
    )  # fmt: skip
    asking.wait_state(asking.publish_many(range(5))[-1], "dead")
    classes = []
    for payload in range(4):
        time.sleep(1.1)  # Each failure closes its connection.
        [delivery] = asking.wait_state(asking.publish(payload)["id"], "dead")["deliveries"]
        classes += [each["class"] for each in delivery["history"]]
    assert "tls" in classes and classes[-3:] == ["http_5xx"] * 3


def test_a_silent_address_gets_no_turn_after_failures(asking, names, new_service):
    """Otherwise a run of refused messages would wait for it again and again."""
    names.addresses["shop.test"] = HOSTS[:2]
    port = free_port()
    new_service(lambda _, payload: 500 if payload else 200, host=HOSTS[1], port=port)
    with silent_port(HOSTS[0], port) as silent:
        asking.publisher(
            f"http://shop.test:{port}/", max_in_flight=1, seconds_timeout=4, dead_statuses=[500]
        )
        asking.wait_state(asking.publish(0)["id"], "delivered")
        light(silent)  # A request that went there now would time out.
        asking.wait_state(asking.publish_many(range(1, 6))[-1], "dead")
        time.sleep(1.1)  # The next failure closes its connection.
        last = asking.publish_many([6, 0])[-1]
        [delivery] = asking.wait_state(last, "delivered")["deliveries"]
    assert [each["status"] for each in delivery["history"]] == [200]
