"""Commands end on SIGTERM and Ctrl-C as the first process of a container, whose signals the kernel
drops unless it handles them."""

import contextlib
import os
import signal
import socket
import subprocess
from pathlib import Path

import pytest

from node import BINARY, PATIENCE, environment, free_port, wait_until
from puller import TARGET

CONTAINER = ["unshare", "--pid", "--fork", "--kill-child", "env", "--default-signal=INT,TERM"]
SIGNALS = [signal.SIGTERM, signal.SIGINT]

pytestmark = [
    pytest.mark.release_only("a sanitizer needs the container's own /proc"),
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
]


@pytest.fixture
def silent():
    """A server that accepts connections, and never responds."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(PATIENCE)
        yield server


@contextlib.contextmanager
def first_process(folder, *arguments):
    """Yields the container, whose exit code is the command's, and the command's id outside it."""
    with subprocess.Popen(
        [*CONTAINER, BINARY, *arguments], cwd=folder, env=environment(), stdin=subprocess.PIPE
    ) as container:
        try:
            children = Path(f"/proc/{container.pid}/task/{container.pid}/children")
            yield container, int(wait_until(children.read_text, "the container has started"))
        finally:
            container.kill()


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@pytest.mark.parametrize("number", SIGNALS)
@pytest.mark.parametrize(
    "command", ["status", "tail", "export", "send -t orders 1", "backup orders.backup"]
)
def test_a_command_that_waits_for_a_node_ends(tmp_path, silent, command, number):
    url = f"--url=http://127.0.0.1:{silent.getsockname()[1]}"
    with first_process(tmp_path, *command.split(), url) as (container, pid), silent.accept()[0]:
        os.kill(pid, number)
        assert container.wait(PATIENCE) == 128 + number
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("number", SIGNALS)
@pytest.mark.parametrize("command", ["check -", "restore - --data-dir=data"])
def test_a_command_that_waits_for_its_input_ends(tmp_path, command, number):
    with first_process(tmp_path, *command.split()) as (container, pid):
        wait_until(lambda: "pipe" in Path(f"/proc/{pid}/wchan").read_text(), "it reads")
        os.kill(pid, number)
        assert container.wait(PATIENCE) == 128 + number


@pytest.mark.parametrize("number", SIGNALS)
@pytest.mark.parametrize(
    "command",
    [
        "listen {port}",
        "serve --listen=127.0.0.1:{port} --raft-listen=127.0.0.1:{other} --data-dir=data "
        "--shutdown-delay-seconds=0",
    ],
    ids=["listen", "serve"],
)
def test_a_server_ends(tmp_path, command, number):
    port = free_port()
    arguments = command.format(port=port, other=free_port()).split()
    with first_process(tmp_path, *arguments) as (container, pid):
        wait_until(lambda: is_listening(port), "it listens")
        os.kill(pid, number)
        assert container.wait(PATIENCE) in (0, 128 + number)


@pytest.mark.parametrize("number", SIGNALS)
def test_a_second_signal_ends_forward_while_its_service_hangs(node, tmp_path, silent, number):
    node.topic()
    node.publisher(TARGET, seconds_timeout=300)
    node.publish(1)
    service = f"http://127.0.0.1:{silent.getsockname()[1]}/"
    arguments = ["forward", service, f"--url={node.url}"]
    with first_process(tmp_path, *arguments) as (container, pid), silent.accept()[0]:

        def has_ended():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
            return container.poll() is not None

        wait_until(has_ended, "it has ended")
        assert container.returncode == 128 + number
