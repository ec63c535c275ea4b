"""A link passes each message to another Postoffice once and in order, or marks it."""

import gzip
import hmac
import json
import shutil
import struct
import time
from datetime import datetime, timedelta, timezone

import pytest

from forward_proxy import ForwardProxy
from link_line import Line, guard, link, links, listed, stored, token, wait_contact
from node import Node, run_program, wait_until
from receiver import Reply
from steps.links import check_retry_of_cancelled
from steps.storage import backup, restore, start_damaged
from steps.upgrade import wait_level
from store_file import damage

TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
NDJSON = {"content-type": "application/x-ndjson"}
TYPE = {"content-type": "application/vnd.postoffice.link"}


def running(request, *flags):
    made = Node(*flags)
    request.addfinalizer(made.remove)
    request.addfinalizer(made.close)
    return made.start()


@pytest.fixture(scope="module")
def centre(request):
    return guard(running(request, "--max-message-bytes=2000", "--max-body-bytes=200000"))


@pytest.fixture(scope="module")
def site(request):
    return running(request)


@pytest.fixture
def line(centre):
    made = Line(centre).up()
    yield made
    made.down()


@pytest.fixture
def topic(site, centre, name):
    """It exists on both sides, and is a token's name."""
    name = name[-40:].lstrip("-")
    site.topic(name)
    centre.topic(name)
    return name


@pytest.fixture
def secret(centre, topic):
    return token(centre, topic, topic)


@pytest.fixture
def linked(site, centre, line, topic, secret):
    made = link(site, line.base, topic, bearer_token=secret)
    wait_contact(centre, topic)
    return made


def last_error(site, publisher):
    return wait_until(lambda: site.publisher_state(publisher)["last_error"], "a request fails")


def replay(site, publisher):
    started = site.post(f"/api/publishers/{publisher}/replay", {})
    assert started.status == 202, started
    path = f"/api/replays/{started.json()['data']['id']}"
    wait_until(lambda: site.get(path).json()["data"]["state"] == "done", "the replay is done")


# ---- What arrives ----


def test_cancelled_and_erased_messages_stay_behind(site, centre, line, topic, secret):
    later = {"topic": topic, "payload": 0, "schedule_at": "2099-01-01"}
    cancelled = site.post("/api/messages", later).json()["id"]
    assert site.post(f"/api/messages/{cancelled}/discard").status == 200
    ids = site.publish_many([1, 2, 3, 4], topic)
    options = {"active": False, "seconds_retry": 1, "retry_max_seconds": 1}
    made = link(site, line.base, topic, bearer_token=secret, **options)
    for erased in ids[1::2]:
        assert site.delete(f"/api/messages/{erased}").status == 200
    assert site.post(f"/api/publishers/{made}/resume").status == 200
    site.wait_backlog(made)
    assert stored(centre, topic) == [1, 3]
    [before] = links(centre, topic)
    wait_until(lambda: links(centre, topic) != [before], "it beats without its last message")


def test_the_centre_delivers_a_cancelled_message_that_is_retried(
    site, centre, topic, linked, receiver
):
    check_retry_of_cancelled(site, centre, topic, receiver)


def test_every_field_arrives_and_targets_see_the_site(site, centre, topic, linked, receiver):
    centre.publisher(receiver.url, topic)
    payload = '{"price": 1.10,\n "big": 123456789012345678901234567890}'
    body = f'{{"topic":"{topic}","key":"k","attributes":{{"é":"b"}},"payload":{payload}}}'
    first = site.message(site.post("/api/messages", body, {"traceparent": TRACE}).json()["id"])
    (request,) = receiver.wait_requests(1)
    assert request.body == payload.encode()
    assert request.headers["traceparent"] == TRACE
    assert request.headers["postoffice-origin"] == topic
    assert request.headers["postoffice-origin-public-id"] == first["public_id"]
    assert request.headers["postoffice-origin-received-at"] == first["received_at"]
    assert not request.marked
    there = centre.message(request.message_id)
    assert (there["key"], there["attributes"]) == ("k", {"é": "b"})
    assert there["link"] == {
        "origin": topic,
        "origin_id": request.headers["postoffice-origin-id"],
        "public_id": first["public_id"],
        "received_at": first["received_at"],
        "maybe_duplicate": False,
    }


