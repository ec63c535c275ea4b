"""Members that connect and join with certificates of a private authority."""

import ssl
import subprocess

import pytest

from busy import busy_processors


def test_an_authority_that_is_no_root(new_cluster, authority, tmp_path):
    def sign(name, issuer, extension):
        (tmp_path / "extension").write_text(extension)
        subprocess.run(
            f"openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {name}.key"
            f" -subj /CN={name} | openssl x509 -req -CA {issuer}.pem -CAkey {issuer}.key"
            f" -set_serial 7 -days 9 -extfile extension -out {name}.pem",
            shell=True, check=True, cwd=tmp_path, capture_output=True,
        )  # fmt: skip

    sign("cluster", authority.place / "authority", "basicConstraints=critical,CA:true")
    sign("node", "cluster", "subjectAltName=IP:127.0.0.1")
    files = {"cert": "node.pem", "key": "node.key", "ca": "cluster.pem"}
    flags = [f"--cluster-tls-{flag}={tmp_path / file}" for flag, file in files.items()]
    assert "will refuse" not in new_cluster(*flags, size=2).wait_leader().log()


def test_join_by_a_url_of_a_private_authority(new_node, authority):
    certificate, key = authority.issue("127.0.0.1")
    tls = ssl.create_default_context(cafile=authority.file)
    first = new_node(f"--tls-cert={certificate}", f"--tls-key={key}", tls=tls)
    url = first.url.replace("://", "://x:hidden@")
    second = new_node("--node-id=2", f"--join={url}", f"--target-ca={authority.file}")
    assert len(second.get("/api/cluster").json()["data"]["members"]) == 2
    with open(f"/proc/{second.process.pid}/cmdline") as shown:
        assert "hidden" not in shown.read()


@pytest.mark.solo
@pytest.mark.release_only("the sanitizers alone take the time to connect")
def test_join_by_https_succeeds_on_a_busy_machine(new_node, authority):
    """Reading the system's authorities counts as connecting, which has a time limit."""
    certificate, key = authority.issue("127.0.0.1")
    tls = ssl.create_default_context(cafile=authority.file)
    first = new_node(f"--tls-cert={certificate}", f"--tls-key={key}", tls=tls)
    with busy_processors(1, loops=10):
        second = new_node("--node-id=2", f"--join={first.url}", f"--target-ca={authority.file}")
    assert len(second.get("/api/cluster").json()["data"]["members"]) == 2
