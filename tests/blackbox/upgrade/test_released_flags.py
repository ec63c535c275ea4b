"""A flag of a released program, and each of its abbreviations, still means the same flag.

Run as a script, it records those of a release:

    export PYTHONPATH=tests/blackbox/harness
    /usr/bin/python3 tests/blackbox/upgrade/test_released_flags.py "$(scripts/released)" 0.4.0
"""

import functools
import re
import subprocess
import sys

import pytest

from node import BINARY
from released_data import HERE, VERSIONS


def output_of(program, *words):
    done = subprocess.run([program, *words], capture_output=True, text=True, timeout=60)
    return done.stdout + done.stderr


def flags_of(program, *path):
    """Returns the flags of each command, as its help names them."""
    text = output_of(program, *path, "--help")
    if "COMMAND" not in text.splitlines()[0]:
        flags = re.findall(r"^  (?:-\S,|   ) --([\w-]+)", text, re.MULTILINE)
        return {" ".join(path): sorted({*flags, "usage"})}
    found = {}
    for child in re.findall(r"^  ([a-z][\w-]*)  +\S", text, re.MULTILINE):
        found |= flags_of(program, *path, child)
    return found


def recorded(version):
    lines = (HERE / f"flags-{version}.txt").read_text().splitlines()
    return {line.split(":")[0]: line.split(":")[1].split() for line in lines}


def fitting(flags, word):
    return [word] if word in flags else [flag for flag in flags if flag.startswith(word)]


@functools.cache
def meaning(command, word):
    """One of the two forms is wrong for any flag, and its error has the flag's name."""
    for form in (f"--{word}=x", f"--{word}"):
        # The unknown flag keeps the command from running.
        words = [form] if form == f"--{word}" else [form, "--unknown"]
        text = output_of(BINARY, *command.split(), *words)
        if found := re.search(r"--(\S+) (?:needs a|takes no) value", text):
            return found[1]
    return text.splitlines()[0]


@pytest.fixture(scope="module")
def today():
    return flags_of(BINARY)


@pytest.mark.parametrize("version", VERSIONS)
def test_flags_and_abbreviations_keep_their_meaning(today, version):
    wrong = []
    for command, flags in recorded(version).items():
        for flag in flags:
            for word in (flag[:length] for length in range(1, len(flag) + 1)):
                if fitting(flags, word) == [flag] != fitting(today[command], word):
                    if (now := meaning(command, word)) != flag:
                        wrong.append(f"{command} --{word} was --{flag}: {now}")
    assert not wrong, "\n".join(wrong)


def test_an_abbreviation_takes_its_value(node):
    node.topic("orders")
    output_of(BINARY, "topic", "change", "orders", "--max", "1000000", f"--url={node.url}")
    assert node.get("/api/topics/orders").json()["data"]["max_backlog_bytes"] == 1000000


def test_an_abbreviation_that_never_worked_is_ambiguous():
    assert "--seconds is ambiguous" in output_of(BINARY, "publisher", "create", "--seconds", "1")


if __name__ == "__main__":
    folder, release = sys.argv[1:]
    commands = flags_of(f"{folder}/{release}/postoffice")
    (HERE / f"flags-{release}.txt").write_text(
        "".join(f"{name}: {' '.join(flags)}\n" for name, flags in commands.items())
    )