def test_a_binary_body_from_an_inbox_arrives_byte_for_byte(site, centre, topic, linked, receiver):
    """As base64 it is above the centre's limit for a message, which counts the body."""
    centre.publisher(receiver.url, topic, body_format="original")
    change = {"inbox": "github", "inbox_secret": "shared", "inbox_headers": ["ce-*"]}
    assert site.request("PATCH", f"/api/topics/{topic}", change).status == 200
    body = bytes(range(256)) * 7
    headers = {
        "content-type": "image/png",
        "x-github-event": "push",
        "x-github-delivery": "1",
        **{f"ce-{number}": "many" for number in range(70)},
        "x-hub-signature-256": "sha256=" + hmac.new(b"shared", body, "sha256").hexdigest(),
    }
    assert site.post(f"/in/{topic}", body, headers).status == 200
    (request,) = receiver.wait_requests(1)
    assert request.body == body
    assert {name: request.headers[name] for name in headers} == headers
    assert request.headers["postoffice-received-at"] == listed(site, topic)[0]["received_at"]


def test_lost_answers_store_nothing_twice(site, centre, line, topic, linked):
    line.answers_to_lose = 2
    for first in range(0, 3000, 1000):
        site.publish_many(range(first, first + 1000), topic)
    site.wait_backlog(linked)
    assert stored(centre, topic) == list(range(3000))
    assert line.answers_to_lose == 0 and any(told.get("skipped") for _, told in line.answers)
    assert len(line.storing()) < 40
    assert sum(len(request.body) for request in line.storing()) < 3000 * 20


def test_forty_sites_that_share_syncs_each_arrive_once_and_in_order(node, centre, topic, secret):
    sites = [f"s{number}" for number in range(40)]
    for name in sites:
        node.topic(name)
        link(node, f"http://127.0.0.1:{centre.port}", name, to=topic, bearer_token=secret)
    wait_contact(centre, topic, len(sites))
    for turn in range(5):
        lines = [json.dumps({"topic": name, "payload": [name, turn]}) for name in sites]
        sent = node.post("/api/messages/batch", "\n".join(lines), NDJSON)
        assert sent.status in (200, 201), sent
    wait_until(lambda: len(listed(centre, topic)) >= 5 * len(sites), "all have arrived")
    arrived = sorted(stored(centre, topic), key=lambda payload: payload[0])
    assert arrived == [[name, turn] for name in sorted(sites) for turn in range(5)]


def test_an_old_request_that_arrives_late_stores_nothing(site, centre, line, topic, linked):
    for number in range(3):
        site.wait_state(site.publish(number, topic)["id"], "delivered")
    oldest, _, newest = line.storing()
    assert line.send(oldest).json()["code"] == "link_behind"
    assert line.send(newest).json()["data"]["skipped"] == 1
    site.wait_state(site.publish(3, topic)["id"], "delivered")
    assert stored(centre, topic) == [0, 1, 2, 3]


def test_a_scheduled_message_arrives_behind_later_ids(site, centre, topic, linked):
    assert site.post(f"/api/publishers/{linked}/pause").status == 200
    site.publish("before", topic)
    due = (datetime.now(timezone.utc) + timedelta(seconds=0.7)).isoformat()
    body = {"topic": topic, "payload": "scheduled", "attributes": {}, "schedule_at": due}
    scheduled = site.post("/api/schedule_messages", body).json()["id"]
    site.publish("after", topic)
    assert site.post(f"/api/publishers/{linked}/resume").status == 200
    site.wait_state(scheduled, "delivered")
    site.wait_backlog(linked)
    assert sorted(stored(centre, topic)) == ["after", "before", "scheduled"]
    times = {each["schedule_at"] for each in listed(centre, topic)}
    assert site.message(scheduled)["schedule_at"] in times


