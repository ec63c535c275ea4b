"""A Debian with systemd as its first process, in a folder and in namespaces of its
own: packages are installed, started and removed in it as on a real machine."""

import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from cgroups import make_group, own_groups
from node import PATIENCE, ROOT, wait_until

# Systemd writes the kernel's variables when it may, and these are the machine's.
BOOT = """
set -e
mount --make-rprivate /
mount --bind "$0" "$0"
cd "$0"
mount -t proc proc proc
mount --bind proc/sys proc/sys
mount -o remount,bind,ro proc/sys
mount -t sysfs -o ro sysfs sys
if [ -d /sys/fs/cgroup/systemd ]; then
    mount -t tmpfs tmpfs sys/fs/cgroup
    mkdir sys/fs/cgroup/systemd
    mount -t cgroup -o none,name=systemd cgroup sys/fs/cgroup/systemd
else
    mount -t cgroup2 cgroup2 sys/fs/cgroup
fi
for folder in run tmp dev; do
    mount -t tmpfs tmpfs $folder
done
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
for name in null zero full random urandom tty; do
    touch dev/$name
    mount --bind /dev/$name dev/$name
done
ip link set lo up
ip address add $1/32 dev lo
pivot_root . mnt
umount -l mnt
exec env -i container=box /lib/systemd/systemd
"""
ADDRESS = "10.0.0.1"  # Its own, besides loopback.
NAMESPACES = ("pid", "mount", "uts", "ipc", "cgroup", "net")


def run(*command, timeout=PATIENCE):
    """What it prints. Fails with that if the command does."""
    done = subprocess.run(
        [str(word) for word in command],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=timeout,
        check=False,
    )
    assert done.returncode == 0, f"{command} exited with {done.returncode}:\n{done.stdout}"
    return done.stdout


class DebianSystem:
    def __init__(self, packages, version=12, like=None):
        """`like`: another system, whose files it begins with."""
        self._folder = Path(tempfile.mkdtemp(prefix="postoffice-debian-"))
        self.tree = self._folder / "tree"
        # In every hierarchy, because systemd mounts the others itself and makes groups there.
        self._groups = [own / self._folder.name for own in own_groups()]
        self._process = None
        try:
            if like is None:
                run(
                    ROOT / "scripts/debian", "create", version, self.tree,
                    f"--include={','.join(packages)}", timeout=900,
                )  # fmt: skip
            else:
                run("cp", "-a", like.tree, self.tree)
            self._boot()
        except BaseException:
            self.close()
            raise

    def _boot(self):
        enter = []
        for group in self._groups:
            make_group(group)
            enter += ["sh", "-c", 'echo $$ >"$0" && exec "$@"', group / "cgroup.procs"]
        self._process = subprocess.Popen(
            [
                *enter,
                "unshare", "--fork", "--kill-child", *(f"--{each}" for each in NAMESPACES),
                "sh", "-c", BOOT, self.tree, ADDRESS,
            ],
            stdin=subprocess.DEVNULL,
        )  # fmt: skip
        wait_until(self._is_up, "systemd has started everything")

    @property
    def first(self):
        """The machine's number of the system's first process, or an empty text."""
        number = self._process.pid
        return Path(f"/proc/{number}/task/{number}/children").read_text().strip()

    def _is_up(self):
        assert self._process.poll() is None, "systemd did not start"
        told = subprocess.run(
            self.inside("systemctl", "is-system-running"),
            capture_output=True, text=True, timeout=PATIENCE, check=False,
        )  # fmt: skip
        return told.stdout.strip() in ("running", "degraded")

    def inside(self, *command):
        """The command line that runs this in the system."""
        return ["nsenter", "--all", f"--target={self.first}", *command]

    def on_its_network(self, *command):
        """The same for a program of this machine."""
        return ["nsenter", "--net", f"--target={self.first}", *command]

    def plug_in(self, switch, address):
        """Connects it to the others that are plugged into this system's network."""
        name = f"po{self._process.pid}"
        run(
            "ip", "link", "add", name, "netns", switch.first, "type", "veth",
            "peer", "name", "eth0", "netns", self.first,
        )  # fmt: skip
        run(*switch.on_its_network("ip", "link", "set", name, "master", "switch", "up"))
        run(*self.on_its_network("ip", "address", "add", f"{address}/24", "dev", "eth0"))
        run(*self.on_its_network("ip", "link", "set", "eth0", "up"))

    def become_switch(self, address):
        run(*self.on_its_network("ip", "link", "add", "switch", "type", "bridge"))
        run(*self.on_its_network("ip", "address", "add", f"{address}/24", "dev", "switch"))
        run(*self.on_its_network("ip", "link", "set", "switch", "up"))

    def run(self, *command):
        return run(*self.inside(*command))

    def close(self):
        if self._process is not None:
            self._process.kill()  # And so all processes in it.
            self._process.wait(PATIENCE)
        for top in self._groups:
            for folder, _, _ in os.walk(top, topdown=False):
                wait_until(lambda group=folder: remove_group(group), "its processes ended")
        shutil.rmtree(self._folder)


def remove_group(folder):
    try:
        os.rmdir(folder)
    except OSError:
        return False
    return True
