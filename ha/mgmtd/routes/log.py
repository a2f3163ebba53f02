# SPDX-License-Identifier: GPL-2.0-or-later
"""The route for the log. It is closed to viewers: the log has agents' output and the addresses of other users."""

from __future__ import annotations

import functools
from typing import Annotated

from litestar import MediaType, Response, Router, get
from litestar.params import QueryParameter

from ha.client.tokens import Role
from ha.lib.machine import Level
from ha.mgmtd import documents
from ha.mgmtd.blocking import RecentResults, Threads
from ha.mgmtd.node import Node
from ha.mgmtd.routes.reports import MAX_SINCE_S, REUSE_S
from ha.mgmtd.routes.responses import returns
from ha.mgmtd.security.access import needs
from ha.mgmtd.views.log_search import Excerpt, Filter

MAX_LINES = 2_000


def log_routes(cluster: Node) -> Router:
    """Return /v1/log. One search runs at a time, because each other member starts a process for it."""
    recent = RecentResults(Threads("searches of the log", count=1, max_waiting=8), REUSE_S)

    @get("/v1/log", summary="The newest lines of all nodes' logs", opt=needs(Role.OPERATOR), responses=returns(Excerpt))
    async def log(
        node: Annotated[str, QueryParameter(description="Only this node.")] = "",
        module: Annotated[str, QueryParameter(description="Only this worker or program.")] = "",
        level: Annotated[Level, QueryParameter(description="Only this level and the higher ones.")] = "debug",
        text: Annotated[str, QueryParameter(description="Only lines with this text, in any letter case.")] = "",
        since_s: Annotated[int | None, QueryParameter(ge=1, le=MAX_SINCE_S, description="The greatest age.")] = None,
        limit: Annotated[int, QueryParameter(ge=1, le=MAX_LINES, description="How many lines.")] = Filter().limit,
    ) -> Response[bytes]:
        wanted = Filter(node=node, module=module, level=level, text=text, since_s=since_s, limit=limit)
        found = await recent.get(wanted, functools.partial(documents.log, cluster.roots(), wanted))
        return Response(found, media_type=MediaType.JSON)

    return Router("/", route_handlers=[log])
