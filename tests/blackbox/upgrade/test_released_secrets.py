"""With a member of 1.3.0, secrets stay plain and the cluster says so, until the upgrade."""

from pathlib import Path

import pytest

from cluster import PATIENT, Cluster
from node import BINARY, wait_until
from steps.encryption import Records, backup_bytes, found, new_key, state, wait_key, with_keys
from steps.monitoring import wait_headline
from steps.upgrade import FOLDER, level, needs_released

pytestmark = [pytest.mark.own_suite, pytest.mark.no_key, needs_released]


def test_secrets_are_encrypted_when_the_last_member_is_upgraded(
    new_cluster, receiver, authority, tmp_path
):
    key = new_key()
    cluster = Cluster(*PATIENT, make=with_keys(tmp_path, key))
    new_cluster.clusters.append(cluster)
    new, _, old = cluster.nodes
    old.binary = Path(FOLDER) / "1.3.0" / "postoffice"
    cluster.start().make_leader(new)
    wait_until(lambda: level(new) == 10, "the level of 1.3.0")
    records = Records(receiver, authority).create(new)
    assert wait_headline(new, "secrets")[0] == "Secrets are not encrypted yet"
    assert state(new) == {"key": None, "waiting_records": 0}
    cluster.wait_agreement()
    records.check(cluster.make_leader(old))
    assert old.stop() == 0
    old.binary = BINARY
    wait_key(old.start(), key)
    cluster.wait_agreement()
    records.check(cluster.make_leader(old))
    # Audit rows of level 10 have an origin's password.
    assert found(records.all, backup_bytes(old)) == {records.origin}
