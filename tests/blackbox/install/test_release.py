"""What scripts/release has made in the folder POSTOFFICE_RELEASE. test_package.py has the
packages."""

import io
import json
import os
import re
import shutil
import signal
import subprocess
import tarfile
from pathlib import Path
from urllib.parse import quote

import pytest

from clean_debian import CleanDebian, why_not
from elf import assert_compiled_with_protection, assert_hardened, assert_leads_to_the_loop, readelf
from manual import blocks
from node import wait_until
from steps.targets import Secure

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
    for page in ("README.md", "docs/troubleshooting.md", "docs/overview.png"):
        assert archive.getmember(f"{doc}/{page}").size > 1000
    listed = archive.extractfile(f"{doc}/libraries.txt").read().decode()
    names = {line.split()[0] for line in listed.splitlines()}
    assert {"h2o", "raft", "liblmdb0", "libjansson4", "libzstd1"} <= names
    for name in names:
        assert archive.getmember(f"{doc}/notices/{name}.txt").size > 100
    sources = archive.extractfile(f"{doc}/sources.txt").read().decode()
    rows = re.findall(r"(?m)^(\S+) (\S+)=(\S+) (https://\S+)$", sources)
    assert {row[0] for row in rows} == names - {"h2o", "raft"} and "/package/raft/" in sources
    assert {"gnutls28", "nettle", "gmp", "libidn2"} <= {row[1] for row in rows}
    for _, source, version, page in rows:
        assert page.endswith(f"/package/{source}/{quote(version)}/")
    return names


def test_each_file_has_its_checksum():
    checked = subprocess.check_output(["sha256sum", "-c", made("SHA256SUMS-*")], cwd=RELEASE)
    assert checked.count(b": OK\n") == len(list(RELEASE.iterdir())) - 1 == 6


def test_the_archive_names_its_libraries_and_their_licences():
    file = made("*-linux-*.tar.gz")
    with tarfile.open(file) as archive:
        assert_notices(archive, f"{file.name.removesuffix('.tar.gz')}/share/doc/postoffice")


def test_the_archive_has_the_alert_rules_and_the_dashboard():
    with tarfile.open(made("*-linux-*.tar.gz")) as archive:
        names = {name.partition("/share/postoffice/")[2] for name in archive.getnames()}
    assert {"alerts.yml", "postoffice.json"} <= names


def image_files():
    with tarfile.open(made("*-image-*.tar.gz")) as image:
        (manifest,) = json.load(image.extractfile("manifest.json"))
        (layer,) = manifest["Layers"]
        return tarfile.open(fileobj=io.BytesIO(image.extractfile(layer).read()))


def test_scanners_find_the_packages_of_the_image():
    with image_files() as root:
        assert b'VERSION_ID="13"' in root.extractfile("etc/os-release").read()
        for name in assert_notices(root, "usr/local/share/doc/postoffice"):
            assert b"\nVersion: " in root.extractfile(f"var/lib/dpkg/status.d/{name}").read()


@pytest.mark.parametrize("form", ["archive", "image", "deb12", "deb13"])
def test_each_program_is_hardened_and_its_crash_leads_to_the_source(form, new_node, tmp_path):
    root, symbols = tmp_path / "root", tmp_path / "symbols"
    shutil.unpack_archive(made("*-symbols-*.tar.gz"), symbols)
    if form == "archive":
        shutil.unpack_archive(made("*-linux-*.tar.gz"), root)
    if form in ("image", "deb13"):  # The image has the libraries of Debian 13.
        with image_files() as files:
            files.extractall(root)
    if form.startswith("deb"):
        subprocess.run(["dpkg-deb", "--extract", made(f"*+{form}_*.deb"), root], check=True)
    (program,) = root.glob("usr/local/bin/postoffice" if form == "image" else "*/bin/postoffice")
    assert_hardened(program)
    assert ".debug_info" not in readelf("--sections", program)
    assert form == "archive" or "PATH)" not in readelf("--dynamic", program)
    (own_symbols,) = symbols.glob(f"*/{form.replace('archive', 'deb12')}.debug")
    assert_compiled_with_protection(own_symbols)

    if form in ("image", "deb13"):
        node = new_node(start=False, prefix=["chroot", root], directory="/data")
        node.binary = "/" / program.relative_to(root)
    else:
        node = new_node(start=False)
        node.binary = program
    node.start().process.send_signal(signal.SIGSEGV)
    assert node.wait_exit() == -signal.SIGSEGV
    assert_leads_to_the_loop(node.log(), symbols)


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