def test_a_refused_line_is_a_dead_letter_and_the_others_arrive(site, centre, line, topic, linked):
    line.answers_to_lose = 1
    site.publish_many([1, "x" * 3000, 2, "x" * 300_000, 3], topic)
    site.wait_backlog(linked)
    assert stored(centre, topic) == [1, 2, 3]
    dead = [site.message(each["id"]) for each in listed(site, topic) if each["state"] == "dead"]
    reasons = [each["deliveries"][0]["history"][-1]["response"] for each in dead]
    assert "--max-message-bytes" in reasons[0] and "--max-body-bytes" in reasons[1], reasons


def test_a_retry_by_hand_is_stored_once_and_a_replay_marked(site, centre, line, topic, linked):
    assert site.post(f"/api/publishers/{linked}/pause").status == 200
    ids = [site.publish(number, topic)["id"] for number in range(3)]
    assert site.post(f"/api/messages/{ids[1]}/discard", {}).status == 200
    assert site.post(f"/api/publishers/{linked}/resume").status == 200
    site.wait_state(ids[2], "delivered")
    line.answers_to_lose = 1
    assert site.post(f"/api/messages/{ids[1]}/retry", {}).status == 200
    site.wait_state(ids[1], "delivered")
    assert stored(centre, topic) == [0, 2, 1]
    line.answers_to_lose = 1
    replay(site, linked)
    assert sorted(stored(centre, topic)[3:]) == [[0], [1], [2]]


def test_a_publisher_made_again_skips_nothing_that_its_filter_had_left_out(
    site, centre, line, topic, secret, receiver
):
    centre.publisher(receiver.url, topic, ordering="strict")
    first = link(site, line.base, topic, bearer_token=secret, filter={"attributes": {"a": "1"}})
    for number in range(3):
        site.publish(number, topic, {"a": str(number % 2)})
    site.wait_backlog(first)
    assert site.delete(f"/api/publishers/{first}").status == 204
    second = link(site, line.base, topic, bearer_token=secret)
    site.wait_state(site.publish(3, topic)["id"], "delivered")
    assert stored(centre, topic) == [1, [0], [1], 2, 3]
    assert [each.marked for each in receiver.wait_requests(5)] == [False, True, True, False, False]
    assert [(each["publisher"], each["state"]) for each in links(centre, topic)] == [
        (second, "active"),
        (first, "earlier"),
    ]


@pytest.mark.parametrize("suffix", ["", "-2"], ids=["same name", "another name"])
def test_a_renewed_token_continues_the_link(site, centre, line, topic, linked, suffix):
    site.wait_state(site.publish("before", topic)["id"], "delivered")
    line.loses_all = True
    site.publish("in doubt", topic)
    wait_until(lambda: len(line.storing()) == 2, "the centre has it")
    assert centre.delete(f"/api/tokens/{topic}").status == 204
    line.loses_all = False
    last = site.publish("waits", topic)["id"]
    wait_until(lambda: last_error(site, linked)["status"] == 401, "the token is refused")
    renewed = {"bearer_token": token(centre, topic + suffix, topic)}
    assert site.request("PATCH", f"/api/publishers/{linked}", renewed).status == 200
    assert site.wait_state(last, "delivered")["deliveries"][0]["attempts"] == 1
    again = [["in doubt"]] if suffix else []
    assert stored(centre, topic) == ["before", "in doubt", *again, "waits"]
    assert {each["site"] for each in links(centre, topic)} == {topic, topic + suffix}


def test_a_full_centre_makes_the_site_wait(site, centre, line, topic, secret):
    def limit(size):
        change = {"max_backlog_bytes": size, "when_full": "refuse"}
        assert centre.request("PATCH", f"/api/topics/{topic}", change).status == 200

    limit(1000)
    publisher = link(site, line.base, topic, bearer_token=secret, max_attempts=1)
    site.publish_many(range(100), topic)
    assert last_error(site, publisher)["status"] == 507
    limit(1_000_000)
    site.wait_backlog(publisher)
    assert stored(centre, topic) == list(range(100))


# ---- Sites and centres that lose their memory ----


