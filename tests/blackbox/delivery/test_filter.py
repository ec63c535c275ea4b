"""A publisher's filter selects what it delivers."""


def test_filter_passes_what_it_wants(node, receiver):
    node.topic()
    publisher = node.publisher(receiver.url, filter={"attributes": {"kind": "a"}})
    wanted = node.publish(1, attributes={"kind": "a"})["id"]
    other = node.publish(2, attributes={"kind": "b"})["id"]
    node.wait_state(wanted, "delivered")
    node.wait_state(other, "filtered")
    node.wait_backlog(publisher["id"])
    assert receiver.counts() == {wanted: 1}
    assert node.publisher_state(publisher["id"])["filtered"] == 1
