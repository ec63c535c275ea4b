"""deploy/kubernetes, played: its pods are started, replaced, moved, emptied and
scaled while a client publishes, who follows the rule for repeating requests."""

import json
import os
import shutil
import subprocess

import pytest

from node import wait_until
from pods import Client, Pods, render, why_not
from receiver import ok
from test_members import voters

pytestmark = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))


@pytest.fixture
def pods(request, tmp_path, new_receiver):
    overlay, _, prefix = getattr(request, "param", "base").partition(" ")
    made = Pods(overlay, tmp_path, prefix)
    request.addfinalizer(lambda: [pod.remove() for pod in made.nodes])
    try:
        made.start()
        made.receiver = new_receiver(ok, host=made.receiver_host)
        made.nodes[0].topic()
        made.nodes[0].publisher(made.receiver.url)
        yield made
    finally:
        made.close()


@pytest.mark.parametrize(
    "overlay", ["base", *(f"overlays/{name}" for name in ("five", "monitoring", "single", "tls"))]
)
def test_fields_are_known_and_of_their_types(overlay, tmp_path):
    objects, *_ = render(overlay, tmp_path)
    for secret in (each for each in objects.values() if each["kind"] == "Secret"):
        # Long ones are rendered in lines.
        secret["data"] = {name: "".join(v.split()) for name, v in secret["data"].items()}
    done = subprocess.run(
        ["node", f"{os.environ['POSTOFFICE_MANIFESTS']}/check.mjs"],
        input=json.dumps(list(objects.values())),
        capture_output=True, text=True, check=False, timeout=60,
    )  # fmt: skip
    assert done.returncode == 0, done.stdout + done.stderr


def wait_voters(pods, *numbers):
    wait_until(
        lambda: all(voters(pod) == set(numbers) for pod in pods.up()),
        f"{numbers} vote",
    )


def test_a_rolling_update_fails_no_request(pods):
    """Every pod comes back with another address."""
    with Client(pods) as client:
        pods.roll()
        client.wait_count(20)
    client.history.check(pods.receiver)
    wait_voters(pods, 1, 2, 3)


def test_a_lost_volume_and_a_drained_machine(pods):
    with Client(pods) as client:
        lost = pods.nodes[1]
        lost.kill()
        shutil.rmtree(lost.directory)
        pods.begin(lost)
        wait_voters(pods, 1, 2, 3)
        drained = pods.nodes[0]
        assert drained.stop() == 0
        pods.begin(drained)
        client.wait_count(20)
    client.history.check(pods.receiver, doubts=1, in_flight=100)
    wait_voters(pods, 1, 2, 3)


def test_three_become_five_and_three_again(pods):
    with Client(pods) as client:
        pods.scale(5)
        wait_voters(pods, 1, 2, 3, 4, 5)
        for number in (5, 4):
            answer = pods.nodes[0].delete(f"/api/cluster/members/{number}")
            assert answer.status == 200, answer
        pods.scale(3)
        wait_voters(pods, 1, 2, 3)
        client.wait_count(20)
    client.history.check(pods.receiver, doubts=1, in_flight=100)
    # The volumes of the removed members are still there.
    pods.scale(5)
    wait_voters(pods, 1, 2, 3, 4, 5)


def test_scaled_to_none_and_back(pods):
    message = pods.nodes[0].publish(1)["id"]
    pods.scale(0)
    pods.scale(3)
    assert pods.nodes[0].message(message)["payload"] == 1


@pytest.mark.parametrize(
    ("pods", "count"),
    [("overlays/single", 1), ("overlays/five", 5), ("base billing-", 3)],
    indirect=["pods"],
)
def test_overlays(pods, count):
    wait_voters(pods, *range(1, count + 1))
    pods.nodes[-1].publish(1)
    pods.receiver.wait_requests(1)


@pytest.mark.parametrize("pods", ["overlays/tls"], indirect=True)
def test_pods_encrypt_what_they_send_to_each_other(pods):
    wait_voters(pods, 1, 2, 3)
    pods.nodes[-1].publish(1)
    pods.receiver.wait_requests(1)
    for pod in pods.nodes:
        assert "tls=yes" in pod.log()
        assert "tls=no" not in pod.log()
