"""The law of lookups: a node connects only to addresses that glibc's `getent ahosts` gives for a
host, and to some if there are any. A seed gives hosts files, search lists, host names and zones.

These differences are deliberate, so no machine here has them:

- localhost and the names under it are loopback, whatever files and servers say (RFC 6761).
- nsswitch.conf, host.conf, HOSTALIASES and all options of resolv.conf that change the search,
  except ndots, are ignored. getent is told `files dns` and `multi on`, which are Debian's defaults.
- Both files may be saved as on Windows. Lines of resolv.conf may be indented, or end in a comment,
  and an empty LOCALDOMAIN counts as unset.
- An IPv4 address in /etc/hosts may have leading zeros. glibc skips that line, and asks DNS.
- The search goes on after REFUSED, and after an alias of a name without addresses, while glibc
  skips the other domains. c-ares does not tell these from SERVFAIL and from an empty answer.
- A name whose A query gets NXDOMAIN is left without waiting for AAAA, which may never be answered.
- While servers fail, a host keeps its old addresses and its full name (test_right_host.py).
"""

import itertools
import random
import subprocess

import pytest

from lookups import Lookups
from node import DEFAULTS, PATIENCE, SEED

pytestmark = [pytest.mark.libraries, pytest.mark.sanitize]

HOSTS = ["crm", "erp", "crm.shop", "erp.shop", "crm.shop.test", "a.b.crm.corp.test", "my_app.test"]
DOMAINS = ["test", "shop.test", "corp.test", "svc.corp.test", "mail.svc.corp.test"]
GETENT = """for host; do
    echo $(getent --no-addrconfig -s 'hosts:files dns' ahosts "$host" | cut -d ' ' -f 1)
done"""


class Machine:
    def __init__(self, chance):
        self.chance = chance
        self._addresses = (f"127.7.{n // 250}.{n % 250 + 1}" for n in itertools.count())

    def some(self, items, most):
        return self.chance.sample(items, self.chance.randint(0, most))

    def addresses(self):
        """The only IPv6 address of loopback is rare, so that it seldom hides a wrong one."""
        six = self.chance.choice([["::1"], [f"::ffff:{next(self._addresses)}"], [], [], []])
        return [*itertools.islice(self._addresses, self.chance.choice([0, 1, 1, 2])), *six]

    def spelled(self, name):
        return self.chance.choice([name, name, name, name.upper(), name + "."])

    def hosts_file(self):
        addresses = [*itertools.islice(self._addresses, 4), "::1", "127.7.300.1", "crm", "# ::1"]
        listed = [*self.some(HOSTS, 4), "alias", "other", "#"]
        lines = [
            [self.chance.choice(addresses), *map(self.spelled, self.some(listed, 3))]
            for _ in range(self.chance.randrange(10))
        ]
        return "\n".join(self.chance.choice([" ", "\t", " \t "]).join(each) for each in lines)

    def search_list(self):
        domains = [*map(self.spelled, DOMAINS), ".", ".corp.test"]
        return " ".join(self.chance.sample(domains, self.chance.randint(1, 4)))

    def ndots(self):
        return f"ndots:{self.chance.choice([0, 1, 2, 3, 5, 20])}"

    def resolv_conf(self):
        lines = [f"search {self.search_list()}" for _ in range(2)]
        lines += [f"domain {self.chance.choice(DOMAINS)}", f"# search {self.search_list()}"]
        lines += [f"options {self.ndots()}", f"options edns0 {self.ndots()}"]
        return "".join(f"{each}\n" for each in self.some(lines, 5))

    def variables(self):
        rare = [f"LOCALDOMAIN={self.search_list()}", f"RES_OPTIONS={self.ndots()}"]
        return ["RESOLV_MULTI=on", *(each for each in rare if self.chance.random() < 0.15)]

    def fill(self, server):
        full = [*HOSTS, *(f"{host}.{domain}" for host in HOSTS for domain in DOMAINS)]
        known = self.chance.sample(full, 18) + [f"*.{each}" for each in self.some(DOMAINS, 2)]
        server.addresses = {name: self.addresses() for name in known}
        server.addresses["canonical.example"] = [next(self._addresses), *self.addresses()]
        ends = [("canonical.example", 60), ("missing.example", 60)]
        server.aliases = {name: self.chance.choice(ends) for name in self.some(full, 6)}
        server.failing = self.some(DOMAINS[1:] + HOSTS, 2)
        server.denying_aaaa = self.some(full, 4)


@pytest.mark.parametrize("batch", range(20 if DEFAULTS else 2))
def test_a_node_connects_only_where_glibc_would(names, new_node, tmp_path, batch):
    found = 0
    for number in range(10):
        machine = Machine(random.Random(f"{SEED} {batch} {number}"))
        machine.fill(names)
        names.file.write_text(f"nameserver {names.host}\n{machine.resolv_conf()}")
        file = tmp_path / "hosts"
        file.write_text(machine.hosts_file())
        host_name = ".".join(["node", *machine.some(DOMAINS, 1)])
        prefix = [*names.prefix(file, host_name), "env", *machine.variables()]
        hosts = [*map(machine.spelled, HOSTS), "alias", "missing.shop"]
        lines = subprocess.run(
            [*prefix, "sh", "-c", GETENT, "sh", *hosts],
            stdout=subprocess.PIPE, text=True, check=True, timeout=PATIENCE,
        ).stdout.splitlines()  # fmt: skip
        look_up = Lookups(new_node(prefix=prefix))
        story = [f"POSTOFFICE_SEED={SEED}", prefix, names.file.read_text(), file.read_text()]
        for host, line in zip(hosts, lines, strict=True):
            ours, glibcs = look_up(host), set(line.replace("::ffff:", "").split())
            assert ours <= glibcs and bool(ours) == bool(glibcs), "\n".join(
                map(str, [host, *story, vars(names)])
            )
            found += bool(ours)
        look_up.node.close()
    assert found > 0
