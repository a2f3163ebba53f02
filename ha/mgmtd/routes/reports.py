# SPDX-License-Identifier: GPL-2.0-or-later
"""Routes that explain the cluster: resources, nodes, placement, dependencies, incidents and fencing."""

from __future__ import annotations

import functools
from collections.abc import Callable, Hashable
from typing import Annotated, Any

from litestar import MediaType, Response, Router, get
from litestar.params import FromPath, Parameter

from ha.client.explanation import Explanation
from ha.client.source.generation import cib_generation
from ha.client.tokens import Role
from ha.mgmtd import documents
from ha.mgmtd.blocking import RecentResults, Threads
from ha.mgmtd.jobs.reading import ResourceDetails
from ha.mgmtd.node import Node
from ha.mgmtd.routes.responses import JobReader, returns
from ha.mgmtd.security.access import needs
from ha.mgmtd.views.dependencies import Dependencies
from ha.mgmtd.views.node_details import NodeDetails

REUSE_S = 1.0
"""For how long an answer is reused while the CIB does not change."""
MAX_SINCE_S = 2**31

Since = Annotated[int | None, Parameter(ge=0, le=MAX_SINCE_S, description="Only incidents of the last so many seconds")]


def report_routes(cluster: Node, reads: Threads) -> Router:
    """Return the routes."""
    recent = RecentResults(reads, REUSE_S)
    reader = JobReader(cluster, "the details of resources")

    async def answer(read: Callable[..., bytes], *arguments: Hashable) -> Response[bytes]:
        key = (read, arguments, cib_generation(cluster.root()))
        return Response(await recent.get(key, functools.partial(read, *arguments)), media_type=MediaType.JSON)

    @get("/v1/resources/{id:str}/explain", summary="Why a resource runs where it does", responses=returns(Explanation))
    async def explain(id: str, node: str | None = None) -> Response[bytes]:
        return await answer(documents.explain, cluster.root(), id, node)

    @get("/v1/resources/{id:str}/dependencies", summary="What a resource is tied to", responses=returns(Dependencies))
    async def dependencies(id: str) -> Response[bytes]:
        return await answer(documents.dependency_graph, cluster.root(), id)

    @get("/v1/resources/{id:str}/details", summary="Settings and past operations", responses=returns(ResourceDetails))
    async def of_resource(id: FromPath[str]) -> Response[bytes]:
        return await reader.answer("ha.mgmtd.jobs.reading:resource", id)

    @get("/v1/nodes/{name:str}/details", summary="Attributes, links and workers", responses=returns(NodeDetails))
    async def of_node(name: FromPath[str]) -> Response[bytes]:
        return await answer(documents.node, cluster.root(), name)

    @get("/v1/timeline", summary="The incidents, as `ha timeline` lists them", responses=returns(dict[str, Any]))
    async def timeline(since_s: Since = None) -> Response[bytes]:
        return await answer(documents.timeline, cluster.roots(), since_s)

    @get("/v1/fencing", summary="Fencing readiness and history", responses=returns(dict[str, Any]))
    async def fencing() -> Response[bytes]:
        return await answer(documents.fencing, cluster.root())

    handlers = [explain, dependencies, of_resource, of_node, timeline, fencing]
    return Router("/", route_handlers=handlers, opt=needs(Role.VIEWER))
