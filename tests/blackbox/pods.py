"""A StatefulSet played on one machine, from the manifests that users apply.

Each pod is a process in namespaces of its own: network, mounts and host name.
Its environment is that of the rendered manifest, its address a new one at each
start, and its name is answered by a name server from then on. What a kubelet and
the controllers would do (probes, rolling updates, volumes) is done here, by the
manifest's values.
"""

import http.client
import itertools
import os
import re
import shutil
import subprocess
import threading
import time
from pathlib import Path

import yaml

from certificates import Authority
from history import History
from name_server import NameServer
from network import HERE, Network, run
from node import BINARY, ROOT, Node, run_program, wait_until

ENTER = 'hostname "$0" && mount --bind "$1" /etc/resolv.conf && shift && exec "$@"'
KUBECTL = os.environ.get("POSTOFFICE_KUBECTL") or shutil.which("kubectl")
# What every pod gets from Kubernetes.
GIVEN = {"KUBERNETES_SERVICE_HOST": "10.96.0.1", "KUBERNETES_SERVICE_PORT": "443"}


def render(overlay, folder, prefix=""):
    """What `kubectl apply -k` would send, with secrets made as the manual says."""
    copy = Path(folder) / "kubernetes"
    shutil.copytree(
        ROOT / "deploy" / "kubernetes", copy, ignore=shutil.ignore_patterns("secrets")
    )
    secrets = copy / "base" / "secrets"
    secrets.mkdir()
    (secrets / "cluster-secret").write_text("a secret of thirty-two characters\n")
    made = run_program(
        "token", "create", "--name=me", "--role=admin", f"--file={secrets / 'tokens'}"
    )
    assert made.returncode == 0, made.stderr
    own = copy / "own"
    own.mkdir()
    (own / "kustomization.yaml").write_text(
        yaml.safe_dump({"resources": [f"../{overlay}"], "namePrefix": prefix})
    )
    text = run(KUBECTL, "kustomize", str(own))
    objects = {
        (each["kind"], each["metadata"]["name"]): each
        for each in yaml.safe_load_all(text)
    }
    return objects, secrets, made.stdout.split()[-1]


def give_certificate(place):
    """The Secret that cert-manager would make, as the manual asks for it."""
    place.mkdir()
    authority = Authority(place)
    certificate, key = authority.issue("*.postoffice-nodes")
    certificate.rename(place / "tls.crt")
    key.rename(place / "tls.key")
    authority.file.rename(place / "ca.crt")


def image_environment():
    """The Dockerfile's ENV."""
    text = (ROOT / "Dockerfile").read_text().replace("\\\n", " ")
    (line,) = re.findall("^ENV (.*)$", text, re.MULTILINE)
    return dict(pair.split("=", 1) for pair in line.split())


class Pod(Node):
    def __init__(self, stateful_set, ordinal, network, names, secrets):
        spec = stateful_set["spec"]
        self.name = f"{stateful_set['metadata']['name']}-{ordinal}"
        self.service = spec["serviceName"]
        self.number = ordinal + 1
        super().__init__(host=network.address(self.number))
        self._network = network
        self._names = names
        self._container = spec["template"]["spec"]["containers"][0]
        self._mounts = {
            "/data": self.directory,
            "/secrets": secrets,
            "/cluster-tls": secrets.parent / "cluster-tls",
        }
        self.port, self.raft_port = 4000, 4001

    def _value(self, entry, known):
        if "valueFrom" in entry:
            path = entry["valueFrom"]["fieldRef"]["fieldPath"]
            return {"metadata.name": self.name}[path]
        return re.sub(r"\$\((\w+)\)", lambda found: known[found[1]], entry["value"])

    def environment(self):
        made = {**GIVEN, **image_environment()}
        for entry in self._container["env"]:
            made[entry["name"]] = self._value(entry, made)
        places = {mount["mountPath"] for mount in self._container["volumeMounts"]}
        for name, value in made.items():
            for place in places:
                if value == place or value.startswith(place + "/"):
                    made[name] = str(self._mounts[place]) + value[len(place) :]
        return made

    def command(self):
        return [
            "ip", "netns", "exec", self._network.namespace(self.number),
            "unshare", "--mount", "--uts", "sh", "-c", ENTER,
            self.name, str(self._names.file),
            "env", *(f"{name}={value}" for name, value in self.environment().items()),
            str(self.binary), "serve", "--log-format=text",
        ]  # fmt: skip

    def start(self, *, wait=True, address=None):
        """With another address than before."""
        if address is not None:
            self.host = self._network.move(self.number, address)
            self.url = f"http://{self.host}:{self.port}"
        super().start(wait=False)
        self._names.addresses[f"{self.name}.{self.service}"] = [self.host]
        if wait:
            wait_until(self.ready, f"{self.name} is ready")
        return self

    def wait_exit(self, timeout=60):
        code = super().wait_exit(timeout)
        self._names.addresses.pop(f"{self.name}.{self.service}", None)
        return code


