"""If OpenSSL cannot hash, all tokens would have one digest. So nothing runs with it."""

import pytest

from node import run_program
from steps.process import fails_to_start

pytestmark = [pytest.mark.libraries, pytest.mark.sanitize]

NO_PROVIDER = """openssl_conf = start
[start]
alg_section = algorithms
[algorithms]
default_properties = provider=absent
"""


def test_the_node_and_token_create_stop_with_the_cause(new_node, tmp_path):
    (configuration := tmp_path / "openssl.cnf").write_text(NO_PROVIDER)
    done = run_program(
        "token", "create", "--name=me", "--role=admin", f"--file={tmp_path / 'tokens'}",
        env={"OPENSSL_CONF": str(configuration)},
    )  # fmt: skip
    assert done.returncode == 1 and "OpenSSL cannot compute SHA-256" in done.stderr
    assert done.stdout == "" and not (tmp_path / "tokens").exists()
    node = new_node(prefix=["env", f"OPENSSL_CONF={configuration}"], start=False)
    assert "OpenSSL cannot compute SHA-256" in fails_to_start(node)