def test_sites_that_share_a_token_restored_copied_or_new_lose_nothing(
    new_node, centre, line, topic, secret, tmp_path
):
    """All give out the same ids, to different messages."""
    shop = new_node()
    shop.topic(topic)
    publisher = link(shop, line.base, topic, bearer_token=secret, active=False)
    shop.publish("old", topic)
    backup(shop, tmp_path / "shop.backup")
    assert shop.stop() == 0
    shutil.copytree(shop.directory, tmp_path / "disk")

    def send(node, *payloads):
        node.publish_many(payloads, topic)
        assert node.post(f"/api/publishers/{publisher}/resume").status == 200
        node.wait_backlog(publisher)

    assert shop.start().post(f"/api/publishers/{publisher}/resume").status == 200
    shop.wait_backlog(publisher)
    send(shop, "first", "second")
    assert shop.stop() == 0
    assert stored(centre, topic) == ["old", "first", "second"]

    shutil.rmtree(shop.directory)
    shutil.copytree(tmp_path / "disk", shop.directory)
    send(shop.start(), "copied")
    send(shop, "copied 2", "copied 3")
    assert stored(centre, topic)[3:] == [["old"], "copied", "copied 2", "copied 3"]

    restored = new_node(start=False)
    restore(tmp_path / "shop.backup", restored)
    send(restored.start(), "restored")
    fresh = new_node()
    fresh.topic(topic)
    assert link(fresh, line.base, topic, bearer_token=secret) == publisher
    send(fresh, "new")
    assert stored(centre, topic)[7:] == [["old"], "restored", "new"]


def test_a_restored_centre_gets_again_what_it_has_lost(new_node, site, line, topic, tmp_path):
    line.centre = first = new_node()
    wait_level(first)
    first.topic(topic)
    publisher = link(site, line.base, topic, retry_max_seconds=1)
    site.wait_state(site.publish("kept", topic)["id"], "delivered")
    backup(first, tmp_path / "centre.backup")
    site.publish_many(["lost", "lost 2"], topic)
    site.wait_backlog(publisher)
    second = new_node(start=False)
    restore(tmp_path / "centre.backup", second)
    line.centre = second.start()
    wait_until(lambda: len(stored(second, topic)) == 3, "the idle site has replayed them")
    site.wait_state(site.publish("new", topic)["id"], "delivered")
    assert stored(second, topic) == ["kept", ["lost"], ["lost 2"], "new"]
    assert len(site.get(f"/api/replays?publisher={publisher}").json()["data"]) == 1
    assert second.stop() == 0
    assert run_program("check", f"--data-dir={second.directory}").returncode == 0
    assert site.delete(f"/api/publishers/{publisher}").status == 204


@pytest.mark.parametrize("later", [[], ["later"]])
def test_a_restored_centre_gets_what_was_retried_since_its_backup(
    new_node, site, line, topic, tmp_path, later
):
    line.centre = first = new_node()
    wait_level(first)
    first.topic(topic)
    publisher = link(site, line.base, topic, retry_max_seconds=1, active=False)
    late, _ = (site.publish(each, topic)["id"] for each in ("late", "kept"))
    assert site.post(f"/api/messages/{late}/discard").status == 200
    site.post(f"/api/publishers/{publisher}/resume")
    site.wait_backlog(publisher)
    backup(first, tmp_path / "centre.backup")
    assert site.post(f"/api/messages/{late}/retry").status == 200
    for each in later:
        site.publish(each, topic)
    site.wait_backlog(publisher)
    second = new_node(start=False)
    restore(tmp_path / "centre.backup", second)
    line.centre = second.start()
    wanted = ["kept", ["late"], *([each] for each in later)]
    wait_until(lambda: stored(second, topic) == wanted, "the site has replayed them")
    assert site.delete(f"/api/publishers/{publisher}").status == 204


