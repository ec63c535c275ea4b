#!/usr/bin/python3
"""Counts the results that the steps of scripts/test have left in a folder.

A test that skips itself could hide any fault. So the reasons are shown, and in CI each one that
tests/skips.txt does not list is a failure.
"""

import os
import re
import sys
import time
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path
from xml.etree import ElementTree

ALLOWED = Path(__file__).resolve().parents[2] / "tests" / "skips.txt"
SKIPPED = 77  # The exit code.


@dataclass
class Results:
    passed: int = 0
    failed: list[str] = field(default_factory=list)
    skipped: list[str] = field(default_factory=list)  # The reasons.


def read_junit(file: Path, step: str, results: Results) -> None:
    for case in ElementTree.parse(file).iter("testcase"):
        name = f"{case.get('classname')} {case.get('name')}"
        skipped = case.find("skipped")
        if case.find("failure") is not None or case.find("error") is not None:
            results.failed.append(f"{step}: {name}")
        elif skipped is not None:
            results.skipped.append(skipped.get("message", name))
        else:
            results.passed += 1
        # To ctest a program of cmocka is one test, whatever it skips.
        inner = re.findall(r"\[  SKIPPED \] (test_\w+)", case.findtext("system-out", ""))
        results.skipped += [f"{step}: {each}" for each in set(inner)]


def read_tap(file: Path, step: str, results: Results) -> None:
    for failed, name in re.findall(r"(?m)^ *(not )?ok \d+ - (.*)", file.read_text()):
        if re.search(r" # (SKIP|TODO)", name):
            results.skipped.append(name)
        elif failed:
            results.failed.append(f"{step}: {name}")
        else:
            results.passed += 1


def read_step(report: Path, results: Results) -> None:
    kind, code, step = Path(f"{report}.result").read_text().splitlines()
    passed, failed = results.passed, len(results.failed)
    for ending, read in ((".xml", read_junit), (".tap", read_tap)):
        if Path(f"{report}{ending}").exists():
            try:
                read(Path(f"{report}{ending}"), step, results)
            except (ElementTree.ParseError, UnicodeError) as error:
                results.failed.append(f"{step}: its report cannot be read: {error}")
    if int(code) == SKIPPED:
        results.skipped.append(report.read_text().splitlines()[-1])
    elif int(code) == 0 and kind == "step":
        results.passed += 1
    elif len(results.failed) == failed and int(code) != 0:
        results.failed.append(step)
    elif int(code) == 0 and results.passed == passed:
        results.failed.append(f"{step}: no test passed")


def main() -> int:
    folder = Path(sys.argv[1])
    results = Results()
    for file in sorted(folder.glob("*.result")):
        read_step(file.with_suffix(""), results)
    allowed = [line for line in ALLOWED.read_text().splitlines() if line[:1] not in ("", "#")]
    skipped = 0
    for reason, count in sorted(Counter(results.skipped).items()):
        if os.environ.get("CI") and not any(words in reason for words in allowed):
            results.failed += [f"skipped for a reason that tests/skips.txt lacks: {reason}"] * count
        else:
            print(f"skipped {count:3}: {reason}")
            skipped += count
    for name in dict.fromkeys(results.failed):
        print(f"FAILED  {name}")
    print(f"in {time.time() - (folder / 'began').stat().st_mtime:.0f} s")
    print(
        f"{results.passed} passed, {len(results.failed)} failed"
        + (f", {skipped} skipped" if skipped else "")
    )
    return 1 if results.failed or results.passed == 0 else 0


if __name__ == "__main__":
    sys.exit(main())
