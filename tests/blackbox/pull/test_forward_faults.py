"""`postoffice forward` when its service, its line or the process itself fails.

A backoff of an hour makes a test fail if a message has to wait for one."""

import contextlib
import json
import signal
import socket
import threading
import time
from pathlib import Path

import pytest

from node import BINARY, free_port, wait_until
from puller import TARGET, Forward, cause, fetch, is_marked
from receiver import Reply, hang, ok
from released_data import VERSIONS
from steps.upgrade import FOLDER, needs_released
from test_forward import orders  # noqa: F401

NO_RETRY = {"seconds_retry": 3600, "retry_max_seconds": 3600}


class Relay:
    """Passes TCP on to a node. It can forget its connections, as a NAT does, and be slow."""

    def __init__(self, node):
        self.listener = socket.create_server(("127.0.0.1", free_port()))
        self.url = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        self.sockets, self.forgotten = [], []
        self.bytes_per_second = 1e9
        self.passed = 0
        self.is_congested = False
        threading.Thread(target=self._accept, args=[node], daemon=True).start()

    def _accept(self, node):
        with contextlib.suppress(OSError):
            while True:
                pair = [self.listener.accept()[0], socket.create_connection((node.host, node.port))]
                self.sockets += pair
                for ends in (pair, pair[::-1]):
                    threading.Thread(target=self._pass_on, args=ends, daemon=True).start()

    def _pass_on(self, source, sink):
        with contextlib.suppress(OSError):
            while (data := source.recv(8192)) and source not in self.forgotten:
                if self.is_congested and b'"reading":true' in data:
                    time.sleep(7.5)
                time.sleep(len(data) / self.bytes_per_second)
                sink.sendall(data)
                self.passed += len(data)

    def forget(self):
        self.forgotten = list(self.sockets)

    def close(self):
        for each in [self.listener, *self.sockets]:
            with contextlib.suppress(OSError), each:
                each.shutdown(socket.SHUT_RDWR)


@pytest.fixture
def centre(orders):  # noqa: F811
    return orders


@pytest.fixture
def relay(centre):
    with contextlib.closing(Relay(centre)) as made:
        yield made


@pytest.mark.sanitize
def test_without_its_service_it_leaves_the_work_to_others(centre, new_receiver, new_forward):
    publisher = centre.publisher(TARGET, ordering="strict", **NO_RETRY)["id"]
    down, up = new_receiver(ok), new_receiver(ok)
    down.down()
    healthy = new_forward([centre], up.url)
    healthy.wait_output("fetching from")
    broken = new_forward([centre], down.url)
    published = []

    def has_failed():
        published.append(centre.publish(1))
        return "refused" in broken.output()

    wait_until(has_failed, "it has given a request back")
    centre.publish_many(range(20))
    centre.wait_backlog(publisher)
    assert healthy.stop() == 0
    down.up()
    centre.wait_state(centre.publish("back")["id"], "delivered")
    marks = [each.marked for each in up.arrived() + down.arrived()]
    assert marks == [False] * (len(published) + 21)
    assert broken.stop() == 0


@pytest.mark.parametrize("workers", [1, 2])
def test_the_circuit_opens_when_no_worker_has_a_service(centre, receiver, new_forward, workers):
    publisher = centre.publisher(TARGET, **NO_RETRY)["id"]
    receiver.down()
    for _ in range(workers):
        new_forward([centre], receiver.url, "--max=1").wait_output("fetching from")
    centre.publish_many(range(40))
    wait_until(lambda: cause(centre, publisher) == "circuit_open", "the circuit opens")
    assert "refused" in centre.publisher_state(publisher)["last_error"]["text"]


@pytest.mark.sanitize
def test_a_change_of_network_repeats_nothing(centre, relay, new_receiver, new_forward):
    centre.publisher(TARGET, **NO_RETRY)

    def answer(request):
        time.sleep(1.2)  # The next poll then waits, and the result needs a second connection.
        if request.message_id == 2:
            relay.forget()
        return Reply()

    receiver = new_receiver(answer)
    new_forward([relay.url], receiver.url, "--wait=5")
    for number in range(3):
        centre.wait_state(centre.publish(number)["id"], "delivered")
    assert len(receiver.arrived()) == 3


@pytest.mark.libraries
def test_polls_keep_their_connections(centre, relay, receiver, new_forward):
    centre.publisher(TARGET, **NO_RETRY)
    new_forward([relay.url], receiver.url)
    for number in range(10):
        centre.wait_state(centre.publish(number)["id"], "delivered")
    # One connection is for polls and one for reports. The relay has two sockets for each.
    assert len(relay.sockets) <= 4