def test_a_replay_does_not_bring_back_what_the_centre_has_erased(new_node, site, line, topic):
    line.centre = centre = new_node()
    wait_level(centre)
    centre.topic(topic)
    centre.publish("own", topic)  # The ids of site and centre differ.
    publisher = link(site, line.base, topic)
    site.publish_many(["personal", "other"], topic)
    site.wait_backlog(publisher)
    assert centre.delete(f"/api/messages/{listed(centre, topic)[1]['id']}").status == 200
    assert site.post(f"/api/publishers/{publisher}/replay", {}).status == 202
    wait_until(lambda: ["other"] in stored(centre, topic), "the replay has arrived")
    assert stored(centre, topic) == ["own", "other", ["other"]]
    assert site.delete(f"/api/publishers/{publisher}").status == 204


def test_a_cancelled_replay_leaves_no_gap_at_a_restored_centre(
    new_node, site, line, topic, tmp_path
):
    line.centre = first = new_node()
    wait_level(first)
    first.topic(topic)
    backup(first, tmp_path / "centre.backup")
    publisher = link(site, line.base, topic, retry_max_seconds=1)
    path = f"/api/publishers/{publisher}"
    site.publish_many(range(50), topic)
    site.wait_backlog(publisher)
    site.request("PATCH", path, {"active": False, "rate_limit_per_second": 1, "chunk_size": 1})
    mine = site.post(f"{path}/replay", {}).json()["data"]["id"]
    site.wait_backlog(publisher, 50)
    second = new_node(start=False)
    restore(tmp_path / "centre.backup", second)
    line.centre = second.start()
    site.post(f"{path}/resume")

    def has_selected():
        newest = site.get(f"/api/replays?publisher={publisher}").json()["data"][0]
        return newest["id"] != mine and newest["matched"] is not None

    wait_until(has_selected, "the link has made its own replay")
    assert site.delete(f"/api/replays/{mine}").json()["data"]["state"] == "cancelled"
    site.request("PATCH", path, {"rate_limit_per_second": None, "chunk_size": 50})
    site.wait_backlog(publisher)
    assert {each for (each,) in stored(second, topic)} == set(range(50))
    assert site.delete(path).status == 204


@pytest.mark.parametrize("moved", [False, True])
def test_a_centre_restored_from_a_backup_without_messages_gets_all_again(
    new_node, site, line, topic, tmp_path, moved
):
    line.centre = first = new_node()
    wait_level(first)
    first.topic(topic)
    backup(first, tmp_path / "centre.backup")
    publisher = link(site, line.base, topic)
    site.wait_state(site.publish("lost", topic)["id"], "delivered")
    second = new_node(start=False)
    restore(tmp_path / "centre.backup", second)
    line.centre = second.start()
    if moved:
        change = {"target": f"{second.url}/api/topics/{topic}"}
        assert site.request("PATCH", f"/api/publishers/{publisher}", change).status == 200
    site.publish("new", topic)
    # If the new message has come first, it follows the lost one once more.
    in_order = ([["lost"], "new"], ["new", ["lost"], ["new"]])
    wait_until(lambda: stored(second, topic) in in_order, "the site has replayed it")
    assert second.stop() == 0
    assert run_program("check", f"--data-dir={second.directory}").returncode == 0
    assert site.delete(f"/api/publishers/{publisher}").status == 204


def test_a_restored_centre_gets_back_a_last_message_that_was_retried_by_hand(
    new_node, site, line, topic, tmp_path
):
    line.centre = first = new_node()
    wait_level(first)
    first.topic(topic)
    publisher = link(site, line.base, topic, retry_max_seconds=1)
    path = f"/api/publishers/{publisher}"
    site.wait_state(site.publish("kept", topic)["id"], "delivered")
    backup(first, tmp_path / "centre.backup")
    site.post(f"{path}/pause")
    lost = site.publish("lost", topic)["id"]
    assert site.post(f"/api/messages/{lost}/discard").status == 200
    site.post(f"{path}/resume")
    time.sleep(1)  # Nothing shows when the link has moved past the discarded message.
    assert site.post(f"/api/messages/{lost}/retry").status == 200
    site.wait_state(lost, "delivered")
    line.down()
    site.publish("new", topic)
    last_error(site, publisher)
    second = new_node(start=False)
    restore(tmp_path / "centre.backup", second)
    line.centre = second.start()
    line.up()
    wait_until(lambda: ["lost"] in stored(second, topic), "the site has replayed it")
    site.wait_backlog(publisher)
    assert stored(second, topic)[-1] in ("new", ["new"])
    assert site.delete(path).status == 204


