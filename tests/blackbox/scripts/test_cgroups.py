"""The machines of tests stay within the control groups of whoever starts them."""

from pathlib import Path

import pytest

from cgroups import own_groups

MOUNTS = """\
36 27 0:32 / /c rw - tmpfs tmpfs rw,mode=755
37 36 0:33 / /c/cpuset rw - cgroup cgroup rw,cpuset
38 36 0:34 / /c/cpu,cpuacct rw shared:7 - cgroup cgroup rw,cpu,cpuacct
39 36 0:35 /box /c/memory rw - cgroup cgroup rw,memory
40 36 0:36 / /c/systemd rw - cgroup cgroup rw,xattr,name=systemd
41 36 0:37 / /c/unified rw - cgroup2 cgroup2 rw
"""


@pytest.mark.parametrize(
    "memberships, folders",
    [
        ("2:cpu,cpuacct:/job\n1:cpuset:/\n", ["/c/cpu,cpuacct/job", "/c/cpuset"]),
        ("4:pids:/unmounted\n3:memory:/box/job\n", ["/c/memory/job"]),
        ("5:name=systemd:/a:b\n0::/user/job\n", ["/c/systemd/a:b", "/c/unified/user/job"]),
    ],
    ids=["v1", "container", "systemd and v2"],
)
def test_the_own_group_is_found_in_each_mounted_hierarchy(tmp_path, memberships, folders):
    (tmp_path / "mountinfo").write_text(MOUNTS)
    (tmp_path / "cgroup").write_text(memberships)
    assert own_groups(tmp_path) == [Path(each) for each in folders]
