"""docs/api.md is up to date, its examples are what a node returns, and it lists all error codes."""

import json
import re
import subprocess

import pytest

import openapi
from cluster import PATIENT
from link_line import link
from node import ROOT, Answer, free_port, wait_until
from receiver import Reply, ok
from steps.upgrade import wait_level

BINARY_DATA = "(binary data)"
# Times, random ids and secrets differ from run to run.
VARYING = r"20\d\d-\d\d-\d\dT[\d:.]+Z|\b(msg_|po_|whsec_)[\w+/=-]+|^[0-9a-f]{16}$"


def test_the_page_is_up_to_date():
    subprocess.run([ROOT / "scripts/api-page", "--check"], check=True)


def test_the_error_codes_are_those_of_the_source():
    """Wherever the source names a code, the status stands just before it."""
    pair = re.compile(r'\b([45]\d\d)\s*[,?]\s*(?:\.code = )?"([a-z_]+)"')
    files = [file for folder in ("http", "src/api") for file in (ROOT / folder).rglob("*.c")]
    used = {(int(status), code) for f in files for status, code in pair.findall(f.read_text())}
    codes = openapi.load().error_codes
    assert {code for _, code in used} == set(codes)
    assert [(status, code) for status, code in used if status not in codes[code]] == []


def fits(shown, real):
    """Whether a value is as shown, where ... stands for what an example leaves out."""
    if type(shown) is not type(real):
        return False
    if isinstance(shown, dict):
        names = set(shown) - {"..."}
        has_names = names <= set(real) if "..." in shown else names == set(real)
        return has_names and all(fits(shown[name], real[name]) for name in names)
    if isinstance(shown, list):
        if shown[-1:] == ["..."]:
            shown, real = shown[:-1], real[: len(shown) - 1]
        return len(shown) == len(real) and all(map(fits, shown, real))
    if isinstance(shown, str):
        shown, real = (re.sub(VARYING, r"\1X", each) for each in (shown, real))
        return re.fullmatch(".*".join(map(re.escape, shown.split("..."))), real, re.S) is not None
    return shown == real


def parse_abridged(text):
    return json.loads(text.replace("...}", '"...": 0}').replace("...]", '"..."]'))


@pytest.mark.parametrize(
    "shown", ['{"a": [1, 2]}', '{"a": [1], ...}', '{"a": [2, ...], ...}', '{"b": "y...", ...}']
)
def test_a_wrong_example_does_not_fit(shown):
    assert not fits(parse_abridged(shown), {"a": [1, 2], "b": "x"})


def is_shown(response, answer):
    status, _, body = response.strip().partition("\n")
    if answer.status != int(status.split()[0]):
        return False
    if body == BINARY_DATA:
        return b"\0" in answer.body
    if re.search("[/+]json", answer.headers.get("content-type", "")):
        return fits(parse_abridged(body), answer.json())
    return fits(body, answer.body.decode().strip())


def first_event(node, path):
    connection = node.connect()
    connection.request("GET", path, headers={"authorization": f"Bearer {node.token}"})
    response, text = connection.getresponse(), b""
    while b"data:" not in text and (line := response.readline()):
        text += line
    connection.close()
    return Answer(response.status, response.headers, text)


def run_example(node, example, link_body):
    request, _, response = example.partition("\n\n")
    name, line, *lines = request.splitlines()
    method, path = line.split()
    headers = dict(re.findall(r"^([A-Z][\w-]+): (.*)$", request, re.M))
    headers = {header.lower(): value for header, value in headers.items()}
    body = "\n".join(lines[len(headers):]) or None
    operation = openapi.load().find(method, path.partition("?")[0])
    assert operation.id == name

    def send():
        if name == "getEvents":
            answer = first_event(node, path)
        else:
            answer = node.request(method, path, link_body if body == BINARY_DATA else body, headers)
        operation.check(answer)
        if is_shown(response, answer):
            return answer
        assert method == "GET" or name == "pull", f"{name} returns {answer}"

    # A read or a poll may have to wait for a delivery.
    return wait_until(send, f"{name} returns what is shown")


def test_the_examples_are_what_a_node_returns(new_node, new_receiver, tmp_path):
    def reject_messages(request):
        return Reply() if request.headers["postoffice-test"] else Reply(422, body=b"unknown order")

    receiver, centre, site = new_receiver(reject_messages), new_receiver(ok), new_node()
    site.topic()
    link(site, centre.url.removesuffix("/hook"), "orders")
    link_body = centre.wait_requests(1)[0].body
    nobody = f"--initial-cluster=1=127.0.0.1:{free_port()}"  # So it waits to be added.
    (tmp_path / "secret").write_text("s" * 32)
    flags = (*PATIENT, f"--cluster-secret-file={tmp_path / 'secret'}")
    second = new_node("--node-id=2", nobody, *flags, start=False).start(wait=False)
    node = new_node(*flags)
    second.wait_log("node: started")
    wait_level(node)
    local = {
        "https://crm.example.com/hook": receiver.url,
        "node2.example.com:4001": f"{second.host}:{second.raft_port}",
    }
    for example in (ROOT / "docs/api-examples.http").read_text().split("\n### ")[1:]:
        for shown, real in local.items():
            example = example.replace(shown, real)
        answer = run_example(node, example, link_body)
        if node.token is None:
            node.token = local[re.search(r"po_\w+", example)[0]] = answer.json()["data"]["token"]
        if example.startswith("pull\n") and answer.json()["data"]:
            local[re.search("[0-9a-f]{16}", example)[0]] = answer.json()["data"][0]["receipt"]
