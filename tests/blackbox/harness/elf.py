"""Checks of a program's file and its symbols, for the tested program and for those of a release."""

import re
import subprocess

from node import PATIENCE, ROOT


def readelf(*arguments):
    command = ["env", "LC_ALL=C", "readelf", "--wide", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


def assert_hardened(program):
    text = readelf("--segments", "--dynamic", "--dyn-syms", program)
    signs = {
        "position independence": r"\(FLAGS_1\).* PIE",
        "immediate binding": r"\(FLAGS_1\).* NOW",
        "read-only relocations": r"GNU_RELRO",
        "a stack that is not executable": r"GNU_STACK.* RW ",
        "stack canaries": r"__stack_chk_fail",
        # Neither h2o nor libraft calls printf().
        "_FORTIFY_SOURCE in our own code": r"__printf_chk",
    }
    assert [name for name, sign in signs.items() if not re.search(sign, text)] == []


def assert_compiled_with_protection(symbols):
    """These leave no sure mark in the program, but gcc records its flags beside the symbols."""
    units = readelf("--debug-dump=info", "--dwarf-depth=1", symbols)
    commands = set(re.findall(r"DW_AT_producer.*(GNU C23 .*)", units))
    commands = {flags for flags in commands if "-fbuilding-libgcc" not in flags}  # GCC's own.
    assert commands
    for flags in commands:
        assert "-fstack-protector-strong" in flags and "-fstack-clash-protection" in flags
        assert re.search("-fcf-protection(?!=none)|-mbranch-protection=standard", flags)


def backtrace(log, symbols):
    return subprocess.run(
        [ROOT / "scripts/backtrace", symbols],
        input=log, capture_output=True, text=True, timeout=PATIENCE, check=False,
    )  # fmt: skip


def assert_leads_to_the_loop(log, symbols):
    """The main thread has crashed, so its backtrace must name the very lines of these calls."""
    done = backtrace(log, symbols)
    assert done.returncode == 0, done.stderr
    for file, call in (("src/node/node.c", "uv_run("), ("src/main.c", "node_run(")):
        lines = (ROOT / file).read_text().splitlines()
        numbers = re.findall(rf"{file}:(\d+)", done.stdout)
        assert any(call in lines[int(number) - 1] for number in numbers), done.stdout
