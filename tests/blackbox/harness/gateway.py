"""The fixture `nginx`: a gateway between a node and its receiver."""

import shutil
import subprocess

import pytest

from node import free_port, wait_until

NGINX = """
daemon off; master_process off; pid pid; error_log error.log crit;
events {{}}
http {{
    access_log off;
    client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi; scgi_temp_path scgi;
    limit_req_zone $server_port zone=all:1m rate=50r/s;
    server {{ listen 127.0.0.1:{port}; location / {{ {rules} proxy_pass {target}; }} }}
}}
"""


@pytest.fixture
def nginx(tmp_path):
    """Starts a real nginx in front of a receiver, and returns its URL."""
    started = []

    def start(receiver, rules):
        port = free_port()
        target = f"http://127.0.0.1:{receiver.port}"
        (tmp_path / "nginx.conf").write_text(NGINX.format(port=port, rules=rules, target=target))
        program = shutil.which("nginx") or "/usr/sbin/nginx"
        started.append(subprocess.Popen([program, "-p", tmp_path, "-c", "nginx.conf", "-e", "log"]))
        wait_until((tmp_path / "pid").exists, "nginx listens")
        return f"http://127.0.0.1:{port}/"

    yield start
    for process in started:
        process.terminate()
        process.wait()
