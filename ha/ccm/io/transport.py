# SPDX-License-Identifier: GPL-2.0-or-later
"""Sends single HTTP requests to a tie-breaker's server: no proxy, no redirect, no connection kept open."""

from __future__ import annotations

import http.client
import os
import ssl
from functools import lru_cache
from urllib.parse import urlsplit

from msgspec import Struct

from ha.ccm.io.credentials import read_protected
from ha.ccm.io.register import Ready, at_once
from ha.ccm.model.register import GRANT_LIMIT_BYTES
from ha.lib.tls_client import verifying_context

MAX_RESPONSE_BYTES = 2 * GRANT_LIMIT_BYTES
"""Room for the largest grant in base64."""


class Tls(Struct, frozen=True):
    """The paths of the options `ca`, `cert` and `cert_key`; empty where not given."""

    ca: str = ""
    cert: str = ""
    cert_key: str = ""


SYSTEM_TLS = Tls()


class Response(Struct, frozen=True):
    status: int
    etag: str
    body: bytes


def send(
    method: str, url: str, headers: dict[str, str], body: bytes, *, tls: Tls, timeout_ms: int, ready: Ready = at_once
) -> Response:
    """Send one request. Raises OSError, whose text has neither the URL nor a header."""
    parts = urlsplit(url)
    assert parts.hostname is not None
    connection: http.client.HTTPConnection
    try:
        if parts.scheme == "https":
            context = _load_context(tls, _modification_times(tls))
            connection = http.client.HTTPSConnection(
                parts.hostname, parts.port or 443, timeout=timeout_ms / 1000, context=context
            )
        else:
            connection = http.client.HTTPConnection(parts.hostname, parts.port or 80, timeout=timeout_ms / 1000)
        try:
            connection.connect()
            ready()
            connection.request(method, parts.path + (f"?{parts.query}" if parts.query else ""), body or None, headers)
            response = connection.getresponse()
            return Response(response.status, response.getheader("ETag") or "", response.read(MAX_RESPONSE_BYTES))
        finally:
            connection.close()
    except OSError:
        raise  # certificate errors are ValueErrors too, and their text is the cause
    except (http.client.HTTPException, ValueError) as error:
        raise OSError(f"no HTTP answer: {type(error).__name__}") from None  # its text may quote the request


def _modification_times(tls: Tls) -> tuple[int, ...]:
    try:
        return tuple(os.stat(path).st_ctime_ns for path in (tls.ca, tls.cert, tls.cert_key) if path)
    except OSError as error:
        raise OSError(f"cannot read {error.filename}: {error.strerror}") from error


@lru_cache(maxsize=1)
def _load_context(tls: Tls, modification_times: tuple[int, ...]) -> ssl.SSLContext:
    """Load the certificates. The times are part of the cache's key, so that renewed files take effect."""
    try:
        context = verifying_context(tls.ca)
    except OSError as error:
        raise OSError(f"cannot load the CA file {tls.ca}: {error.strerror}") from error
    if tls.cert:
        read_protected(tls.cert_key or tls.cert)
        try:
            context.load_cert_chain(tls.cert, tls.cert_key or None, password="")  # never prompt for a passphrase
        except OSError as error:
            raise OSError(
                f"cannot load the certificate {tls.cert} with an unencrypted key: {error.strerror}"
            ) from error
    return context
