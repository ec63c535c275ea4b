"""A file for each setting that names one."""

import shutil

from google import key_file
from steps.access import make_token
from steps.encryption import new_key

# Each setting that names a reloaded file, and the label of its metric.
LABELS = {
    "api-tokens-file": "api-tokens-file",
    "secrets-key-file": "secrets-key-file",
    "cluster-secret-file": "cluster-secret-file",
    "cluster-secret-also-file": "cluster-secret-file",
    "tls-cert": "tls-cert",
    "tls-key": "tls-cert",
    "cluster-tls-cert": "cluster-tls-cert",
    "cluster-tls-key": "cluster-tls-cert",
    "cluster-tls-ca": "cluster-tls-cert",
    "target-ca": "target-ca",
    "target-proxy-file": "target-proxy-file",
    "event-types-file": "event-types-file",
    "pubsub-credentials": "pubsub-credentials",
    "definitions": "definitions",
}


def sound_files(authority, tmp_path):
    """Returns a folder with a sound file for each setting, named like it, and an admin's token."""
    (folder := tmp_path / "files").mkdir()
    token = make_token(folder / "api-tokens-file", "me", "admin")
    certificate, key = authority.issue("127.0.0.1")
    for name, source in {
        "tls-cert": certificate, "cluster-tls-cert": certificate, "tls-key": key,
        "cluster-tls-key": key, "cluster-tls-ca": authority.file, "target-ca": authority.file,
        "pubsub-credentials": key_file(tmp_path)[0],
    }.items():  # fmt: skip
        shutil.copy(source, folder / name)
    for name, text in {
        "secrets-key-file": new_key(), "cluster-secret-file": "s" * 32, "definitions": "{}",
        "cluster-secret-also-file": "t" * 32, "target-proxy-file": "http://127.0.0.1:1",
        "event-types-file": "order.paid",
    }.items():  # fmt: skip
        (folder / name).write_text(text)
    return folder, token
