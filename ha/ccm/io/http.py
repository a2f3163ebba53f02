# SPDX-License-Identifier: GPL-2.0-or-later
"""A register behind HTTP: one object, replaced by a conditional PUT.

GET gives the object with its ETag, or 404 when there is none. PUT with `If-Match: ETAG` (`If-None-Match: *` when there
was none) replaces it only if it is unchanged, else the server answers 412, or 409 when two came at once. The RFC does
not make the test and the write one atomic step, and Apache's WebDAV does not either: see `ha.ccm.io.race`.

Source: RFC 9110, sections 8.8.3, 13.1.1 and 13.1.2. A weak ETag (W/...) does not name one content: it is refused.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import TypeAlias

from ha.ccm.io.register import TRIAL_TIMEOUT_MS, Ready, Register, at_once
from ha.ccm.io.transport import SYSTEM_TLS, Response, Tls, send
from ha.ccm.model.register import Contents, Failed, Outdated, ReadOutcome, WriteOutcome, Written

MAX_ETAG_LENGTH = 1000

Signer: TypeAlias = Callable[[str, str, dict[str, str], bytes], dict[str, str]]
"""Takes method, URL, headers and body, and returns the headers to send."""

_ERROR_CODE = re.compile(rb"<Code>([A-Za-z]{1,64})</Code>")


class HttpRegister:
    def __init__(self, url: str, timeout_ms: int, tls: Tls = SYSTEM_TLS, sign: Signer | None = None) -> None:
        self.name = url.partition("?")[0]
        self._url = url
        self._timeout_ms = timeout_ms
        self._tls = tls
        self._sign = sign

    def read(self) -> ReadOutcome:
        response = self._send("GET", {"Cache-Control": "no-cache"})
        if response.status in (404, 410) and _error_code(response) not in ("NoSuchBucket", "ContainerNotFound"):
            return Contents("", b"")
        if response.status != 200:
            return self._failed("GET", response)
        etag = response.etag
        if not etag.startswith('"') or not etag.isascii() or not etag.isprintable() or len(etag) > MAX_ETAG_LENGTH:
            return Failed(f"GET {self.name} is answered without a strong ETag: no compare-and-swap is possible")
        return Contents(etag, response.body)

    def write(self, version: str, data: bytes, ready: Ready = at_once) -> WriteOutcome:
        headers = {"If-Match": version} if version else {"If-None-Match": "*"}
        headers["Content-Type"] = "application/json"
        if self._sign is None:
            headers["x-ms-blob-type"] = "BlockBlob"  # Azure requires it; other servers ignore it
        response = self._send("PUT", headers, data, ready)
        if response.status in (200, 201, 204):
            return Written()
        if response.status in (409, 412):
            return Outdated()
        return self._failed("PUT", response)

    def trial_writers(self, suffix: str, count: int) -> list[Register]:
        url = self.name + suffix + self._url.removeprefix(self.name)
        return [HttpRegister(url, max(self._timeout_ms, TRIAL_TIMEOUT_MS), self._tls, self._sign)] * count

    def remove(self) -> None:
        self._send("DELETE", {})

    def _send(self, method: str, headers: dict[str, str], body: bytes = b"", ready: Ready = at_once) -> Response:
        if self._sign is not None:
            headers = self._sign(method, self._url, headers, body)
        return send(method, self._url, headers, body, tls=self._tls, timeout_ms=self._timeout_ms, ready=ready)

    def _failed(self, method: str, response: Response) -> Failed:
        code = _error_code(response)
        reason = f"{method} {self.name} is answered {response.status} {code}".rstrip()
        if self._sign is not None and (method, code) == ("GET", "AccessDenied"):
            reason += ": it needs s3:GetObject, and s3:ListBucket on the bucket while the object does not exist"
        return Failed(reason)


def _error_code(response: Response) -> str:
    """Return an object store's error code. The rest of the body is never shown: it may repeat the signature."""
    found = _ERROR_CODE.search(response.body)
    return found[1].decode() if found else ""