def test_a_centre_restored_from_the_backup_of_its_site_skips_nothing(node, new_node, tmp_path):
    wait_level(node)
    node.topic("sales")
    node.publish("old", "sales")
    backup(node, tmp_path / "site.backup")
    seeded = new_node(start=False)
    restore(tmp_path / "site.backup", seeded)
    link(node, seeded.start().url, "sales")
    wait_contact(seeded, "sales")
    node.wait_state(node.publish("new", "sales")["id"], "delivered")
    assert stored(seeded, "sales") == ["old", ["old"], "new"]


def test_a_centre_with_a_copy_of_the_disk_of_its_site_refuses_the_link(node, new_node):
    """It would take each message for one of its own that comes back."""
    wait_level(node)
    node.topic("sales")
    assert node.stop() == 0
    copy = new_node(start=False)
    shutil.copytree(node.directory, copy.directory, dirs_exist_ok=True)
    wait_level(copy.start())
    publisher = link(node.start(), copy.url, "sales")
    node.publish(1, "sales")
    assert "copy of" in last_error(node, publisher)["text"]
    assert node.post(f"/api/publishers/{publisher}/test").json()["data"]["test"]["status"] == 409
    assert node.publisher_state(publisher)["backlog"] == 1


def test_a_link_whose_options_are_lost_needs_only_its_target(node, centre, topic, secret):
    node.topic(topic)
    publisher = link(node, centre.url, topic, active=False)
    node.publish(1, topic)
    assert node.stop() == 0
    damage(node, "pub")
    start_damaged(node)
    change = {"target": f"{centre.url}/api/topics/{topic}", "bearer_token": secret, "active": True}
    answer = node.request("PATCH", f"/api/publishers/{publisher}", change)
    assert answer.status == 200, answer
    node.wait_backlog(publisher)
    assert len(stored(centre, topic)) == 1


def test_marks_outlast_the_leaders_of_both_sides(cluster, new_node, line, topic):
    """The requests arrive at a follower."""
    old = cluster.wait_leader()
    wait_level(old)
    old.topic(topic)
    line.centre = cluster.others(old)[0]
    shop = new_node()
    shop.topic(topic)
    publisher = link(shop, line.base, topic)
    wait_contact(old, topic)
    line.loses_all = True
    shop.publish_many(range(50), topic)
    wait_until(line.storing, "the centre has them")
    shop.kill()
    old.kill()
    line.loses_all = False
    shop.start().publish(50, topic)
    shop.wait_backlog(publisher)
    assert stored(cluster.wait_leader(other_than=old), topic) == list(range(51))
    old.start()
    cluster.wait_agreement()


# ---- Chains and loops ----


def test_a_chain_linked_both_ways_stores_each_message_once_everywhere(
    new_node, site, centre, topic, secret
):
    region = guard(new_node())
    region.topic(topic)
    everywhere = [
        (site, link(site, region.url, topic, bearer_token=token(region, "shop"))),
        (region, link(region, centre.url, topic, bearer_token=secret)),
        (centre, link(centre, region.url, topic, bearer_token=token(region, "hq"))),
        (region, link(region, site.url, topic)),
    ]
    first = site.publish("up", topic)
    centre.publish("down", topic)
    for node, publisher in everywhere:
        wait_until(lambda: node.publisher_state(publisher)["delivered"] == 2, "both have passed")
    for node in (site, region, centre):
        assert sorted(stored(node, topic)) == ["down", "up"]
    (arrived,) = [each["link"] for each in listed(centre, topic) if "link" in each]
    assert (arrived["origin"], arrived["public_id"]) == (f"{topic}/shop", first["public_id"])
    for node, publisher in everywhere:
        assert node.delete(f"/api/publishers/{publisher}").status == 204


