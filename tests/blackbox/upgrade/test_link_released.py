"""Sites and centres of the released programs beside today's. It needs POSTOFFICE_RELEASED."""

from pathlib import Path

import pytest

from link_line import Line, links, listed, stored
from node import BINARY, wait_until
from receiver import Reply
from released_data import LEVELS, since
from steps.links import check_retry_of_cancelled
from steps.storage import backup, restore
from steps.upgrade import FOLDER, KNOWN, needs_released, wait_level

pytestmark = [pytest.mark.own_suite, pytest.mark.on_disk, needs_released]

OLD = "the released program"


@pytest.fixture(params=since("0.4.0"))
def version(request):
    return request.param


def run(node, binary, version=None):
    if node.process is not None:
        assert node.stop() == 0
    node.binary = Path(f"{FOLDER}/{version}/postoffice") if binary == OLD else binary
    node.start()
    level = LEVELS[version] if binary == OLD else KNOWN
    wait_until(lambda: node.get("/api/cluster").json()["data"]["level"] == level, "the level is up")
    return node


def origins(centre):
    """The header postoffice-origin-id of each message."""
    found = [each["link"] for each in listed(centre, "orders")]
    return [each.get("origin_id", each["public_id"]) for each in found]


@pytest.fixture
def pair(new_node, version):
    """Makes a site and a centre of these programs, and returns them, the line and the link's id."""
    lines = []

    def make(*binaries):
        site, centre = (run(new_node(start=False), binary, version) for binary in binaries)
        lines.append(Line(centre).up())
        site.topic()
        centre.topic()
        body = {"type": "postoffice", "retry_max_seconds": 1}
        made = site.publisher(f"{lines[0].base}/api/topics/orders", **body)["id"]
        wait_until(lambda: links(centre, "orders"), "the centre knows the link")
        return site, centre, lines[0], made

    yield make
    lines[0].down()


@pytest.mark.parametrize("binaries", [(OLD, BINARY), (BINARY, OLD)], ids=["old site", "old centre"])
def test_versions_pass_messages_once_through_outages_and_both_ways(pair, binaries):
    site, centre, line, publisher = pair(*binaries)
    back = centre.publisher(f"{site.url}/api/topics/orders", type="postoffice")["id"]
    line.answers_to_lose = 1
    site.publish_many([1, 2])
    site.wait_backlog(publisher)
    line.reply = Reply(502)
    site.publish(3)
    wait_until(lambda: site.publisher_state(publisher)["state"] == "circuit_open", "it is open")
    line.reply = None
    site.wait_backlog(publisher)
    centre.wait_backlog(back)
    centre.publish(4)
    centre.wait_backlog(back)
    site.wait_backlog(publisher)
    assert stored(centre, "orders") == stored(site, "orders") == [1, 2, 3, 4]


@pytest.mark.parametrize("binaries", [(OLD, BINARY), (BINARY, OLD)], ids=["old site", "old centre"])
def test_versions_deliver_a_cancelled_message_that_is_retried(pair, binaries, receiver):
    site, centre, _, _ = pair(*binaries)
    check_retry_of_cancelled(site, centre, "orders", receiver)


@pytest.mark.parametrize("site_first", [True, False])
def test_marks_and_origin_ids_outlast_the_upgrades_of_both_sides(pair, version, site_first):
    site, centre, line, publisher = pair(OLD, OLD)
    for number, node in enumerate([site, centre] if site_first else [centre, site]):
        line.loses_all = True
        site.publish(number)
        wait_until(lambda: len(stored(centre, "orders")) > number, "the centre has it")
        run(node, BINARY)
        line.loses_all = False
        site.wait_backlog(publisher)
    site.wait_state(site.publish(2)["id"], "delivered")
    assert stored(centre, "orders") == [0, 1, 2]
    assert [each["stored"] for each in links(centre, "orders")] == [3]
    assert site.post(f"/api/publishers/{publisher}/replay", {}).status == 202
    wait_until(lambda: len(origins(centre)) == 6, "the replay has arrived")
    assert sorted(origins(centre)[:3]) == sorted(origins(centre)[3:])
    assert (origins(centre)[0] == listed(site, "orders")[0]["public_id"]) == (version != "0.5.0")


@pytest.mark.parametrize("binary", [OLD, BINARY], ids=["old site", "new site"])
def test_a_site_replays_for_a_centre_from_a_released_backup(pair, new_node, tmp_path, binary):
    site, centre, line, publisher = pair(binary, OLD)
    site.wait_state(site.publish("kept")["id"], "delivered")
    backup(centre, tmp_path / "backup")
    site.wait_state(site.publish("lost")["id"], "delivered")
    restored = new_node(start=False)
    restore(tmp_path / "backup", restored)
    wait_level(restored.start())
    line.centre = restored
    wait_until(lambda: stored(restored, "orders") == ["kept", ["lost"]], "the site has replayed it")
    assert origins(restored) == origins(centre)


def test_a_site_that_is_upgraded_notices_the_loss_of_a_released_centre(pair, new_node, version):
    site, _, line, _ = pair(OLD, OLD)
    site.wait_state(site.publish("lost")["id"], "delivered")
    assert site.stop() == 0
    line.centre = run(new_node(start=False), OLD, version)
    line.centre.topic()
    run(site, BINARY)
    wait_until(lambda: stored(line.centre, "orders") == [["lost"]], "the site has replayed it")
