"""What deploy/kubernetes and deploy/helm render, without a cluster."""

import json
import os
import re
import subprocess

import pytest
import yaml

from node import ROOT

TOOLS = os.environ.get("POSTOFFICE_KUBERNETES_TOOLS", "")
pytestmark = [
    pytest.mark.skipif(not TOOLS, reason="needs kubectl and helm: scripts/test --all"),
    pytest.mark.own_suite,
    pytest.mark.release_only("it tests manifests"),
]

DEPLOY = ROOT / "deploy"
NAME = "app.kubernetes.io/name"
ALL = ["five", "tls", "monitoring", "definitions"]
CHART = DEPLOY / "helm"
# Values that switch on every template of the chart.
EVERYTHING = {
    "image": {"tag": "1", "digest": "sha256:" + "0" * 64, "pullPolicy": "Always"},
    "tls": {"enabled": True},
    "apiTls": {"enabled": True},
    "monitoring": {"enabled": True},
    "service": {"type": "NodePort", "annotations": {"a": "b"}},
    "ingress": {
        "enabled": True,
        "className": "nginx",
        "hosts": [
            {"host": "all.example"},
            {"host": "in.example", "paths": [{"path": "/api/messages", "pathType": "Exact"}]},
        ],
        "tls": [{"hosts": ["all.example"], "secretName": "all"}],
    },
    "nodeSelector": {"disk": "ssd"},
    "tolerations": [{"key": "storage", "operator": "Exists"}],
    "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": []}},
    "topologySpreadConstraints": [
        {"maxSkew": 1, "topologyKey": "rack", "whenUnsatisfiable": "DoNotSchedule"}
    ],
    "priorityClassName": "high",
    "serviceAccountName": "orders",
    "podLabels": {"team": "orders", NAME: "ignored"},
    "podAnnotations": {"note": "1"},
}


def run_tool(program, *arguments):
    """It knows none of this machine's clusters."""
    return subprocess.run(
        [f"{TOOLS}/{program}", *map(str, arguments)], env={**os.environ, "KUBECONFIG": os.devnull},
        capture_output=True, text=True, check=False, timeout=60,
    )  # fmt: skip


def objects_of(program, *arguments):
    return objects_in(run_tool(program, *arguments))


def objects_in(done):
    assert done.returncode == 0 and not done.stderr, done.stderr
    # The library reads 0440 as Kubernetes does.
    found = [each for each in yaml.load_all(done.stdout, yaml.CSafeLoader) if each]
    named = {(each["kind"], each["metadata"]["name"]): each for each in found}
    assert len(named) == len(found), "two objects have one name"
    return named


def kustomize(folder, components=(), base=None, **more):
    """As an operator's own kustomization does."""
    here = os.path.relpath(DEPLOY / "kubernetes", folder)
    own = {
        "resources": [base or f"{here}/base"],
        "components": [f"{here}/components/{name}" for name in components],
        **more,
    }
    (folder / "kustomization.yaml").write_text(json.dumps(own))
    return objects_of("kubectl", "kustomize", folder)


def helm(folder, release="postoffice", chart=CHART, **values):
    (folder / "values.json").write_text(json.dumps(values))
    return objects_of("helm", "template", release, chart, "-f", folder / "values.json")


def pod_of(objects):
    (found,) = (each for (kind, _), each in objects.items() if kind == "StatefulSet")
    return found["spec"]["template"]["spec"]


def environment(objects):
    """A variable that is used before it is set stays as it is, as in Kubernetes."""
    known = {}
    for entry in pod_of(objects)["containers"][0]["env"]:
        text = entry.get("value", "POD")
        known[entry["name"]] = re.sub(r"\$\((\w+)\)", lambda m: known.get(m[1], m[0]), text)
    return known


def selectors(value):
    if isinstance(value, list):
        for each in value:
            yield from selectors(each)
    elif isinstance(value, dict):
        for name, each in value.items():
            if name in ("selector", "podSelector", "labelSelector"):
                yield each.get("matchLabels", each)
            yield from selectors(each)


def in_order(objects):
    """kustomize puts what a patch adds first."""
    pod = pod_of(objects)
    assert "$(" not in str(environment(objects))
    for named in (pod["volumes"], *(pod["containers"][0][of] for of in ("env", "volumeMounts"))):
        named.sort(key=lambda each: each["name"])
    return objects


@pytest.mark.parametrize("prefix", ["", "second-"])
@pytest.mark.parametrize("components", [[], ["tls", "single"], ALL], ids=str)
def test_a_cluster_has_names_of_its_own(tmp_path, prefix, components):
    name = prefix + "postoffice"
    objects = kustomize(tmp_path, components, namePrefix=prefix, namespace="orders")
    assert all(found.startswith(name) for _, found in objects)
    assert all(each["metadata"]["namespace"] == "orders" for each in objects.values())
    found = list(selectors(list(objects.values())))
    assert len(found) >= 7 and all(selector.get(NAME) == name for selector in found)
    spec = objects["StatefulSet", name]["spec"]
    assert spec["template"]["metadata"]["labels"] == {NAME: name}
    assert set(spec["persistentVolumeClaimRetentionPolicy"].values()) == {"Retain"}
    assert objects["Service", spec["serviceName"]]["metadata"]["labels"][NAME] == name
    members = environment(objects)["POSTOFFICE_INITIAL_CLUSTER"].split(",")
    assert members == [
        f"{n + 1}={name}-{n}.{name}-nodes:4001" for n in range(min(spec["replicas"], 3))
    ]
    assert environment(objects)["POSTOFFICE_RAFT_ADVERTISE"] == f"POD.{name}-nodes:4001"
    secrets = re.findall(r'"(?:secretName|credentials)": .*?([a-z-]*postoffice)', json.dumps(
        list(objects.values())
    ))  # fmt: skip
    assert secrets and set(secrets) == {name}


