"""File systems of a test's own, each in a sparse file behind a loop device. A
test is skipped, with the reason, where the machine refuses one."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

MIB = 1 << 20
SYSTEM_PATH = f"{os.environ.get('PATH', '')}:/usr/sbin:/sbin"


def run(*command):
    program = shutil.which(command[0], path=SYSTEM_PATH)
    if program is None:
        pytest.skip(f"{command[0]} is not installed")
    done = subprocess.run(
        [program, *command[1:]], capture_output=True, text=True, check=False
    )
    if done.returncode != 0:
        pytest.skip(f"{command[0]} is refused here: {done.stderr.strip()}")
    return done.stdout.strip()


class Volume:
    """Mounted at `path` until close(). `make`: the command that makes the file
    system, without the file."""

    def __init__(self, place):
        self._place = place
        self._undo = []
        self.path = place / "volume"
        self.path.mkdir()

    def mount(self, image, size, make, backed=0, kib_at_once=None):
        """`backed`: so much of the image's start is allocated at once.
        `kib_at_once`: no request to the device is larger."""
        with open(image, "wb") as file:
            file.truncate(size)
            run(*make, image)
            if backed:
                os.posix_fallocate(file.fileno(), 0, backed)
        return self._attach(image, kib_at_once)

    def _attach(self, image, kib_at_once=None):
        device = run("losetup", "--find", "--show", image)
        self._undo.append(["losetup", "--detach", device])
        if kib_at_once is not None:
            limit = Path("/sys/block") / Path(device).name / "queue" / "max_sectors_kb"
            # The device would keep it for its next user.
            self._undo.append(["sh", "-c", f"echo {int(limit.read_text())} >{limit}"])
            limit.write_text(str(kib_at_once))
        run("mount", device, self.path)
        # Lazily: a process that began a namespace meanwhile has a copy of each
        # mount.
        self._undo.append(["umount", "--lazy", self.path])
        return self

    def mount_memory(self, size):
        """In memory: small, and gone with the test."""
        options = f"size={size}"
        run("mount", "-t", "tmpfs", "-o", options, "postoffice-test", self.path)
        self._undo.append(["umount", "--lazy", self.path])
        return self

    def close(self):
        while self._undo:
            subprocess.run(self._undo.pop(), check=True)


class ThinVolume(Volume):
    """It promises more than its backing store has, as thin pools and cloud
    volumes do: writes fail long before the file system is full.

    ext4 of 2 GiB -> loop device -> sparse file -> tmpfs of 640 MiB
    """

    def mount_thin(self):
        self._backing = self._place / "backing"
        self._backing.mkdir()
        run("mount", "-t", "tmpfs", "-o", "size=640m", "postoffice-test", self._backing)
        self._undo.append(["umount", "--lazy", self._backing])
        # The journal and the inodes stand at the front and have room: it is the
        # data that is refused.
        layout = "packed_meta_blocks=1,lazy_itable_init=0,lazy_journal_init=0,nodiscard"
        make = ["mkfs.ext4", "-q", "-N", "1024", "-J", "size=8", "-E", layout]
        # The loop driver (of Linux 6.18) calls a write done of which only a part
        # found room: a single page has room, or none.
        return self.mount(
            self._backing / "image", 2048 * MIB, make, backed=32 * MIB, kib_at_once=4
        )

    def exhaust(self, left):
        """Leaves so many bytes of the backing store."""
        free = shutil.disk_usage(self._backing).free
        with open(self._backing / "ballast", "wb") as file:
            os.posix_fallocate(file.fileno(), 0, free - left)

    def make_room(self):
        """If anything on the machine has synced meanwhile, ext4 has found no room for its
        directories, and turns read-only at the next write. It is then mounted again."""
        (self._backing / "ballast").unlink()
        try:
            os.utime(self.path)
            (self.path / "probe").touch()
        except OSError:
            print("ext4 is read-only, and is mounted again")
            subprocess.run(self._undo.pop(), check=True)
            # On another device, since a namespace may keep the old mount alive.
            self._attach(self._backing / "image")
