# SPDX-License-Identifier: GPL-2.0-or-later
"""Limits the number of event streams, and ends each one when its token or session ends."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable
from typing import Any

from litestar.datastructures import Headers
from litestar.types import Send

from ha.mgmtd.errors import ApiError
from ha.mgmtd.security.exchange import Exchange
from ha.mgmtd.security.limits import MAX_STREAMS, MAX_STREAMS_PER_TOKEN
from ha.mgmtd.security.logins import Login, Logins, too_many

CHECK_INTERVAL_S = 0.25


class Streams:
    def __init__(self, logins: Logins) -> None:
        self._logins = logins
        self._open: Counter[str] = Counter()

    async def supervise(self, exchange: Exchange, login: Login, respond: Callable[[Send], Awaitable[None]]) -> None:
        """Run `respond`, which may or may not begin a stream."""
        end = asyncio.timeout(None)
        watcher: asyncio.Task[None] | None = None
        refusal: ApiError | None = None

        async def send(message: Any) -> None:
            nonlocal watcher, refusal
            if _begins_stream(message):
                refusal = self._refusal(login.token.name)
                if refusal is None:
                    self._open[login.token.name] += 1
                    watcher = asyncio.create_task(self._watch(login, end))
                else:
                    end.reschedule(0)
            if refusal is None:
                await exchange.send(message)

        try:
            async with end:
                await respond(send)
        except TimeoutError:
            if not end.expired():
                raise
        finally:
            if watcher is not None:
                watcher.cancel()
                self._open -= Counter([login.token.name])
        if refusal is not None:
            await exchange.refuse(refusal)
        elif end.expired():
            await exchange.send({"type": "http.response.body", "body": b""})

    def _refusal(self, name: str) -> ApiError | None:
        if self._open[name] >= MAX_STREAMS_PER_TOKEN:
            return too_many("too-many-streams", f"token {name} has {MAX_STREAMS_PER_TOKEN} streams open; close one")
        if self._open.total() >= MAX_STREAMS:
            return too_many("too-many-streams", f"{MAX_STREAMS} streams are open on this node; use another node")
        return None

    async def _watch(self, login: Login, end: asyncio.Timeout) -> None:
        while await self._logins.is_still_valid(login):
            await asyncio.sleep(CHECK_INTERVAL_S)
        end.reschedule(0)


def _begins_stream(message: Any) -> bool:
    if message["type"] != "http.response.start":
        return False
    return Headers(message["headers"]).get("content-type", "").startswith("text/event-stream")