def test_a_result_does_not_wait_in_a_poll_that_is_lost(centre, relay, new_receiver, new_forward):
    centre.publisher(TARGET, **NO_RETRY)
    receiver = new_receiver(lambda _: relay.forget() or Reply())
    new_forward([relay.url], receiver.url, "--max=1", "--wait=50")
    centre.wait_state(centre.publish(1)["id"], "delivered")
    assert len(receiver.arrived()) == 1


def test_a_large_answer_may_take_longer_than_the_time_out(centre, relay, receiver, new_forward):
    centre.publisher(TARGET, seconds_timeout=3, **NO_RETRY)
    relay.bytes_per_second = 50_000
    new_forward([relay.url], receiver.url)
    centre.wait_state(centre.publish("x" * 500_000)["id"], "delivered")
    assert [each.marked for each in receiver.arrived()] == [False]


@pytest.mark.nightly
@pytest.mark.parametrize("guarantee, transfers", [("at_most_once", 1), ("at_least_once", 2)])
def test_a_large_answer_arrives_although_the_word_of_its_reader_is_late(
    centre, relay, receiver, new_forward, guarantee, transfers
):
    centre.publisher(TARGET, guarantee=guarantee, seconds_timeout=2, seconds_retry=1)
    relay.bytes_per_second, relay.is_congested = 50_000, True
    new_forward([relay.url], receiver.url)
    message = centre.publish("x" * 500_000)["id"]
    wait_until(lambda: relay.passed > 500_000, "the first answer has passed")
    centre.wait_state(message, "delivered")
    assert len(receiver.arrived()) == 1
    assert relay.passed // 500_000 == transfers


def test_a_large_answer_goes_to_another_if_its_reader_sleeps(centre, relay, receiver, new_forward):
    centre.publisher(TARGET, seconds_timeout=3)
    relay.bytes_per_second = 200_000
    forward = new_forward([relay.url], receiver.url)
    centre.publish("x" * 900_000)
    wait_until(lambda: relay.passed > 50_000, "it reads the answer")
    forward.process.send_signal(signal.SIGSTOP)
    (copy,) = fetch(centre)
    assert is_marked(copy)
    forward.process.send_signal(signal.SIGCONT)
    forward.wait_output("not sent: its time-out has passed")
    assert len(receiver.arrived()) == sum(each.marked for each in receiver.arrived())


@pytest.mark.sanitize
def test_a_kept_connection_that_the_service_closes_costs_no_backoff(centre, receiver, new_forward):
    centre.publisher(TARGET, ordering="strict", **NO_RETRY)
    receiver.behaviour = lambda each: (ok if each.message_id == 1 or each.marked else hang)(each)
    ids = centre.publish_many([1, 2])
    new_forward([centre], receiver.url)
    receiver.wait_requests(2)
    receiver.release()
    assert centre.wait_state(ids[1], "delivered")["deliveries"][0]["attempts"] == 1
    assert [each.marked for each in receiver.arrived()] == [False, False, True]


def test_a_gateway_that_ends_idle_polls_causes_no_errors(new_receiver, new_forward):
    def answer(request):
        waits = json.loads(request.body).get("wait_seconds") != 0
        return Reply(504) if waits else Reply(200, {}, b'{"data":[],"stale":[],"publishers":1}')

    gateway = new_receiver(answer)
    forward = new_forward([gateway.url])
    gateway.wait_requests(8)
    assert forward.output().count("\n") == 1


@pytest.mark.own_suite
@needs_released
@pytest.mark.parametrize("old", ["node", "forward"])
def test_it_works_with_a_released_one(new_node, new_receiver, request, old):
    version = VERSIONS[-1]
    programs = {"node": BINARY, "forward": BINARY, old: Path(f"{FOLDER}/{version}/postoffice")}
    node = new_node(start=False)
    node.binary = programs["node"]
    node.start().topic()
    publisher = node.publisher(TARGET)["id"]
    up, down = new_receiver(ok), new_receiver(ok)
    down.down()
    for service in (up, down):
        forward = Forward([node.url], service.url)
        forward.command[0] = programs["forward"]
        request.addfinalizer(forward.start().close)
        forward.wait_output("fetching from")
    node.publish_many(["x" * 200_000, *range(50)])
    node.wait_backlog(publisher)
    assert [each.marked for each in up.arrived()] == [False] * 51
