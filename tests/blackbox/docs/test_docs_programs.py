"""The manual's commands that need PostgreSQL, Prometheus or the simulation, with the real ones."""

import json
import os
import shutil
import subprocess

import pytest

from manual import blocks, replace, wait_ready
from node import ROOT, wait_until
from sandbox import why_not

pytestmark = [
    pytest.mark.skipif("POSTOFFICE_SLOW" not in os.environ, reason="scripts/test --nightly"),
    pytest.mark.skipif(why_not() is not None, reason=str(why_not())),
]

# The columns of the original's tables that the page reads.
ORIGINAL = """
CREATE TABLE topics (id bigint, name varchar, origin_host varchar);
CREATE TABLE publishers (id bigint, topic_id bigint, type varchar, target varchar, active boolean,
  seconds_timeout integer, seconds_retry integer, chunk_size integer, deleted boolean);
CREATE TABLE oban_jobs (id bigint, queue text, state text, args jsonb, scheduled_at timestamp);
INSERT INTO topics VALUES (1, 'orders', 'shop.example'), (2, 'unused', NULL);
INSERT INTO publishers VALUES (7, 1, 'http', 'http://127.0.0.1:8000/', true, 5, 30, 20, false),
  (8, 1, 'http', 'http://127.0.0.1:8000/deleted', true, 5, 30, 20, true);
INSERT INTO oban_jobs VALUES
  (1, 'http', 'retryable', '{"consumer_id": 7, "payload": {"n": 1}, "attributes": {}}', now()),
  (2, 'http', 'completed', '{"consumer_id": 7, "payload": {"n": 2}, "attributes": {}}', now());
"""


def test_migrate(machine):
    definitions, finished, recovery, copy, delete = blocks("docs/migrate.md")
    for name, text in zip(("definitions", "waiting"), blocks("docs/migrate.md", "sql")):
        (machine.home / f"{name}.sql").write_text(text)
    (machine.home / "original.sql").write_text(ORIGINAL)
    machine.run(
        "cd /tmp; PATH=$(echo /usr/lib/postgresql/*/bin):$PATH; mkdir -m 777 sockets;"
        "runuser -u nobody -- initdb -A trust -U original -D /tmp/database;"
        "runuser -u nobody -- pg_ctl -D /tmp/database -l /tmp/log -o '-k /tmp/sockets' start;"
        "psql -h 127.0.0.1 -U original -v ON_ERROR_STOP=1 -f ~/original.sql postgres"
    )
    machine.start("postoffice serve")
    _, received = machine.start("postoffice listen")
    wait_ready(machine)
    filled = {"HOST=...": "HOST=localhost", "USER=...": "USER=original", "SE=...": "SE=postgres"}
    assert "retryable" in machine.run(replace(definitions, **filled) + finished + recovery + copy)
    wait_until(lambda: '"n"' in received(), "the waiting message arrives")
    machine.run(delete)
    assert received().count('"n"') == 1
    known = json.loads(machine.run("postoffice export"))
    assert {each["name"] for each in known["topics"]} == {"orders", "unused"}
    assert [each["target"] for each in known["publishers"]] == ["http://127.0.0.1:8000/"]


def start_database(machine):
    shutil.copytree(ROOT / "docs/senders", machine.home / "docs/senders")
    machine.run(
        "cd /tmp; PATH=$(echo /usr/lib/postgresql/*/bin):$PATH; mkdir -m 777 sockets;"
        "runuser -u nobody -- initdb -A trust -U shop -E UTF8 -D /tmp/database;"
        "runuser -u nobody -- pg_ctl -D /tmp/database -l /tmp/log -o '-k /tmp/sockets' start;"
        "createdb -h 127.0.0.1 -U shop shop"
    )


def test_the_outbox_is_relayed_behind_a_pooler(machine):
    """All clients share one connection, on which prepared statements would collide."""
    start_database(machine)
    (machine.home / "pooler.ini").write_text(
        "[databases]\nshop = host=127.0.0.1 user=shop\n[pgbouncer]\nlisten_addr = 127.0.0.1\n"
        "auth_type = any\nunix_socket_dir =\npool_mode = transaction\ndefault_pool_size = 1\n"
    )
    machine.start("cp pooler.ini /tmp; runuser -u nobody -- /usr/sbin/pgbouncer /tmp/pooler.ini")
    machine.start("postoffice serve")
    wait_ready(machine)
    url = "postgresql://shop@127.0.0.1:6432/shop"
    machine.run(f"until pg_isready -qd {url}; do sleep 0.1; done; postoffice topic create orders")
    machine.run(f"psql {url} -f docs/senders/outbox.sql")
    insert = f"""psql {url} -c "INSERT INTO outbox (topic, payload) VALUES ('orders', '1')" """
    left = f"psql {url} -Atc 'SELECT count(*) FROM outbox'"
    for _ in range(2):
        relay, output = machine.start(f"DATABASE_URL={url} /usr/bin/python3 docs/senders/relay.py")
        for _ in range(8):  # psycopg prepares a statement after five runs.
            machine.run(insert)
            wait_until(lambda: relay.poll() or machine.run(left).strip() == "0", "it has moved")
            assert relay.poll() is None, output()
        machine.end(relay)


