# SPDX-License-Identifier: GPL-2.0-or-later
"""One request and its response, between the server and the application: reads the body within its limits, and adds
the headers that every response has."""

from __future__ import annotations

import asyncio
import contextlib
from typing import Any, cast

import msgspec
from litestar.datastructures import Headers
from litestar.types import HTTPScope, Receive, Send

from ha.mgmtd.errors import ApiError
from ha.mgmtd.security.limits import BODY_TIMEOUT_S
from ha.mgmtd.security.origins import split_host

LINGER_S = 2
"""How long a refused body is discarded. Closing at once would reset the connection before the client reads why."""
CONTENT_SECURITY_POLICY = (
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; "
    "base-uri 'none'; form-action 'self'; frame-ancestors 'none'"
)
RESPONSE_HEADERS = {
    b"content-security-policy": CONTENT_SECURITY_POLICY.encode(),
    b"x-content-type-options": b"nosniff",
    b"x-frame-options": b"DENY",
    b"referrer-policy": b"same-origin",
    b"cross-origin-resource-policy": b"same-origin",
    b"cache-control": b"no-store",
}


class Exchange:
    def __init__(self, scope: HTTPScope, receive: Receive, send: Send) -> None:
        self.method: str = scope["method"]
        self.path = scope["path"]
        self.headers = Headers(scope["headers"])
        self.host = self.headers.get("host", "")
        self.is_tls = scope["scheme"] == "https"
        self.address = (scope.get("client") or ("unknown",))[0]
        self.own_address = (scope.get("server") or ("",))[0]
        self.status: int | None = None
        """None until the response has begun."""
        self._receive = receive
        self._send = send
        self._length = int(self.headers.get("content-length", "0"))
        self._has_unread_body = self._length > 0 or "transfer-encoding" in self.headers
        self._body: bytes | None = None

    @property
    def cookie_name(self) -> str:
        """Browsers send a host's cookies to all its ports, so the name includes the port that the browser uses."""
        return f"{'__Host-' if self.is_tls else ''}ha-session-{split_host(self.host)[1] or 'default'}"

    def check_length(self, limit: int) -> None:
        """Raise ApiError if the body is known to be longer."""
        if self._length > limit:
            raise ApiError(413, "too-large", f"the request's body is larger than the limit of {limit} bytes")

    async def read_body(self, limit: int) -> None:
        """Collect the body for the application. Raises ApiError."""
        self.check_length(limit)
        if not self._has_unread_body:
            return
        body = bytearray()
        try:
            async with asyncio.timeout(BODY_TIMEOUT_S):
                while self._has_unread_body:
                    chunk = await self._next_chunk()
                    if chunk is None:
                        raise ApiError(400, "invalid", "the connection was closed before the body was complete")
                    body += chunk
                    self._length = len(body)
                    self.check_length(limit)
        except TimeoutError:
            raise ApiError(408, "timeout", f"the request's body did not arrive within {BODY_TIMEOUT_S} s") from None
        self._body = bytes(body)

    async def _next_chunk(self) -> bytes | None:
        message = await self._receive()
        if message["type"] != "http.request":
            self._has_unread_body = False
            return None
        self._has_unread_body = message.get("more_body", False)
        return message.get("body", b"")

    async def receive(self) -> Any:
        body, self._body = self._body, None
        return await self._receive() if body is None else {"type": "http.request", "body": body, "more_body": False}

    async def send(self, message: Any) -> None:
        if message["type"] == "http.response.start":
            self.status = message["status"]
            headers = [(name, value) for name, value in message["headers"] if name.lower() not in RESPONSE_HEADERS]
            closing = [(b"connection", b"close")] if self._has_unread_body else []
            message = {**message, "headers": [*headers, *RESPONSE_HEADERS.items(), *closing]}
        elif self._has_unread_body and not message.get("more_body"):
            await self._send(cast("Any", {**message, "more_body": True}))
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(LINGER_S):
                    while self._has_unread_body:
                        await self._next_chunk()
            message = {"type": "http.response.body", "body": b""}
        await self._send(message)

    async def refuse(self, error: ApiError) -> None:
        body = msgspec.json.encode(error.failure)
        headers = {"content-type": "application/json", "content-length": str(len(body)), **error.headers}
        encoded = [(name.lower().encode(), value.encode()) for name, value in headers.items()]
        await self.send({"type": "http.response.start", "status": error.status, "headers": encoded})
        await self.send({"type": "http.response.body", "body": body})
