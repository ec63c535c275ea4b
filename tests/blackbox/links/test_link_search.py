"""A centre finds a message by the id that its site returned, and by the site's name."""

import json

import pytest

from link_line import guard, link, listed, token
from node import wait_until
from receiver import fail
from steps.access import command, new_token
from steps.cli import good


def publish(node, payload):
    return node.post("/api/messages", {"topic": "sales", "payload": payload}).json()["public_id"]


def found(node, query):
    return sorted(json.loads(each["preview"]) for each in node.messages(query))


@pytest.fixture
def chain(new_node):
    """A shop sends to a region, and that to a centre. Returns it, and the id of each sale."""
    shop, region, centre = nodes = [new_node() for _ in range(3)]
    for node in nodes:
        node.topic("sales")
    ids = {name: publish(node, name) for name, node in zip(("shop", "region", "centre"), nodes)}
    link(shop, region.url, "sales", bearer_token=token(guard(region), "store-41"))
    link(region, centre.url, "sales", bearer_token=token(guard(centre), "north"))
    wait_until(lambda: len(listed(centre, "sales")) == 3, "the centre has all sales")
    return centre, ids


@pytest.mark.sanitize
def test_a_search_finds_by_origin_id_and_by_whole_names_of_sites(chain):
    centre, ids = chain
    for query, wanted in [
        (f"origin_id={ids['shop']}", ["shop"]),
        (f"origin_id={ids['region']}&topic=sales", ["region"]),
        (f"origin_id={ids['centre']}", []),
        (f"origin_id={ids['region']}&site=store-41", []),
        ("site=north", ["region", "shop"]),
        ("site=store-41", ["shop"]),
        ("site=north/store-41", ["shop"]),
        *[(f"site={part}", []) for part in ("store-4", "tore-41", "nor", "north/", "/")],
        *[(f"q={text}", []) for text in ("north", ids["shop"])],
    ]:
        assert found(centre, query) == wanted, query
    for parameter in "site=", "origin_id=", "origin_id=1", "origin_id=msg_" + "a" * 26:
        assert centre.get(f"/api/messages?{parameter}").status == 400
    for flag in "--site=store-41", f"--origin-id={ids['shop']}":
        page = json.loads(good(command(centre, "search", flag, "--json")))
        assert [each["preview"] for each in page["data"]] == ['"shop"']


def test_message_show_tries_the_origin_id_within_the_tokens_topics(chain):
    centre, ids = chain
    for name, identity in ids.items():
        shown = json.loads(good(command(centre, "message", "show", identity, "--json")))
        assert shown["data"]["payload"] == name
    centre.topic("other")
    centre.token = new_token(centre, "outsider", "read", topics=["other"])
    done = command(centre, "message", "show", ids["shop"])
    assert done.returncode == 1 and "not found" in done.stderr and done.stdout == ""


READING = [
    ["message", "show", "ID"],
    ["explain", "ID"],
    ["explain", "ID", "--publisher=1"],
    ["message", "request", "ID", "--publisher=1"],
]
CHANGING = [
    ["message", "retry", "ID"],
    ["replay", "start", "1", "--from", "ID", "--to", "ID", "--force"],
    ["publisher", "discard", "1", "--from", "ID", "--to", "ID", "--force"],
    ["message", "discard", "ID"],
    ["message", "erase", "ID", "--force"],
]


def run_with(node, arguments, identity):
    return command(node, *[identity if each == "ID" else each for each in arguments])


def sale_at_a_centre(new_node, target, topics):
    """Returns a centre that has a copy of one sale in each topic, and the site's id of the sale."""
    shop, centre = new_node(), new_node()
    shop.topic("sales")
    identity = publish(shop, "sale")
    secret = token(guard(centre), "store-41")
    for topic in topics:
        centre.topic(topic)
        publisher = centre.publisher(target, topic, max_attempts=1, dead_statuses=[400])["id"]
        url = f"{centre.url}/api/topics/{topic}"
        shop.publisher(url, "sales", type="postoffice", bearer_token=secret)
        wait_until(lambda p=publisher: centre.publisher_state(p)["dead"] == 1, "the sale is dead")
    return centre, identity


@pytest.mark.sanitize
def test_every_command_takes_a_sites_id(new_node, new_receiver):
    centre, identity = sale_at_a_centre(new_node, new_receiver(fail(400)).url, ["sales"])
    for arguments in READING:
        assert good(run_with(centre, arguments, identity)) != ""
    for arguments in CHANGING:
        wait_until(lambda a=arguments: run_with(centre, a, identity).returncode == 0, arguments)
        if arguments[0] == "publisher":
            good(run_with(centre, CHANGING[0], identity))
    assert listed(centre, "sales") == []


def test_no_command_changes_one_of_several_copies(new_node, new_receiver):
    receiver = new_receiver(fail(400))
    centre, identity = sale_at_a_centre(new_node, receiver.url, ["sales", "archive"])
    before = centre.messages()
    for arguments in CHANGING:
        done = run_with(centre, arguments, identity)
        assert (done.returncode, done.stdout) == (1, ""), arguments
        assert "message 1 of the topic sales" in done.stderr
        assert "message 2 of the topic archive" in done.stderr
    assert centre.messages() == before and len(receiver.arrived()) == 2
    assert "archive" in good(run_with(centre, READING[0], identity))
