"""Each quick start does its whole job with the commands that it shows."""

import re

import pytest

from manual import blocks, replace
from marks import release_only
from node import ROOT, wait_until
from reader import Reader
from sandbox import why_not
from senders import signed

pytestmark = [release_only, pytest.mark.skipif(why_not() is not None, reason=str(why_not()))]


def begin(machine, page):
    """Starts the page's programs. Returns a reader, the nodes and the page's other blocks."""
    reader = Reader(machine, page)
    terminals, *others = blocks(page)
    *serves, listen = terminals.splitlines()
    assert listen == "postoffice listen"
    nodes = [reader.serve(each, 4100 if "4100" in each else 4000) for each in serves]
    reader.listen()
    return reader, nodes, others


def test_each_is_short_and_ends_with_three_links():
    pages = list((ROOT / "docs").glob("start-*.md"))
    assert len(pages) == 4
    for page in pages:
        assert len(page.read_text().split()) <= 450, page.name
        assert page.read_text().partition("## Next")[2].count("](") == 3, page.name


def test_a_service_gets_its_messages_also_after_an_outage(machine):
    reader, _, (subscribe, publish, outage) = begin(machine, "docs/start-services.md")
    reader.type_all(subscribe, publish, publish)
    reader.expect_received("3. Publish")
    wait_until(lambda: '"backlog":0' in reader.type("postoffice publisher show 1 -j"), "it is done")
    reader.stop_listening()
    assert reader.type_all(outage).split()[0] == "2"
    reader.listen()
    wait_until(lambda: '{"order": 43}' in reader.received(), "the waiting message arrives")


def test_webhooks_reach_a_receiver_and_a_laptop(machine):
    reader, (node,), others = begin(machine, "docs/start-webhooks.md")
    create, play, go_public, stripe, forward = others
    reader.type_all(create, play)
    reader.expect_received("From GitHub")
    machine.end(node)

    machine.run(
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
        " -subj /CN=hooks.example.com -keyout key.pem -out chain.pem; echo whsec_a > stripe-secret"
    )
    trust = "export POSTOFFICE_CA_FILE=$PWD/chain.pem CURL_CA_BUNDLE=$PWD/chain.pem\n"
    *variables, serve = go_public.splitlines()
    reader.type_all(trust, *variables)
    _, printed = machine.start(f". ./.variables; {serve} wait")
    reader.type("until postoffice health; do sleep 0.1; done")
    assert printed() == "", "a node that logs to the terminal stops when the session is lost"
    reader.type_all(create, replace(play, **{"http://127.0.0.1:4000": "$POSTOFFICE_URL"}))
    wait_until(lambda: reader.received().count("Keep it simple") == 2, "it arrives over TLS")

    token = reader.type_all(stripe).split()[-1]
    event = '{"id": "evt_1", "data": {"object": {"id": "in_7"}}}'
    signature = signed("stripe", event.encode(), secret="whsec_a")["Stripe-Signature"]
    reader.type(f"curl -f $POSTOFFICE_URL/in/stripe -H stripe-signature:{signature} -d '{event}'")
    reader.listen("3000")
    machine.start(trust + replace(forward, **{"=TOKEN": f"={token}"}))
    wait_until(lambda: re.search(r"POST /webhook.*in_7", reader.received(), re.S), "it is pulled")


def test_a_customer_gets_events_at_its_own_endpoint(machine):
    """ui/tests/browser/portal.test.mjs creates an endpoint in the portal itself."""
    reader, _, (add_customer, publish) = begin(machine, "docs/start-customers.md")
    token = reader.type_all(add_customer).split("#token=")[1].strip()
    reader.type(f"postoffice publisher create --token {token} -t acme --target 127.0.0.1:8000")
    reader.type_all(publish)
    wait_until(lambda: '{"type": "order.paid", "order": 42}' in reader.received(), "it arrives")


def test_a_site_forwards_what_it_accepted_offline(machine):
    page = "docs/start-sites.md"
    reader, (centre, _), (at_centre, at_site, offline) = begin(machine, page)
    reader.type_all(at_centre, at_site)
    reader.expect_received("3. Link the site")
    machine.end(centre)
    reader.type_all(offline)
    reader.serve(blocks(page)[0].splitlines()[0])
    wait_until(lambda: '{"receipt": 2}' in reader.received(), "the waiting message arrives")
    assert "store-412" in reader.type("postoffice link list")
