"""Control groups for the machines of tests. Each is a child of the caller's own group, so the
caller's limits still hold. Run as a script, it makes those of one name and prints their folders."""

import sys
from pathlib import Path


def own_groups(process=Path("/proc/self")):
    """Returns the folder of the process's group in each mounted hierarchy, of v1 and of v2."""
    mounts = [line.split() for line in (process / "mountinfo").read_text().splitlines()]
    groups = []
    for line in (process / "cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        wanted = {"cgroup", *controllers.split(",")} if controllers else {"cgroup2"}
        for _, _, _, root, folder, *_, kind, _, options in mounts:
            if wanted <= {kind, *options.split(",")}:
                # A container may have only a part of the hierarchy mounted.
                groups.append(folder / Path(path).relative_to(root))
                break
    return groups


def make_group(folder):
    folder.mkdir(exist_ok=True)
    # A new cpuset of v1 is empty, and takes no process.
    if (folder / "cpuset.effective_cpus").exists():
        for name in ("cpuset.cpus", "cpuset.mems"):
            (folder / name).write_text((folder.parent / name).read_text())


if __name__ == "__main__":
    for own in own_groups():
        make_group(own / sys.argv[1])
        print(own / sys.argv[1])
