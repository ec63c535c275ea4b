"""The blocks of the manual's pages, for tests that run them as they stand."""

import re
import shlex

from node import ROOT


def blocks(page, kind="sh", under=None):
    """The blocks of a page, or those under one heading, without the indentation of a list."""
    text = (ROOT / page).read_text()
    if under is not None:
        text = re.search(rf"^#+ {re.escape(under)}\n(.*?)(?=^##|\Z)", text, re.S | re.M)[1]
    found = re.findall(rf"^( *)```{kind}\n(.*?)^ *```$", text, re.S | re.M)
    return [re.sub(f"^{indent}", "", text, flags=re.M) for indent, text in found]


def exchanges(block):
    """The commands of a console block, each with its output. Indented lines continue a command."""
    return re.findall(r"^\$ (.*\n(?:    .*\n)*)((?:(?!\$ ).*\n)*)", block, re.M)


def commands(page):
    """The commands of each console block of a page, without their output."""
    return ["".join(each for each, _ in exchanges(block)) for block in blocks(page, "console")]


def replace(text, **words):
    """Fills in what a person has to; each word must be there."""
    for word, value in words.items():
        assert word in text, f"{word} is not in: {text}"
        text = text.replace(word, value)
    return text


def on_terminal(machine, command, answer=""):
    """Returns what a command prints to a terminal, which first echoes the answer. script(1) would
    miss the end of a command that was paused."""
    spawn = "import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))"
    run = shlex.join(["python3", "-c", spawn, "bash", "-c", f"stty cols 200; {command}"])
    return machine.run(f"echo {answer} | {run}" if answer else run)


def wait_ready(machine, port=4000):
    machine.run(
        f"until curl -s -f -m 5 -o /dev/null http://127.0.0.1:{port}/readyz; do sleep 0.1; done"
    )
