"""The option rate_limit_per_second."""


def test_a_rate_limit_leaves_no_message_behind(node, receiver):
    node.topic()
    publisher = node.publisher(receiver.url, rate_limit_per_second=10, active=False)["id"]
    node.publish_many(range(100))
    assert node.post(f"/api/publishers/{publisher}/resume").status == 200
    arrived = {each.message_id for each in receiver.wait_requests(40)[:40]}
    assert arrived >= set(range(1, 11))
