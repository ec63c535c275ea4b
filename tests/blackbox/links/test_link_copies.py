"""Sites that are copied, set back or linked again, and centres that are restored: each message is
booked once, and a loss is told."""

import pytest

from link_line import Line, booked, copy_disk, guard, link, links, listed, stored, token
from node import run_program, wait_until
from receiver import Reply
from steps.links import copies_of
from steps.monitoring import wait_headline
from steps.storage import backup, restore
from steps.upgrade import wait_level

SALES = "sales"
QUICK = {"retry_max_seconds": 1}


def with_topic(node, **options):
    wait_level(node)
    node.topic(SALES, **options)
    return node


def sell(shop, publisher, *payloads):
    shop.publish_many(payloads, SALES)
    shop.wait_backlog(publisher)


@pytest.fixture
def shop(node):
    return with_topic(node)


@pytest.fixture
def centre(new_node):
    return with_topic(new_node())


@pytest.fixture
def line(centre):
    made = Line(centre).up()
    yield made
    made.down()


@pytest.fixture
def restorer(centre, line, new_node, tmp_path):
    """A function that takes a backup, and returns one that puts it in the centre's place."""

    def take():
        backup(centre, tmp_path / "centre.backup")

        def put():
            restored = new_node(start=False)
            restore(tmp_path / "centre.backup", restored, "--deliver")
            wait_level(restored.start())
            line.centre = restored
            return restored

        return put

    return take


def test_shops_from_one_image_are_all_booked_and_listed(shop, centre, new_node):
    """They give the same ids to equal payloads."""
    guard(centre)
    for number, copy in enumerate(copies_of(shop, new_node, 3)):
        publisher = link(copy, centre.url, SALES, bearer_token=token(centre, f"shop-{number}"))
        sell(copy, publisher, 1, 2)
    assert stored(centre, SALES) == [1, 2] * 3
    origins = [each["link"] for each in listed(centre, SALES)]
    assert len({each["origin_id"] for each in origins}) == 6
    assert all(each["public_id"] == each["origin_id"] for each in origins)
    rows = [(each["site"], each["state"], each["stored"]) for each in links(centre, SALES)]
    assert rows == [(f"shop-{number}", "active", 2) for number in range(3)]


def test_a_shop_that_is_set_back_has_each_sale_booked_once(shop, centre, tmp_path):
    publisher = link(shop, centre.url, SALES, active=False)
    shop.publish("waits", SALES)
    assert shop.stop() == 0
    copy_disk(shop.directory, tmp_path / "snapshot")
    for _ in range(3):
        assert shop.start().post(f"/api/publishers/{publisher}/resume").status == 200
        sell(shop, publisher, "a", "b")
        assert shop.stop() == 0
        copy_disk(tmp_path / "snapshot", shop.directory)
    assert booked(centre, SALES) == ["waits", *["a", "b"] * 3]
    assert stored(centre, SALES) == ["waits", "a", "b", *[["waits"], "a", "b"] * 2]


def test_a_copy_further_up_a_chain_skips_only_its_own_messages(shop, centre, new_node):
    one, other = copies_of(shop, new_node, 2)
    other.publish("of the other", SALES)
    guard(centre)
    one.publish("of one", SALES)
    for number, copy in enumerate([one, other]):
        copy.wait_backlog(link(copy, centre.url, SALES, bearer_token=token(centre, f"{number}")))
    centre.wait_backlog(link(centre, one.url, SALES))
    assert stored(one, SALES) == ["of one", ["of the other"]]


def test_the_way_back_brings_nothing_that_was_erased_or_removed(shop, centre):
    out = link(shop, centre.url, SALES)
    sell(shop, out, "erased")
    assert run_program("message", "erase", "1", "--force", f"--url={shop.url}").returncode == 0
    back = link(centre, shop.url, SALES)
    centre.wait_backlog(back)
    assert stored(shop, SALES) == []
    assert centre.post(f"/api/publishers/{back}/pause").status == 200
    sell(shop, out, "removed")
    expire(shop, left=0)
    shop.kill()
    shop.start()
    assert centre.post(f"/api/publishers/{back}/resume").status == 200
    sell(centre, back, "new")
    assert stored(shop, SALES) == ["new"]


