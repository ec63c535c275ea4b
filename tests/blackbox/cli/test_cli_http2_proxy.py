"""Commands with many requests work behind a proxy that retires its HTTP/2 connections."""

import json
import shutil
import subprocess

import pytest

from node import free_port, run_program, wait_until

pytestmark = pytest.mark.libraries

NGINX = """
daemon off; master_process off; pid pid; error_log error.log crit;
events {{}}
http {{
    access_log off;
    client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi; scgi_temp_path scgi;
    ssl_certificate {certificate}; ssl_certificate_key {key};
    keepalive_requests 20;
    server {{ listen 127.0.0.1:{port} ssl http2; location / {{ proxy_pass {target}; }} }}
}}
"""


@pytest.fixture
def environment(node, authority, tmp_path):
    """Leads the program through nginx."""
    token = node.post("/api/tokens", {"name": "ops", "role": "admin"}).json()["data"]["token"]
    node.token, port = token, free_port()
    certificate, key = authority.issue("localhost")
    text = NGINX.format(port=port, certificate=certificate, key=key, target=node.url)
    (tmp_path / "nginx.conf").write_text(text)
    program = shutil.which("nginx") or "/usr/sbin/nginx"
    with subprocess.Popen([program, "-p", tmp_path, "-c", "nginx.conf", "-e", "log"]) as nginx:
        try:
            wait_until((tmp_path / "pid").exists, "nginx listens")
            yield {
                "POSTOFFICE_URL": f"https://localhost:{port}",
                "POSTOFFICE_CA_FILE": str(authority.file),
                "POSTOFFICE_TOKEN": token,
            }
        finally:
            nginx.terminate()


def test_apply_and_export_outlast_the_connections_of_nginx(environment, tmp_path):
    names = {f"customer-{number}" for number in range(200)}
    file = tmp_path / "definitions.json"
    file.write_text(json.dumps({"topics": [{"name": name} for name in names]}))
    done = run_program("apply", file, env=environment)
    assert done.returncode == 0, done
    done = run_program("export", env=environment)
    assert done.returncode == 0, done
    assert {topic["name"] for topic in json.loads(done.stdout)["topics"]} == names
