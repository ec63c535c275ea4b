"""A suggested command works when it is pasted, and other tools' words are understood."""

import fcntl
import os
import pty
import re
import shlex
import signal
import subprocess
import termios
from contextlib import closing

import pytest

from node import PATIENCE, environment, run_program, wait_until
from receiver import fail
from steps.api import on_terminal
from steps.cli import good, run_at


def suggestions(text):
    """Returns the arguments of each command that the text suggests."""
    return [shlex.split(each) for each in re.findall(r"`postoffice ([^`]*?)'(?![\w\\])", text)]


def test_each_suggested_command_goes_to_the_same_node(node, new_receiver):
    node.topic()
    target = f"--target={new_receiver(fail(500)).url}"
    told = [
        on_terminal(node, "publisher", "create", "-t", "orders", target, columns=250),
        run_at(node, "publisher", "test", "1").stderr,
        run_at(node, "publisher", "show", "7").stderr,
        run_at(node, "topic", "show", "unknown").stderr,
    ]
    for text in told:
        assert suggestions(text), text
        for arguments in suggestions(text):
            assert arguments[arguments.index("--url") + 1] == node.url, text
    assert "orders" in good(run_program(*suggestions(told[-1])[0]))


def test_piped_output_and_calls_without_the_flag_get_no_url(node):
    node.topic()
    node.publish(1)
    wait_until(lambda: "publisher create" in run_at(node, "status").stdout, "a suggestion")
    assert "--url" not in run_at(node, "status").stdout
    refused = run_program("topic", "show", "unknown", env={"POSTOFFICE_URL": node.url})
    assert suggestions(refused.stderr) == [["topic", "list"]]


def test_the_words_of_other_tools_are_accepted(node):
    node.topic()
    for said, meant in (["ls"], ["list"]), (["get", "orders"], ["show", "orders"]):
        assert good(run_at(node, "topic", *said)) == good(run_at(node, "topic", *meant))
    node.publisher("http://127.0.0.1:1/")
    good(run_at(node, "publisher", "update", "1", "--seconds-timeout=7"))
    assert node.publisher_state(1)["seconds_timeout"] == 7
    good(run_at(node, "publisher", "rm", "1"))
    assert node.get("/api/publishers/1").status == 404


@pytest.mark.parametrize(
    ("arguments", "guess"),
    [
        ("subscription", "postoffice publisher'"),
        ("message list", "postoffice search'"),
        ("token rm", "postoffice token revoke'"),
        ("publisher create --timeout 5", "--seconds-timeout"),
    ],
)
def test_a_near_word_gets_the_right_one(arguments, guess):
    refused = run_program(*arguments.split())
    assert refused.returncode == 2
    assert guess in refused.stderr


def test_a_narrow_table_hides_empty_columns_before_it_cuts_a_payload(node):
    node.topic()
    node.publish({"hello": "world"})
    assert '{"hello":"world"}' in on_terminal(node, "search", "-t", "orders").replace(" ", "")


def test_a_node_names_its_web_admin_and_stops_with_its_terminal(new_node):
    node = new_node()
    assert node.url in next(line for line in node.log().splitlines() if "started" in line)
    node.stop()
    master, slave = pty.openpty()
    process = subprocess.Popen(
        node.command(),
        stdin=slave,
        stdout=slave,
        stderr=slave,
        env=environment(),
        start_new_session=True,
        preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0),  # noqa: PLW1509
    )
    os.close(slave)
    try:
        written = b""
        while b"started" not in written:
            written += os.read(master, 65536)
        os.close(master)
        assert process.wait(PATIENCE) == 0
    finally:
        process.kill()
        process.wait()


def test_a_node_that_has_outlived_its_terminal_reloads_on_sighup(new_node):
    """The terminal does not control the node, so no signal comes when it closes."""

    def wait_ticks(count):
        with closing(node.connect()) as connection:
            connection.request("GET", "/api/events?types=stats")
            stream = connection.getresponse()
            while count > 0:
                line = stream.readline()
                assert line, "the node has stopped"
                count -= line.startswith(b"event: stats")

    node = new_node(start=False)
    master, slave = pty.openpty()
    process = subprocess.Popen(node.command(), stderr=slave, env=environment())
    os.close(slave)
    try:
        written = b""
        while b"started" not in written:
            written += os.read(master, 65536)
        os.close(master)
        wait_ticks(3)
        process.send_signal(signal.SIGHUP)
        wait_ticks(2)
        assert node.get("/readyz").status == 200 and process.poll() is None
    finally:
        process.kill()
        process.wait()