def test_a_copy_stores_the_messages_of_another_whose_ids_it_has_removed(shop, centre, new_node):
    one, other = copies_of(shop, new_node, 2)
    other.publish_many(["removed"] * 3, SALES)
    expire(other, left=0)
    sell(one, link(one, centre.url, SALES), 1, 2)
    centre.wait_backlog(link(centre, other.url, SALES))
    assert booked(other, SALES) == [1, 2]


def test_new_shops_have_nothing_marked_whenever_they_first_get_through(shop, line, new_node):
    centre = guard(line.centre)
    copies = copies_of(shop, new_node, 2)
    for copy in copies:
        copy.publish_many([1, 2], SALES)
    for number, copy in enumerate(reversed(copies)):
        line.reply = Reply(502)
        publisher = link(copy, line.base, SALES, bearer_token=token(centre, f"{number}"), **QUICK)
        wait_until(lambda: copy.publisher_state(publisher)["last_error"], "a request is in doubt")
        line.reply = None
        copy.wait_backlog(publisher)
    assert stored(centre, SALES) == [1, 2] * 2


def test_two_links_of_a_topic_to_one_centre_book_each_sale_once(shop, centre, line):
    first = link(shop, centre.url, SALES)
    sell(shop, first, 0, 1)
    second = link(shop, line.base, SALES)
    for number in range(2, 12):
        shop.publish(number, SALES)
    for publisher in (first, second):
        shop.wait_backlog(publisher)
    assert booked(centre, SALES) == list(range(12))


def test_a_link_made_again_after_a_restore_marks_what_was_lost(shop, line, restorer):
    first = link(shop, line.base, SALES)
    sell(shop, first, "kept")
    put_backup = restorer()
    sell(shop, first, "lost")
    assert shop.delete(f"/api/publishers/{first}").status == 204
    restored = put_backup()
    sell(shop, link(shop, line.base, SALES), "new")
    assert stored(restored, SALES) == ["kept", ["kept"], ["lost"], "new"]


def test_a_link_from_now_replays_what_its_forerunner_has_delivered(shop, line, restorer):
    wanted = {"filter": {"attributes": {"kind": "sale"}}, **QUICK}
    first = link(shop, line.base, SALES, **wanted)
    shop.wait_state(shop.publish("kept", SALES, {"kind": "sale"})["id"], "delivered")
    put_backup = restorer()
    shop.publish("filtered", SALES, {"kind": "note"})
    shop.wait_state(shop.publish("lost", SALES, {"kind": "sale"})["id"], "delivered")
    assert shop.delete(f"/api/publishers/{first}").status == 204
    second = link(shop, line.base, SALES, from_now=True, **wanted)
    restored = put_backup()
    wait_until(lambda: len(stored(restored, SALES)) == 2, "the shop has replayed it")
    shop.wait_backlog(second)
    assert stored(restored, SALES) == ["kept", ["lost"]]
    assert links(restored, SALES)[0]["loss_at"] is None
    assert shop.stop() == 0
    assert run_program("check", f"--data-dir={shop.directory}").returncode == 0


def test_an_idle_link_replays_as_soon_as_another_one_finds_the_restore(shop, line, restorer):
    """Its own next report is four minutes away."""
    shop.topic("refunds")
    first, second = link(shop, line.base, SALES), link(shop, line.base, "refunds", SALES)
    wait_until(lambda: len(links(line.centre, SALES)) == 2, "the centre knows both")
    put_backup = restorer()
    shop.publish("lost", "refunds")
    shop.wait_backlog(second)
    restored = put_backup()
    sell(shop, first, "new")
    wait_until(lambda: stored(restored, SALES) == ["new", ["lost"]], "the other has replayed it")


