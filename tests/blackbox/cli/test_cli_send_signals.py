"""After SIGINT or SIGTERM, `send` says how far it has got, and ends by that signal.

Finds a message that is lost, cut or stored twice when an interrupted `send` is resumed.
"""

import re
import signal
import subprocess
from pathlib import Path

import pytest

from node import BINARY, PATIENCE, environment, run_program, wait_until
from receiver import Reply, fail, hang


@pytest.fixture
def start(tmp_path, request):
    def make(url, *arguments, signals="--default-signal=INT"):
        process = subprocess.Popen(
            ["env", signals, BINARY, "send", f"--url={url}", *arguments],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            env={**environment(), "TMPDIR": str(tmp_path)}, text=True, pipesize=4096,
        )  # fmt: skip
        request.addfinalizer(process.kill)
        return process

    return make


def write(process, text):
    process.stdin.write(text)
    process.stdin.flush()


def resume(node, told, *arguments, **options):
    file = re.search(r"--resume (\S+)", told)[1]
    done = run_program("send", f"--url={node.url}", f"--resume={file}", *arguments, **options)
    assert done.returncode == 0, done
    return done.stdout.split()


@pytest.mark.parametrize("writer_ends", [False, True])
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_waiting_send_reports_and_stores_no_half_line(shared, name, start, number, writer_ends):
    shared.topic(name)
    process = start(shared.url, "-t", name)
    write(process, "1\n23")
    process.stdout.readline()
    process.send_signal(number)
    if writer_ends:
        process.stdin.close()
    assert process.wait(PATIENCE) == -number
    told = process.stderr.read()
    assert told.startswith("1 stored, ") and "stopped before the end" in told
    [second] = resume(shared, told, "-t", name, stdin="1\n2345\n")
    assert shared.message(second)["payload"] == 2345
    assert len(shared.messages(f"topic={name}")) == 2


def test_a_file_that_is_interrupted_anywhere_is_stored_once(node, start, tmp_path, seed):
    file = tmp_path / "numbers"
    file.write_text("".join(f"{n}\n" for n in range(10_000)))
    for topic in "abc":
        node.topic(topic)
        process = start(node.url, "-t", topic, "-f", file)
        ids = [process.stdout.readline().strip() for _ in range(seed.randint(1, 5000))]
        process.terminate()
        ids += process.stdout.read().split()
        assert process.wait(PATIENCE) == -signal.SIGTERM
        told = process.stderr.read()
        assert told.startswith(f"{len(ids)} stored")
        ids += resume(node, told, "-t", topic, "-f", file)
        assert len(ids) == len(set(ids)) == 10_000
        assert node.get(f"/api/topics/{topic}").json()["data"]["messages"] == 10_000


@pytest.mark.parametrize("behaviour", [hang, fail(504)], ids=["silent", "retried"])
def test_a_node_without_a_result_does_not_hold_an_interrupted_send(start, new_receiver, behaviour):
    stand_in = new_receiver(behaviour)
    process = start(stand_in.url, "-t", "orders")
    write(process, "1\n")
    stand_in.wait_requests(1)
    process.terminate()
    assert process.wait(PATIENCE) == -signal.SIGTERM
    told = process.stderr.read()
    assert "0 stored and perhaps more" in told and "--resume" in told


@pytest.mark.parametrize("second", [signal.SIGINT, None])
def test_a_send_with_blocked_output_ends_by_its_last_signal(start, new_receiver, second):
    stand_in = new_receiver(lambda _: Reply(body=b'{"id": 1, "more": "%s"}\n' % (b"x" * 10**6)))
    process = start(stand_in.url, "-t", "orders", "--json")
    write(process, "1\n")
    process.stdout.read(1)
    process.terminate()
    if second is not None:
        status = Path(f"/proc/{process.pid}/status")
        wait_until(lambda: re.search(r"ShdPnd:\s0+\n", status.read_text()), "it has the first")
        process.send_signal(second)
    assert process.wait(PATIENCE) == -(second or signal.SIGTERM)


def test_send_reports_although_ctrl_c_has_also_ended_its_reader(start, new_receiver):
    stand_in = new_receiver(lambda _: Reply(body=b'{"id": 1, "more": "%s"}\n' % (b"x" * 10**6)))
    process = start(stand_in.url, "-t", "orders", "--json")
    write(process, "1\n")
    process.stdout.read(1)
    process.send_signal(signal.SIGINT)
    process.stdout.close()
    assert process.wait(PATIENCE) == -signal.SIGINT
    assert "--resume" in process.stderr.read()


def test_a_lost_reader_alone_ends_send_by_sigpipe(shared, name, start):
    shared.topic(name)
    process = start(shared.url, "-t", name)
    process.stdout.close()
    write(process, "1\n")
    assert process.wait(PATIENCE) == -signal.SIGPIPE


def test_a_send_in_the_background_ignores_ctrl_c(shared, name, start):
    shared.topic(name)
    process = start(shared.url, "-t", name, signals="--ignore-signal=INT")
    write(process, "1\n")
    process.stdout.readline()
    process.send_signal(signal.SIGINT)
    process.communicate("2\n", PATIENCE)
    assert (process.returncode, len(shared.messages(f"topic={name}"))) == (0, 2)
