"""The real side of test_model.py: a node whose days pass on request, and targets."""

import collections
import contextlib
import email.message
import http.client
import json
import shutil
import subprocess
import threading
import time
from datetime import datetime, timezone
from pathlib import Path

from link_line import copy_disk
from node import PATIENCE, environment, wait_until
from receiver import Receiver, Reply, Request
from steps.clustering import REAL_MONOTONIC, library

DAY = 24 * 3600


class Site:
    """A node, and a kept connection to it."""

    def __init__(self, node):
        self.node = node
        self.days_ahead = 0
        self.restored = False
        self.start()

    def start(self):
        if self.days_ahead:
            self.node.prefix = [
                "env",
                f"LD_PRELOAD={library()}",
                f"FAKETIME=+{self.days_ahead}d",
                *REAL_MONOTONIC,
            ]
        self.node.start()
        wait_until(self._has_all_features, "the node leads, at its own feature level")
        self.connection = self.node.connect()

    def _has_all_features(self):
        told = self.node.get("/api/cluster", quiet=True).json()["data"]
        writes = self.node.get("/readyz/write", quiet=True).status == 200
        return writes and told["level"] == told["members"][0]["level_known"]

    def stop(self, kill=False):
        self.connection.close()
        if kill:
            pid = self.node.process.pid
            self.node.kill()
            for name in (f"faketime_shm_{pid}", f"sem.faketime_sem_{pid}"):
                Path("/dev/shm", name).unlink(missing_ok=True)  # libfaketime leaves them.
        else:
            assert (code := self.node.stop()) == 0, f"the node ended with {code}"

    def offline(self, *arguments, stdin=b""):
        node = self.node
        done = subprocess.run(
            [*node.prefix, node.binary, *arguments, f"--data-dir={node.directory}"],
            input=stdin,
            env=environment(node.segment_bytes),
            capture_output=True,
            timeout=PATIENCE,
        )
        assert done.returncode == 0, f"{arguments} ended with {done.returncode}: {done.stderr}"

    def restore(self, backup):
        shutil.rmtree(self.node.directory)
        self.offline("restore", "-", stdin=backup)
        self.restored = True

    @contextlib.contextmanager
    def copied(self):
        """A copy of the disk runs for a while. For a centre, the site is then set back."""
        own = self.node.directory
        aside = own.with_name(own.name + "-aside")
        self.stop()
        copy_disk(own, aside)
        try:
            self.start()
            yield
            self.stop(kill=True)
            copy_disk(aside, own)
        finally:
            shutil.rmtree(aside)
        self.start()

    def forget_restore(self):
        """Begins anew, because a restored log has a large segment, which makes each start slow."""
        if self.restored:
            self.stop()
            self.offline("check")
            shutil.rmtree(self.node.directory)
            self.restored = False
            self.start()

    def wait_retention(self):
        """Returns when retention has had its turn, because it has removed a later message."""
        def is_empty():  # A change wakes retention.
            return self.data("PATCH", "/api/topics/witness", {"max_publishers": 1})["messages"] == 0

        self.ask("POST", "/api/topics", {"name": "witness", "retention_seconds": 1})
        self.ask("POST", "/api/messages", {"topic": "witness", "payload": 1})
        wait_until(is_empty, "retention has run")
        self.ask("DELETE", "/api/topics/witness")

    def time(self, days_from_now):
        seconds = time.time() + (self.days_ahead + days_from_now) * DAY
        return datetime.fromtimestamp(seconds, timezone.utc).isoformat()

    def ask(self, method, path, body=None, headers=None, also=()):
        """It must succeed, or get one of the statuses `also`."""
        answer = self.node.request(
            method, path, body, headers, connection=self.connection, quiet=method == "GET"
        )
        assert answer.status < 300 or answer.status in also, (method, path, body, answer)
        return answer

    def data(self, method, path, body=None):
        return self.ask(method, path, body).json()["data"]

    def search(self, query):
        found, cursor = [], ""
        while cursor is not None:
            page = self.ask("GET", f"/api/messages?limit=1000&{query}{cursor}").json()
            found += page["data"]
            cursor = page["next_cursor"] and f"&cursor={page['next_cursor']}"
        return found[::-1]