def test_at_most_once_leaves_a_marked_message_to_a_person(shop, centre, line, restorer, receiver):
    pays = centre.publisher(receiver.url, SALES, guarantee="at_most_once")["id"]
    publisher = link(shop, line.base, SALES, **QUICK)
    sell(shop, publisher, 1)
    centre.wait_backlog(pays)
    put_backup = restorer()
    sell(shop, publisher, 2)
    centre.wait_backlog(pays)
    restored = put_backup()
    wait_until(lambda: restored.publisher_state(pays)["ambiguous"] == 1, "the copy is ambiguous")
    assert len(receiver.arrived()) == 2
    copy = listed(restored, SALES)[-1]["id"]
    assert restored.post(f"/api/messages/{copy}/retry", {}).status == 200
    restored.wait_state(copy, "delivered")


def test_both_sides_tell_of_a_loss_that_cannot_be_replayed(shop, centre, line, restorer):
    for node in (shop, centre):
        node.topic("postoffice.events")
    publisher = link(shop, line.base, SALES, **QUICK)
    sell(shop, publisher, "kept")
    put_backup = restorer()
    sell(shop, publisher, "lost")
    assert shop.request("PATCH", f"/api/topics/{SALES}", {"retention_seconds": 1}).status == 200
    wait_until(lambda: not listed(shop, SALES), "the shop has removed them")
    restored = put_backup()
    wait_until(lambda: links(restored, SALES)[0]["loss_at"], "the centre knows of the loss")
    assert "could not resend" in run_program("status", f"--url={restored.url}").stdout
    assert wait_headline(restored, "site_loss") == (
        "Site anonymous could not resend all that this centre has lost",
        "Look for those messages in the site's backups.",
    )
    shop.wait_log("the oldest cannot be replayed")
    restored.wait_log("messages are lost")
    query = "topic=postoffice.events&attr.type=link.loss"
    for node in (shop, restored):
        wait_until(lambda: node.messages(query), "the notice is there")


def expire(shop, left):
    change = {"retention_seconds": 1}
    assert shop.request("PATCH", f"/api/topics/{SALES}", change).status == 200
    wait_until(lambda: len(listed(shop, SALES)) == left, "the shop has removed the others")
    change = {"retention_seconds": 3600}
    assert shop.request("PATCH", f"/api/topics/{SALES}", change).status == 200


def test_an_older_dead_letter_does_not_hide_a_loss(shop, line, restorer):
    publisher = link(shop, line.base, SALES, **QUICK)
    line.reply = Reply(413)
    shop.wait_state(shop.publish("too large", SALES)["id"], "dead")
    line.reply = None
    sell(shop, publisher, "kept")
    put_backup = restorer()
    sell(shop, publisher, "lost")
    expire(shop, left=1)
    restored = put_backup()
    wait_until(lambda: links(restored, SALES)[0]["loss_at"], "the centre knows of the loss")


def test_a_quiet_topic_that_replays_all_tells_of_no_loss(shop, line, restorer):
    shop.topic("other")
    publisher = link(shop, line.base, SALES, **QUICK)
    sell(shop, publisher, "kept")
    put_backup = restorer()
    expire(shop, left=0)
    shop.publish("takes a position", "other")
    sell(shop, publisher, "lost")
    restored = put_backup()
    wait_until(lambda: stored(restored, SALES) == ["kept", ["lost"]], "the shop has replayed it")
    assert links(restored, SALES)[0]["loss_at"] is None
    told = run_program("link", "list", "--troubled", f"--url={restored.url}")
    assert "no link is silent" in told.stdout + told.stderr


def recreate_topic(centre):
    assert centre.delete(f"/api/topics/{SALES}?force=true").status == 204
    centre.topic(SALES)


