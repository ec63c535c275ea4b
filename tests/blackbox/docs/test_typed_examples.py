"""The manual's example requests compile with the types that openapi-typescript generates."""

import json
import os
import re
import subprocess
import urllib.parse

import pytest

import openapi
from node import ROOT

MODULES = os.environ.get("POSTOFFICE_NODE_MODULES")
PAGES = [ROOT / "README.md", *sorted((ROOT / "docs").glob("*.md"))]
PREAMBLE = """import type { components, operations } from './generated'
type Body<Id extends keyof operations> =
    NonNullable<operations[Id]['requestBody']> extends { content: { 'application/json': infer T } }
        ? T
        : unknown
declare const fromShell: never
"""
# What a shell inserts between two quoted parts: '$n', '"$n"' or '"$(command)"'.
INSERTED = r"""'\$\w+'|'"\$[^"]*"'"""


def query_of(operation, text):
    """Returns the query as a client's caller writes it."""
    types = {each["name"]: each["schema"].get("type") for each in operation.parameters}
    query = {}
    for name, value in urllib.parse.parse_qsl(text):
        name, _, member = name.partition(".")
        if member:
            query.setdefault(name, {})[member] = value
        elif types[name] == "array":
            query[name] = value.split(",")
        else:
            query[name] = json.loads(value) if types[name] in ("integer", "boolean") else value
    return query


def request(method, address, body):
    path, _, query = address.partition("?")
    operation = openapi.load().find(method, path)
    assert operation, f"{method} {path} is no route"
    if query:
        wanted = f"operations['{operation.id}']['parameters']['query']"
        yield json.dumps(query_of(operation, query)), wanted
    if body:
        yield body, f"Body<'{operation.id}'>"


def http_blocks(text):
    block = r"```http\n([A-Z]+) (\S+)\n(?:[\w-]+: .*\n)*(\{.*\n)?([^`]*)"
    for method, address, body, rest in re.findall(block, text):
        if "is not a field of this request" not in rest:  # It shows a typing mistake.
            yield from request(method, address, body)


def curl_commands(text):
    text = re.sub(INSERTED, "fromShell", text.replace("\\\n", " "))
    for command in re.findall(r"\bcurl (?:[^'\n`]|'[^'`]*')*", text):
        address = re.search(r"/api/[^\s'\"]+", command)
        body = re.search(r"(?:--json|--data|-d) '([^']*)'", command)
        method = re.search(r"-X (\w+)", command)
        if address and body:
            yield from request(method[1] if method else "POST", address[0], body[1])


def filters(text):
    for each in re.findall(r"--filter[ =]'([^']*)'", text):
        yield each, "components['schemas']['Filter']"


@pytest.mark.skipif(MODULES is None, reason="POSTOFFICE_NODE_MODULES names no generators")
def test_example_requests_compile(tmp_path):
    def run(tool, *arguments):
        command = ["node", f"{MODULES}/.bin/{tool}", *arguments]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=300)
        assert done.returncode == 0, done.stdout + done.stderr

    program = PREAMBLE
    for find, at_least in ((http_blocks, 30), (curl_commands, 8), (filters, 3)):
        found = [(page, *each) for page in PAGES for each in find(page.read_text())]
        assert len(found) >= at_least, f"{find.__name__} has missed examples"
        for page, value, wanted in found:
            program += f"void ({' '.join(value.split())} satisfies {wanted}) // {page.name}\n"
    # The types must also be able to refuse a request.
    program += "// @ts-expect-error\nvoid ({name: 1} satisfies Body<'createTopic'>)\n"
    (tmp_path / "examples.ts").write_text(program)
    run("openapi-typescript", openapi.PATH, "--output", "generated.d.ts")
    run("tsc", "--strict", "--noEmit", "--skipLibCheck", "--pretty", "--lib", "es5", "examples.ts")