# ---- The centre's list ----


def test_links_are_forgotten_by_hand_and_with_their_topic(site, centre, topic, linked):
    site.wait_state(site.publish(1, topic)["id"], "delivered")
    (known,) = links(centre, topic)
    assert (known["site"], known["state"], known["stored"]) == (topic, "active", 1)
    assert centre.delete(f"/api/topics/{topic}/link?site=nobody").status == 404
    assert centre.delete(f"/api/topics/{topic}/link?site={topic}").status == 204
    assert links(centre, topic) == []
    assert centre.get("/api/audit?action=topic.forget-link").json()["data"][0]["who"] == "root"
    site.wait_state(site.publish(2, topic)["id"], "delivered")
    wait_until(lambda: stored(centre, topic) == [1, 2, [1], [2]], "a flagged replay of both")
    assert len(links(centre, topic)) == 1
    assert centre.delete(f"/api/topics/{topic}").status == 204
    centre.topic(topic)
    assert links(centre, topic) == []


def test_a_silent_site_raises_a_notice_and_a_metric(site, centre, topic, secret):
    centre.topic("postoffice.events")
    labels = f'{{topic="{topic}",site="{topic}"}}'
    publisher = link(site, centre.url, topic, bearer_token=secret, retry_max_seconds=1)
    wait_contact(centre, topic)
    assert site.post(f"/api/publishers/{publisher}/pause").status == 200
    path = f"/api/messages?topic=postoffice.events&attr.topic={topic}"
    found = wait_until(lambda: centre.get(path, quiet=True).json()["data"], "the notice is there")
    notice = centre.message(found[0]["id"])["payload"]
    assert (notice["type"], notice["site"]) == ("link.silent", topic)
    assert links(centre, topic)[0]["state"] == "silent"
    assert f"postoffice_link_silent{labels} 1" in centre.get("/metrics").body.decode()
    assert site.post(f"/api/publishers/{publisher}/resume").status == 200
    wait_until(lambda: links(centre, topic)[0]["state"] == "active", "the idle link has reported")
    metrics = centre.get("/metrics").body.decode()
    assert f"postoffice_link_last_contact_timestamp_seconds{labels}" in metrics


# ---- Mistakes ----


def test_publisher_test_says_why_and_stores_nothing(site, centre, topic, secret, new_receiver):
    def tried(url, to=None, **more):
        publisher = link(site, url, topic, to, active=False, **more)
        answer = site.post(f"/api/publishers/{publisher}/test")
        assert site.delete(f"/api/publishers/{publisher}").status == 204
        return answer.json()["data"]["test"]

    assert tried(centre.url, bearer_token=secret)["class"] is None
    assert tried(centre.url)["status"] == 401
    assert "missing" in tried(centre.url, "missing", bearer_token=centre.token)["response"]
    assert tried(centre.url, "other", bearer_token=secret)["status"] in (403, 404)
    web = new_receiver(lambda _: Reply(200, body=b'{"data": "welcome"}'))
    assert tried(f"http://127.0.0.1:{web.port}")["class"] == "protocol"
    assert stored(centre, topic) == [] and links(centre, topic) == []


@pytest.mark.parametrize(
    "option",
    [
        {"ordering": "key"},
        {"max_in_flight": 2},
        {"guarantee": "at_most_once"},
        {"body_format": "envelope"},
        {"dead_statuses": [401]},
        {"target": "http://centre.example/api/messages"},
    ],
    ids=lambda option: next(iter(option)),
)
def test_options_that_would_break_the_promise_are_refused(site, centre, topic, option):
    publisher = link(site, centre.url, topic, active=False)
    body = {"topic": topic, "type": "postoffice", "target": f"{centre.url}/api/topics/b", **option}
    for answer in (
        site.post("/api/publishers", body),
        site.request("PATCH", f"/api/publishers/{publisher}", option),
    ):
        assert answer.status == 400 and list(answer.errors) == list(option), answer