@pytest.mark.parametrize("loss", ["snapshot", "topic"])
def test_a_restarted_shop_replays_a_loss_but_nothing_erased_or_discarded(
    shop, centre, tmp_path, loss
):
    made = link(shop, centre.url, SALES, **QUICK)
    sell(shop, made, 1)
    assert centre.stop() == 0
    copy_disk(centre.directory, tmp_path / "snapshot")
    assert shop.post(f"/api/publishers/{made}/pause").status == 200
    _, discarded, _, erased = shop.publish_many([2, 3, 4, 5], SALES)
    wait_until(lambda: shop.post(f"/api/messages/{discarded}/discard").status == 200, "discarded")
    centre.start()
    assert shop.post(f"/api/publishers/{made}/resume").status == 200
    shop.wait_backlog(made)
    assert shop.delete(f"/api/messages/{erased}").status == 200
    shop.kill()
    if loss == "snapshot":
        assert centre.stop() == 0
        copy_disk(tmp_path / "snapshot", centre.directory)
        centre.start()
    else:
        recreate_topic(centre)
    shop.start()
    wait_until(lambda: [4] in stored(centre, SALES), "the shop has replayed")
    sell(shop, made, 6)
    assert stored(centre, SALES) == [1 if loss == "snapshot" else [1], [2], [4], 6]


@pytest.mark.parametrize("change", ["nothing", "url", "restore", "emptied", "expired"])
def test_a_restarted_shop_replays_nothing_without_a_loss(shop, centre, new_node, tmp_path, change):
    made = link(shop, centre.url, SALES, **QUICK)
    sell(shop, made, 1)
    if change == "url":
        centre = with_topic(new_node())
        target = {"target": f"{centre.url}/api/topics/{SALES}"}
        assert shop.request("PATCH", f"/api/publishers/{made}", target).status == 200
    elif change == "emptied":  # The two ways of docs/sites.md.
        assert shop.delete(f"/api/publishers/{made}").status == 204
        recreate_topic(centre)
        made = link(shop, centre.url, SALES, from_now=True, **QUICK)
    elif change == "expired":
        centre.request("PATCH", f"/api/topics/{SALES}", {"retention_seconds": 1})
        wait_until(lambda: not stored(centre, SALES), "it has expired")
        centre.request("PATCH", f"/api/topics/{SALES}", {"retention_seconds": 3600})
    backup(shop, tmp_path / "backup")
    assert shop.stop() == 0
    if change == "restore":
        shop = new_node(start=False)
        restore(tmp_path / "backup", shop, "--deliver")
    sell(shop.start(), made, 2)
    sell(shop, made, 3)
    assert shop.get("/api/replays").json()["data"] == []
    assert stored(centre, SALES) == [1] * (change in ("nothing", "restore")) + [2, 3]


def test_a_restarted_shop_replays_nothing_discarded_for_a_forerunner(shop, centre, tmp_path):
    first = link(shop, centre.url, SALES, **QUICK)
    sell(shop, first, "kept")
    assert centre.stop() == 0
    copy_disk(centre.directory, tmp_path / "snapshot")
    assert shop.post(f"/api/publishers/{first}/pause").status == 200
    discarded = shop.publish("discarded", SALES)["id"]
    wait_until(lambda: shop.post(f"/api/messages/{discarded}/discard").status == 200, "discarded")
    assert shop.delete(f"/api/publishers/{first}").status == 204
    second = link(shop, centre.start().url, SALES, from_now=True, **QUICK)
    sell(shop, second, "lost")
    assert shop.stop() == centre.stop() == 0
    copy_disk(tmp_path / "snapshot", centre.directory)
    centre.start()
    sell(shop.start(), second, "new")
    assert shop.post(f"/api/publishers/{second}/replay", {"state": "delivered"}).status == 202
    wait_until(lambda: ["new"] in stored(centre, SALES), "the manual's remedy has worked")
    assert stored(centre, SALES) == ["kept", "new", ["lost"], ["new"]]


@pytest.mark.parametrize("keeps_older", [False, True])
def test_a_restarted_link_from_now_refills_a_centre_from_its_own_start(shop, centre, keeps_older):
    shop.publish("older", SALES)
    made = link(shop, centre.url, SALES, from_now=True, **QUICK)
    if not keeps_older:
        expire(shop, left=0)
    sell(shop, made, "lost")
    assert shop.stop() == 0
    recreate_topic(centre)
    shop.start()
    wait_until(lambda: stored(centre, SALES) == [["lost"]], "the shop has replayed")
