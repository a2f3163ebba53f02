# SPDX-License-Identifier: GPL-2.0-or-later
"""A real lrmd runs checks against servers on the loopback interface, and commands below its root directory."""

import contextlib
import os
import shutil
import signal
import socket
import ssl
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from ha.cib.language.checks import for_operation
from ha.lrm.model.execution import CHECK_JOB_PREFIX
from ha.lrm.msg import OperationResult
from ha.runner.spool import Spool
from tests.real.support.lrm_node import PATIENCE_S, lrm_node
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy


class Pages(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.seen.append((self.path, self.headers["Authorization"]))
        self.server.host = self.headers.get_all("Host")
        name = self.path[1:].partition("?")[0]
        with contextlib.suppress(ConnectionError):
            if "hints" in self.path:
                self.wfile.write(
                    b"HTTP/1.1 102 Processing\r\n\r\n" + 2 * b"HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n"
                )
            if name.isdigit():
                self.wfile.write(f"HTTP/1.0 {name} X\r\nLocation: /500\r\n\r\n".encode())
            elif name == "garbage":
                self.wfile.write(b"220 mail\r\n")
            elif name == "bad-chunk":
                self.wfile.write(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n-5\r\n")
            elif name == "endless-chunk":
                self.wfile.write(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n-1\r\n" + b"x" * 200_000)
                self.server.ending.wait()
            elif name != "close":
                self.wfile.write(b"HTTP/1.0 200 OK\r\n" + (b"" if name == "slow-header" else b"\r\n"))
                while not self.server.ending.wait(0.02):
                    self.wfile.write(b"x" * (50_000 if name == "endless" else 1))


@contextlib.contextmanager
def serving(tls=None):
    with ThreadingHTTPServer(("127.0.0.1", 0), Pages) as server:
        server.seen, server.ending, server.place = [], threading.Event(), f"127.0.0.1:{server.server_port}"
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        try:
            yield server
        finally:
            server.ending.set()
            server.shutdown()


@pytest.fixture
def closed_port():
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{bound.getsockname()[1]}"


@pytest.fixture
def node(short_path, closed_port, monkeypatch):
    monkeypatch.setenv("http_proxy", f"http://{closed_port}")
    with lrm_node(short_path) as node:
        node.agent("Test", "exit 0")
        yield node


def failure(node, kind, target, timeout="15s", **more):
    """Run a monitor with this check, and return why it fails, or ""."""
    values = {kind: target, "failures": "1", "timeout": timeout, **more}
    meta = for_operation({f"check-{key}": value for key, value in values.items()})
    assert meta
    result = node.run("monitor", interval_ms=3_600_000, meta=meta)
    assert (result.status, result.rc) == ("done", 1 if result.exit_reason else 0)
    return result.exit_reason.partition(" failed: ")[2]


def command(node, body):
    path = node.root.config_dir / "check.d" / "ready"
    path.parent.mkdir(0o755, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{body}\n")
    path.chmod(0o755)
    return path


@pytest.mark.gate
def test_http_and_tcp(node, closed_port):
    expected = {
        "200": "", "302": "", "endless": "", "404": "HTTP status 404", "503": "HTTP status 503",
        "garbage": "invalid HTTP answer (BadStatusLine)", "close": "the server closed the connection without an answer",
        "200?hints": "", "503?hints": "HTTP status 503",
    }  # fmt: skip
    with serving() as server:
        assert {page: failure(node, "http", f"http://{server.place}/{page}") for page in expected} == expected
        assert failure(node, "http", f"http://me:a%40b@{server.place}/200?q=é%20#top") == ""
        assert server.seen[-1] == ("/200?q=%C3%A9%20", "Basic bWU6YUBi")
        assert server.host == [server.place]
        assert failure(node, "http", f"http://{server.place}/401", host="shop.example.org", status="200,401") == ""
        assert server.host == ["shop.example.org"]
        assert (
            failure(node, "http", f"http://{server.place}/302", status="401 200")
            == "HTTP status 302, expected 200 or 401"
        )
        for page in ("bad-chunk", "endless-chunk"):
            assert failure(node, "http", f"http://{server.place}/{page}").startswith("invalid HTTP answer")
        for page in ("slow-header", "slow-body"):
            assert failure(node, "http", f"http://{server.place}/{page}", "300ms") == "no answer within 300 ms"
        assert failure(node, "tcp", server.place) == ""
    assert failure(node, "tcp", closed_port) == failure(node, "http", f"http://{closed_port}") == "Connection refused"
    wait_for(lambda: not node.files(), "the spool is empty")


@pytest.mark.skipif(not shutil.which("openssl"), reason="needs openssl")
def test_https_accepts_any_certificate_and_asks_for_that_of_the_host(node, tmp_path):
    make = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=shop -keyout key -out certificate"
    subprocess.run(make.split(), cwd=tmp_path, check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "certificate", tmp_path / "key")
    names = []
    tls.sni_callback = lambda _socket, name, _context: names.append(name)
    with serving(tls) as server:
        assert failure(node, "http", f"https://{server.place}/200") == ""
        assert failure(node, "http", f"https://{server.place}/200", host="shop.example.org:8443") == ""
        assert (names, server.host) == ([None, "shop.example.org"], ["shop.example.org:8443"])


def test_a_hanging_check_holds_up_no_other_and_its_killed_runner_is_no_failure(node):
    def runner():
        spool = Spool(node.root.run_dir / "lrm")
        # The name selects the job, because lrmd may be deleting that of an agent whose result it has just sent.
        (job,) = (each for each in spool.jobs() if each.startswith(CHECK_JOB_PREFIX))
        return spool.claimant(job).pid

    with socket.create_server(("127.0.0.1", 0)) as silent, serving() as server:
        silent.settimeout(PATIENCE_S)
        place = f"127.0.0.1:{silent.getsockname()[1]}"
        meta = for_operation({"check-http": f"http://{place}/", "check-timeout": "1h", "check-failures": "1"})
        node.crmd.send(node.order("monitor", id="hung", interval_ms=3_600_000, timeout_ms=3_600_000, meta=meta))
        with silent.accept()[0]:
            assert failure(node, "http", f"http://{server.place}/200") == ""
            os.kill(runner(), signal.SIGKILL)
            with silent.accept()[0] as repeated:
                repeated.recv(4_096)
                repeated.sendall(b"HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n")
                result = node.crmd.receive(OperationResult)
        assert (result.rc, result.exit_reason) == (0, "")

        node.crmd.send(node.order("start", id="next", timeout_ms=3_600_000, meta=meta))
        with silent.accept()[0]:
            former = runner()
            node.kill()
            node.start()
            wait_for(lambda: not os.path.exists(f"/proc/{former}/exe"), "the new lrmd has killed the attempt")
        with silent.accept()[0]:
            assert failure(node, "http", f"https://{place}/", "100ms") == "no answer within 100 ms"


def test_a_command_gives_its_reason(node):
    command(node, 'echo "$OCF_RESOURCE_INSTANCE rejects password=hunter2" >&2; exit 3')
    assert failure(node, "command", "ready") == "exit code 3: r1 rejects password=******"
    command(node, "sleep 1000")
    assert failure(node, "command", "ready", "100ms") == "no answer within 100 ms"


def test_only_a_command_that_others_cannot_change_is_run(node):
    def refusal(name="ready"):
        result = node.run("start", timeout_ms=3_600_000, meta=for_operation({"check-command": name}))
        assert (result.rc, node.logged()) == (1, [])
        return result.exit_reason

    path = command(node, f"echo ran >{node.log}")
    assert "No such file" in refusal("absent")
    path.with_name("link").symlink_to(path)
    assert "symbolic link" in refusal("link")
    for place, mode, words in ((path, 0o644, "not an"), (path, 0o775, "writable"), (path.parent, 0o757, "writable")):
        place.chmod(mode)
        assert f"{place} is {words}" in refusal()
        place.chmod(0o755)
    if os.geteuid() == 0:
        os.chown(path, 1, 0)
        assert "does not belong to root" in refusal()


def test_a_restarted_lrmd_repeats_the_check_of_a_start_and_a_stop_ends_it(node):
    command(node, f"echo $$ >>{node.log}; exec sleep 1000")
    meta = for_operation({"check-command": "ready", "check-timeout": "1h"})
    node.crmd.send(node.order("start", timeout_ms=3_600_000, meta=meta))
    wait_for(node.logged, "the check runs")
    node.kill()
    node.start()
    wait_for(lambda: len(node.logged()) == 2, "the check runs again")
    node.crmd.send(node.order("stop"))
    results = [node.crmd.receive(OperationResult) for _ in range(2)]
    assert [(each.operation, each.status) for each in results] == [("start", "cancelled"), ("stop", "done")]
    wait_for(lambda: not any(os.path.exists(f"/proc/{pid}/exe") for pid in node.logged()), "both checks are killed")
    wait_for(lambda: not node.files(), "the spool is empty")
