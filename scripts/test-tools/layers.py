"""Fails if a file uses a folder that is not below it.

A C file includes only from the folders that its library links (CMakeLists.txt). A black-box test
imports only the harness and its own folder.
"""

import ast
import re
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BLACK_BOX = ROOT / "tests/blackbox"
HARNESS = BLACK_BOX / "harness"


def allowed_folders() -> dict[Path, set[Path]]:
    """For each folder: itself, and those that it links directly or through others."""
    reach: dict[str, set[Path]] = {}
    allowed = {}
    text = (ROOT / "CMakeLists.txt").read_text()
    for call in re.findall(r"^add_layer\((.*?)\)", text, re.S | re.M):
        name, folder, *links = call.split()
        reach[name] = {ROOT / folder}.union(*(reach.get(link, set()) for link in links))
        allowed[ROOT / folder] = reach[name]
    return allowed


def include_faults() -> Iterator[str]:
    for folder, allowed in allowed_folders().items():
        for file in sorted(folder.glob("*.[ch]")):
            for name in re.findall(r'^#include "(.*)"', file.read_text(), re.M):
                header = (folder / name if (folder / name).exists() else ROOT / name).resolve()
                if header.parent not in allowed:
                    yield f"{file.relative_to(ROOT)} includes {name}, which is not below it"


def imported_by(file: Path) -> Iterator[str]:
    """The first part of each imported name."""
    for node in ast.walk(ast.parse(file.read_text())):
        if isinstance(node, ast.Import):
            yield from (each.name.split(".")[0] for each in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module:
            yield node.module.split(".")[0]


def import_faults() -> Iterator[str]:
    """pytest puts all folders on one path, so a wrong import works as long as all tests run."""
    modules = sorted(BLACK_BOX.glob("*/*.py"))
    homes: dict[str, Path] = {}
    for file in modules:
        if (home := homes.setdefault(file.stem, file.parent)) != file.parent:
            yield f"{file.relative_to(ROOT)} has the name of a file in {home.name}/"
    homes = {"tests": ROOT / "tests"} | {each.name: each for each in homes.values()} | homes
    for file in sorted(BLACK_BOX.rglob("*.py")):
        if file.match("test_*") and (file not in modules or file.parent == HARNESS):
            yield f"{file.relative_to(ROOT)} is not in the folder of a subject"
        for name in imported_by(file):
            if homes.get(name, HARNESS) not in (HARNESS, file.parent):
                yield f"{file.relative_to(ROOT)} imports {name}, which is not in the harness"


def main() -> int:
    faults = [*include_faults(), *import_faults()]
    for fault in faults:
        print(fault)
    return 1 if faults else 0


sys.exit(main())
