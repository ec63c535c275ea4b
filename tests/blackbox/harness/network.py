"""A network of its own: one namespace for each node, a switch between them,
and this process plugged in as one more host.

    namespace n1     namespace n2     namespace n3       this process
     198.18.X.1       198.18.X.2       198.18.X.3        198.18.X.254
         |                |                |                  |
         +------------ bridge in a namespace of its own ------+

Each namespace drops by nftables what comes from the addresses in its set, so
that a line can be cut in one direction alone, and nothing of the machine's own
network is touched. What a test makes goes with Network.close().
"""

import itertools
import json
import os
import re
import shutil
import subprocess

from node import Node
from place import PLACE

HERE = 254
numbers = itertools.count()
RULES = """
table inet cut {
    set silenced { type ipv4_addr; }
    set narrowed { type ipv4_addr; }
    set closed { type ipv4_addr . inet_service; }
    set starved { type ipv4_addr . inet_service; }
    chain input {
        type filter hook input priority 0; policy accept;
        ip saddr @silenced drop
        ip saddr @narrowed meta length > 1200 drop
        ip saddr . tcp dport @closed drop
        ip saddr . tcp dport @starved meta length < 1400 drop
    }
}
"""


class Refused(Exception):
    """This machine does not let us; the reason is in its words."""


def run(*command, stdin=None):
    done = subprocess.run(
        command, input=stdin, capture_output=True, text=True, check=False, timeout=60
    )
    if done.returncode != 0:
        words = (done.stderr or done.stdout).strip().splitlines()
        raise Refused(f"{' '.join(command)}: {words[0] if words else done.returncode}")
    return done.stdout


