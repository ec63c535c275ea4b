"""scripts/test on a small project of sample tests: what it reruns, and what it never does."""

import os
import re
import shutil
import subprocess
import sys
import textwrap

import pytest

from node import BINARY, PATIENCE, ROOT

pytestmark = pytest.mark.release_only("it tests scripts")

SAMPLE = "tests/blackbox/test_sample.py"
HEAD = """
import signal, socket, subprocess, threading, time, urllib.request
from pathlib import Path

def first(name):
    with open("runs", "a") as file:
        print(name, file=file)
    return Path("runs").read_text().split().count(name) == 1
"""
STALL = 'raise TimeoutError("a stall")'
PROJECT = """
cmake_minimum_required(VERSION 4.4)
project(sample NONE)
add_custom_target(postoffice)
"""
UNIT_PROJECT = """
enable_language(C)
enable_testing()
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY tests)
add_executable(raft_test_sample tests/unit/raft/test_sample.c)
target_link_libraries(raft_test_sample cmocka uv)
add_test(NAME raft/test_sample COMMAND raft_test_sample)
"""
UNIT = """
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <uv.h>
#include <cmocka.h>
#define LATE print_error("not within 60 s: a leader")
#define LOOP uv_run(uv_default_loop(), UV_RUN_NOWAIT)
static void test_it(void **state) { if (mkdir("ran", 0700) == 0) { %s; } }
int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_it)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
"""
BROWSER = """
import { mkdirSync } from 'node:fs'
import { test } from 'node:test'
test('another', () => {})
test('it (a #1)', () => {
    if (!mkdirSync('ran', { recursive: true })) return
    console.error('%s')
    throw Object.assign(new Error('late'), { name: '%s' })
})
"""


class Project:
    def __init__(self, root):
        self.root = root
        shutil.copytree(ROOT / "scripts/test-tools", root / "scripts/test-tools")
        left_out = shutil.ignore_patterns("test_*", "released", "clients")
        shutil.copytree(ROOT / "tests/blackbox", root / "tests/blackbox", ignore=left_out)
        for name in ("scripts/test", "tests/skips.txt", "CMakePresets.json", "pytest.ini"):
            shutil.copy(ROOT / name, root / name)
        (root / "scripts/setup").symlink_to(shutil.which("true"))
        (root / "build-release").mkdir()
        (root / "build-release/postoffice").symlink_to(BINARY.resolve())
        self.write("CMakeLists.txt", PROJECT)
        self.runs = 0

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)
        return name

    def failing_once(self, **bodies):
        tests = [
            f"def test_{name}(node, receiver):\n  if first('{name}'):\n"
            + textwrap.indent(body, "    ")
            for name, body in bodies.items()
        ]
        return self.write(SAMPLE, "\n".join([HEAD, *tests, ""]))

    def ran(self):
        return sorted((self.root / "runs").read_text().split())

    def test(self, *arguments, **more):
        """Returns the exit code and the output."""
        self.runs += 1
        results = self.root / f"results-{self.runs}"
        results.mkdir()
        ours = ("POSTOFFICE_", "PYTEST_")
        variables = {name: text for name, text in os.environ.items() if not name.startswith(ours)}
        done = subprocess.run(
            ["scripts/test", *arguments], cwd=self.root, text=True, timeout=3 * PATIENCE,
            env={**variables, "POSTOFFICE_RESULTS": str(results), "POSTOFFICE_JOBS": "1", **more},
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False,
        )  # fmt: skip
        print(done.stdout)
        return done.returncode, done.stdout


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


def test_two_stalled_tests_are_rerun_and_shown_with_their_first_logs(project):
    waits = "from node import wait_until\nwait_until(bool, 'it leads', 0)"
    code, output = project.test(project.failing_once(a=STALL, b=waits, good="pass"))
    assert code == 0 and output.endswith("\n4 passed, 0 failed\n")
    assert re.findall(r"(?m)^FLAKY .*::(\w+)", output) == ["test_a", "test_b"]
    assert "TimeoutError: a stall" in output and "log lines:" in output
    assert project.ran() == ["a", "a", "b", "b", "good"]


def test_a_test_that_fails_again_has_failed(project):
    project.write(SAMPLE, f"{HEAD}\ndef test_a(node):\n  first('a')\n  {STALL}\n")
    code, output = project.test(SAMPLE)
    assert code == 1 and "FLAKY" not in output and project.ran() == ["a", "a"]


def test_three_failures_are_not_rerun_and_failed_runs_only_them(project):
    code, output = project.test(project.failing_once(a=STALL, b=STALL, c=STALL, good="pass"))
    assert code == 1 and output.endswith(" 3 failed\n")
    assert project.ran() == ["a", "b", "c", "good"]
    project.write("CMakeLists.txt", "broken")
    assert project.test("--failed")[0] == 1
    project.write("CMakeLists.txt", PROJECT)
    assert project.test("--failed")[0] == 0
    assert project.ran() == ["a", "a", "b", "b", "c", "c", "good"]
    assert project.test("--failed") == (0, "nothing has failed\n")


def test_real_faults_are_never_rerun(project):
    post = "urllib.request.urlopen(urllib.request.Request(receiver.url, b'', {'webhook-id': 'a'}))"
    faults = {
        "crash": (f"node.process.send_signal(signal.SIGABRT)\nnode.wait_exit()\n{STALL}", "crash"),
        "command": (f"subprocess.run('kill -SEGV $$', shell=True)\n{STALL}", "crash"),
        "exit": ("node.process.kill()", "with an error"),
        "report": ("node.log_path.write_text('ERROR: AddressSanitizer')", "not end cleanly"),
        "lost": ("receiver.wait_messages([1], timeout=0)", "about messages"),
        "not_stored": ("node.message(1)", "not look like a stall"),
        "gap": ("assert [1, 3] == [1, 2, 3]", "not look like a stall"),
        "error": (f"node.process.kill()\nnode.wait_exit()\n{STALL}", "with an error"),
        "twice": (f"{post}\n{post}\n{STALL}", "without a mark"),
    }
    project.failing_once(**{name: body for name, (body, _) in faults.items()})
    output = project.test(SAMPLE)[1]
    for name, (_, reason) in faults.items():
        assert re.search(rf"::test_{name} \(no rerun: .*({reason})", output), name
    (project.root / "runs").unlink()
    assert project.test(f"{SAMPLE}::test_lost")[0] == 1 and project.ran() == ["lost"]


