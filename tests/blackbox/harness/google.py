"""A stand-in for Google Cloud on loopback: Pub/Sub as it behaves where its
emulator does not (limits, refusals, quotas), token servers, and key files."""

import base64
import json
import os
import shutil
import subprocess
import urllib.request
from pathlib import Path

import pytest

from node import free_port, wait_until
from receiver import Receiver, Reply


def error(http, status, message):
    body = {"error": {"code": http, "status": status, "message": message}}
    return Reply(http, {"content-type": "application/json"}, json.dumps(body).encode())


class PubSub(Receiver):
    """Takes what Google takes. `refusal(request)` may return another Reply."""

    def __init__(self):
        super().__init__(self._publish)
        self.endpoint = f"http://{self.host}:{self.port}"
        self.messages = []
        self.refusal = lambda request: None

    def _publish(self, request):
        refusal = self.refusal(request)
        if refusal is not None:
            return refusal
        if len(request.body) > 10_485_760:
            return error(400, "INVALID_ARGUMENT", "Request payload size exceeds the limit")
        messages = json.loads(request.body)["messages"]
        if len(messages) > 1000:
            return error(400, "INVALID_ARGUMENT", "Too many messages to publish")
        if len({message.get("orderingKey") for message in messages}) > 1:
            return error(400, "FAILED_PRECONDITION", "Ordering keys differ")
        for message in messages:
            if b"poison" in base64.b64decode(message["data"]):
                return error(400, "INVALID_ARGUMENT", "Message failed schema validation")
        self.messages += messages
        ids = [str(len(self.messages) + i) for i in range(len(messages))]
        return Reply(200, {}, json.dumps({"messageIds": ids}).encode())

    def payloads(self):
        return [json.loads(base64.b64decode(each["data"])) for each in self.messages]

    def batches(self):
        return [len(json.loads(request.body)["messages"]) for request in self.arrived()]


def key_file(folder, **changes):
    """A key as the console writes it; returns its path and the public key's."""
    private, public = folder / "private.pem", folder / "public.pem"
    subprocess.run(
        ["openssl", "genpkey", "-algorithm", "RSA", "-out", private],
        check=True,
        capture_output=True,
    )
    subprocess.run(
        ["openssl", "pkey", "-in", private, "-pubout", "-out", public], check=True
    )
    key = {
        "type": "service_account",
        "project_id": "shop",
        "private_key_id": "k1",
        "private_key": private.read_text(),
        "client_email": "postoffice@shop.iam.gserviceaccount.com",
        **changes,
    }
    path = folder / "key.json"
    path.write_text(json.dumps(key))
    return path, public


def claims(token, public, folder):
    """Checks the signature as Google would, and returns header and claims."""

    def decode(part):
        return base64.urlsafe_b64decode(part + "=" * (-len(part) % 4))

    header, payload, signature = token.split(".")
    (folder / "signed").write_text(f"{header}.{payload}")
    (folder / "signature").write_bytes(decode(signature))
    subprocess.run(
        ["openssl", "dgst", "-sha256", "-verify", public]
        + ["-signature", folder / "signature", folder / "signed"],
        check=True,
        capture_output=True,
    )
    return json.loads(decode(header)), json.loads(decode(payload))


class Emulator:
    """Google's own emulator, from the Cloud SDK."""

    def __init__(self, folder):
        gcloud = shutil.which("gcloud")
        program = gcloud and Path(gcloud).resolve().parents[1].joinpath(
            "platform", "pubsub-emulator", "bin", "cloud-pubsub-emulator"
        )
        if not program or not program.exists() or shutil.which("java") is None:
            words = "Google's Pub/Sub emulator is not installed (gcloud components, java)"
            if os.environ.get("CI") == "true" and gcloud:
                pytest.fail(words)
            pytest.skip(words)
        self.host = f"127.0.0.1:{free_port()}"
        with open(folder / "emulator.log", "wb") as log:
            self.process = subprocess.Popen(
                [program, "--host=127.0.0.1", f"--port={self.host.split(':')[1]}"],
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
        wait_until(self._answers, "the emulator answers")

    def _answers(self):
        try:
            with urllib.request.urlopen(f"http://{self.host}/", timeout=1) as answer:
                return answer.status == 200
        except OSError:
            return False

    def call(self, method, path, body):
        request = urllib.request.Request(
            f"http://{self.host}/v1/{path}",
            json.dumps(body).encode(),
            {"content-type": "application/json"},
            method=method,
        )
        with urllib.request.urlopen(request, timeout=60) as answer:
            return json.load(answer)

    def close(self):
        os.killpg(self.process.pid, 9)
        self.process.wait()
