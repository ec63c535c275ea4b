"""Times that bound a search, the history or a replay."""

from urllib.parse import quote


def test_the_largest_and_smallest_times_are_bounds(shared, name, receiver):
    """As Python and .NET write them."""
    shared.topic(name)
    publisher = shared.publisher(receiver.url, name)["id"]
    shared.wait_state(shared.publish(1, name)["id"], "delivered")

    def found(end, time):
        paths = f"messages?received_{end}", f"messages?processed_{end}", f"history?{end}"
        answers = [shared.get(f"/api/{path}={quote(time)}&topic={name}") for path in paths]
        replay = shared.post(f"/api/publishers/{publisher}/replay", {end: time, "dry_run": True})
        assert {each.status for each in (*answers, replay)} == {200}, (answers, replay)
        counts = [len(each.json()["data"]) for each in answers] + [replay.json()["data"]["matched"]]
        return {count > 0 for count in counts}

    for offset in ("", "Z", "+00:00", "+14:00", "-14:00", "+00:53:28"):
        for time in ("9999-12-31T23:59:59.999999", "9999-12-31T23:59:59.9999999"):
            assert (found("from", time + offset), found("to", time + offset)) == ({False}, {True})
        for time in ("0001-01-01T00:00:00", "0001-01-01T00:00:00.0000000"):
            assert (found("from", time + offset), found("to", time + offset)) == ({True}, {False})
    replay = shared.post(f"/api/publishers/{publisher}/replay", {"to": "0001-01-01T00:00:00"})
    assert replay.json()["data"]["request"]["to"].startswith("1970-01-01T00:00:00")