class Network:
    def __init__(self, hosts=3, congestion_control=None):
        for program in ("ip", "nft", "tc"):
            if shutil.which(program) is None:
                raise Refused(f"{program} is not installed")
        # The kernel takes a moment to forget the interfaces of an earlier one.
        self._tag = f"po{os.getpid()}n{next(numbers)}"
        self._subnet = f"198.18.{PLACE}"
        self._switch = f"{self._tag}-switch"
        self._plug = f"{self._tag}x"  # The name of an interface: 15 letters.
        self._made = []
        self._congestion_control = congestion_control  # None: the machine's.
        self.hosts = list(range(1, hosts + 1))
        try:
            self._build()
        except Refused:
            self.close()
            raise

    def address(self, host):
        return f"{self._subnet}.{host}"

    def namespace(self, host):
        return f"{self._tag}-n{host}"

    def move(self, host, number):
        """Gives this host another address of the subnet, and returns it."""
        address = f"{self._subnet}.{number}"
        lines = ["address flush dev eth0", f"address add {address}/24 dev eth0"]
        run("ip", "-n", self.namespace(host), "-batch", "-", stdin="\n".join(lines) + "\n")
        return address

    # ---- Cutting ----

    def deafen(self, host, *others):
        """Nothing from the others reaches this host any more."""
        addresses = ", ".join(self.address(other) for other in others)
        self._nft(host, f"add element inet cut silenced {{ {addresses} }}")

    def part(self, one_side, other_side):
        """Nothing goes from one side to the other, either way."""
        for host in one_side:
            self.deafen(host, *other_side)
        for host in other_side:
            self.deafen(host, *one_side)

    def unplug(self, host):
        """Cuts it off from all at one instant, also from this process. Its link stays up."""
        run("ip", "-n", self._switch, "link", "set", f"port{host}", "nomaster")

    def plug(self, host):
        run("ip", "-n", self._switch, "link", "set", f"port{host}", "master", "br0")

    def narrow(self, host, *others):
        """Only small packets from the others reach this host, and nobody is told."""
        addresses = ", ".join(self.address(other) for other in others)
        self._nft(host, f"add element inet cut narrowed {{ {addresses} }}")

    def close_port(self, host, port, *others):
        """The others cannot reach this port. The host's own connections to them still work."""
        pairs = ", ".join(f"{self.address(other)} . {port}" for other in others)
        self._nft(host, f"add element inet cut closed {{ {pairs} }}")

    def starve(self, host, port, other):
        """Only full packets from the other reach this port, as if they crowded out the rest."""
        self._nft(host, f"add element inet cut starved {{ {self.address(other)} . {port} }}")

    def heal(self):
        sets = ("silenced", "narrowed", "closed", "starved")
        for host in self.hosts:
            self._nft(host, "; ".join(f"flush set inet cut {name}" for name in sets))

    def throttle(self, host, rate, queue="1s"):
        """What goes to this host waits at the switch, in a queue of this length."""
        run(
            "tc", "-n", self._switch, "qdisc", "replace", "dev", f"port{host}", "root",
            "tbf", "rate", rate, "burst", "4kb", "latency", queue,
        )  # fmt: skip

    def carried(self, host):
        """The bytes that have gone to this host."""
        told = run("ip", "-n", self._switch, "-json", "-stats", "link", "show", f"port{host}")
        return json.loads(told)[0]["stats64"]["tx"]["bytes"]

    def slow(self, host, rate):
        """What this host sends leaves at this rate: "4mbit"."""
        run(
            "ip", "netns", "exec", self.namespace(host), "tc", "qdisc", "replace",
            "dev", "eth0", "root", "tbf", "rate", rate, "burst", "16kb", "latency", "200ms",
        )  # fmt: skip

    # ---- Making and removing ----

    def _nft(self, host, rules):
        run("ip", "netns", "exec", self.namespace(host), "nft", "-f", "-", stdin=rules + "\n")

    def _add(self, namespace):
        run("ip", "netns", "add", namespace)
        self._made.append(namespace)

    def _remove_leftovers(self):
        """A run that was killed leaves its network, which would get this subnet's packets."""
        plugs = run("ip", "-brief", "address", "show", "to", self.address(HERE))
        for tag in re.findall(r"^(po\d+n\d+)x@", plugs, re.MULTILINE):
            # The plug of a network that was closed may be going by itself.
            subprocess.run(["ip", "link", "del", f"{tag}x"], check=False, capture_output=True)
            for namespace in re.findall(rf"^{tag}-\S+", run("ip", "netns", "list"), re.MULTILINE):
                run("ip", "netns", "del", namespace)

    def _build(self):
        self._remove_leftovers()
        switch = self._switch
        self._add(switch)
        lines = ["link add br0 type bridge", "link set br0 up"]
        run("ip", "-n", switch, "-batch", "-", stdin="\n".join(lines) + "\n")
        self._plug_in(None, self._plug, HERE)
        for host in self.hosts:
            self._add(self.namespace(host))
            self._plug_in(self.namespace(host), "eth0", host)
            self._nft(host, RULES)

    def _plug_in(self, namespace, interface, host):
        """A cable from the switch to this namespace, or to our own."""
        end = ["netns", namespace] if namespace else ["netns", str(os.getpid())]
        run(
            "ip", "-n", self._switch, "link", "add", f"port{host}", "type", "veth",
            "peer", "name", interface, *end,
        )  # fmt: skip
        lines = [f"link set port{host} master br0", f"link set port{host} up"]
        run("ip", "-n", self._switch, "-batch", "-", stdin="\n".join(lines) + "\n")
        lines = [
            "link set lo up" if namespace else "",
            f"address add {self.address(host)}/24 dev {interface}",
            f"link set {interface} up",
        ]
        if self._congestion_control:
            route = f"{self.address(0)}/24 dev {interface}"
            lines.append(f"route replace {route} congctl {self._congestion_control}")
        where = ["-n", namespace] if namespace else []
        run("ip", *where, "-batch", "-", stdin="\n".join(lines) + "\n")

    def close(self):
        """A namespace that goes takes its interfaces and their other ends."""
        for namespace in self._made:
            subprocess.run(["ip", "netns", "del", namespace], check=False)
        self._made = []

    # ---- Nodes ----

    def node(self, secret):
        """For Cluster(make=...): a node that lives in the namespace of its
        number. No loopback: it needs a secret and no tokens."""

        def make(number, *flags):
            return Node(
                "--insecure-no-auth",
                f"--cluster-secret-file={secret}",
                *flags,
                host=self.address(number),
                prefix=["ip", "netns", "exec", self.namespace(number)],
            )

        return make
