"""scripts/package builds from a copy of some files. Only the release suite would miss one."""

import re
import subprocess
from pathlib import Path

from node import ROOT


def test_the_package_is_built_from_all_that_is_installed():
    script = (ROOT / "scripts/package").read_text()
    (names,) = re.findall(r'(?s)cp -r --parents (.*?)"\$folder/source"', script)
    listed = subprocess.check_output(["bash", "-c", f"echo {names}"], cwd=ROOT, text=True)
    copied = set(map(Path, listed.split()))
    rules = re.findall(r"(?m)^install\([^)]*", (ROOT / "CMakeLists.txt").read_text())
    words = " ".join(rules).split()
    installed = [Path(word) for word in words if (ROOT / word).exists() and word != "postoffice"]
    assert Path("README.md") in installed
    assert [each for each in installed if copied.isdisjoint((each, *each.parents))] == []
