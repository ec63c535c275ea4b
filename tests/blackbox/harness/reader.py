"""A reader of the manual, who types its examples and compares their output."""

import re

from manual import blocks, exchanges, on_terminal, wait_ready
from node import wait_until

# These commands only look, so they are repeated until the node has done its work.
LOOKS = r"postoffice (search|explain|audit|status|\w+ (list|show|request|refusals))|curl .*/metrics"
DIFFERS_FROM_RUN_TO_RUN = {
    "TIME": r"\d{4}-\d\d-\d\d[T\s]\d\d:\d\d:\d\d(\.\d+Z)?|\d\d:\d\d:\d\d|\b\d{10}\b",
    "ID": r"\b(msg_|po_|whsec_)[\w+/=-]{20,}|\b[0-9a-f]{12,}\b",
    "DURATION": r"\b\d+( ms|s)\b",
}


def steady(text):
    """The words of a text, without colours and what differs from run to run."""
    text = re.sub(r"\x1b\[[\d;]*m", "", text)
    for name, pattern in DIFFERS_FROM_RUN_TO_RUN.items():
        text = re.sub(pattern, name, text)
    return " ".join(text.split())


def expect_eventually(read, shown, fits=str.__eq__):
    try:
        wait_until(lambda: fits(steady(read()), steady(shown)), "the output is as shown")
    except AssertionError:
        assert steady(read()) == steady(shown), read()
        raise


class Reader:
    """Types the examples of a page into a terminal, which keeps its variables."""

    def __init__(self, machine, page):
        self.machine, self.page = machine, page
        self.unread = blocks(page, "console")
        self.receiver = self.received = self.printed = None
        machine.run("touch .variables")

    def type(self, command, answer=""):
        """Returns what the command prints, which includes its errors."""
        script = f". ./.variables; set -a\n{command}\nexport -p >.variables"
        return on_terminal(self.machine, script, answer)

    def follow(self, heading, count=None):
        """Runs the next examples under this heading, or all that are left there."""
        left = [each for each in blocks(self.page, "console", heading) if each in self.unread]
        assert left, heading
        for block in left[:count]:
            self.run(block)

    def follow_to_the_end(self):
        while self.unread:
            self.run(self.unread[0])

    def run(self, block):
        self.unread.remove(block)
        for command, shown in exchanges(block):
            if re.match(LOOKS, command):
                expect_eventually(lambda again=command: self.type(again), shown)
            elif "[y/N] y\n" in shown:  # The terminal echoes the answer before the question.
                told = self.type(command, "y").replace("y\n", "", 1)
                assert steady(told) == steady(shown.replace("[y/N] y", "[y/N]"))
            else:
                self.printed = self.type(command)
                assert steady(self.printed) == steady(shown), self.printed

    def serve(self, command="postoffice serve", port=4000):
        node, _ = self.machine.start(command)
        wait_ready(self.machine, port)
        return node

    def listen(self, flags=""):
        self.stop_listening()
        self.receiver, self.received = self.machine.start(f"postoffice listen {flags}")
        wait_until(lambda: "listening" in self.received(), "the receiver is up")

    def stop_listening(self):
        if self.receiver is not None:
            self.machine.end(self.receiver)
            self.receiver = None

    def sign_in(self, flags=""):
        create = f"postoffice token create --name admin --role admin --quiet {flags}"
        self.type(f"POSTOFFICE_TOKEN=$({create})")

    def expect_received(self, heading):
        (shown,) = blocks(self.page, "text", heading)
        expect_eventually(self.received, shown, str.endswith)

    def type_all(self, *texts):
        """Types blocks of commands, of which each must succeed."""
        return "".join(self.type(f"set -e\n{text}") for text in texts)
