"""A response answers only its own message, and only if it is whole, whichever client reads it."""

import pytest

from raw_receiver import RawReceiver, answers, read_request

pytestmark = [pytest.mark.libraries, pytest.mark.sanitize]

# libcurl itself sends to a path with a dot.
both_clients = pytest.mark.parametrize("path", ["/hook", "/./hook"], ids=["plain", "libcurl"])
QUOTE = b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n"
# Each announces the quote as its body, but can also be read as complete without it.
DOUBTFUL = [
    b"200 OK\r\ncontent-length: %d\r\ncontent-length: 0" % len(QUOTE),
    b"200 OK\r\ncontent-length: 0x%x" % len(QUOTE),
    b"200 OK\r\ncontent-length: 0, %d" % len(QUOTE),
    b"200 OK\r\ncontent-length : %d\r\ncontent-length: 0" % len(QUOTE),
    b"200 OK\r\ncontent-length: 0\r\n %d" % len(QUOTE),
    b"204 No Content\r\ncontent-length: %d" % len(QUOTE),
    b"204 No Content\r\ntransfer-encoding: chunked",
]


def publisher_for(node, request, serve, path, topic):
    server = RawReceiver(serve)
    request.addfinalizer(server.close)
    node.topic(topic)
    return node.publisher(f"http://127.0.0.1:{server.port}{path}", topic, max_attempts=1)["id"]


def sending_its_body_late(head):
    """Sends the first response's body only when another request comes, and rejects that one."""

    def serve(connection, _number):
        late = b""
        with connection.makefile("rb") as stream:
            while request := read_request(stream):
                if request[1] == b'"first"':
                    connection.sendall(b"HTTP/1.1 %s\r\n\r\n" % head)
                    late = QUOTE
                else:
                    connection.sendall(late or b"HTTP/1.1 422 No\r\ncontent-length: 0\r\n\r\n")

    return serve


@both_clients
def test_a_late_body_does_not_answer_the_next_message(node, request, path):
    for number, head in enumerate(DOUBTFUL):
        topic = f"orders-{number}"
        publisher = publisher_for(node, request, sending_its_body_late(head), path, topic)
        delivered = []
        for payload in "first", "second":
            node.publish(payload, topic)
            node.wait_backlog(publisher)
            delivered.append(node.publisher_state(publisher)["delivered"])
        assert delivered[0] == delivered[1], head


@both_clients
def test_a_response_that_ends_in_its_headers_is_no_success(node, request, path):
    whole = b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\na: b\r\n\r\n"
    for length in range(len(whole) - 27, len(whole) + 1):
        publisher = publisher_for(node, request, answers(whole[:length]), path, f"cut-{length}")
        attempt = node.post(f"/api/publishers/{publisher}/test").json()["data"]["test"]
        assert (attempt["status"] == 200) == (length == len(whole)), (whole[:length], attempt)