def test_only_who_may_publish_takes_part_and_a_customer_makes_no_link(centre, topic):
    body = {"name": f"{topic}-c", "role": "subscribe", "topics": [topic]}
    shown = {"authorization": "Bearer " + centre.post("/api/tokens", body).json()["data"]["token"]}
    made = {"topic": topic, "type": "postoffice", "target": "http://centre.example/api/topics/b"}
    assert centre.post("/api/publishers", made, shown).status == 403
    assert centre.post(f"/api/topics/{topic}/link", b"", {**TYPE, **shown}).status == 403
    assert centre.get("/api/links", headers=shown).status == 403


def test_a_blank_option_gets_the_default_of_a_link(site, centre, topic):
    publisher = link(site, centre.url, topic, active=False, retry_max_seconds=7)
    change = {"retry_max_seconds": None, "ordering": None}
    changed = site.request("PATCH", f"/api/publishers/{publisher}", change).json()["data"]
    assert (changed["retry_max_seconds"], changed["ordering"]) == (30, "strict")


def test_a_link_is_exported_and_applied_like_any_publisher(node, centre, topic, secret, tmp_path):
    file = tmp_path / "definitions.json"
    target = f"{centre.url}/api/topics/{topic}"
    made = {"topic": topic, "type": "postoffice", "target": target, "bearer_token": {"env": "SITE"}}
    file.write_text(json.dumps({"topics": [{"name": topic}], "publishers": [made]}))
    for _ in range(2):
        done = run_program("apply", file, f"--url={node.url}", env={"SITE": secret})
        assert done.returncode == 0, done
    assert node.get("/api/audit?action=publisher.change").json()["data"] == []
    (exported,) = json.loads(run_program("export", f"--url={node.url}").stdout)["publishers"]
    assert exported["type"] == "postoffice" and "ordering" not in exported
    sent = node.wait_state(node.publish(1, topic)["id"], "delivered")["id"]
    explained, shown = (
        node.get(f"/api/messages/{sent}/{what}?publisher=1").json()["data"]
        for what in ("explain", "request")
    )
    assert (explained["reason"], shown["url"]) == ("delivered", f"{target}/link")


def test_a_link_goes_through_the_proxy(new_node, centre, topic, secret):
    proxy = ForwardProxy().up()
    try:
        shop = new_node(f"--target-proxy={proxy.url}")
        shop.topic(topic)
        link(shop, centre.url, topic, bearer_token=secret)
        shop.wait_state(shop.publish(1, topic)["id"], "delivered")
        assert stored(centre, topic) == [1] and proxy.seen
    finally:
        proxy.down()


def test_the_centre_checks_bodies_and_lines(centre, topic):
    def send(body, headers=TYPE):
        return centre.post(f"/api/topics/{topic}/link", body, headers)

    def line_of(position, payload, hops=1):
        provenance = struct.pack("<BQQQH", 0, 7, position, 1, 0) + b"elsewher" * hops
        tags = struct.pack("<BH", 6, len(provenance)) + provenance
        record = struct.pack("<QIIII", 0, 0, len(tags), 0, len(payload)) + tags + payload
        return struct.pack("<QIBI", position, 0, 0, len(record)) + record

    head = struct.pack("<BBQIIIQQQ", 1, 0, 7, 1, 1, 60, 1, 0, 0)
    packed = gzip.compress(head + line_of(1, b"1"))
    assert send(json.dumps({}), {}).status == 415
    assert send(gzip.compress(bytes(10_000_000))).status == 413
    assert send(gzip.compress(bytes(10_000_000))[:-4] + struct.pack("<I", 100)).status == 400
    for body in (head, packed[:-9] + packed[-8:], *map(gzip.compress, (head + b"\1", b"\2"))):
        assert send(body).status == 400
    assert send(gzip.compress(head + b"".join(line_of(n, b"1") for n in range(1025)))).status == 400
    lines = line_of(1, b"{") + line_of(2, b"2") + line_of(3, b"3", hops=17)
    told = send(gzip.compress(head + lines)).json()["data"]
    assert [each["line"] for each in told["refused"]] == [0, 2]
    assert stored(centre, topic) == [2]
