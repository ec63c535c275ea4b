"""`restore`, `check` and `recover`: their variables, pipes and the owner of their files."""

import contextlib
import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from node import BINARY, Node, environment, run_program, wait_until
from steps.clustering import wait_payloads


@pytest.fixture(scope="module")
def backup(tmp_path_factory):
    file = tmp_path_factory.mktemp("backup") / "orders.backup"
    node = Node().start()
    try:
        node.topic()
        node.publish("in the backup")
        assert run_program("backup", file, f"--url={node.url}").returncode == 0
    finally:
        node.close()
        node.remove()
    return file


def test_commands_read_variables_as_serve_does(backup, new_node, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    env = {
        "HOME": str(tmp_path),
        "POSTOFFICE_DATA_DIR": '"~/po"\n',
        "POSTOFFICE_NODE_ID": "'7'",
        "POSTOFFICE_RAFT_LISTEN": " 127.0.0.1:4001 ",
    }
    for command in (["restore", backup], ["check"], ["recover", "--force-new-cluster"]):
        done = run_program(*command, env=env)
        assert done.returncode == 0, done
    assert [each.name for each in tmp_path.iterdir()] == ["po"]
    node = new_node(directory=tmp_path / "po")
    wait_payloads(node, {"in the backup"})
    done = run_program("status", "--json", env={"POSTOFFICE_URL": f'"{node.url}"'})
    assert json.loads(done.stdout)["data"]["node"] == 7


def test_restore_keeps_a_state_that_came_meanwhile(backup, new_node, tmp_path):
    """It has found the directory free, and waits for the file."""
    os.mkfifo(tmp_path / "pipe")
    node = new_node(start=False)
    command = [BINARY, "restore", tmp_path / "pipe", f"--data-dir={node.directory}"]
    with subprocess.Popen(command, env=environment(), stderr=subprocess.PIPE) as restore:
        try:
            state = Path(f"/proc/{restore.pid}/stat")
            wait_until(lambda: state.read_text().split()[2] == "S", "it waits")
            node.start().topic()
            node.publish("acknowledged")
            assert node.stop() == 0
            with open(tmp_path / "pipe", "wb", buffering=0) as pipe:
                with contextlib.suppress(BrokenPipeError):
                    pipe.write(backup.read_bytes())
            assert restore.wait(60) == 1
            assert b"already holds a node's data" in restore.stderr.read()
        finally:
            restore.kill()
    wait_payloads(node.start(), {"acknowledged"})


def test_restore_from_a_pipe(backup, new_node):
    node = new_node(start=False)

    def restore(content):
        command = [BINARY, "restore", "-", f"--data-dir={node.directory}", "--json"]
        return subprocess.run(command, input=content, env=environment(), capture_output=True)

    cut = restore(backup.read_bytes()[:-10])
    assert cut.returncode == 1 and b"nothing was restored" in cut.stderr, cut
    done = restore(backup.read_bytes())
    assert done.returncode == 0, done
    assert json.loads(done.stdout)["bytes"] == backup.stat().st_size
    wait_payloads(node.start(), {"in the backup"})


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_files_that_root_makes_belong_to_the_directorys_owner(backup, tmp_path):
    directory, outside = tmp_path / "data", tmp_path / "outside"
    directory.mkdir()
    outside.write_text("root's")
    (directory / "link").symlink_to(outside)
    os.link(outside, directory / "second-name")
    os.chown(directory, 999, 998)

    def run(*command):
        done = run_program(*command, f"--data-dir={directory}")
        assert done.returncode == 0, done
        files = set(directory.rglob("*")) - {directory / "link", directory / "second-name"}
        assert {(each.stat().st_uid, each.stat().st_gid) for each in files} == {(999, 998)}

    run("restore", backup)
    (directory / "store" / "lock.mdb").unlink()
    run("check")
    shutil.rmtree(directory / "log" / "log")
    run("recover", "--force-new-cluster", "--raft-advertise=127.0.0.1:4001")
    assert outside.stat().st_uid == 0
