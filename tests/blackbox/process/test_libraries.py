"""Other versions of libraries on a node's machine."""

import os
import subprocess
from pathlib import Path

import pytest

from node import ROOT, run_program

OTHER_LMDB = """
char *mdb_version(int *major, int *minor, int *patch)
{
    *major = %s, *minor = %s, *patch = %s;
    return "LMDB";
}
"""


def test_no_other_libraft_is_loaded(node):
    """The shared library's name covers versions that lose entries."""
    maps = Path(f"/proc/{node.process.pid}/maps").read_text()
    assert "libuv" in maps
    assert "libraft" not in maps


def test_a_run_with_the_libraries_of_the_image_has_them(node):
    suite = (ROOT / "scripts/with-image-libraries").read_text().split("\nsuite=")[1].split()[0]
    assert f"BASE=debian:{suite}-slim" in (ROOT / "Dockerfile").read_text()
    if "POSTOFFICE_IMAGE_LIBRARIES" in os.environ:
        maps = Path(f"/proc/{node.process.pid}/maps").read_text().splitlines()
        assert {"postoffice-image-libraries" in line for line in maps if ".so" in line} == {True}


def lmdb_of_version(version, folder):
    library = folder / f"lmdb-{version}.so"
    source = OTHER_LMDB % tuple(version.split("."))
    command = ["cc", "-shared", "-fPIC", "-o", library, "-xc", "-"]
    subprocess.run(command, input=source, text=True, check=True)
    return str(library)


def files_of(folder):
    return {each: each.stat().st_mtime_ns for each in folder.rglob("*")}


@pytest.mark.release_only("a sanitizer must be the first library")
def test_an_unusable_lmdb_is_named_and_the_data_stays_untouched(node, tmp_path):
    node.topic()
    message = node.publish("kept")["id"]
    assert run_program("backup", tmp_path / "backup", f"--url={node.url}").returncode == 0
    assert node.stop() == 0
    before, data = files_of(node.directory), f"--data-dir={node.directory}"
    # The branch that leads to 1.0 calls itself 0.9.90.
    for version in ("0.9.23", "0.9.90", "0.10.30", "1.0.0", "1.9.30"):
        library = lmdb_of_version(version, tmp_path)
        for command in (
            ["check", data],
            ["compact", data],
            ["recover", "--force-new-cluster", data],
            ["restore", tmp_path / "backup", f"--data-dir={node.directory}/new"],
            node.command()[1:],
        ):
            done = run_program(*command, env={"LD_PRELOAD": library})
            assert done.returncode == 1 and f"cannot use LMDB {version}" in done.stderr, done
            assert "backup" not in done.stderr and "move" not in done.stderr
    assert files_of(node.directory) == before
    node.prefix = ["env", f"LD_PRELOAD={lmdb_of_version('0.9.35', tmp_path)}"]
    assert node.start().message(message)["payload"] == "kept"
