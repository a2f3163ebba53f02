# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes each changing request to the cluster's log: before it acts, in case mgmtd dies, and with its outcome."""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import AsyncIterator, Callable
from http import HTTPStatus

from ha.client.process.audit import AuditLog
from ha.client.tokens import SECRET_PREFIX
from ha.lib.log_events import ChangeAnswered, ChangeRequested
from ha.lib.masking import mask
from ha.mgmtd.security.exchange import Exchange
from ha.root import Root

FLUSH_INTERVAL_S = 1
MAX_TEXT_CHARACTERS = 1000
_SECRET = re.compile(SECRET_PREFIX + "[0-9a-f]{32,}")


class ChangeLog:
    def __init__(self, root: Callable[[], Root]) -> None:
        self._root = root
        self._logs: dict[Root, AuditLog] = {}

    def requested(self, name: str, exchange: Exchange) -> None:
        event = ChangeRequested(name, exchange.method, _loggable(exchange.path), exchange.address)
        self._log().write(f"token {name} from {event.client} requests {event.method} {event.path}", event)

    def answered(self, name: str, exchange: Exchange) -> None:
        status = exchange.status or HTTPStatus.INTERNAL_SERVER_ERROR.value
        event = ChangeAnswered(name, exchange.method, _loggable(exchange.path), status)
        outcome = "succeeded" if status < HTTPStatus.BAD_REQUEST else "failed"
        self._log().write(f"token {name}: {event.method} {event.path} {outcome} with status {status}", event)

    def _log(self) -> AuditLog:
        root = self._root()
        if root not in self._logs:
            self._logs[root] = AuditLog(root, "mgmtd")
        return self._logs[root]

    @contextlib.asynccontextmanager
    async def running(self, _app: object) -> AsyncIterator[None]:
        """Deliver the lines that were held while logd was away."""
        flusher = asyncio.create_task(self._keep_flushing())
        try:
            yield
        finally:
            flusher.cancel()
            while self._logs:
                self._logs.popitem()[1].close()

    async def _keep_flushing(self) -> None:
        while True:
            await asyncio.sleep(FLUSH_INTERVAL_S)
            for log in self._logs.values():
                log.flush()


def _loggable(text: str) -> str:
    return mask(text, _SECRET.findall(text))[:MAX_TEXT_CHARACTERS]
