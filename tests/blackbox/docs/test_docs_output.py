"""The output that the manual shows is what the program prints."""

import re

import pytest

from manual import blocks, on_terminal, replace, wait_ready
from marks import release_only
from node import ROOT, wait_until
from receiver import ok
from sandbox import why_not

pytestmark = release_only
in_sandbox = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))


def steady(text):
    """The text without what differs from run to run."""
    text = re.sub(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+Z)?|\d\d:\d\d:\d\d", "TIME", text)
    text = re.sub(r"\b(msg|po)_[\w-]{20,}", r"\1_ID", text)
    return text.replace("\r\n", "\n").strip()


def expect_eventually(read, expected, fits=str.__eq__):
    try:
        wait_until(lambda: fits(steady(read()), steady(expected)), "the output is as shown")
    except AssertionError:
        assert steady(read()) == steady(expected)
        raise


@in_sandbox
def test_the_tutorial_shows_the_real_output(machine):
    def has_answered():
        return '"in_flight":0,' in machine.run("curl -s http://127.0.0.1:4000/api/publishers/1")

    page = (ROOT / "docs/tutorial.md").read_text()
    receiver = received = None
    compared = 0
    for kind, block in re.findall(r"^```(\w+)\n(.*?)^```$", page, re.S | re.M):
        if kind == "text":
            expect_eventually(received, block, str.endswith)
        for command, shown in re.findall(r"^\$ (.*)\n((?:(?!\$ ).*\n)*)", block, re.M):
            compared += 1
            if command.startswith("postoffice serve"):
                machine.start(command)
                wait_ready(machine)
            elif command.startswith("postoffice listen"):
                if receiver is not None:
                    wait_until(has_answered, "the receiver has answered what it has printed")
                    machine.end(receiver)
                receiver, received = machine.start(command)
                expect_eventually(received, shown)
            elif re.match("postoffice (search|explain)", command):
                expect_eventually(lambda again=command: on_terminal(machine, again), shown)
            elif "[y/N] y\n" in shown:  # The terminal echoes the answer when it is typed.
                told = steady(on_terminal(machine, command, "y"))
                assert told.replace("y\n", "", 1) == steady(shown).replace("y\n", "", 1)
            else:
                assert steady(on_terminal(machine, command)) == steady(shown)
    assert compared == page.count("\n$ ") > 10


def test_the_request_that_a_target_gets_is_as_shown(node, new_receiver):
    def lines(text):
        return sorted(re.sub(r"\d{4,}", "N", steady(text)).splitlines())

    head, body = blocks("docs/receive.md", "http")[0].split("\n\n")
    receiver = new_receiver(ok)
    node.topic()
    node.publisher(receiver.url)
    node.post("/api/messages", '{"topic": "orders", "payload": %s}' % body.strip())
    (got,) = wait_until(lambda: receiver.requests, "it arrives")
    headers = "".join(f"\n{name.lower()}: {value}" for name, value in got.headers.items())
    assert lines(f"POST {got.path} HTTP/1.1{headers}") == lines(head)
    assert got.body.decode() == body.strip()


# ---- docs/pull.md ----


@pytest.fixture
def admin_token(machine):
    token = machine.run("postoffice token create --name a --role admin --file tokens").split()[-1]
    machine.start("postoffice serve --api-tokens-file tokens")
    wait_ready(machine)
    return token


@in_sandbox
def test_a_laptop_and_a_worker_fetch_as_shown(machine, admin_token):
    def timeless(read):
        return lambda: re.sub(r"\(\d+ ms\)", "(2 ms)", read())

    def words(text):
        return " ".join(re.sub(r"for \d+s", "for N", text).split())

    node = {"https://postoffice.example": "http://127.0.0.1:4000"}
    set_up, forward, worker, *_ = blocks("docs/pull.md")
    forwarded, absent, worked, *_ = blocks("docs/pull.md", "text")
    (unit,) = blocks("docs/pull.md", "ini")
    as_admin = f"export POSTOFFICE_TOKEN={admin_token}\n"
    token = machine.run(f"{as_admin}{set_up}echo $LAPTOP_TOKEN").split()[-1]
    assert words(steady(absent)) in words(steady(machine.run(f"{as_admin}postoffice status")))

    _, heard = machine.start("postoffice listen 3000")
    wait_until(lambda: "listening" in heard(), "the service is up")
    process, told = machine.start(f"LAPTOP_TOKEN={token}\n{replace(forward, **node)}")
    expect_eventually(timeless(told), replace(forwarded, **node))
    machine.end(process)

    send = as_admin + set_up.splitlines()[2]
    process, told = machine.start(f"LAPTOP_TOKEN={token}\n{replace(worker, **node)}")
    machine.run(send)
    expect_eventually(told, worked)
    backlog = f"{as_admin}postoffice publisher show 1 --json"
    wait_until(lambda: '"backlog":0' in machine.run(backlog), "its result has come")
    machine.end(process)

    (machine.home / "forward.service").write_text(unit)
    assert machine.run("systemd-analyze verify ./forward.service") == ""


@in_sandbox
def test_a_shop_sends_its_sales_and_then_takes_prices_as_shown(machine):
    terminals, sales_at_centre, sales_at_shop, _ = blocks("docs/start-sites.md")
    *_, prices_at_centre, prices_at_shop = blocks("docs/pull.md")
    *_, (_, heard) = [machine.start(each) for each in terminals.splitlines()]
    wait_ready(machine)
    wait_ready(machine, 4100)
    recipes = f"{sales_at_centre}{sales_at_shop}{prices_at_centre}"
    admin, pull = machine.run(f"{recipes}echo $POSTOFFICE_TOKEN $PULL_TOKEN").split()[-2:]

    # On one machine, the shop has the port 4100.
    shop, centre = "http://127.0.0.1:4100", "http://127.0.0.1:4000"
    urls = {centre: shop, "https://postoffice.example": centre}
    *set_up, forward = replace(prices_at_shop, **urls).splitlines()
    kept = "echo $POSTOFFICE_TOKEN $POSTOFFICE_BEARER_TOKEN"
    printed = machine.run("\n".join([f"export POSTOFFICE_URL={shop}", *set_up, kept]))
    own, bearer = printed.split()[-2:]
    machine.start(f"export POSTOFFICE_BEARER_TOKEN={bearer} PULL_TOKEN={pull}\n{forward}")

    at_shop = f"POSTOFFICE_TOKEN={own} POSTOFFICE_URL={shop} postoffice"
    machine.run(f"POSTOFFICE_TOKEN={admin} postoffice send -t prices 199")
    machine.run(f"{at_shop} send -t sales 4711")
    stored = f"{at_shop} search -t prices --site centre --json"
    wait_until(lambda: '"preview":"199"' in machine.run(stored), "the shop has the price")
    wait_until(lambda: "\n4711" in heard() or " 4711" in heard(), "the centre has the sale")
