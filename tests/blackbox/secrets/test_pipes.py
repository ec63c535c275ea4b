"""A secret may come through a pipe, whose writer may or may not come back. Nothing hangs."""

import contextlib
import os
import signal
import threading
import time

import pytest

from certificates import client_context
from google import PubSub, key_file
from node import wait_until
from raw_receiver import RawReceiver, answers
from setting_files import LABELS, sound_files
from steps.access import bearer, make_token
from steps.encryption import new_key
from steps.monitoring import counts
from steps.targets import level_reached

pytestmark = pytest.mark.no_key
NO_CONTENT = b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n"
KEPT = "keeping what was read"


@pytest.fixture(scope="module")
def sound(authority, tmp_path_factory):
    return sound_files(authority, tmp_path_factory.mktemp("sound"))[0]


@pytest.fixture
def write():
    """Writes to a pipe once, as soon as somebody reads it."""
    writers = []

    def run(pipe, content, seconds):
        with contextlib.suppress(BrokenPipeError), open(pipe, "wb", 0) as end:
            time.sleep(seconds)
            end.write(content)

    def write_once(pipe, content, seconds=0):
        if not pipe.exists():
            os.mkfifo(pipe)
        writer = threading.Thread(target=run, args=(pipe, content, seconds), daemon=True)
        writers.append((pipe, writer))
        writers[-1][1].start()
        return writers[-1][1]

    yield write_once
    for pipe, writer in writers:
        end = os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)
        writer.join()
        os.close(end)


@pytest.mark.sanitize
def test_signals_keep_what_the_pipes_gave_and_other_files_are_still_read(
    new_node, authority, write, tmp_path
):
    folder, token = sound_files(authority, tmp_path)
    leaked = make_token(folder / "api-tokens-file", "leaked", "admin")
    pipes = set(LABELS) - {"api-tokens-file"}
    for name in pipes:
        write(tmp_path / name, (folder / name).read_bytes())
    flags = [f"--{name}={(tmp_path if name in pipes else folder) / name}" for name in LABELS]
    node = new_node(*flags, tls=client_context(authority), start=False)
    node.token = token
    node.start()
    for number in range(1, 6):
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: node.log().count("SIGHUP: reloading") == number, "it has the signal")
    tokens = (folder / "api-tokens-file").read_text().splitlines(keepends=True)
    (folder / "api-tokens-file").write_text("".join(t for t in tokens if "leaked" not in t))
    wait_until(lambda: node.get("/api/topics", headers=bearer(leaked)).status == 401, "revoked")
    node.wait_log(KEPT)
    assert "reload_failed" not in counts(node) and "cannot reload" not in node.log()
    assert node.stop() == 0


def test_a_writer_that_comes_back_is_heard(new_node, write, tmp_path):
    tokens = [make_token(tmp_path / name, name, "admin") for name in ("old", "new")]
    write(pipe := tmp_path / "pipe", (tmp_path / "old").read_bytes())
    node = new_node(f"--api-tokens-file={pipe}")

    def accepted():
        return [node.get("/api/topics", headers=bearer(each)).status == 200 for each in tokens]

    node.process.send_signal(signal.SIGHUP)
    wait_until(lambda: node.log().count("tokens read") == 2, "it has given up")
    assert KEPT in node.log() and accepted() == [True, False]
    for content, wanted in (((tmp_path / "new").read_bytes(), [False, True]), (b"", [False] * 2)):
        write(pipe, content)
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: accepted() == wanted, "the new content is in use")


def test_a_slow_writer_is_heard(new_node, write, tmp_path):
    """In `decrypt >pipe`, the shell opens the pipe first, and the command may ask for a PIN."""
    _, new = (make_token(tmp_path / name, name, "admin") for name in ("old", "new"))
    write(pipe := tmp_path / "pipe", (tmp_path / "old").read_bytes())
    node = new_node(f"--api-tokens-file={pipe}")
    write(pipe, (tmp_path / "new").read_bytes(), seconds=6)
    node.process.send_signal(signal.SIGHUP)
    wait_until(lambda: node.log().count("tokens read") == 2, "it has reloaded")
    assert node.get("/api/topics", headers=bearer(new)).status == 200


@pytest.mark.parametrize("setting", ["tls-key", "target-proxy-file", "pubsub-credentials"])
def test_a_single_secret_needs_no_end_of_its_pipe(new_node, sound, authority, tmp_path, setting):
    """A parent process may write it, and leave the pipe open."""
    os.mkfifo(pipe := tmp_path / "pipe")
    with open(pipe, "r+b", 0) as end:
        end.write((sound / setting).read_bytes())
        files = {"tls-cert": sound / "tls-cert", "tls-key": sound / "tls-key", setting: pipe}
        flags = [f"--{name}={file}" for name, file in files.items()]
        new_node(*flags, tls=client_context(authority))