def test_the_base_renders_from_git(tmp_path):
    """As Argo CD and Flux read it: nothing but what is committed."""
    repository = tmp_path / "repository"
    subprocess.run(
        f"git init -q {repository} && cd {ROOT} && git ls-files -z deploy/kubernetes"
        f" | xargs -0 cp --parents -t {repository} && cd {repository} && git add -A"
        " && git -c user.name=t -c user.email=t@t.invalid commit -qm t && git tag v1",
        shell=True, check=True,
    )  # fmt: skip
    remote = f"file://{repository}//deploy/kubernetes/base?ref=v1"
    assert kustomize(tmp_path, base=remote) == kustomize(tmp_path)


def test_a_secret_may_come_from_the_kustomization(tmp_path):
    made = [{"name": "postoffice", "literals": ["tokens=a"]}]
    objects = kustomize(tmp_path, secretGenerator=made, namePrefix="a-")
    assert ("Secret", pod_of(objects)["volumes"][0]["secret"]["secretName"]) in objects


@pytest.mark.parametrize("name", ["five", "monitoring", "single", "tls"])
def test_the_overlays_of_earlier_versions_are_there(tmp_path, name):
    overlay = objects_of("kubectl", "kustomize", DEPLOY / "kubernetes" / "overlays" / name)
    assert overlay == kustomize(tmp_path, [name])


def test_what_cannot_be_changed_is_as_released(tmp_path):
    spec = kustomize(tmp_path)["StatefulSet", "postoffice"]["spec"]
    labels = {NAME: "postoffice"}
    assert spec["selector"] == {"matchLabels": labels}
    assert (spec["serviceName"], spec["podManagementPolicy"]) == ("postoffice-nodes", "Parallel")
    assert spec["volumeClaimTemplates"] == [
        {
            "metadata": {"name": "data", "labels": labels},
            "spec": {
                "accessModes": ["ReadWriteOnce"],
                "resources": {"requests": {"storage": "20Gi"}},
            },
        }
    ]


def test_the_chart_makes_the_same(tmp_path):
    assert helm(tmp_path) == kustomize(tmp_path)
    assert in_order(helm(tmp_path, replicas=1)) == in_order(kustomize(tmp_path, ["single"]))
    chart = helm(
        tmp_path,
        "b-postoffice",
        replicas=5,
        tls={"enabled": True},
        monitoring={"enabled": True},
        definitionsConfigMap="postoffice-definitions",
    )
    assert in_order(chart) == in_order(kustomize(tmp_path, ALL, namePrefix="b-"))


def test_the_values_of_the_chart(tmp_path):
    objects = helm(
        tmp_path,
        image={"repository": "registry.example/po", "tag": "1", "pullSecrets": ["pull"]},
        existingSecret="mine",
        storage={"size": "1Ti", "className": "fast"},
        resources={"limits": {"memory": "2Gi"}},
        monitoring={"enabled": True, "labels": {"release": "watch"}},
        extraEnv=[{"name": "POSTOFFICE_RETENTION", "value": "1d"}],
        extraVolumes=[{"name": "ca", "configMap": {"name": "ca"}}],
        extraVolumeMounts=[{"name": "ca", "mountPath": "/ca"}],
        patches={
            "statefulSet": {"spec": {"template": {"spec": {"nodeSelector": {"disk": "ssd"}}}}},
            "container": {"readinessProbe": {"httpGet": {"scheme": "HTTPS"}}},
            "service": {"spec": {"type": "LoadBalancer"}},
        },
    )
    pod = pod_of(objects)
    container = pod["containers"][0]
    claim = objects["StatefulSet", "postoffice"]["spec"]["volumeClaimTemplates"][0]["spec"]
    assert container["image"] == "registry.example/po:1"
    assert pod["imagePullSecrets"] == [{"name": "pull"}]
    assert pod["volumes"][0]["secret"]["secretName"] == "mine"
    assert (claim["storageClassName"], claim["resources"]["requests"]["storage"]) == ("fast", "1Ti")
    assert container["resources"]["limits"] == {"memory": "2Gi"}
    for kind in ("ServiceMonitor", "PrometheusRule"):
        assert objects[kind, "postoffice"]["metadata"]["labels"] == {"release": "watch"}
    assert environment(objects)["POSTOFFICE_RETENTION"] == "1d"
    assert pod["volumes"][-1]["name"] == container["volumeMounts"][-1]["name"] == "ca"
    assert pod["nodeSelector"] == {"disk": "ssd"}
    assert container["readinessProbe"]["httpGet"] == {
        "path": "/readyz", "port": "http", "scheme": "HTTPS"
    }  # fmt: skip
    assert objects["Service", "postoffice"]["spec"]["type"] == "LoadBalancer"


@pytest.mark.skipif("POSTOFFICE_MANIFESTS" not in os.environ, reason="scripts/test --release")
def test_fields_are_known_and_of_their_types(tmp_path):
    objects = [*kustomize(tmp_path, ALL).values(), *helm(tmp_path, "events", **EVERYTHING).values()]
    done = subprocess.run(
        ["node", f"{os.environ['POSTOFFICE_MANIFESTS']}/check.mjs"],
        input=json.dumps(objects),
        capture_output=True, text=True, check=False, timeout=60,
    )  # fmt: skip
    assert done.returncode == 0, done.stdout + done.stderr
