"""A proxy that hands everything on but answers to some requests."""

import contextlib
import socket
import threading


def pour(source, sink):
    with contextlib.suppress(OSError):
        while chunk := source.recv(65536):
            sink.sendall(chunk)
    for end in (source, sink):
        with contextlib.suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)


def _serve(client, node, path):
    address = (node.host, node.port)
    with contextlib.suppress(OSError), client, socket.create_connection(address) as server:
        first = client.recv(65536)
        if path in first.split(b"\r\n")[0]:
            client.recv(1)  # Until it gives up.
            return
        server.sendall(first)
        back = threading.Thread(target=pour, args=(server, client), daemon=True)
        back.start()
        pour(client, server)
        back.join()


@contextlib.contextmanager
def swallowing(node, path):
    """Its port. Connections whose first request is for `path` get no answer."""

    def accept():
        with contextlib.suppress(OSError):
            while True:
                client, _ = listener.accept()
                threading.Thread(
                    target=_serve, args=(client, node, path), daemon=True
                ).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=accept, daemon=True).start()
        yield listener.getsockname()[1]


@contextlib.contextmanager
def losing_answers(node, status=None, *, reads=True, dies=False):
    """Gives its URL, and the list of the requests' first bytes. The node carries each request out,
    but the client finds its connection closed, or gets this status. Without `reads`, a GET is
    answered. With `dies`, no connection is accepted after the first loss."""
    seen = []

    def next_to_lose(client):
        with contextlib.suppress(OSError):
            while (first := client.recv(65536)).startswith(b"GET ") and not reads:
                answer = node.get(first.split()[1].decode())
                head = b"HTTP/1.1 %d -\r\ncontent-length: %d\r\n\r\n"
                client.sendall(head % (answer.status, len(answer.body)) + answer.body)
            return first

    def serve(client):
        address = (node.host, node.port)
        with contextlib.suppress(OSError), client, socket.create_connection(address) as server:
            if not (first := next_to_lose(client)):
                return
            seen.append(first)
            if dies:
                listener.shutdown(socket.SHUT_RDWR)
            server.sendall(first)
            threading.Thread(target=pour, args=(client, server), daemon=True).start()
            server.recv(1)
            if status is not None:
                client.sendall(b"HTTP/1.1 %d -\r\ncontent-length: 0\r\n\r\n" % status)
            client.shutdown(socket.SHUT_RDWR)

    def accept():
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=serve, args=listener.accept()[:1], daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=accept, daemon=True).start()
        yield f"http://127.0.0.1:{listener.getsockname()[1]}", seen