def test_the_outbox_is_relayed_once(machine):
    _, _, publish, _, _, outbox, *_ = blocks("docs/publish.md")
    start_database(machine)
    # The first URL has no node.
    machine.start("postoffice serve --listen 127.0.0.1:4010 --max-body-bytes 2MiB")
    wait_ready(machine, 4010)
    machine.run(publish)
    *prepare, relay = outbox.splitlines()
    settings = f"export PGHOST=127.0.0.1 PGUSER=shop; {publish.splitlines()[0]}; {prepare[0]};"
    # Debian's python3 has psycopg.
    relay = settings + replace(relay, python3="/usr/bin/python3")

    def sql(text):
        command = f'psql "$DATABASE_URL" -qAt -v ON_ERROR_STOP=1 <<"END"\n{text}\nEND'
        return machine.run(settings + command).strip()

    def stored():
        found = machine.run("curl -s '127.0.0.1:4010/api/messages?order=oldest&limit=1000'")
        return [json.loads(each["preview"]) for each in json.loads(found)["data"]]

    machine.run(settings + "\n".join(prepare))
    # The relay dies before its DELETE, and then a row with a lower id commits.
    sql("""INSERT INTO outbox (id, topic, payload) OVERRIDING SYSTEM VALUE
        VALUES (3, 'orders', '3');
        CREATE FUNCTION die() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'died'; END $$;
        CREATE TRIGGER die BEFORE DELETE ON outbox EXECUTE FUNCTION die();""")
    assert "died" in machine.run(f"{relay} || true")
    first = [{"order": 41}, {"order": 42}, {"order": 43}, 3]
    assert stored() == first
    sql("""DROP TRIGGER die ON outbox;
        INSERT INTO outbox (topic, payload, key, attributes, traceparent)
        VALUES ('orders', '"é\\n"', 'k', '{"a": "b"}',
                '00-' || repeat('1', 32) || '-' || repeat('1', 16) || '-01');
        SELECT setval('outbox_id_seq', 3);
        INSERT INTO outbox (topic, payload) VALUES ('unknown', '0');
        INSERT INTO outbox (topic, payload)
        SELECT 'orders', to_jsonb(n) FROM generate_series(100, 899) n;
        """)
    for _ in range(2):
        machine.start(relay)
    left = "SELECT count(*) FROM outbox WHERE error IS NULL"
    wait_until(lambda: sql(left) == "0", "all rows are settled")
    assert stored() == [*first, "é\n", *range(100, 900)]
    assert "does not exist" in sql("SELECT error FROM outbox")

    # Neither a full topic, nor large rows, nor a further column holds up the others.
    postoffice = settings + "postoffice "
    machine.run(postoffice + "topic create full --max-backlog-bytes 1KiB")
    sql("""DELETE FROM outbox; ALTER TABLE outbox ADD created_at timestamptz DEFAULT now();
        INSERT INTO outbox (topic, payload) SELECT 'full', '0' FROM generate_series(1, 700);
        INSERT INTO outbox (topic, payload) SELECT 'orders', to_jsonb(repeat('x', n))
        FROM unnest(ARRAY[900000, 900000, 900000, 15000000, 1, 30000000, 2]) n;""")
    wait_until(lambda: sql(f"{left} AND topic = 'orders'") == "0", "the other topic's rows move")
    marked = "SELECT length(payload #>> '{}') FROM outbox WHERE error IS NOT NULL ORDER BY id"
    assert sql(marked).split() == ["15000000", "30000000"] and int(sql(left)) > 500
    machine.run(postoffice + "topic change full --max-backlog-bytes 1MiB")
    wait_until(lambda: sql(left) == "0", "the topic has room again")
    topics = json.loads(machine.run("curl -s 127.0.0.1:4010/api/topics"))["data"]
    assert [each["messages"] for each in topics] == [810, 700]


def test_prometheus_finds_nodes_with_tokens_up(machine):
    (machine.home / "prometheus.yml").write_text(
        "global: {scrape_interval: 1s}\n" + blocks("docs/monitoring.md", "yaml")[0]
    )
    shutil.copy(ROOT / "deploy/prometheus/alerts.yml", machine.home)
    machine.run("postoffice token create --name p --role monitor --file tokens --quiet > token")
    machine.run("mv token postoffice-token")
    machine.start("postoffice serve --listen 0.0.0.0:4000 --api-tokens-file tokens")
    wait_ready(machine)
    machine.start("/usr/local/bin/prometheus --config.file prometheus.yml")
    ask = "curl -s '127.0.0.1:9090/api/v1/query?query=sum(up)' || true"
    wait_until(lambda: ',"3"]' in machine.run(ask), "all three addresses are up")


def test_a_rule_that_is_switched_off_fails():
    (both,) = (each for each in blocks("tests/README.md") if "--mutant acknowledge-early" in each)
    passes, fails = both.splitlines()
    subprocess.run(passes, shell=True, cwd=ROOT, check=True)
    done = subprocess.run(fails, shell=True, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "--trace" in done.stdout + done.stderr
