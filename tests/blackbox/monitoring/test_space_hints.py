"""What `status` advises when the store or the disk fills."""

from node import wait_until
from steps.cli import good, run_at
from steps.monitoring import ROOMY, counts, listed
from steps.prometheus import scrape
from steps.upgrade import wait_level


def test_a_filling_store_names_its_holder_in_time_and_recovers(new_node):
    node = new_node(ROOMY, "--max-store-bytes=16MiB")
    wait_level(node)
    for topic in ("small", "orders"):
        node.topic(topic, retention_seconds=1)
        node.publisher(f"https://{topic}.example/", topic, active=False)
    node.publish_many(range(500), "small")
    node.topic("postoffice.events")
    assert "disk_low" not in counts(node)
    for _ in range(24):
        node.publish("x" * 500_000)
    wait_until(lambda: "disk_low" in counts(node), "the warning comes while messages are taken")
    trouble = listed(node)["data"][0]
    assert "Publisher 2 of orders holds about 11.4 MiB for orders.example" in trouble["text"]
    assert "--max-store-bytes" in trouble["advice"]
    assert trouble["command"] == "postoffice publisher show 2"
    assert 'held_bytes{publisher="2",topic="orders",host="orders.example"}' in scrape(node)
    wait_until(lambda: node.messages("topic=postoffice.events&q=disk.low"), "there is a notice")
    good(run_at(node, "publisher", "discard", "2"))
    wait_until(lambda: "disk_low" not in counts(node), "the warning ends")


def test_a_disk_below_its_reserve_names_that_setting(new_node):
    node = new_node("--min-free-bytes=60TiB")
    wait_until(lambda: "disk_full" in counts(node), "the disk is full")
    assert "lower --min-free-bytes" in listed(node)["data"][0]["advice"]
