# SPDX-License-Identifier: GPL-2.0-or-later
"""Rates, sessions, Host and Origin, certificates, and the arguments of a token."""

import os

import pytest
from litestar import Router, get
from litestar.testing import TestClient

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.tokens import create_token
from ha.mgmtd.errors import error_response
from ha.mgmtd.node import Node
from ha.mgmtd.security import limits
from ha.mgmtd.security.assembly import secured_app
from ha.mgmtd.security.certificate_files import certificate_files, require_tls_beyond_loopback
from ha.mgmtd.security.certificates import create_certificate
from ha.mgmtd.security.origins import is_own_host, is_same_origin
from ha.mgmtd.security.sessions import Sessions
from ha.mgmtd.security.tls import Tls
from ha.mgmtd.settings import Address, Settings
from ha.root import Root


@pytest.fixture
def root(short_path):
    return Root.choose(short_path)


def test_a_client_gets_its_burst_and_then_its_rate():
    limiter = limits.RateLimiter(2, 3)
    assert [limiter.admits("a", 0) for _ in range(5)] == [True, True, True, False, False]
    assert limiter.admits("b", 0)
    assert [limiter.admits("a", 1) for _ in range(3)] == [True, True, False]


def test_sessions_are_bounded_in_number_and_time():
    sessions = Sessions()
    other, _ = sessions.open("other", 0)
    cookies = [sessions.open("token", 0)[0] for _ in range(limits.MAX_SESSIONS_PER_TOKEN + 1)]
    assert sessions.find(cookies[0], 1) is None
    assert all(sessions.find(cookie, 1) for cookie in [other, *cookies[1:]])
    assert sessions.find(other, limits.SESSION_LIFETIME_S) is None


@pytest.mark.parametrize("host", ["localhost:1", "127.0.0.1", "[::1]:5560", "N1.:443", "192.0.2.1:5560"])
def test_own_hosts(host):
    assert is_own_host(host, ("n1", "::ffff:192.0.2.1"))


@pytest.mark.parametrize("host", ["", "n1.example", "localhost.example", "n1:x", "x@n1", "192.0.2.2", "n1\n"])
def test_foreign_hosts(host):
    assert not is_own_host(host, ("n1", "192.0.2.1", ""))


@pytest.mark.parametrize("origin", ["null", "https://n1:5561", "https://n1:5560.example", "http://n1:5560"])
def test_foreign_origins(origin):
    assert is_same_origin("https://n1:5560", "N1:5560", tls=True)
    assert not is_same_origin(origin, "n1:5560", tls=True)


def test_a_route_that_declares_nothing_is_closed(root):
    @get("/forgotten")
    async def forgotten() -> str:
        return "secret"

    routers = [Router("/", route_handlers=[forgotten])]
    options = {"exception_handlers": {Exception: error_response}, "logging_config": None}
    with TestClient(secured_app(routers, Node(root), Settings(), None, **options), "http://127.0.0.1") as client:
        assert client.get("/forgotten").status_code == 403
        assert client.post("/v1/session", json={"token": "x"}).json()["error"] == "unavailable"


@pytest.mark.parametrize(
    ("name", "role", "lifetime"),
    [("", "viewer", None), ("a'b", "viewer", None), ("a\n", "viewer", None), ("a", "root", None), ("a", "admin", 0)],
)
def test_invalid_tokens(root, name, role, lifetime):
    with pytest.raises(ClientError, match="invalid") as error:
        create_token(root, name, role, expires_in_s=lifetime)
    assert error.value.code == Exit.USAGE


@pytest.mark.skipif(os.geteuid() != 0, reason="changing the user needs root")
def test_only_root_creates_tokens(root):
    os.seteuid(65534)
    try:
        with pytest.raises(ClientError, match="only root"):
            create_token(root, "mine", "admin")
    finally:
        os.seteuid(0)


def test_the_network_needs_a_certificate(root):
    anywhere = Address("0.0.0.0", 5560)
    require_tls_beyond_loopback(Address("::1", 5560), None)
    with pytest.raises(ClientError, match="ha web certificate"):
        require_tls_beyond_loopback(anywhere, certificate_files(root, Settings()))
    made = create_certificate(root, Settings(hosts=("vip.example",)), ["Web.Example", "192.0.2.1"])
    require_tls_beyond_loopback(anywhere, certificate_files(root, Settings()))
    assert {"web.example", "192.0.2.1", "vip.example", "localhost"} <= set(Tls(made.files).names)
    assert made.files.key.stat().st_mode & 0o777 == 0o600
    with pytest.raises(ClientError, match="--force"):
        create_certificate(root, Settings())
    with pytest.raises(ClientError, match="invalid name"):
        create_certificate(root, Settings(), ["web:5560"], force=True)


@pytest.mark.parametrize("damage", ["empty", "other key", "no key", "expired"])
def test_a_broken_certificate_keeps_the_old_one(root, caplog, damage):
    files = create_certificate(root, Settings(), ["old.example"]).files
    tls, old_key = Tls(files), files.key.read_bytes()
    create_certificate(root, Settings(), ["new.example"], force=True, days=0 if damage == "expired" else 1)
    if damage == "empty":
        files.certificate.write_bytes(b"")
    elif damage == "other key":
        files.key.write_bytes(old_key)
    elif damage == "no key":
        os.unlink(files.key)
    tls.reload()
    assert tls.names[0] == "old.example"
    assert "the previous certificate stays in use" in caplog.text
    create_certificate(root, Settings(), ["new.example"], force=True)
    tls.reload()
    assert tls.names[0] == "new.example"