class HttpTarget:
    def __init__(self):
        self.mode = "up"
        self.receiver = Receiver(self._answer).up()
        self.options = {"target": self.receiver.url}
        self._accepted = []
        self._known = collections.defaultdict(set)

    def _answer(self, request):
        body = json.loads(request.body)
        payloads = body if isinstance(body, list) else [body]
        # Going down then breaks no kept connection, which would put a message in doubt.
        headers = {"connection": "close"}
        if self.mode == "picky" and any(each["bad"] for each in payloads):
            return Reply(422, headers)
        for payload in payloads:
            replay, known = request.headers["postoffice-replay"], self._known[payload["n"]]
            if not (request.marked and replay in known):
                known.add(replay)
                self._accepted.append(payload["n"])
        return Reply(200, headers)

    def set(self, mode):
        before, self.mode = self.mode, mode
        if mode == "down":
            self.receiver.down()
        elif before == "down":
            self.receiver.up()

    def accepted(self):
        """The messages' numbers in the order of arrival, without marked duplicates."""
        return list(self._accepted)

    def close(self):
        self.receiver.down()


class PullTarget(HttpTarget):
    """A worker with a token of its own. It is down while it does not poll."""

    def __init__(self, site, name):
        self.mode = "down"
        self.site, self.name = site, name
        self.options = {"target": f"pull://{name}/"}
        self._accepted = []
        self._known = collections.defaultdict(set)
        self._token = site.data("POST", "/api/tokens", {"name": name, "role": "read"})["token"]
        self._closed = threading.Event()
        self._worker = threading.Thread(target=self._work, daemon=True)
        self._worker.start()

    def _result(self, fetched):
        headers = email.message.Message()
        for name, value in fetched["headers"].items():
            headers[name] = value
        request = Request(0, "POST", fetched["path"], headers, fetched["body"])
        status = 0 if self.mode == "down" else self._answer(request).status
        return {"receipt": fetched["receipt"], "status": status}

    def _work(self):
        headers, results = {"authorization": f"Bearer {self._token}"}, []
        while not self._closed.wait(0 if results else 0.05):
            body = {"max": 0 if self.mode == "down" else 16, "wait_seconds": 0, "results": results}
            with contextlib.suppress(OSError, http.client.HTTPException):
                if results or body["max"]:
                    answer = self.site.node.post("/api/pull", body, headers, quiet=True)
                    if answer.status == 200:
                        results = [self._result(each) for each in answer.json()["data"]]
                continue
            time.sleep(0.05)

    def set(self, mode):
        self.mode = mode

    def close(self):
        self._closed.set()
        self._worker.join()
        with contextlib.suppress(OSError):
            self.site.node.delete(f"/api/tokens/{self.name}")


class LinkTarget:
    """A topic at the centre. It is down while it is full."""

    def __init__(self, centre, name):
        self.centre, self.name = centre, name
        self.path = f"/api/topics/{name}"
        self.options = {"type": "postoffice", "target": centre.node.url + self.path}
        centre.ask("POST", "/api/topics", {"name": name, "when_full": "refuse"})

    def set(self, mode):
        self.centre.ask("PATCH", self.path, {"max_backlog_bytes": 1 if mode == "down" else None})

    def accepted(self):
        stored = self.centre.search(f"topic={self.name}")
        numbers = [json.loads(each["preview"])["n"] for each in stored]
        ids = {(each["link"]["origin_id"], number) for each, number in zip(stored, numbers)}
        assert len(ids) == len(dict(ids)) == len(set(numbers)), f"origin ids and messages: {ids}"
        return [number for number in numbers if number > 0]  # The others are those of copies.

    def close(self):
        self.centre.ask("DELETE", self.path)
