# SPDX-License-Identifier: GPL-2.0-or-later
"""Tokens, sessions, limits and TLS against a playground."""

import contextlib
import os
import signal
import socket
import ssl

import httpx
import pytest

from ha.client import log, tokens
from ha.mgmtd.security import limits
from ha.mgmtd.security.certificates import create_certificate
from ha.mgmtd.settings import Settings
from tests.real.support.mgmtd_server import serving
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy


@pytest.fixture
def root(cluster):
    return cluster.layout.root("n1")


@pytest.fixture
def name(request):
    return request.node.originalname[-50:].strip("_")


@pytest.fixture
def secret(cluster, root, name):
    made = tokens.create_token(root, name, "admin")
    cluster.await_replication()  # mgmtd reads from another node once n1 has been slow to answer
    return made


def status_of(server, token, path="/v1/session", **options):
    with server.client(token) as client:
        return client.get(path, **options).status_code


def pipelined(server, path, count):
    """Return the answers to requests that are all sent at once."""
    request = f"GET {path} HTTP/1.1\r\nHost: localhost\r\n"
    with socket.create_connection(("127.0.0.1", server.port), 30) as connection, connection.makefile("rb") as answers:
        connection.sendall((f"{request}\r\n" * count + f"{request}Connection: close\r\n\r\n").encode())
        return answers.read()


def log_of(cluster):
    return log.read_logs([cluster.layout.root(node) for node in cluster.layout.nodes]).merged()


def test_a_token_is_printed_once_and_is_no_part_of_the_configuration(cluster, mgmtd, secret):
    with mgmtd.client(secret) as client:
        before = client.get("/v1/config")
        printed = cluster.run("n2", "ha", "web", "token", "create", "once", "--role", "viewer").stdout
        after = client.get("/v1/config")
    assert (after.text, after.headers["etag"]) == (before.text, before.headers["etag"])
    (token,) = printed.splitlines()
    assert status_of(mgmtd, token) == 200
    assert status_of(mgmtd, "", params={"token": token}) == 401
    assert token not in cluster.run("n3", "cibadmin", "--query").stdout + mgmtd.log.read_text()
    assert "ha-web-token" not in cluster.run("n3", "crm_mon", "--output-as", "xml").stdout
    assert "once" in cluster.run("n3", "ha", "web", "token", "list").stdout
    assert cluster.run("n3", "ha", "web", "token", "create", "once", "--role", "admin", check=False).returncode == 108


def test_a_session_needs_its_csrf_header_and_its_own_site(mgmtd, secret):
    path = "/v1/nodes/n3/standby?dry_run=true"
    with mgmtd.client() as browser:
        assert browser.get("/v1/status").headers["www-authenticate"].startswith("Bearer")
        login = browser.post("/v1/session", json={"token": secret})
        assert {"httponly", "samesite=strict"} <= set(login.headers["set-cookie"].lower().split("; "))
        csrf, cookies = {"X-CSRF-Token": login.json()["csrf"]}, dict(browser.cookies)
        assert browser.post(path).json()["error"] == "csrf"
        assert browser.post(path, headers={**csrf, "Origin": "http://127.0.0.1:1"}).json()["error"] == "cross-site"
        assert browser.post(path, headers={**csrf, "Origin": mgmtd.url}).status_code == 200
        assert browser.get("/v1/status", headers={"Host": "other.example"}).json()["error"] == "foreign-host"
        assert browser.get("/health", headers={"Host": "other.example"}).status_code in (200, 503)
        assert "frame-ancestors 'none'" in browser.get("/absent").headers["content-security-policy"]
        assert browser.delete("/v1/session", headers=csrf).status_code == 204
    with mgmtd.client(cookies=cookies) as browser:
        assert browser.get("/v1/session").status_code == 401


def test_a_change_is_logged_with_the_name_of_its_token(cluster, mgmtd, secret, name):
    with mgmtd.client(secret) as client:
        assert client.post("/v1/nodes/n3/standby?dry_run=true").is_success
        assert client.post("/v1/nodes/n3/online").is_success

    def events():
        return [line.event for line in log_of(cluster) if getattr(line.event, "token", "") == name]

    wait_for(lambda: len(events()) >= 3, "the log lines")
    assert [type(event).__name__ for event in events()] == ["TokenCreated", "ChangeRequested", "ChangeAnswered"]
    assert (events()[2].path, events()[2].status) == ("/v1/nodes/n3/online", 200)


def test_revocation_ends_sessions_and_streams(root, mgmtd, secret, name):
    with mgmtd.client() as browser:
        browser.post("/v1/session", json={"token": secret})
        with browser.stream("GET", "/v1/events") as stream:
            assert stream.status_code == 200
            tokens.revoke_token(root, name)
            assert stream.read().count(b"keepalive") < 5
        tokens.create_token(root, name, "admin")
        assert browser.get("/v1/session").status_code == 401
    assert status_of(mgmtd, secret) == 401


