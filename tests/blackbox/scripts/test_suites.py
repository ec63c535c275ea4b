"""Which steps `scripts/test --nightly` and `--release` take, and which the workflows run."""

import os
import re
import shutil
import subprocess

import pytest
import yaml

from node import PATIENCE, ROOT

pytestmark = pytest.mark.release_only("it tests scripts")

# Prints each step in place of running it. The one that FAILING names fails.
DRY_RUN = """
run() {
    echo "step    ${POSTOFFICE_SLOW:+slow }${POSTOFFICE_TEST_DEFAULTS:+defaults }${*:3}"
    type "$3" >/dev/null && [ "$2" != "$FAILING" ]
}
end() { :; }
"""


@pytest.fixture
def dry_run(tmp_path):
    shutil.copytree(ROOT / "scripts", tmp_path / "scripts")
    (tmp_path / "tests/kubernetes").mkdir(parents=True)
    for name in ("scripts/setup", "tests/kubernetes/tools", "tests/kubernetes/cluster"):
        shutil.copy(shutil.which("true"), tmp_path / name)
    with open(tmp_path / "scripts/test-tools/steps.sh", "a") as file:
        file.write(DRY_RUN)

    def call(*arguments, failing=""):
        folder = str(tmp_path)
        return subprocess.run(
            [tmp_path / "scripts/test", *arguments],
            env=dict(PATH=os.defpath, HOME=folder, POSTOFFICE_RESULTS=folder, FAILING=failing),
            capture_output=True, text=True, timeout=PATIENCE,
        )  # fmt: skip

    return call


def steps_of(done):
    """Returns the steps of each suite that has printed its time."""
    assert (done.returncode, done.stderr) == (0, ""), done
    text = re.sub(r"--from \d+", "--from SEED", done.stdout)
    suites = re.findall(r"(?ms)(.*?)^suite   (\w+) took \d+ s$", text)
    return {name: re.findall(r"(?m)^step    (.*)", lines) for lines, name in suites}


@pytest.mark.parametrize("command", ["--nightly", "--release"])
def test_a_suite_takes_the_same_steps_alone_and_builds_what_it_tests(dry_run, command):
    suites = steps_of(dry_run(command))
    assert len(suites) > 1
    for name, steps in suites.items():
        assert steps and steps_of(dry_run(command, name)) == {name: steps}
        text = "\n".join(steps)
        for use in re.finditer(r"(?:black_box|unit_tests) (\w+)", text):
            assert re.search(f"build[ _]{use[1]}", text[: use.start()]), name


def test_the_slow_tests_run_once_and_on_the_program_that_is_shipped(dry_run):
    suites = steps_of(dry_run("--nightly")) | steps_of(dry_run("--release"))
    steps = [each for name in suites for each in suites[name]]
    assert [each for each in steps if re.fullmatch("slow .* tests/blackbox", each)] == [
        "slow defaults black_box lto 8 -m not solo and not own_suite tests/blackbox",
        "slow defaults black_box lto 3 -m solo and not own_suite tests/blackbox",
    ]


def test_a_failed_build_ends_only_its_own_suite(dry_run):
    whole = steps_of(dry_run("--nightly"))
    assert steps_of(dry_run("--nightly", failing="build asan")) == {
        **whole,
        "asan": ["defaults build asan"],
    }


def test_all_takes_every_step_of_the_quick_command(dry_run):
    quick, whole = (re.findall(r"(?m)^step    (.*)", dry_run(*a).stdout) for a in ([], ["--all"]))
    assert quick and set(quick) < set(whole)


@pytest.mark.parametrize("name", ["analyzer", "", "laws released"])
def test_an_unknown_suite_is_refused_before_any_runs(dry_run, name):
    done = dry_run("--release", "laws", name)
    assert (done.returncode, done.stdout) == (2, "") and f"'{name}' is none of" in done.stderr


def test_a_release_on_github_needs_every_suite_that_can_run_there(dry_run):
    nightly, release = (
        yaml.safe_load((ROOT / f".github/workflows/{name}.yml").read_text())["jobs"]
        for name in ("nightly", "release")
    )
    assert nightly["test"]["strategy"]["matrix"]["suite"] == list(steps_of(dry_run("--nightly")))
    suites = release["suites"]["strategy"]["matrix"]["suite"]
    suites += release["build"]["with"]["command"].split()[2:]
    assert sorted([*suites, "kubernetes"]) == sorted(steps_of(dry_run("--release")))
    assert {*release["publish"]["needs"], "publish"} == set(release) >= {"test", "nightly"}


@pytest.mark.parametrize("broken", ["none", "a", "c"])
def test_fuzzing_tries_every_target_and_fails_if_one_does(tmp_path, broken):
    for folder in ("scripts", "tests/fuzz", "build-fuzz/tests/fuzz"):
        (tmp_path / folder).mkdir(parents=True)
    shutil.copy(ROOT / "scripts/fuzz", tmp_path / "scripts")
    shutil.copy(shutil.which("true"), tmp_path / "cmake")
    for name in "abc":
        (tmp_path / f"tests/fuzz/fuzz_{name}.c").touch()
        program = shutil.which("false" if name == broken else "true")
        shutil.copy(program, tmp_path / f"build-fuzz/tests/fuzz/fuzz_{name}")
    done = subprocess.run(
        [tmp_path / "scripts/fuzz"], env={"PATH": f"{tmp_path}:{os.defpath}"},
        capture_output=True, text=True, timeout=PATIENCE,
    )  # fmt: skip
    assert (done.returncode, done.stderr) == (int(broken != "none"), "")
    results = {name: word for word, name in re.findall(r"(\w+) +(\w):", done.stdout)}
    assert results == {name: "FAILED" if name == broken else "ok" for name in "abc"}
