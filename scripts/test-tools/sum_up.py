#!/usr/bin/python3
"""Sums up a run of scripts/test.

    sum_up.py FOLDER FILE       prints the result, and writes the commands of --failed to FILE
    sum_up.py FOLDER --reruns   prints the commands that rerun what may be flaky

A test that skips itself could hide any fault. So the reasons are shown, and in CI each one that
tests/skips.txt does not list is a failure.
"""

import os
import shlex
import sys
import time
from collections import Counter
from itertools import groupby
from pathlib import Path

from results import TESTS_FAILED, Failure, Step, read_folder

ALLOWED = Path("tests/skips.txt")
# More failures than these are no accident.
RERUNS_MAX = 2


def command(step: Step, tests: list[str], first: str) -> str:
    """A subshell that runs these tests of the step, with the variables that it had."""
    words = shlex.join(["tests", step.name, "by_name", *step.runner, *tests])
    if "" in tests or step.runner[0] not in TESTS_FAILED:
        words = step.read(".command")
    return f"(\n{step.read('.variables')}\n{first} && {words}\n)\n"


def print_reruns(failed: list[Failure]) -> None:
    if len(failed) > RERUNS_MAX or any(each.final for each in failed):
        return
    for each in failed:
        if not each.rerun_folder.exists():
            first = shlex.join(["begin_rerun", str(each.rerun_folder), each.test])
            print(command(each.step, [each.test], first))


def is_flaky(failure: Failure) -> bool:
    again = read_folder(failure.rerun_folder)
    return failure.test in again.passed and not again.failed


def write_failed(failed: list[Failure], file: Path) -> None:
    commands = [
        command(step, sorted({each.test for each in group}), shlex.join(["rebuild", *step.runner]))
        for step, group in groupby(failed, lambda each: each.step)
    ]
    file.parent.mkdir(exist_ok=True)
    file.write_text("".join(commands))


def print_skipped(reasons: list[str]) -> int:
    """Returns how many of them count as failures."""
    allowed = [line for line in ALLOWED.read_text().splitlines() if line[:1] not in ("", "#")]
    refused = 0
    for reason, count in sorted(Counter(reasons).items()):
        if os.environ.get("CI") and not any(words in reason for words in allowed):
            print(f"FAILED  skipped for a reason that tests/skips.txt lacks: {reason}")
            refused += count
        else:
            print(f"skipped {count:3}: {reason}")
    return refused


def main() -> int:
    folder = Path(sys.argv[1])
    results = read_folder(folder)
    if sys.argv[2] == "--reruns":
        print_reruns(results.failed)
        return 0
    refused = print_skipped(results.skipped)
    flaky = [each for each in results.failed if is_flaky(each)]
    failed = [each for each in results.failed if each not in flaky]
    for each in flaky:
        print(f"FLAKY   {each} passed when rerun; its first logs: above, and {each.step.report}")
    for each in failed:
        print(f"FAILED  {each}" + (f" (no rerun: {each.final})" if each.final else ""))
    if failed:
        write_failed(failed, Path(sys.argv[2]))
        print("`scripts/test --failed` runs only these")
    skipped = len(results.skipped) - refused
    passed = len(results.passed) + len(flaky)
    print(f"in {time.time() - (folder / 'began').stat().st_mtime:.0f} s")
    print(
        f"{passed} passed, {len(failed) + refused} failed"
        + (f", {skipped} skipped" if skipped else "")
    )
    return 1 if failed or refused or passed == 0 else 0


if __name__ == "__main__":
    sys.exit(main())
