"""Makes, enlarges and deletes the volumes of the StorageClass `standard`. They are folders
that every machine sees, as a cloud's disks are, so that a pod may move.

    volumes.py HOME
"""

import json
import shutil
import ssl
import sys
import time
import urllib.request
from pathlib import Path

HOME = Path(sys.argv[1])
TLS = ssl.create_default_context(cafile=HOME / "pki/ca.crt")
TLS.load_cert_chain(*(HOME / f"pki/apiserver-kubelet-client.{end}" for end in ("crt", "key")))
ANYWHERE = {"key": "kubernetes.io/os", "operator": "Exists"}


def call(method, path, body=None):
    kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
    data = json.dumps(body).encode() if body else None
    request = urllib.request.Request(
        f"https://10.77.0.1:6443/api/v1/{path}", data, {"content-type": kind}, method=method
    )
    with urllib.request.urlopen(request, context=TLS, timeout=30) as answer:
        return json.load(answer)


def make(name, claim, capacity):
    (HOME / "volumes" / name).mkdir(exist_ok=True)
    spec = {
        "capacity": capacity,
        "accessModes": claim["spec"]["accessModes"],
        "storageClassName": "standard",
        "local": {"path": str(HOME / "volumes" / name)},
        "claimRef": {key: claim["metadata"][key] for key in ("namespace", "name", "uid")},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [ANYWHERE]}]}},
    }
    call("POST", "persistentvolumes", {"metadata": {"name": name}, "spec": spec})


def look():
    volumes = {each["metadata"]["name"]: each for each in call("GET", "persistentvolumes")["items"]}
    for claim in call("GET", "persistentvolumeclaims")["items"]:
        about, capacity = claim["metadata"], claim["spec"]["resources"]["requests"]
        name = f"pvc-{about['uid']}"
        if name not in volumes:
            make(name, claim, capacity)
        elif claim["status"].get("capacity", capacity) != capacity:
            path = f"namespaces/{about['namespace']}/persistentvolumeclaims/{about['name']}"
            call("PATCH", f"persistentvolumes/{name}", {"spec": {"capacity": capacity}})
            call("PATCH", f"{path}/status", {"status": {"capacity": capacity}})
    for name, volume in volumes.items():
        if volume["status"].get("phase") == "Released":
            shutil.rmtree(HOME / "volumes" / name, ignore_errors=True)
            call("DELETE", f"persistentvolumes/{name}")


while True:
    try:
        look()
    except OSError as error:
        print(error, flush=True)
    time.sleep(1)
