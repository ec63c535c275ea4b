"""The blocks of the manual's pages, for tests that run them as they stand."""

import re

from node import ROOT


def blocks(page, kind="sh"):
    """The blocks of a page, without the indentation of a list."""
    found = re.findall(rf"^( *)```{kind}\n(.*?)^ *```$", (ROOT / page).read_text(), re.S | re.M)
    return [re.sub(f"^{indent}", "", text, flags=re.M) for indent, text in found]


def replace(text, **words):
    """Fills in what a person has to; each word must be there."""
    for word, value in words.items():
        assert word in text, f"{word} is not in: {text}"
        text = text.replace(word, value)
    return text


def wait_ready(machine, port=4000):
    machine.run(
        f"until curl -s -f -m 5 -o /dev/null http://127.0.0.1:{port}/readyz; do sleep 0.1; done"
    )
