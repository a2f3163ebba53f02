# SPDX-License-Identifier: GPL-2.0-or-later
"""The route for Prometheus."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from typing import Any

from litestar import Request, Response, Router, get

from ha.client.metrics.exposition import CONTENT_TYPES, FORMATS, accepted_format, render
from ha.client.metrics.reading import Metrics, read_metrics
from ha.client.tokens import Role
from ha.mgmtd.blocking import Threads
from ha.mgmtd.node import Node
from ha.mgmtd.security.access import PUBLIC, needs

PAUSE_S = 0.1
"""Between the end of a collection and the start of the next, so that a flood of scrapes cannot keep workers busy."""

log = logging.getLogger(__name__)


class Scrapes:
    """Runs one collection at a time. Requests for one format that overlap share its text, which is never cached."""

    def __init__(self, collect: Callable[[], Metrics]) -> None:
        self._collect = collect
        self._thread = Threads("scrapes", count=1, max_waiting=len(FORMATS))
        self._pending: dict[str, asyncio.Task[bytes]] = {}
        self._next_start = 0.0
        self._warnings: tuple[str, ...] = ()

    async def text(self, text_format: str) -> bytes:
        """Return the text of the pending collection, or of a new one."""
        if text_format not in self._pending:
            self._pending[text_format] = asyncio.create_task(self._run(text_format))
        return await asyncio.shield(self._pending[text_format])

    async def _run(self, text_format: str) -> bytes:
        loop = asyncio.get_running_loop()
        try:
            await asyncio.sleep(max(0, self._next_start - loop.time()))
            return await self._thread.run(self._render, text_format)
        finally:
            self._next_start = loop.time() + PAUSE_S
            del self._pending[text_format]

    def _render(self, text_format: str) -> bytes:
        found = self._collect()
        for warning in found.warnings:
            if warning not in self._warnings:
                log.warning("%s", warning)
        self._warnings = found.warnings
        return render(found.families, text_format).encode()


def metrics_routes(node: Node, *, needs_token: bool) -> Router:
    """Return /metrics."""
    scrapes = Scrapes(lambda: read_metrics(node.root()))

    @get("/metrics", summary="The metrics, as `ha metrics` prints them", media_type="text/plain")
    async def metrics(request: Request[Any, Any, Any]) -> Response[bytes]:
        """OpenMetrics if the Accept header names it, else Prometheus' text format. Stale cluster state is left out."""
        text_format = accepted_format(request.headers.get("accept", ""))
        headers = {"Content-Type": CONTENT_TYPES[text_format], "Vary": "Accept"}
        return Response(await scrapes.text(text_format), headers=headers)

    return Router("/", route_handlers=[metrics], opt=needs(Role.VIEWER) if needs_token else PUBLIC)
