"""A target's name leads to its own host, also when name servers are slow, silent or failing.

Finds messages that go to a stranger, and names that resolve only with some versions of c-ares.
"""

import threading

import pytest

from lookups import Lookups
from name_server import TYPE_A, TYPE_AAAA, NameServer
from node import wait_until

pytestmark = [pytest.mark.libraries, pytest.mark.sanitize]

RIGHT, MOVED, STRANGER = "127.0.0.7", "127.0.0.8", "127.0.0.9"
POD = "search mail.svc.cluster.test svc.cluster.test cluster.test\noptions ndots:5\n"
SERVICE = "orders.shop.svc.cluster.test"


@pytest.fixture
def hosts(tmp_path):
    (tmp_path / "hosts").touch()
    return tmp_path / "hosts"


@pytest.fixture
def start(names, hosts, new_node):
    """Starts a node that has had quick answers, after which c-ares shortens its timeouts."""

    def make(options="", host_name="node"):
        names.ttl = 1
        names.file.write_text(f"nameserver {names.host}\n{options}")
        names.addresses["*.near.test"] = [RIGHT]
        look_up = Lookups(new_node(prefix=names.prefix(hosts, host_name)))
        for label in "abc":
            assert look_up(f"{label}.near.test.") == {RIGHT}
        return look_up

    return make


def test_the_domain_of_the_node_is_not_searched_for_one_family(start, names):
    names.addresses |= {"hooks.partner.test": [RIGHT], "*.shop.test": [STRANGER, "::1"]}
    look_up = start("search other.test\n", "node.shop.test")
    names.late[TYPE_A] = 0.3
    assert look_up("hooks.partner.test") == {RIGHT}
    assert look_up("missing.partner.test") == set()


def test_lines_of_etc_hosts_with_a_common_alias_stay_apart(start, hosts):
    hosts.write_text(f"{STRANGER} crm.live.test crm\n{RIGHT} crm.trial.test crm\n")
    look_up = start()
    assert look_up("crm.trial.test") == {RIGHT}
    assert look_up("crm") == {RIGHT, STRANGER}
    hosts.write_text(f"{MOVED} crm.trial.test\n")
    wait_until(lambda: look_up("crm.trial.test") == {MOVED}, "the change is seen")


def test_an_edit_of_etc_hosts_that_keeps_its_size_is_seen(start, hosts):
    hosts.write_text(f"{RIGHT} crm\n")
    look_up = start()
    assert look_up("crm") == {RIGHT}
    hosts.write_text(f"{MOVED} crm\n")
    wait_until(lambda: look_up("crm") == {MOVED}, "the change is seen")


def test_an_address_with_leading_zeros_in_etc_hosts_is_decimal(start, names, hosts):
    hosts.write_text("127.000.100.010 crm.test\n")
    names.addresses["crm.test"] = [STRANGER]
    assert start()("crm.test") == {"127.0.100.10"}


def test_an_alias_is_cached_for_its_own_ttl(start, names):
    look_up = start()
    names.ttl = 3600
    names.addresses |= {"blue.test": [RIGHT], "green.test": [MOVED]}
    names.aliases["hooks.test"] = ("blue.test", 1)
    assert look_up("hooks.test") == {RIGHT}
    names.aliases["hooks.test"] = ("green.test", 1)
    # No answer is kept for longer than a minute.
    wait_until(lambda: look_up("hooks.test") == {MOVED}, "the alias is followed", timeout=40)


def test_one_late_answer_does_not_change_the_name_server(start, names, request):
    public = NameServer({"far.test": [RIGHT], "*.near.test": [RIGHT], "crm.test": [STRANGER]})
    request.addfinalizer(public.close)
    names.addresses |= {"far.test": [RIGHT], "crm.test": [RIGHT]}
    names.slow["far.test"] = 0.4
    look_up = start(f"nameserver {public.host}\n")
    assert look_up("far.test") == {RIGHT}
    assert look_up("crm.test") == {RIGHT}


def test_answers_without_a_cookie_count_after_one_with_a_cookie(start, names):
    """So does dnsmasq answer, if it forwards some names to BIND."""
    names.addresses["crm.test"] = [RIGHT]
    names.with_cookie = ("near.test", "corp.test")
    assert start("search corp.test\noptions ndots:2\n")("crm.test") == {RIGHT}


def test_a_slow_name_is_resolved_after_quick_ones(start, names):
    names.addresses["far.test"] = [RIGHT]
    names.slow["far.test"] = 1.5
    assert start()("far.test") == {RIGHT}


