# SPDX-License-Identifier: GPL-2.0-or-later
"""The browsers that have logged in. Sessions live in memory, so a restart of mgmtd ends them."""

from __future__ import annotations

import secrets

from msgspec import Struct

from ha.client.tokens import hash_of
from ha.mgmtd.security.limits import MAX_SESSIONS_PER_TOKEN, SESSION_LIFETIME_S


class Session(Struct, frozen=True):
    key: str
    """The hash of its cookie, so that the time of a lookup reveals nothing about a cookie."""
    token_hash: str
    csrf: str
    ends: float


class Sessions:
    def __init__(self) -> None:
        self._open: dict[str, Session] = {}

    def open(self, token_hash: str, now: float) -> tuple[str, Session]:
        """Return a new cookie and its session. Beyond the limit, the token's oldest session ends."""
        self._open = {key: each for key, each in self._open.items() if now < each.ends}
        siblings = [each for each in self._open.values() if each.token_hash == token_hash]
        if len(siblings) >= MAX_SESSIONS_PER_TOKEN:
            self.close(siblings[0])
        cookie = secrets.token_hex(32)
        session = Session(hash_of(cookie), token_hash, secrets.token_hex(32), now + SESSION_LIFETIME_S)
        self._open[session.key] = session
        return cookie, session

    def find(self, cookie: str, now: float) -> Session | None:
        session = self._open.get(hash_of(cookie))
        return session if session is not None and self.is_open(session, now) else None

    def is_open(self, session: Session, now: float) -> bool:
        return session.key in self._open and now < session.ends

    def close(self, session: Session) -> None:
        self._open.pop(session.key, None)