def test_authorities_may_be_written_after_the_start(new_node, write, authority, tmp_path, request):
    os.mkfifo(pipe := tmp_path / "pipe")
    node = new_node(f"--target-ca={pipe}")
    write(pipe, authority.file.read_bytes())
    receiver = RawReceiver(answers(NO_CONTENT), tls=authority.server("localhost"))
    request.addfinalizer(receiver.close)
    node.topic()
    node.publisher(receiver.url)
    node.wait_state(node.publish(1)["id"], "delivered")


def test_settings_that_share_a_pipe_all_get_its_new_content(new_node, write, authority, tmp_path):
    def give(end):
        certificate, key = authority.issue("127.0.0.1", end=end)
        (tmp_path / "key").write_bytes(key.read_bytes())
        write(tmp_path / "pipe", certificate.read_bytes(), seconds=1)

    give("20481231000000Z")
    flags = [f"--{use}tls-cert={tmp_path}/pipe" for use in ("", "cluster-")]
    flags += [f"--{use}tls-key={tmp_path}/key" for use in ("", "cluster-")]
    flags += [f"--cluster-tls-ca={authority.file}"]
    node = new_node(*flags, tls=client_context(authority))
    give("20491231000000Z")
    node.process.send_signal(signal.SIGHUP)
    node.wait_log("certificate reloaded")
    node.wait_log("certificate for other nodes read")
    assert "cannot reload" not in node.log()


def test_a_drained_pipe_of_the_shell_is_not_taken_for_an_empty_file(new_node, tmp_path):
    token = make_token(tmp_path / "tokens", "me", "admin")
    shell = ["bash", "-c", f'exec "$@" --api-tokens-file <(cat {tmp_path}/tokens)', "bash"]
    node = new_node(prefix=shell)
    node.process.send_signal(signal.SIGHUP)
    wait_until(lambda: node.log().count("tokens read") == 2, "it has reloaded")
    assert node.get("/api/topics", headers=bearer(token)).status == 200


@pytest.mark.parametrize("setting", sorted(set(LABELS) - {"target-ca"}))
def test_a_start_that_waits_for_a_writer_can_be_stopped(new_node, sound, tmp_path, setting):
    os.mkfifo(pipe := tmp_path / "pipe")
    flags = [f"--{name}={pipe if name == setting else sound / name}" for name in LABELS]
    node = new_node(*flags, start=False).start(wait=False)
    node.wait_log("reading a pipe")
    node.process.terminate()
    assert node.wait_exit() == 1 and "stopped while waiting" in node.log()


@pytest.mark.parametrize(
    "setting, comes_back",
    [
        ("secrets-key-file", True),
        ("secrets-key-file", False),
        ("cluster-secret-file", False),
        ("pubsub-credentials", False),
    ],
)
def test_a_restart_in_place_goes_on_or_exits_and_says_why(
    new_node, write, tmp_path, setting, comes_back
):
    """A joining node restarts in place."""
    contents = {
        "secrets-key-file": new_key().encode(),
        "cluster-secret-file": b"s" * 32,
        "pubsub-credentials": key_file(tmp_path)[0].read_bytes(),
    }
    for name, content in contents.items():
        (tmp_path / name).write_bytes(content)
    first = new_node(*(f"--{name}={tmp_path / name}" for name in contents))
    write(pipe := tmp_path / "pipe", contents[setting])
    flags = [f"--{name}={pipe if name == setting else tmp_path / name}" for name in contents]
    node = new_node("--node-id=2", f"--join={first.url}", *flags, start=False).start(wait=False)
    node.wait_log("stopped")
    if not comes_back:
        assert node.wait_exit(30) == 1
        assert "nobody has written to the pipe again" in node.log().splitlines()[-1]
        node.start(wait=False)
    write(pipe, contents[setting])
    wait_until(node.ready, "it has joined")


@pytest.mark.parametrize("setting", ["definitions", "target-ca"])
def test_a_pipe_that_stays_silent_after_a_restart_in_place_is_named(
    new_node, write, tmp_path, setting
):
    first = new_node()
    os.mkfifo(pipe := tmp_path / "pipe")
    if setting == "definitions":
        write(pipe, b"{}")
    node = new_node("--node-id=2", f"--join={first.url}", f"--{setting}={pipe}", start=False)
    node.start(wait=False).wait_log("nobody has written to the pipe again")
    assert node.wait_exit() == 1 and str(pipe) in node.log().splitlines()[-1]


def test_google_credentials_that_were_written_once_give_tokens(new_node, write, tmp_path):
    google = PubSub().up()
    try:
        write(pipe := tmp_path / "pipe", key_file(tmp_path)[0].read_bytes())
        node = new_node(f"--pubsub-endpoint={google.endpoint}", f"--pubsub-credentials={pipe}")
        level_reached(node)
        node.topic()
        assert node.publisher("out", type="pubsub")["target"] == "projects/shop/topics/out"
        node.wait_state(node.publish(1)["id"], "delivered")
        assert google.arrived()[0].headers["authorization"].startswith("Bearer ")
    finally:
        google.down()
