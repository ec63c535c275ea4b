"""A publisher that trusts its endpoint's own certificate, and those beside it that do not."""

from datetime import datetime, timedelta, timezone

import pytest

from certificates import Authority
from node import run_program, wait_until
from raw_receiver import RawReceiver, answers, read_request
from steps.access import limited, new_token, patch
from steps.targets import faults_of
from steps.upgrade import wait_level

pytestmark = [pytest.mark.libraries, pytest.mark.sanitize]


@pytest.fixture(scope="module")
def own(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("own"))


@pytest.fixture
def endpoint(request):
    def start(tls, header=b"keep-alive: timeout=30"):
        def serve(connection, _number):
            with connection.makefile("rb") as stream:
                while read_request(stream) is not None:
                    connection.sendall(b"HTTP/1.1 204 No Content\r\n%s\r\n\r\n" % header)

        receiver = RawReceiver(serve, tls=tls)
        request.addfinalizer(receiver.close)
        return receiver.url

    return start


def failure(node, publisher):
    return node.post(f"/api/publishers/{publisher}/test", {}).json()["data"]["test"]["class"]


@pytest.mark.parametrize("header", [b"keep-alive: timeout=30", b"connection: close"])
def test_no_connection_or_session_shares_trust(trusting, authority, own, endpoint, name, header):
    """The node trusts `authority`. libcurl itself sends to the paths with a dot."""
    wait_level(trusting)
    trusting.topic(name)
    trusts = {"/a": None, "/./b": None, "/c": own, "/d": authority, "/./e": own, "/./f": authority}
    for issuer in (own, authority):
        url = endpoint(issuer.server("localhost"), header)
        expected = {}
        for path, trusted in trusts.items():
            pem = trusted and trusted.file.read_text()
            made = trusting.publisher(url + path, name, ca_certificate=pem)
            expected[made["id"]] = None if (trusted or authority) is issuer else "tls"
        for publisher in [*expected, *reversed(expected), *expected]:
            assert failure(trusting, publisher) == expected[publisher]


def test_the_name_is_still_checked(trusting, own, endpoint, name):
    wait_level(trusting)
    trusting.topic(name)
    made = trusting.publisher(endpoint(own.server("other")), name,
                              ca_certificate=own.file.read_text())
    assert failure(trusting, made["id"]) == "tls"


@pytest.mark.parametrize("way", ["direct", "libcurl", "own authority"])
def test_a_close_without_close_notify_ends_a_response(trusting, authority, name, request, way):
    """Python's servers close in this way. libcurl itself sends to a path with a dot."""
    wait_level(trusting)
    trusting.topic(name)
    pem = authority.file.read_text() if way == "own authority" else None
    for header, expected in ((b"connection: close", None), (b"content-length: 9", "protocol")):
        response = b"HTTP/1.0 200 OK\r\n%s\r\n\r\nok" % header
        receiver = RawReceiver(answers(response), tls=authority.server("localhost"))
        request.addfinalizer(receiver.close)
        url = receiver.url + ("/./a" if way == "libcurl" else "")
        made = trusting.publisher(url, name, ca_certificate=pem)
        assert failure(trusting, made["id"]) == expected


def test_a_customer_sets_it_but_not_for_stored_credentials(node, own, endpoint):
    wait_level(node)
    node.topic()
    node.token = new_token(node, "boss", "admin")
    customer = limited(node, "orders")
    url, pem = endpoint(own.server("localhost")), own.file.read_text()
    key = own.issue("any")[1].read_text()
    made = customer.publisher(url, ca_certificate=key + "\ufeff" + pem.replace("\n", "\r\n"))
    assert made["ca_certificate"] == pem
    node.wait_state(node.publish(1)["id"], "delivered")
    assert "no certificate" in faults_of(patch(node, 1, ca_certificate=key))["ca_certificate"]
    assert "https://" in patch(node, 1, target="http://127.0.0.1:9/").body.decode()
    vendors = node.publisher(url + "/vendor", bearer_token="secret", of_customer="yes")["id"]
    refused = patch(customer, vendors, ca_certificate=pem)
    assert refused.status >= 400 and b"bearer_token" in refused.body


def test_it_covers_a_token_url_only_of_the_same_origin(trusting, own, name, request):
    def serve(connection, _number):
        with connection.makefile("rb") as stream:
            while read_request(stream) is not None:
                connection.sendall(b'HTTP/1.1 200 OK\r\ncontent-length: 20\r\n\r\n'
                                   b'{"access_token":"a"}')

    wait_level(trusting)
    trusting.topic(name)
    same, other = (RawReceiver(serve, tls=own.server("localhost")) for _ in range(2))
    request.addfinalizer(same.close)
    request.addfinalizer(other.close)
    oauth = {"oauth_token_url": same.url + "/token", "oauth_client_id": "a",
             "oauth_client_secret": "b"}
    made = trusting.publisher(same.url, name, ca_certificate=own.file.read_text(), **oauth)["id"]
    assert failure(trusting, made) is None
    assert patch(trusting, made, target=other.url, **oauth).status == 200
    assert failure(trusting, made) == "tls"


def test_it_is_refused_if_all_its_certificates_have_expired(trusting, own, name):
    wait_level(trusting)
    trusting.topic(name)
    made = trusting.publisher("https://127.0.0.1:9/", name)["id"]
    old, new = own.issue("old", expired=True)[0].read_text(), own.file.read_text()
    for pem in (old, old + new, new + old):
        answer = patch(trusting, made, ca_certificate=pem)
        assert (answer.status == 400) == (b"has expired" in answer.body) == (pem == old)


def test_its_expiry_is_a_field_a_metric_and_an_event(node, own):
    wait_level(node)
    node.topic()
    node.topic("postoffice.events")
    end = datetime.now(timezone.utc).replace(microsecond=0) + timedelta(days=2)
    pem = own.issue("soon", end=f"{end:%Y%m%d%H%M%SZ}")[0].read_text()
    made = node.publisher("https://127.0.0.1:9/", ca_certificate=pem)
    assert datetime.fromisoformat(made["ca_certificate_expires_at"]) == end
    lines = node.get("/metrics").body.decode().splitlines()
    (series,) = (each for each in lines if each.startswith("postoffice_publisher_ca_certificate"))
    assert int(series.split()[-1]) == end.timestamp()
    wait_until(lambda: node.messages("attr.type=certificate.expiring"), "the event is there")


def test_the_command_says_why_it_cannot_read_the_file(shared, tmp_path):
    for content, words in [(None, "No such file"), (b"0\x82\x01", "DER"), (b"x" * 40000, "32 KiB")]:
        if content is not None:
            (tmp_path / "ca").write_bytes(content)
        flags = [f"--ca-certificate={tmp_path}/ca", f"--url={shared.url}"]
        assert words in run_program("publisher", "change", "1", *flags).stderr
