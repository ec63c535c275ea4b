"""Clusters of other programs on this machine, to compare with.

A program comes from PATH or, since it is needed for nothing else, from a Debian package
that apt downloads and that is unpacked into a temporary directory: it is not installed,
and no service is started.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

MEMBERS = 3
TICKS_PER_SECOND = os.sysconf("SC_CLK_TCK")


def find_program(name: str, package: str, place: Path) -> Path:
    """Where the program is; fetched if need be."""
    found = shutil.which(name)
    if found:
        return Path(found)
    print(f"bench: fetching Debian's {package}", file=sys.stderr)
    place.chmod(0o755)  # apt's own user writes there, if it may.
    command = ["apt-get", "-q", "download", package]
    done = subprocess.run(command, cwd=place, capture_output=True, text=True, check=False)
    packages = list(place.glob(f"{package}_*.deb"))
    if done.returncode != 0 or not packages:
        sys.exit(f"bench: {package} cannot be fetched: {done.stderr.strip()}")
    subprocess.run(["dpkg-deb", "-x", packages[0], place], check=True)
    return next(place.glob(f"usr/*bin/{name}"))


class Peers:
    """Three processes of one program, with a directory for what they keep."""

    def __init__(self, name: str, package: str, parent: str | None) -> None:
        self.place = Path(tempfile.mkdtemp(prefix=f"postoffice-bench-{name}-", dir=parent))
        self.binary = find_program(name, package, self.place)
        self.processes: list[subprocess.Popen[bytes]] = []

    def start(self, *flags: str, prefix: Sequence[str] = ()) -> None:
        with open(self.place / f"log{len(self.processes)}", "wb") as log:
            self.processes.append(
                subprocess.Popen([*prefix, self.binary, *flags], stdout=log, stderr=log)
            )

    def start_again(self, number: int) -> None:
        ended = self.processes[number]
        ended.wait()
        with open(self.place / f"log{number}", "ab") as log:
            self.processes[number] = subprocess.Popen(ended.args, stdout=log, stderr=log)

    def give_up(self, why: str) -> None:
        for process in self.processes:
            process.kill()
        sys.exit(f"bench: {self.binary.name} {why}:\n{(self.place / 'log0').read_text()}")

    def cpu_seconds(self) -> float:
        total = 0
        for process in self.processes:
            stat = Path(f"/proc/{process.pid}/stat").read_text()
            fields = stat.rsplit(")", 1)[1].split()
            total += int(fields[11]) + int(fields[12])
        return total / TICKS_PER_SECOND

    def resident_mib(self) -> float:
        total = 0
        for process in self.processes:
            status = Path(f"/proc/{process.pid}/status").read_text()
            total += int(status.split("VmRSS:")[1].split()[0])
        return total / 1024

    def close(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()
        shutil.rmtree(self.place)
