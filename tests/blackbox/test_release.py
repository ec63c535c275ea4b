"""What scripts/release has made in the folder POSTOFFICE_RELEASE. test_package.py has the
packages."""

import io
import json
import os
import shutil
import subprocess
import tarfile
from pathlib import Path

import pytest

from clean_debian import CleanDebian, why_not
from manual import blocks
from node import wait_until
from test_https_targets import Secure

RELEASE = Path(os.environ.get("POSTOFFICE_RELEASE", ""))
pytestmark = [
    pytest.mark.skipif("POSTOFFICE_RELEASE" not in os.environ, reason="scripts/test --release"),
    pytest.mark.skipif(why_not() is not None, reason=str(why_not())),
    pytest.mark.own_suite,
]


def made(pattern):
    (file,) = RELEASE.glob(pattern)
    return file


def assert_notices(archive, doc):
    listed = archive.extractfile(f"{doc}/libraries.txt").read().decode()
    names = {line.split()[0] for line in listed.splitlines()}
    assert {"h2o", "raft", "liblmdb0", "libjansson4"} <= names
    for name in names:
        assert archive.getmember(f"{doc}/notices/{name}.txt").size > 100
    return names


def test_each_file_has_its_checksum():
    checked = subprocess.check_output(["sha256sum", "-c", made("SHA256SUMS-*")], cwd=RELEASE)
    assert checked.count(b": OK\n") == len(list(RELEASE.iterdir())) - 1 == 5


def test_the_archive_names_its_libraries_and_their_licences():
    file = made("*-linux-*.tar.gz")
    with tarfile.open(file) as archive:
        assert_notices(archive, f"{file.name.removesuffix('.tar.gz')}/share/doc/postoffice")


def test_scanners_find_the_packages_of_the_image():
    with tarfile.open(made("*-image-*.tar.gz")) as image:
        (manifest,) = json.load(image.extractfile("manifest.json"))
        (layer,) = manifest["Layers"]
        files = io.BytesIO(image.extractfile(layer).read())
    with tarfile.open(fileobj=files) as root:
        assert b'VERSION_ID="13"' in root.extractfile("etc/os-release").read()
        for name in assert_notices(root, "usr/local/share/doc/postoffice"):
            assert b"\nVersion: " in root.extractfile(f"var/lib/dpkg/status.d/{name}").read()


@pytest.mark.parametrize("version", [12, 13])
def test_the_archive_delivers_on_a_bare_system(version, authority, tmp_path, request):
    machine = CleanDebian(tmp_path, version)
    request.addfinalizer(machine.close)
    shutil.copy(made("*-linux-*.tar.gz"), machine.tree / "root")
    (unpack,) = (each for each in blocks("docs/install.md") if each.startswith("tar"))
    machine.run(unpack)
    machine.first_message("postoffice serve", program="postoffice")

    # The system's authorities are where Fedora has them.
    fedora = machine.tree / "etc/pki/ca-trust/extracted/pem"
    fedora.mkdir(parents=True)
    shutil.copy(authority.file, fedora / "tls-ca-bundle.pem")
    receiver = Secure(authority.server("localhost"))
    request.addfinalizer(receiver.close)
    machine.start("postoffice serve")
    machine.run(
        "until postoffice health; do sleep 0.1; done; "
        f"postoffice publisher create --topic orders --target {receiver.url}"
    )
    wait_until(lambda: receiver.requests, "it arrives by HTTPS")
