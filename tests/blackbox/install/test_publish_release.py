"""scripts/publish with the image in POSTOFFICE_RELEASE, and a registry on loopback that has TLS and
a password. An image without a program stands in for the other processor's."""

import json
import os
import shutil
import socket
import subprocess
from pathlib import Path

import pytest
import yaml

from node import PATIENCE, ROOT, free_port, wait_until
from test_manifests import CHART, TOOLS
from test_release import made, pytestmark  # noqa: F401

VERSION = yaml.safe_load((CHART / "Chart.yaml").read_text())["version"]
PASSWORD = "a password"
PASSWORD_HASH = "$2b$04$3eJcc2U84ncZi7CYIIFt6O.xklgjSUe8TWCnfreTbYyqqaiZi2Kde"


class Owner:
    """A shell with credentials and images of its own, and a folder with both processors' files."""

    def __init__(self, folder, authority):
        self.folder, self.port = folder, free_port()
        self.registry = f"127.0.0.1:{self.port}"
        self.name = f"{self.registry}/shop/postoffice"
        self.files = folder / "files"
        self.environment = {
            "PATH": f"{TOOLS}:{os.environ['PATH']}",
            "HOME": str(folder),
            "XDG_RUNTIME_DIR": str(folder),  # buildah keeps its credentials there.
            "SSL_CERT_FILE": str(authority.file),
        }
        self.own = self.output("dpkg", "--print-architecture")
        (self.other,) = {"amd64", "arm64"} - {self.own}

    def run(self, *command, stdin=""):
        return subprocess.run(
            command, env=self.environment, cwd=self.folder, input=stdin, text=True,
            capture_output=True, timeout=5 * PATIENCE, check=False,
        )  # fmt: skip

    def output(self, *command, **options):
        done = self.run(*command, **options)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    def buildah(self, *arguments):
        store = [f"--root={self.folder}/store", f"--runroot={self.folder}/run"]
        return self.output("buildah", *store, "--storage-driver=vfs", *arguments)

    def image_file(self, architecture):
        return self.files / f"postoffice-{VERSION}-image-{architecture}.tar.gz"

    def sum_up_other(self):
        name = self.image_file(self.other).name
        self.output("sh", "-c", f"cd files && sha256sum {name} >SHA256SUMS-{self.other}")

    def collect_files(self):
        self.files.mkdir()
        for pattern in ("*-image-*.tar.gz", "SHA256SUMS-*"):
            shutil.copy(made(pattern), self.files)
        empty = self.buildah("from", "scratch")
        archive = self.image_file(self.other).with_suffix("")
        self.buildah("config", f"--arch={self.other}", empty)
        self.buildah("commit", empty, f"docker-archive:{archive}:postoffice:{VERSION}")
        self.output("gzip", archive)
        self.sum_up_other()

    def log_in(self):
        for tool in (["buildah"], ["helm", "registry"]):
            arguments = ["login", "--username=owner", "--password-stdin", self.registry]
            self.output(*tool, *arguments, stdin=PASSWORD)

    def publish(self, name=None):
        return self.run(ROOT / "scripts/publish", name or self.name, self.files)


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@pytest.fixture
def owner(tmp_path, authority):
    owner = Owner(tmp_path, authority)
    certificate, key = map(str, authority.issue("127.0.0.1"))
    settings = {
        "version": "0.1",
        "storage": {"filesystem": {"rootdirectory": str(tmp_path / "pushed")}},
        "http": {"addr": owner.registry, "tls": {"certificate": certificate, "key": key}},
        "auth": {"htpasswd": {"realm": "test", "path": str(tmp_path / "users")}},
    }
    (tmp_path / "users").write_text(f"owner:{PASSWORD_HASH}\n")
    (tmp_path / "registry.yml").write_text(yaml.safe_dump(settings))
    with subprocess.Popen(["docker-registry", "serve", tmp_path / "registry.yml"]) as registry:
        try:
            wait_until(lambda: is_listening(owner.port), "the registry listens")
            owner.log_in()
            owner.collect_files()
            yield owner
        finally:
            registry.kill()


def test_the_pulled_image_delivers_and_the_pulled_chart_uses_it(owner, new_node, receiver):
    defaults, image = (CHART / "values.yaml").read_text(), f"{owner.name}:{VERSION}"
    for _ in range(2):  # A workflow may be run again.
        assert (done := owner.publish()).returncode == 0, done.stderr
    assert (CHART / "values.yaml").read_text() == defaults
    listed = json.loads(owner.buildah("manifest", "inspect", image))["manifests"]
    assert [each["platform"]["architecture"] for each in listed] == ["amd64", "arm64"]

    container = owner.buildah("from", "--quiet", image)
    pulled = json.loads(owner.buildah("inspect", container))
    tested = owner.output("tar", "-xOf", owner.image_file(owner.own), "manifest.json")
    assert json.loads(tested)[0]["Config"] == f"{pulled['FromImageID']}.json"
    user = pulled["OCIv1"]["config"]["User"]
    prefix = ["chroot", f"--userspec={user}", owner.buildah("mount", container)]
    node = new_node(start=False, prefix=prefix, directory="/data")
    node.binary = Path("/usr/local/bin/postoffice")
    node.start().topic()
    node.publisher(receiver.url)
    receiver.wait_messages([node.publish("pulled")["id"]])

    printed = done.stdout.splitlines()[-1].replace("helm install", "helm template")
    wanted = owner.output("helm", "template", "postoffice", CHART,
                          f"--set=image.repository={owner.name}")
    assert f"image: {image}\n" in wanted and owner.output(*printed.split()).endswith(wanted)


def test_nothing_is_pushed_unless_the_name_and_both_images_are_right(owner):
    def assert_refused(words, name=None):
        done = owner.publish(name)
        assert done.returncode == 1 and words in done.stderr, done
        assert not (owner.folder / "pushed").exists()

    for name in (f"{owner.name}:1", f"{owner.registry}/Shop", owner.registry):
        assert_refused("lower case", name)
    shutil.copy(owner.image_file(owner.own), owner.image_file(owner.other))
    assert_refused("checksum")
    owner.sum_up_other()
    assert_refused(f"has an image for {owner.own}")
    owner.image_file(owner.other).unlink()
    assert_refused(f"makes on {owner.other}")
