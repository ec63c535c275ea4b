"""The container image: built by buildah without a registry, and run as a kubelet would
run it, in namespaces, without capabilities, on a root that cannot be written."""

import json
import os
import shutil
import subprocess

import pytest

from network import Network, run
from node import ROOT, Node

BASE = "docker.io/library/debian:trixie-slim"
MICROMAMBA = "docker.io/mambaorg/micromamba:2"
AUTHORITIES = "/etc/ssl/certs/ca-certificates.crt"
# What a container runtime mounts; the root itself is read-only.
ENTER = """
cd "$0" && mkdir -p proc dev && mount --bind . . && cd "$0" &&
mount --bind /proc proc && mount --rbind /dev dev && mount --bind "$1" data &&
mount -o remount,bind,ro . && root=$0 && shift && exec "$@"
"""
LIMIT = 50_000_000  # Bytes; what is linked, and nothing beside it.

pytestmark = [
    pytest.mark.skipif(
        "POSTOFFICE_SLOW" not in os.environ, reason="takes minutes: scripts/test --release"
    ),
    *(
        pytest.mark.skipif(shutil.which(name) is None, reason=f"{name} is not installed")
        for name in ("buildah", "debootstrap")
    ),
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to mount the image"),
    pytest.mark.own_suite,
]


class Buildah:
    def __init__(self, folder):
        self._begin = [
            "buildah", f"--root={folder / 'store'}", f"--runroot={folder / 'run'}",
            "--storage-driver=vfs",
        ]  # fmt: skip

    def __call__(self, *arguments):
        done = subprocess.run(
            [*self._begin, *map(str, arguments)],
            capture_output=True, text=True, check=False, timeout=4 * 3600,
        )  # fmt: skip
        assert done.returncode == 0, (done.stdout + done.stderr)[-4000:]
        return done.stdout.strip()


@pytest.fixture(scope="module")
def image(tmp_path_factory):
    """The built image's configuration and its files."""
    folder = tmp_path_factory.mktemp("image")
    buildah = Buildah(folder)
    subprocess.run(
        [ROOT / "scripts/debian", "create", "13", folder / "base"],
        check=True, capture_output=True, timeout=1800,
    )  # fmt: skip
    run("tar", "-C", str(folder / "base"), "-cf", str(folder / "base.tar"), ".")
    base = buildah("from", "scratch")
    buildah("add", base, folder / "base.tar", "/")
    buildah("commit", base, BASE)
    buildah("add", base, shutil.which("micromamba"), "/bin/micromamba")
    buildah("add", base, AUTHORITIES, AUTHORITIES)
    buildah("commit", base, MICROMAMBA)
    source = folder / "source"
    run("git", "clone", "--quiet", str(ROOT), str(source))
    buildah(
        "bud", "--isolation=chroot", "--pull-never",
        "--format=oci", "--tag=localhost/postoffice:test", source,
    )  # fmt: skip
    made = buildah("from", "--pull-never", "localhost/postoffice:test")
    configuration = json.loads(buildah("inspect", made))["OCIv1"]["config"]
    yield configuration, buildah("mount", made)
    buildah("umount", made)
    shutil.rmtree(folder, ignore_errors=True)


class Container(Node):
    def __init__(self, image, network, *flags, **more):
        super().__init__(host=network.address(1))
        configuration, self._root = image
        self.port = 4000
        self.url = f"http://{self.host}:{self.port}"
        user, group = configuration["User"].split(":")
        self.directory.mkdir()
        os.chown(self.directory, int(user), int(group))
        self.directory.parent.chmod(0o755)
        self._command = [
            "ip", "netns", "exec", network.namespace(1), "unshare", "--mount",
            "sh", "-c", ENTER, self._root, str(self.directory),
            "env", "-i", *configuration["Env"],
            *(f"{name}={value}" for name, value in more.items()),
            "/usr/bin/setpriv", "--no-new-privs",
            "/usr/sbin/chroot", f"--userspec={user}:{group}", "--groups=", self._root,
            *configuration["Entrypoint"], *(flags or configuration["Cmd"]),
        ]  # fmt: skip

    def command(self):
        return self._command


@pytest.fixture
def network():
    made = Network(1)
    yield made
    made.close()


def test_configuration(image):
    configuration, root = image
    assert configuration["User"] == "999:999"
    assert configuration["StopSignal"] == "SIGTERM"
    assert "/data" in configuration["Volumes"]
    labels = configuration["Labels"]
    assert labels["org.opencontainers.image.title"] == "Postoffice"
    size = int(run("du", "-sb", root).split()[0])
    assert size < LIMIT, f"{size} bytes"


def test_it_keeps_messages_on_a_root_that_cannot_be_written(image, network, request):
    container = Container(image, network, POSTOFFICE_INSECURE_NO_AUTH="true")
    request.addfinalizer(container.remove)
    container.start()
    try:
        container.topic()
        message = container.publish({"n": 1})["id"]
        assert container.stop() == 0
        container.start()
        assert container.message(message)["payload"] == {"n": 1}
    finally:
        container.close()


def test_it_wants_tokens(image, network, request):
    container = Container(image, network)
    request.addfinalizer(container.remove)
    container.start(wait=False)
    assert container.wait_exit() != 0
    assert "token" in container.log()


def test_https_targets_are_verified_by_the_certificates_inside(image):
    """The file that OpenSSL and libcurl look for is there, and has certificates."""
    text = run("cat", f"{image[1]}/etc/ssl/certs/ca-certificates.crt")
    assert text.count("BEGIN CERTIFICATE") > 50
