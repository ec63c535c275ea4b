"""Every command of README.md and the pages under docs, as it stands there.

What is a person's to fill in is replaced, and programs that this machine may lack have
stand-ins. The real ones meet the same commands in tests/kubernetes, test_package.py,
test_image.py and test_fresh_machine.py."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from certificates import Authority
from marks import release_only
from node import ROOT, wait_until
from sandbox import Sandbox, why_not

pytestmark = [
    release_only,
    pytest.mark.skipif(why_not() is not None, reason=str(why_not())),
]

RECEIVER = """import http.server as h
class R(h.BaseHTTPRequestHandler):
    def do_POST(r):
        print(r.path, r.rfile.read(int(r.headers["content-length"] or 0)), flush=True)
        r.send_response(200)
        r.end_headers()
    do_GET = do_POST
h.ThreadingHTTPServer(("127.0.0.1", {port}), R).serve_forever()
"""


def blocks(page):
    """The command blocks of a page, without the indentation of a list."""
    found = re.findall(r"^( *)```sh\n(.*?)^ *```$", (ROOT / page).read_text(), re.S | re.M)
    return [re.sub(f"^{indent}", "", text, flags=re.M) for indent, text in found]


def replace(text, **words):
    """Fills in what a person has to; each word must be there."""
    for word, value in words.items():
        assert word in text, f"{word} is not in: {text}"
        text = text.replace(word, value)
    return text


@pytest.fixture
def machine(tmp_path):
    made = Sandbox(tmp_path)
    yield made
    made.close()


def wait_ready(machine, port=4000):
    machine.run(
        f"until curl -s -f -m 5 -o /dev/null http://127.0.0.1:{port}/readyz; do sleep 0.1; done"
    )


@pytest.fixture
def node(machine):
    """A node with a topic, a receiver and a publisher."""
    machine.start("postoffice serve")
    machine.start(f"python3 -c '{RECEIVER.format(port=8000)}'")
    wait_ready(machine)
    machine.run(
        "postoffice topic create orders --origin-host shop.example;"
        "postoffice publisher create --topic orders --target http://127.0.0.1:8000/"
    )
    return machine


def test_all_pages_are_here():
    tested = re.findall(r'blocks\("(.*?)"\)', Path(__file__).read_text())
    tested.append("docs/kubernetes.md")  # By tests/kubernetes/test_life.py.
    pages = [ROOT / "README.md", *(ROOT / "docs").glob("*.md")]
    with_commands = [page for page in pages if "```sh\n" in page.read_text()]
    assert {str(page.relative_to(ROOT)) for page in with_commands} == set(tested)


def anchors(page):
    titles = re.findall(r"^#+ (.*)$", page.read_text(), re.M)
    return {re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-") for title in titles}


def test_links_lead_somewhere():
    for page in [*ROOT.glob("*.md"), *(ROOT / "docs").glob("*.md")]:
        for link in re.findall(r"\]\(([^)\s:]+)\)", page.read_text()):
            name, _, anchor = link.partition("#")
            target = page.parent / name if name else page
            assert target.exists(), f"{page.name}: {link}"
            assert not anchor or anchor in anchors(target), f"{page.name}: {link}"


# ---- README.md ----


def test_readme(machine, tmp_path_factory):
    clone, receive, first, why, http, libraries, cluster, numbers, kill = blocks("README.md")
    repository = tmp_path_factory.mktemp("repository") / "git"
    subprocess.run(["git", "clone", "-q", "--bare", ROOT, repository], check=True)
    shutil.copytree(repository, machine.home / "git")
    machine.run("git config --global safe.directory '*'")
    run = "POSTOFFICE_BINARY=/usr/bin/postoffice scripts/run"
    alone, _ = machine.start(replace(clone, REPOSITORY="git", **{"scripts/run": run}))
    wait_ready(machine)
    there = "cd postoffice; mkdir -p build; ln -sf /usr/bin/postoffice build;"
    listens = "until curl -s -o /dev/null 127.0.0.1:8000; do sleep 0.1; done"
    receiver, received = machine.start(f"PYTHONUNBUFFERED=1 {receive}")
    machine.run(listens)
    machine.run(there + first)
    machine.run(there + first)  # Again, as people do.
    wait_until(lambda: received().count("""b'{"hello": "world"}'"""), "it arrives")
    machine.end(receiver)
    assert "connect" in machine.run(there + why)
    machine.run(there + http)
    machine.run("apt-get install --simulate -q " + libraries.split("install", 1)[1])
    machine.end(alone)

    _, told = machine.start(f"cd postoffice; {replace(cluster, **{'scripts/run': run})}")
    wait_until(lambda: "Ctrl-C stops" in told(), "the script says what to do")
    _, received = machine.start(f"PYTHONUNBUFFERED=1 {receive}")
    machine.run(listens)
    _, published = machine.start(there + numbers)
    wait_until(lambda: received().count("b'") > 5, "numbers arrive")
    leader = re.search(r"127.0.0.1:(\d+)  pid (\d+) .*leads", told())
    survivor = "4000" if leader[1] == "4010" else "4010"
    machine.run(there + replace(kill, PID=leader[2], **{"4010": survivor}))
    before = published().count("public_id")
    wait_until(lambda: published().count("public_id") > before + 5, "numbers continue")
    numbers = {int(number) for number in re.findall(r"b'(\d+)'", received())}
    wait_until(
        lambda: (numbers := {int(n) for n in re.findall(r"b'(\d+)'", received())})
        and numbers == set(range(1, max(numbers) + 1)),
        "none is missing",
    )


# ---- A single node ----


def test_api(node):
    batch, events = blocks("docs/api.md")
    assert node.run(batch).count("public_id") == 2
    _, told = node.start(events)
    wait_until(lambda: "event: " in told(), "an event comes")


def test_cli(node):
    settings, send, definitions, completions = blocks("docs/cli.md")
    (node.home / "ca.pem").touch()
    (node.home / "orders.json").write_text('{\n  "number": 7\n}')
    (node.home / "payloads.ndjson").write_text("1\n2\n")
    message = {"topic": "orders", "payload": 3, "attributes": {}}
    (node.home / "messages.ndjson").write_text(json.dumps(message) + "\n")
    node.run(settings)
    node.run(send)
    assert "number" in node.run("postoffice search --topic orders --q number --json")
    node.run(definitions)
    node.run("mkdir -p ~/.zfunc ~/.config/fish/completions\n" + completions)


def test_troubleshooting(node):
    find, repair = blocks("docs/troubleshooting.md")
    node.run("""postoffice send -t orders '{"customer": {"id": 7}}'""")
    told = node.run(find)
    assert told.count('{"customer"') == 2 and "http://127.0.0.1:8000/" in told
    node.run(repair)


def test_recovery(machine):
    (create,) = blocks("docs/recovery.md")
    machine.start("postoffice serve")
    wait_ready(machine)
    machine.run(create)


def test_security(machine):
    in_file, in_cluster, tls = blocks("docs/security.md")
    machine.run("mkdir -p /etc/postoffice")
    create, serve = in_file.splitlines()
    token = machine.run(create).split()[-1]
    first, _ = machine.start(serve)
    wait_ready(machine)
    old = "postoffice token create --name old-app --role read --url http://127.0.0.1:4000"
    machine.run(f"export POSTOFFICE_TOKEN={token}; {old}")
    # Its name is taken by the token in the file.
    made = replace(in_cluster, **{"--name admin": "--name other", "po_...": token})
    machine.run(f"export POSTOFFICE_TOKEN={token}\n{made}")
    machine.end(first)
    issue(machine, "host", "chain.pem", "key.pem")
    machine.run("cp /etc/postoffice/tokens tokens")
    serve, status = tls.rsplit("\n", 2)[0], tls.splitlines()[-1]
    machine.start(serve)
    machine.run(
        "until curl -s -m 5 -o /dev/null --cacert ca.pem https://host:4000/readyz; "
        f"do sleep 0.1; done; export POSTOFFICE_TOKEN={token}; {status}"
    )


def test_delivery(machine):
    certificate, token, proxy = blocks("docs/delivery.md")
    issue(machine, "shop.example", "shop.pem", "shop.key")
    shutil.copy(machine.home / "shop.pem", machine.home / "renewed.pem")
    shutil.copy(machine.home / "shop.key", machine.home / "renewed.key")
    (machine.home / "shop.secret").write_text("a secret\n")
    first, _ = machine.start("postoffice serve")
    wait_ready(machine)
    machine.run("postoffice topic create orders --origin-host shop.example")
    machine.run(certificate)
    machine.run(token)
    machine.end(first)
    machine.run("mkdir -p /etc/postoffice; echo http://proxy.example:3128 > /etc/postoffice/proxy")
    machine.start(proxy)
    wait_ready(machine)


def test_pubsub(machine):
    (text,) = blocks("docs/pubsub.md")
    serve, *rest = text.splitlines()
    answer = RECEIVER.format(port=8085).replace(
        "r.end_headers()", 'r.end_headers(); r.wfile.write(b"{\\"messageIds\\":[\\"1\\"]}")'
    )
    (machine.home / "emulator.py").write_text(answer.replace("do_GET =", "do_PUT ="))
    _, emulated = machine.start("python3 emulator.py")
    machine.start(serve)
    wait_ready(machine)
    machine.run("\n".join(rest))
    wait_until(lambda: "topics/orders-out:publish" in emulated(), "it is published")


def test_migrate(machine):
    definitions, finished, recovery, waiting = blocks("docs/migrate.md")
    publisher = {"type": "http", "target": "http://127.0.0.1:8000/", "active": True}
    for name, topic in (("definitions", "orders"), ("waiting", "waiting-7")):
        known = {
            "topics": [{"name": topic, "origin_host": "shop.example"}],
            "publishers": [{"topic": topic, **publisher}],
        }
        (machine.home / f"{name}.told").write_text(json.dumps(known))
    message = {"topic": "waiting-7", "payload": 1, "attributes": {}, "schedule_at": None}
    (machine.home / "messages.told").write_text(json.dumps(message) + "\n")
    machine.stand_in(
        "psql",
        """case "$*" in
        *waiting.sql) cat messages.told ;;
        *waiting-*definitions.sql) cat waiting.told ;;
        *definitions.sql) cat definitions.told ;;
        *count*) echo "completed | 9" ;;
        *) exit 1 ;;
        esac""",
    )
    machine.start("postoffice serve")
    wait_ready(machine)
    for text in (definitions, finished, recovery, waiting):
        machine.run(text)


def test_operations(machine):
    docker, package, secrets, backup, restore, copy = blocks("docs/operations.md")
    # Runs the program as the image would, with its volume at /data.
    machine.stand_in(
        "docker",
        """case $1 in
        build) test -f Dockerfile ;;
        run)
            while [ "$1" != postoffice ]; do
                [ "$1" != -e ] || export "$2"
                shift
            done
            [ $# -gt 1 ] || set -- postoffice serve --data-dir /data --listen 0.0.0.0:4000
            if [ "$2" = serve ]; then "$@" >node.log 2>&1 & else "$@"; fi ;;
        esac""",
    )
    machine.stand_in("apt", 'test -f "$2"')
    machine.stand_in("editor", 'test -d "$(dirname "$1")"')
    machine.stand_in("systemctl", "postoffice serve >node.log 2>&1 &")
    machine.stand_in("chattr", 'test -d "$2"')
    machine.run("mkdir -p /data /etc/postoffice OLD; useradd -r postoffice")
    end = "pkill postoffice; while pgrep postoffice; do sleep 0.1; done"
    machine.run("touch Dockerfile postoffice_0.2.0_amd64.deb OLD/data.mdb")
    machine.run(docker)
    wait_ready(machine)
    machine.run(end)
    machine.run(package)
    wait_ready(machine)
    machine.run(backup)
    machine.run(end)
    machine.run(secrets)
    offline, serve = restore.splitlines()
    machine.run(offline)
    machine.start(serve)
    wait_ready(machine)
    machine.run(copy)


# ---- Several nodes ----


def test_cluster(machine):
    first, recover, encrypt = blocks("docs/cluster.md")
    secret, serve = first.split("\n", 1)
    machine.run(secret)
    nodes = []
    for number in (1, 2, 3):
        own = replace(
            serve,
            **{
                "--node-id 1": f"--node-id {number} --listen 127.0.0.{number}:4000",
                "/var/lib/postoffice": f"/var/lib/postoffice-{number}",
                "--raft-listen 0.0.0.0": f"--raft-listen 127.0.0.{number}",
                "--raft-advertise node1": f"--raft-advertise node{number}",
            },
        )
        nodes.append(machine.start(own)[0])
    wait_ready(machine)
    for node in nodes:
        machine.end(node)
    machine.run(replace(recover, DIR="/var/lib/postoffice-1"))
    issue(machine, "node1.example", "node1.pem", "node1.key")
    options = "--data-dir new --node-id 1 --initial-cluster 1=node1.example:4001"
    machine.start(replace(encrypt, **{"...": options}))
    wait_ready(machine)


def test_benchmarks(machine):
    every, search, compare = blocks("docs/benchmarks.md")
    told = subprocess.run(
        [ROOT / "scripts/bench", "--help"], capture_output=True, text=True, check=True
    ).stdout
    named = re.search("or: (.*)", every)[1].split(", ")
    for word in ["all", *named, "search", "compare"]:
        assert word in told
    assert "scripts/bench search --messages" in search and "--against" in compare


def issue(machine, name, certificate, key):
    """Puts a certificate into the machine, and that of its authority as ca.pem."""
    folder = machine.home / f"authority-{name}"
    folder.mkdir()
    authority = Authority(folder)
    made = authority.issue(name)
    shutil.copy(made[0], machine.home / certificate)
    shutil.copy(made[1], machine.home / key)
    shutil.copy(authority.file, machine.home / "ca.pem")