def test_a_wrong_denial_of_ipv6_does_not_lead_to_the_next_name(start, names):
    names.addresses |= {"crm.corp.test": [RIGHT], "crm": [STRANGER]}
    names.denying_aaaa = ["crm.corp.test"]
    look_up = start("search corp.test\n")
    names.late[TYPE_A] = 0.3
    assert look_up("crm") == {RIGHT}


def test_a_short_gap_does_not_lead_a_new_target_to_a_public_domain(start, names):
    names.addresses |= {SERVICE: [RIGHT], "orders.shop": [STRANGER]}
    # The answers for the first two domains shorten the timeouts.
    look_up = start("search a.test b.test svc.cluster.test\noptions ndots:5\n")
    names.lost = [SERVICE]
    threading.Timer(3, names.lost.clear).start()
    assert wait_until(lambda: look_up("orders.shop"), "it is found") == {RIGHT}


@pytest.mark.parametrize(
    "failure",
    [
        "failing",
        pytest.param("lost", marks=[pytest.mark.long, pytest.mark.release_only("long")]),
    ],
)
def test_no_failure_moves_a_working_target_to_a_public_domain(start, names, failure):
    names.addresses |= {SERVICE: [RIGHT], "orders.shop": [STRANGER]}
    look_up = start(POD)
    assert look_up("orders.shop") == {RIGHT}
    setattr(names, failure, [SERVICE])
    before = len(names.asked)

    def has_begun_again():
        assert look_up("orders.shop") == {RIGHT}
        return names.asked[before:].count("orders.shop.mail.svc.cluster.test") > 2  # A and AAAA.

    wait_until(has_begun_again, "one search has failed, and the next has begun")
    assert "orders.shop" not in names.asked


@pytest.mark.parametrize("resolv_conf", [POD, ""], ids=["same", "without the search list"])
def test_an_absent_service_is_not_replaced_by_a_public_domain(names, hosts, new_node, resolv_conf):
    """Each port may lead to another sender thread, which has never seen the name."""
    names.ttl = 1
    names.addresses |= {SERVICE: [RIGHT], "orders.shop": [STRANGER]}
    names.file.write_text(f"nameserver {names.host}\n{POD}")
    look_up = Lookups(new_node("--sender-threads=8", prefix=names.prefix(hosts, "node")))
    assert look_up("orders.shop") == {RIGHT}
    del names.addresses[SERVICE]
    names.file.write_text(f"nameserver {names.host}\n{resolv_conf}")
    wait_until(lambda: look_up("orders.shop") != {RIGHT}, "the old address is given up")
    for _ in range(8):
        assert look_up.at_another_port("ORDERS.shop") == set()
    assert look_up("orders.shop") == set() and "orders.shop" not in names.asked
    assert look_up("orders.shop.") == {STRANGER}
    names.addresses[SERVICE] = [MOVED]
    wait_until(lambda: look_up("orders.shop") == {MOVED}, "the Service is back")


def test_a_public_name_with_few_dots_works_in_a_pod(start, names):
    names.addresses["myservice.com"] = [RIGHT]
    look_up = start(POD)
    assert look_up("myservice.com") == {RIGHT}
    names.addresses["myservice.com"] = [MOVED]
    wait_until(lambda: look_up("myservice.com") == {MOVED}, "it is looked up again")


@pytest.mark.parametrize("kind, address", [(TYPE_A, RIGHT), (TYPE_AAAA, "::1")])
def test_a_failure_for_its_only_family_does_not_move_a_target(start, names, kind, address):
    names.addresses |= {SERVICE: [address], "orders.shop": [STRANGER]}
    look_up = start(POD)
    assert look_up("orders.shop") == {address}
    names.failing_questions = [(SERVICE, kind)]
    before = len(names.asked)

    def has_asked_again():
        assert look_up("orders.shop") == {address}
        return names.asked[before:].count(SERVICE) >= 2

    wait_until(has_asked_again, "the name has been looked up again")
    assert "orders.shop" not in names.asked


def test_a_host_behind_failing_domains_follows_its_changes(start, names):
    names.failing = ["cluster.test"]
    names.addresses["orders.shop"] = [STRANGER]
    look_up = start(POD)
    assert look_up("orders.shop") == {STRANGER}
    for addresses in ([MOVED], [], [STRANGER]):
        names.addresses["orders.shop"] = addresses
        wait_until(lambda: look_up("orders.shop") == set(addresses), f"it has {addresses}")
    names.addresses[SERVICE], names.failing = [RIGHT], []
    wait_until(lambda: look_up("orders.shop") == {RIGHT}, "the earlier name wins")
