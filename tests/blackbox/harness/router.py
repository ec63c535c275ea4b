"""A router with sites behind it, each in a network namespace and on a line of its own.

    senders --- router --- line 1 --- site 1, 10.77.1.2
                       `-- line 2 --- site 2, 10.77.2.2

The router spoils a line with nftables and tc. Not every kernel has netem, so a line with delay
goes through wirefilter, of VDE. Needs root. What is made goes with Router.close().
"""

import contextlib
import ctypes
import itertools
import json
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from network import Refused, run
from node import wait_until

SITES = "10.77.0.0/16"
CLONE_NEWNET = 0x40000000
_libc = ctypes.CDLL(None, use_errno=True)
_numbers = itertools.count()

# The rules for packets to the site, and for those from it.
FAULTS = {
    "drops SYNs": ("tcp flags syn drop", ""),
    "is dark": ("drop", "drop"),
    "is dark once a request begins": ("meta length > 100 drop", ""),
    "is dark once an answer begins": ("", "meta length > 100 drop"),
    "loses a fifth": ("numgen random mod 5 0 drop", "numgen random mod 5 0 drop"),
    "swallows large packets": ("meta length > 1200 drop", "meta length > 1200 drop"),
    "forgets idle connections": (
        """tcp flags syn update @known { ip saddr . tcp sport }
        ip saddr . tcp sport != @known drop
        update @known { ip saddr . tcp sport }""",
        "",
    ),
}
RULES = """
table ip {line}
delete table ip {line}
table ip {line} {{
    set known {{ type ipv4_addr . inet_service; flags dynamic, timeout; timeout 400ms; }}
    chain there {{
        {there}
    }}
    chain back {{
        {back}
    }}
    chain forward {{
        type filter hook forward priority 0;
        oifname {line} jump there
        iifname {line} jump back
    }}
}}
"""


def _enter(file):
    if _libc.setns(file.fileno(), CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "cannot enter a network namespace")


@contextlib.contextmanager
def inside(namespace):
    """Sockets, threads and processes that this thread makes meanwhile stay in the namespace."""
    with open("/proc/thread-self/ns/net") as own, open(f"/run/netns/{namespace}") as other:
        _enter(other)
        try:
            yield
        finally:
            _enter(own)


def _ip(namespace, *lines):
    run("ip", "-n", namespace, "-batch", "-", stdin="\n".join(lines) + "\n")


class Site:
    def __init__(self, router, namespace, number):
        self.router = router
        self.namespace = namespace
        self.line = f"line{number}"
        self.gateway = f"10.77.{number}.1"
        self.address = f"10.77.{number}.2"
        self.nowhere = f"10.77.{number}.3"  # A machine that is off.
        self._is_thin = False

    def spoil(self, fault):
        self._load(*FAULTS[fault])

    def forget(self, port):
        """Drops the packets of the connection that comes from this port."""
        self._load(f"tcp sport {port} drop", "")

    def thin(self, rate, queue="1s"):
        """Limits both directions; the router holds packets for at most `queue`."""
        self._is_thin = True
        for namespace, device in self._ends():
            run(
                "tc", "-n", namespace, "qdisc", "replace", "dev", device, "root",
                "tbf", "rate", rate, "burst", "4kb", "latency", queue,
            )  # fmt: skip

    def clear(self):
        self._load("", "")
        for namespace, device in self._ends() if self._is_thin else ():
            run("tc", "-n", namespace, "qdisc", "delete", "dev", device, "root")
        self._is_thin = False

    def carried(self):
        """The bytes that the line has brought to the site, with their headers."""
        told = run("ip", "-n", self.router, "-json", "-stats", "link", "show", self.line)
        return json.loads(told)[0]["stats64"]["tx"]["bytes"]

    def _ends(self):
        return (self.router, self.line), (self.namespace, "uplink")

    def _load(self, there, back):
        rules = RULES.format(line=self.line, there=there, back=back)
        run("ip", "netns", "exec", self.router, "nft", "-f", "-", stdin=rules)


class Router:
    def __init__(self, namespace=None):
        """`namespace`: an existing one, if the senders are no site."""
        self._tag = f"po{os.getpid()}r{next(_numbers)}"
        self._made = []
        self._wires = []
        self._folder = Path(tempfile.mkdtemp(prefix="postoffice-wires-"))
        self.sites = []
        self.namespace = namespace or self._add("router")
        with inside(self.namespace):
            Path("/proc/sys/net/ipv4/ip_forward").write_text("1")

    def site(self, delay_ms=0, jitter_ms=0):
        """Adds a site. The delay is that of each direction."""
        number = len(self.sites) + 1
        site = Site(self.namespace, self._add(f"site{number}"), number)
        if delay_ms:
            self._lay_wire(site, f"{delay_ms}+{jitter_ms}")
        else:
            cable = f"link add {site.line} type veth peer name uplink netns {site.namespace}"
            _ip(self.namespace, cable)
        _ip(
            self.namespace,
            f"address add {site.gateway}/24 dev {site.line}",
            f"link set {site.line} up",
            f"route add blackhole {site.nowhere}",
        )
        _ip(
            site.namespace,
            "link set lo up",
            f"address add {site.address}/24 dev uplink",
            "link set uplink up",
            f"route add default via {site.gateway}",
        )
        self.sites.append(site)
        return site

    def close(self):
        for process in self._wires:
            process.kill()
            process.communicate()
        for namespace in self._made:
            subprocess.run(["ip", "netns", "del", namespace], check=False)
        shutil.rmtree(self._folder)

    def _add(self, name):
        namespace = f"{self._tag}-{name}"
        run("ip", "netns", "add", namespace)
        self._made.append(namespace)
        return namespace

    def _start(self, *command):
        if shutil.which(command[0]) is None:
            raise Refused(f"{command[0]} is not installed")
        with inside(self.namespace):
            self._wires.append(
                subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)
            )

    def _lay_wire(self, site, delay):
        if not Path("/dev/net/tun").exists():
            raise Refused("there is no /dev/net/tun")
        hub = self._folder / site.line
        self._start("vde_switch", "--hub", "--tap", site.line, "--sock", hub)
        wait_until((hub / "ctl").exists, "the hub listens")
        self._start("wirefilter", "-v", f"{hub}:tap://uplink", "-d", delay)
        wait_until(lambda: "uplink" in run("ip", "-n", self.namespace, "link"), "the wire is laid")
        _ip(self.namespace, f"link set uplink netns {site.namespace}")