class Pods:
    """The StatefulSet, with `most` pods at one time."""

    def __init__(self, overlay, folder, prefix="", most=5):
        objects, self._secrets, self.token = render(overlay, folder, prefix)
        self.stateful_set = objects["StatefulSet", f"{prefix}postoffice"]
        scaler = objects.get(("HorizontalPodAutoscaler", f"{prefix}postoffice"))
        self.minimum = 1 if scaler is None else scaler["spec"]["minReplicas"]
        self.spec = self.stateful_set["spec"]
        volumes = self.spec["template"]["spec"]["volumes"]
        if any(volume["name"] == "cluster-tls" for volume in volumes):
            give_certificate(self._secrets.parent / "cluster-tls")
        self._network = Network(most)
        self._names = NameServer(host=self._network.address(HERE))
        self._addresses = itertools.count(20)
        self.nodes = []
        self.receiver_host = self._network.address(HERE)

    def start(self):
        """All at once, as podManagementPolicy says."""
        assert self.spec["podManagementPolicy"] == "Parallel"
        self.scale(self.minimum)
        return self

    def scale(self, count):
        """As `kubectl scale` does: the highest go first."""
        leaving = [pod for pod in reversed(self.nodes[count:]) if pod.process is not None]
        for pod in leaving:
            pod.terminate()
        for pod in leaving:
            pod.wait_exit()
            policy = self.spec["persistentVolumeClaimRetentionPolicy"]["whenScaled"]
            if policy == "Delete":
                shutil.rmtree(pod.directory)
        for ordinal in range(count):
            if ordinal == len(self.nodes):
                pod = Pod(
                    self.stateful_set, ordinal, self._network, self._names, self._secrets
                )
                pod.token = self.token
                self.nodes.append(pod)
            if self.nodes[ordinal].process is None:
                self.begin(self.nodes[ordinal], wait=False)
        for pod in self.up():
            wait_until(pod.ready, f"{pod.name} is ready")

    def begin(self, pod, *, wait=True):
        return pod.start(wait=wait, address=next(self._addresses))

    def up(self):
        return [pod for pod in self.nodes if pod.process is not None]

    def roll(self):
        """A rolling update: the highest pod first, the next one once it has been
        ready for as long as the manifest says."""
        for pod in reversed(self.up()):
            assert pod.stop() == 0
            self.begin(pod)
            time.sleep(self.spec["minReadySeconds"])
            assert pod.ready()

    def close(self):
        """Ends all at once, since each goes on listening for some seconds."""
        ending = self.up()
        for pod in ending:
            pod.terminate()
        codes = [pod.wait_exit() for pod in ending]
        self._names.close()
        self._network.close()
        assert not any(codes), codes


class Client:
    """Publishes through the Service, which names the pods that are ready, and sends
    a request again as the manual says: with its key, after 429, 503, 504 and a
    broken connection."""

    def __init__(self, pods, topic="orders"):
        self._pods = pods
        self._topic = topic
        self._stop = threading.Event()
        self._trouble = None
        self._ready = []
        self.history = History()
        self._threads = [
            threading.Thread(target=self._run, args=(work,), daemon=True)
            for work in (self._probe, self._publish)
        ]

    def __enter__(self):
        for thread in self._threads:
            thread.start()
        self.wait_count(10)
        return self

    def __exit__(self, *_failure):
        self._stop.set()
        for thread in self._threads:
            thread.join(60)
        assert self._trouble is None, self._trouble

    def wait_count(self, count):
        wanted = self.history.count() + count
        wait_until(
            lambda: self._trouble or self.history.count() >= wanted,
            f"{count} more messages are taken",
        )

    def _run(self, work):
        try:
            while not self._stop.is_set():
                work()
        except Exception as error:  # For the thread that waits.
            self._trouble = error

    def _probe(self):
        """Looks less often than clients ask, as a kubelet does."""
        ready = []
        for pod in self._pods.nodes:
            try:
                if pod.get("/readyz", quiet=True).status == 200:
                    ready.append(pod)
            except (OSError, http.client.HTTPException):
                pass
        self._ready = ready
        time.sleep(1)

    def _publish(self):
        payload = f'"{time.monotonic_ns()}"'
        body = '{"topic":"%s","attributes":{},"payload":%s}' % (self._topic, payload)
        deadline = time.monotonic() + 30
        for attempt in itertools.count():
            ready = self._ready
            if ready:
                pod = ready[attempt % len(ready)]
                try:
                    answer = pod.post(
                        "/api/messages", body, {"idempotency-key": payload}, quiet=True
                    )
                except (OSError, http.client.HTTPException):
                    answer = None
                if answer is not None and answer.status == 201:
                    self.history.promise(answer.json()["id"], payload)
                    return
                assert answer is None or answer.status in (429, 503, 504), answer
            assert time.monotonic() < deadline, "no pod takes a message for 30 s"
            time.sleep(0.1)


def why_not():
    """Why pods cannot be played here, or None."""
    if "POSTOFFICE_KUBECTL" not in os.environ:
        return "needs kubectl: scripts/test --slow"
    if not BINARY.exists():
        return "no binary"
    done = subprocess.run(
        ["unshare", "--mount", "--uts", "true"],
        capture_output=True, text=True, check=False, timeout=60,
    )  # fmt: skip
    return done.stderr.strip() or None