def test_a_token_expires(cluster, root, mgmtd):
    with mgmtd.client(tokens.create_token(root, "brief", "viewer", expires_in_s=1)) as client:
        cluster.await_replication()
        wait_for(lambda: client.get("/v1/session").status_code == 401, "the expiry")
        assert "expired" in client.get("/v1/session").json()["cause"]


def test_large_bodies_are_refused(mgmtd, secret):
    body = b"#" * (limits.MAX_BODY_BYTES + 1)
    with mgmtd.client(secret) as client:
        for path in ("/v1/plan", "/v1/session", "/v1/nodes/n3/standby"):
            for content in (body, iter([body] * 3)):
                answer = client.post(path, content=content)
                assert (answer.status_code, answer.json()["error"]) == (413, "too-large")


def test_streams_are_limited(mgmtd, secret):
    with mgmtd.client(secret) as client:

        def first_status():
            with client.stream("GET", "/v1/events") as stream:
                return stream.status_code

        with contextlib.ExitStack() as stack:
            for _ in range(limits.MAX_STREAMS_PER_TOKEN):
                assert stack.enter_context(client.stream("GET", "/v1/events")).status_code == 200
            assert client.get("/v1/events").json()["error"] == "too-many-streams"
        wait_for(lambda: first_status() == 200, "a free stream")


def test_too_many_requests_keep_out_neither_health_checks_nor_a_right_token(cluster, root, secret):
    with serving(cluster.folder / "flooded.log", "--root", root.prefix) as server, contextlib.ExitStack() as stack:
        wrong, anonymous = stack.enter_context(server.client("wrong")), stack.enter_context(server.client())
        wait_for(lambda: anonymous.get("/health").status_code == 200, "a healthy node")
        causes = (wrong.get("/v1/session").json()["error"] for _ in range(limits.REQUEST_BURST))
        assert next(causes) == "unauthorized"
        assert "too-many-logins" in causes
        assert b'"too-many-requests"' in pipelined(server, "/v1/session", limits.REQUEST_BURST * 3)
        assert pipelined(server, "/health", limits.REQUEST_BURST * 2).count(b"HTTP/1.1 429") == 0
        address = ("127.0.0.1", server.port)
        idle = [stack.enter_context(socket.create_connection(address, 5)) for _ in range(limits.MAX_CONNECTIONS + 9)]
        assert idle[0].recv(1) == b""
        assert wait_for(lambda: {status_of(server, "", "/health")} - {503}, "no worker stalls", 5) == {200}
        assert status_of(server, secret) == 200
        with server.client() as browser:
            assert browser.post("/v1/session", json={"token": secret}).status_code == 200


def test_a_new_certificate_takes_effect_without_a_restart(cluster, secret):
    root = cluster.layout.root("n2")
    files = create_certificate(root, Settings()).files

    def log_in():
        with server.client(verify=ssl.create_default_context(cafile=files.certificate)) as browser:
            with contextlib.suppress(httpx.ConnectError):
                return browser.post("/v1/session", json={"token": secret})
            return None

    try:
        with serving(cluster.folder / "tls.log", "--root", root.prefix) as server:
            assert "; Secure" in log_in().headers["set-cookie"]
            create_certificate(root, Settings(), force=True)
            wait_for(log_in, "the new certificate")
            assert "Traceback" not in server.log.read_text()
    finally:
        for path in files:
            path.unlink()


def test_erasing_and_replacing_the_cib_keeps_tokens_as_they_are(cluster, root, secret, name):
    old = cluster.folder / "old.xml"
    old.write_text(cluster.run("n1", "cibadmin", "--query").stdout.replace('admin_epoch="0"', 'admin_epoch="9"'))
    tokens.revoke_token(root, name)
    tokens.create_token(root, "newer", "viewer")
    expected = tokens.list_tokens(root)
    for arguments in (("--erase", "--force"), ("--replace", "--xml-file", str(old))):
        cluster.run("n2", "cibadmin", *arguments)
        cluster.await_replication()
        assert [tokens.list_tokens(cluster.layout.root(node)) for node in cluster.layout.nodes] == [expected] * 3
    cluster.settle()


def test_tokens_work_while_the_cib_hangs(cluster, mgmtd, secret):
    pid = cluster.pid_of("n1", "cib")
    assert pid
    os.kill(pid, signal.SIGSTOP)
    try:
        assert status_of(mgmtd, secret) == 200
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGCONT)


def test_tokens_reach_an_absent_node_and_survive_a_power_cut(cluster, root, secret, name):
    cluster.order("off n3")
    cluster.settle("n1", "n2")
    tokens.revoke_token(root, name)
    later = tokens.create_token(root, "later", "viewer")
    for order in ("off n3", "off n1", "off n2", "on n3", "on n2", "on n1"):
        cluster.order(order)
    cluster.settle()
    with serving(cluster.folder / "n3.log", "--root", cluster.layout.root("n3").prefix) as server:
        assert (status_of(server, later), status_of(server, secret)) == (200, 401)
