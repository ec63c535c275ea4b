"""A name server that a test commands, and a node that asks it.

The node runs in a mount namespace of its own in which another file lies over
/etc/resolv.conf, so that nothing of the machine is touched; that needs root.
"""

import ipaddress
import itertools
import shutil
import socket
import struct
import subprocess
import tempfile
import threading
from pathlib import Path

from node import Node
from place import PLACE

OVERLAY = 'mount --bind "$0" /etc/resolv.conf && exec "$@"'
MACHINE = 'mount --bind "$0" /etc/hosts && hostname "$1" && shift && exec "$@"'
TYPE_A = 1
TYPE_CNAME = 5
TYPE_PTR = 12
TYPE_AAAA = 28
TYPE_OPT = 41
OPTION_COOKIE = 10
_hosts = itertools.count(2)


def _encoded(name):
    return b"".join(bytes([len(part)]) + part for part in [*name.encode().split(b"."), b""])


def _record(name, kind, ttl, data):
    """Without a name, it belongs to that of the question."""
    owner = _encoded(name) if name else b"\xc0\x0c"
    return owner + struct.pack(">HHIH", kind, 1, ttl, len(data)) + data


def _cookie_for(additional):
    """Returns the record that answers a question's cookie (RFC 7873), or nothing."""
    if additional[11:13] != struct.pack(">H", OPTION_COOKIE):
        return b""
    option = struct.pack(">HH", OPTION_COOKIE, 24) + additional[15:23] + bytes(16)
    return struct.pack(">BHHIH", 0, TYPE_OPT, 1232, 0, len(option)) + option


class NameServer:
    """`addresses`: {name: [IP addresses]}; an empty list is a name without
    one, a name that is not there does not exist, and one that begins with
    "hang" is never answered, as nothing is while `silent`. `unanswered` types
    (1: A, 28: AAAA) are not answered, and for names that end in one of `failing`
    it has failed. `late`: {type: seconds} for one answer. `options` are further lines of
    /etc/resolv.conf. A name such as *.shop.test stands for all others in that domain."""

    def __init__(self, addresses=None, ttl=1, options="", host=None):
        self.addresses = dict(addresses or {})
        self.names = {}  # {IPv4 address: name}, for reverse look-ups.
        self.ttl = ttl
        self.silent = False
        self.unanswered = ()
        self.failing = ()
        self.failing_questions = ()  # (name, type)
        self.late = {}
        self.slow = {}  # {name: seconds} for each answer.
        self.lost = ()  # Names that end in one of these are not answered.
        self.aliases = {}  # {name: (canonical name, TTL)}
        self.with_cookie = ()  # Answers for names that end in one of these have a cookie.
        self.denying_aaaa = ()  # These names do not exist when AAAA is asked for (RFC 4074).
        self.asked = []  # Names, in the order of their questions.
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.host = host or f"127.53.{PLACE}.{next(_hosts)}"
        self._socket.bind((self.host, 53))
        self._closing = False
        self._timers = []
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()
        self.file = Path(tempfile.mkstemp(prefix="postoffice-resolv-")[1])
        self.file.write_text(f"nameserver {self.host}\n{options}")
        self.file.chmod(0o644)

    def close(self):
        self._closing = True
        wake = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        wake.sendto(b"", (self.host, 53))  # A close alone wakes no reader.
        wake.close()
        self._thread.join()
        for timer in self._timers:
            timer.cancel()
            timer.join()
        self._socket.close()
        self.file.unlink()

    def prefix(self, hosts=None, host_name="node"):
        """The beginning of a command that asks this server. With the file `hosts`, the command
        also has its own /etc/hosts and host name."""
        machine = ["unshare", "--uts", "sh", "-c", MACHINE, str(hosts), host_name] if hosts else []
        return ["unshare", "--mount", "sh", "-c", OVERLAY, str(self.file), *machine]

    def make(self, *flags, **options):
        """A node that asks this server; to be started."""
        return Node(*flags, prefix=self.prefix(), **options)

    def _find(self, name):
        labels = name.split(".")
        wildcards = [".".join(["*", *labels[at:]]) for at in range(1, len(labels))]
        found = map(self.addresses.get, [name, *wildcards])
        return next((each for each in found if each is not None), None)

    def _serve(self):
        while True:
            question, sender = self._socket.recvfrom(4096)
            if self._closing:
                return
            answer = self._answer(question)
            if answer is None:
                continue
            kind = question[question.index(0, 12) + 2]
            if (seconds := self.late.pop(kind, self.slow.get(self.asked[-1]))) is None:
                self._socket.sendto(answer, sender)
            else:
                self._timers.append(threading.Timer(seconds, self._socket.sendto, (answer, sender)))
                self._timers[-1].start()

    def _answer(self, question):
        labels, at = [], 12
        while question[at]:
            labels.append(question[at + 1 : at + 1 + question[at]].decode().lower())
            at += 1 + question[at]
        (kind,) = struct.unpack_from(">H", question, at + 1)
        name = ".".join(labels)
        self.asked.append(name)
        if self.silent or name.startswith("hang") or kind in self.unanswered:
            return None
        if name.endswith(tuple(self.lost)):
            return None
        canonical, ttl = self.aliases.get(name, (None, 0))
        found = self._find(canonical or name)
        if kind == TYPE_AAAA and name in self.denying_aaaa:
            found = None
        packed = [ipaddress.ip_address(each).packed for each in found or []]
        records = [_record(None, TYPE_CNAME, ttl, _encoded(canonical))] if canonical else []
        records += [
            _record(canonical, kind, self.ttl, each)
            for each in packed
            if kind == (TYPE_A if len(each) == 4 else TYPE_AAAA)
        ]
        if kind == TYPE_PTR and (found := self.names.get(".".join(labels[3::-1]))):
            records = [_record(None, TYPE_PTR, self.ttl, _encoded(found))]
        flags = 0x8180 if found is not None else 0x8183  # NXDOMAIN
        if name.endswith(tuple(self.failing)) or (name, kind) in self.failing_questions:
            flags, records = 0x8182, []  # SERVFAIL
        cookie = _cookie_for(question[at + 5 :]) if name.endswith(self.with_cookie) else b""
        head = question[:2] + struct.pack(">HHHHH", flags, 1, len(records), 0, bool(cookie))
        return head + question[12 : at + 5] + b"".join(records) + cookie


def why_not():
    """Why this machine does not let us, or None."""
    if shutil.which("unshare") is None:
        return "unshare is not installed"
    done = subprocess.run(
        ["unshare", "--mount", "sh", "-c", OVERLAY, "/dev/null", "true"],
        capture_output=True, text=True, check=False, timeout=60,
    )  # fmt: skip
    return None if done.returncode == 0 else done.stderr.strip()
