"""deploy/kubernetes as it is rendered: it touches nothing but its own cluster."""

import pytest

from pods import KUBECTL, render

pytestmark = pytest.mark.skipif(KUBECTL is None, reason="needs kubectl")
OVERLAYS = ["base", *(f"overlays/{name}" for name in ("five", "monitoring", "single", "tls"))]


def selectors(value):
    """Each selector, wherever it stands, as the labels that it asks for."""
    if isinstance(value, list):
        for each in value:
            yield from selectors(each)
    elif isinstance(value, dict):
        for name, inner in value.items():
            if name.lower().endswith("selector"):
                yield inner.get("matchLabels", inner)
            else:
                yield from selectors(inner)


@pytest.mark.parametrize("prefix", ["", "billing-"])
@pytest.mark.parametrize("overlay", OVERLAYS)
def test_objects_belong_together_and_to_nothing_else(overlay, prefix, tmp_path):
    objects, *_ = render(overlay, tmp_path, prefix)
    name = f"{prefix}postoffice"
    spec = objects["StatefulSet", name]["spec"]
    service = objects["Service", spec["serviceName"]]

    # A selector of a running StatefulSet cannot be changed.
    own = {"app.kubernetes.io/name": name}
    assert spec["selector"]["matchLabels"] == spec["template"]["metadata"]["labels"] == own
    for (kind, _), each in objects.items():
        labels = service["metadata"]["labels"] if kind == "ServiceMonitor" else own
        for selector in selectors(each):
            assert own.items() <= selector.items() <= labels.items(), (kind, selector)
        if kind == "HorizontalPodAutoscaler":
            assert each["spec"]["scaleTargetRef"]["name"] == name

    pod = spec["template"]["spec"]
    assert ("Secret", pod["volumes"][-1]["secret"]["secretName"]) in objects
    known = {"POD_NAME": f"{name}-0"}
    for entry in (each for each in pod["containers"][0]["env"] if "value" in each):
        known[entry["name"]] = entry["value"]
        for other, value in list(known.items()):
            known[entry["name"]] = known[entry["name"]].replace(f"$({other})", value)
    first = f"{name}-0.{spec['serviceName']}:4001"
    assert known["POSTOFFICE_RAFT_ADVERTISE"] == first
    assert known["POSTOFFICE_INITIAL_CLUSTER"].split(",")[0] == f"1={first}"

    # Neither an apply nor a scale costs a node or a volume.
    assert "replicas" not in spec
    assert set(spec["persistentVolumeClaimRetentionPolicy"].values()) == {"Retain"}
