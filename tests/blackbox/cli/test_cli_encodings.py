"""An input is read as UTF-8 however it was saved, or the error says which line is not UTF-8."""

import re
import subprocess

import pytest

from node import BINARY

MESSAGES = '{"name": "Ben"}\n{"name": "Müller"}\n'
DEFINITIONS = '{"topics": [{"name": "orders"}], "publishers": [{"topic": "orders",\n' + (
    '"description": "Müller", "target": "http://127.0.0.1:9/", "active": false}]}\n'
)
# The text, the command that reads it as FILE or from standard input, and where it shows afterwards.
INPUTS = {
    "send": (MESSAGES, ["send", "-t", "orders"], "/api/messages"),
    "send --file": (MESSAGES, ["send", "-t", "orders", "--file", "FILE"], "/api/messages"),
    "apply": (DEFINITIONS, ["apply", "--yes", "FILE"], "/api/publishers"),
    "apply -": (DEFINITIONS, ["apply", "--yes", "-"], "/api/publishers"),
}
FIRST_FOREIGN_LINE = {"cp1252": 2, "utf-16": 1, "utf-16-le": 1, "utf-16-be": 1, "utf-32": 1}


def run(arguments, content, file):
    file.write_bytes(content)
    command = [BINARY, *(file if each == "FILE" else each for each in arguments)]
    return subprocess.run(command, input=content, capture_output=True, timeout=60, check=False)


def expect_line(done, line):
    said = done.stderr.decode()
    assert done.returncode != 0 and re.search(rf"line {line}\b.*not UTF-8", said), said
    assert not re.search("UTF-16|UTF-32|1252", said), said


@pytest.mark.parametrize("name", INPUTS)
def test_a_byte_order_mark_and_crlf_change_nothing(node, tmp_path, name):
    text, arguments, path = INPUTS[name]
    node.topic()
    content = text.replace("\n", "\r\n").encode("utf-8-sig")
    done = run([*arguments, f"--url={node.url}"], content, tmp_path / "input")
    assert done.returncode == 0, done
    assert "Müller".encode() in node.get(path).body


@pytest.mark.parametrize("name", INPUTS)
def test_another_encoding_is_refused_with_its_line(node, tmp_path, name):
    text, arguments, path = INPUTS[name]
    node.topic()
    for encoding, line in FIRST_FOREIGN_LINE.items():
        done = run([*arguments, f"--url={node.url}"], text.encode(encoding), tmp_path / "input")
        expect_line(done, line)
        assert b"ller" not in node.get(path).body


@pytest.mark.parametrize("encoding, line", FIRST_FOREIGN_LINE.items())
def test_event_types_in_another_encoding_stop_the_start(new_node, tmp_path, encoding, line):
    file = tmp_path / "types"
    file.write_bytes("order.paid\norder.geändert\n".encode(encoding))
    node = new_node(f"--event-types-file={file}", start=False).start(wait=False)
    assert node.wait_exit() != 0
    assert re.search(rf"line {line}\b.*not UTF-8", node.log()), node.log()