def test_an_exception_in_a_thread_fails_the_test_also_without_the_script(project):
    in_receiver = (
        "receiver.behaviour = lambda _: %s\nbefore = set(threading.enumerate())\n"
        "client = socket.create_connection((receiver.host, receiver.port))\n"
        "client.sendall(b'GET / HTTP/1.0\\n\\n')\nclient.recv(1)\n"
        "[each.join() for each in set(threading.enumerate()) - before]"
    )
    project.failing_once(
        thread="thread = threading.Thread(target=lambda: 1 / 0)\nthread.start()\nthread.join()",
        receiver=in_receiver % "1 / 0",
        broken_connection=in_receiver % "socket.socket().recv(1)",
    )
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "test_sample.py"], cwd=project.root / "tests/blackbox",
        env={**os.environ, "POSTOFFICE_BINARY": str(BINARY.resolve())},
        capture_output=True, text=True, timeout=3 * PATIENCE, check=False,
    )  # fmt: skip
    assert re.findall(r"(?m)^FAILED \S*::test_(\w+)", done.stdout) == ["thread", "receiver"], done
    assert "ZeroDivisionError" in done.stdout and " 1 passed" in done.stdout


@pytest.mark.parametrize(
    "fault, rerun",
    [("LOOP; LATE; fail()", True), ("LOOP; fail()", False), ("LATE; fail()", False),
     ("LOOP; LATE; abort()", False), ("LOOP; LATE; raise(SIGSEGV)", False)],
)  # fmt: skip
def test_a_unit_test_is_rerun_only_after_a_real_time_out_and_no_crash(project, fault, rerun):
    project.write("CMakeLists.txt", PROJECT + UNIT_PROJECT)
    code, output = project.test(project.write("tests/unit/raft/test_sample.c", UNIT % fault))
    assert code == (0 if rerun else 1)
    assert f"raft/test_sample {'passed when rerun' if rerun else '(no rerun'}" in output


def test_a_warning_is_an_error_only_in_the_gate(project):
    project.write("CMakeLists.txt", PROJECT + UNIT_PROJECT)
    file = project.write("tests/unit/raft/test_sample.c", "#warning outdated" + UNIT % "")
    assert project.test(file)[0] == 0
    code, output = project.test(file, POSTOFFICE_WERROR="yes")
    assert code == 1 and "outdated [-Werror" in output
    assert "POSTOFFICE_WERROR=yes" in (ROOT / ".ci/run").read_text()


@pytest.mark.parametrize(
    "log, error, rerun",
    [("", "TimeoutError", True), ("", "AssertionError", False),
     ("a node ended with SIGABRT", "TimeoutError", False)],
)  # fmt: skip
def test_a_browser_test_is_rerun_only_after_a_time_out_and_no_crash(project, log, error, rerun):
    code, output = project.test(project.write("ui/tests/a.test.mjs", BROWSER % (log, error)))
    assert code == (0 if rerun else 1)
    assert f"it (a #1) {'passed when rerun' if rerun else '(no rerun'}" in output


def test_shake_pauses_a_test_and_its_programs_and_reruns_nothing(project):
    body = """held = subprocess.Popen(["sleep", "100"])
held.send_signal(signal.SIGSTOP)
subprocess.run(["sh", "-c", "trap exit CONT; while :; do sleep 0.1; done"], timeout=60)
time.sleep(0.2)
print("state", Path(f"/proc/{held.pid}/stat").read_text().split()[2])
held.kill()
"""
    code, output = project.test("--shake", project.failing_once(a=body + STALL))
    assert code == 1 and "\nstate T\n" in output and project.ran() == ["a"]


@pytest.mark.nightly
def test_the_night_runs_the_slow_tests_and_failed_repeats_them(project):
    body = "import pytest\nfrom marks import slow\n@slow\ndef test_a(): assert not first('a')\n"
    body += "@pytest.mark.solo\ndef test_b(): first('b')\n"
    body += "@pytest.mark.own_suite\ndef test_c(): first('c')\n"
    project.write(SAMPLE, HEAD + body)
    (project.root / "scripts/with-image-libraries").symlink_to(shutil.which("true"))
    assert project.test("--nightly", "blackbox")[0] == 1 and project.ran() == ["a", "b"]
    assert project.test("--failed")[0] == 0 and project.ran() == ["a", "a", "b"]


@pytest.mark.parametrize(("mark", "needed"), [("quick", set()), ("libraries", {"h2"})])
def test_a_cross_section_imports_no_package_of_the_other_suites(mark, needed):
    installed = re.search(r"python3-\{(.*?)\}", (ROOT / "scripts/setup").read_text())[1]
    missing = {*installed.split(","), "psycopg"} - needed
    block = f"sys.modules.update(dict.fromkeys({missing}))"
    program = f"import sys, pytest; {block}; sys.exit(pytest.main())"
    done = subprocess.run(
        [sys.executable, "-c", program, "--co", "-q", "-p", "no:cacheprovider", "-m", mark],
        cwd=ROOT / "tests/blackbox", env={**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True, text=True, check=False,
    )  # fmt: skip
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr
