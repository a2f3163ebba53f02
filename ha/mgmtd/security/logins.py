# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the token behind a request, and limits each client's rate.

A right token is never refused because of what others do from the same address: only wrong ones are counted against it.
"""

from __future__ import annotations

import time

from msgspec import Struct

from ha.client.tokens import Token
from ha.mgmtd.errors import ApiError
from ha.mgmtd.security import limits
from ha.mgmtd.security.known_tokens import KnownTokens
from ha.mgmtd.security.sessions import Session, Sessions

_RETRY = {"Retry-After": "1"}


class Login(Struct, frozen=True):
    token: Token
    token_hash: str
    session: Session | None = None
    """None for a bearer token."""


def unauthorized(cause: str) -> ApiError:
    return ApiError(401, "unauthorized", cause, {"WWW-Authenticate": 'Bearer realm="ha"'})


def too_many(code: str, cause: str) -> ApiError:
    return ApiError(429, code, cause, _RETRY)


class Logins:
    def __init__(self, tokens: KnownTokens) -> None:
        self.sessions = Sessions()
        self._tokens = tokens
        self._requests = limits.RateLimiter(limits.REQUESTS_PER_SECOND, limits.REQUEST_BURST)
        self._failures = limits.RateLimiter(limits.FAILED_LOGINS_PER_SECOND, limits.FAILED_LOGIN_BURST)

    async def by_token(self, secret: str, address: str) -> Login:
        """Raises ApiError."""
        await self._tokens.refresh()
        token_hash = self._tokens.hash_for(secret.strip())
        token = None if token_hash is None else self._tokens.valid(token_hash)
        if token_hash is not None and token is not None:
            return Login(token, token_hash)
        if not self._failures.admits(address, time.monotonic()):
            raise too_many("too-many-logins", f"too many invalid tokens from {address}; a valid token still works")
        problem = "the token is unknown or revoked" if token_hash is None else "the token has expired"
        raise unauthorized(f"{problem}; to get a new one, run as root on a node: ha web token create NAME --role ROLE")

    async def by_cookie(self, cookie: str) -> Login:
        """Raises ApiError."""
        session = self.sessions.find(cookie, time.monotonic())
        if session is not None:
            await self._tokens.refresh()
            if token := self._tokens.valid(session.token_hash):
                return Login(token, session.token_hash, session)
        raise unauthorized("the session has ended, or its token is revoked or expired; log in again")

    async def is_still_valid(self, login: Login) -> bool:
        await self._tokens.refresh()
        is_open = login.session is None or self.sessions.is_open(login.session, time.monotonic())
        return is_open and self._tokens.valid(login.token_hash) is not None

    def count_request(self, client: str) -> None:
        """Raises ApiError if the client, a token or an address, is over its rate."""
        if not self._requests.admits(client, time.monotonic()):
            cause = f"too many requests from {client}: the limit is {limits.REQUESTS_PER_SECOND} a second"
            raise too_many("too-many-requests", cause)
