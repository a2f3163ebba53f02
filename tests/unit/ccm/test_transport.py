# SPDX-License-Identifier: GPL-2.0-or-later
"""A tie-breaker's certificate is verified in the same way under every Python."""

from __future__ import annotations

import http.server
import shutil
import ssl
import subprocess
import threading

import pytest

from ha.ccm.io.transport import Tls, send

pytestmark = pytest.mark.skipif(shutil.which("openssl") is None, reason="openssl is not installed")


def certificate(folder, name, *more):
    """Create NAME.pem and NAME.key with a plain `openssl req -x509`, which adds no key usage."""
    command = f"openssl req -x509 -newkey rsa:2048 -nodes -subj /CN={name} -keyout {name}.key -out {name}.pem"
    subprocess.run([*command.split(), *more], cwd=folder, check=True, capture_output=True)
    return str(folder / f"{name}.pem")


def test_a_ca_without_key_usage_is_trusted_although_python_is_strict(tmp_path, monkeypatch):
    create = ssl.create_default_context

    def as_in_python_3_13(**options):
        context = create(**options)
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        return context

    monkeypatch.setattr(ssl, "create_default_context", as_in_python_3_13)
    ca, other = certificate(tmp_path, "ca"), certificate(tmp_path, "other")
    issued = certificate(tmp_path, "server", "-CA", ca, "-CAkey", "ca.key", "-addext", "subjectAltName=IP:127.0.0.1")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(issued, tmp_path / "server.key")
    with http.server.HTTPServer(("127.0.0.1", 0), http.server.BaseHTTPRequestHandler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        url = f"https://127.0.0.1:{server.server_port}/"
        try:
            assert send("GET", url, {}, b"", tls=Tls(ca), timeout_ms=30_000).status == http.HTTPStatus.NOT_IMPLEMENTED
            with pytest.raises(ssl.SSLCertVerificationError):
                send("GET", url, {}, b"", tls=Tls(other), timeout_ms=30_000)
        finally:
            server.shutdown()
