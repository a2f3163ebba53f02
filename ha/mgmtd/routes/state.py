# SPDX-License-Identifier: GPL-2.0-or-later
"""Routes for the cluster's current state. They are answered from the follower, and add no load on the cluster."""

from __future__ import annotations

from typing import Annotated

from litestar import MediaType, Response, Router, get
from litestar.openapi import ResponseSpec
from litestar.params import Parameter
from litestar.response import Stream

from ha.client.status.model import Links, Status
from ha.client.tokens import Role
from ha.mgmtd.follower import Follower
from ha.mgmtd.routes.responses import returns
from ha.mgmtd.security.access import needs

EVENT_STREAM = "text/event-stream"


def state_routes(follower: Follower) -> Router:
    """Return /v1/status, /v1/links and /v1/events."""

    @get("/v1/status", summary="The status, as `ha status` prints it", responses=returns(Status))
    async def status() -> Response[bytes]:
        return Response((await follower.current()).status, media_type=MediaType.JSON)

    @get("/v1/links", summary="The heartbeat links from this node to its peers", responses=returns(Links))
    async def links() -> Response[bytes]:
        return Response((await follower.current()).links, media_type=MediaType.JSON)

    stream = ResponseSpec(str, media_type=EVENT_STREAM, description="Server-sent events", generate_examples=False)

    @get("/v1/events", summary="The status and its changes, as they happen", responses={200: stream})
    async def events(last: Annotated[str, Parameter(header="Last-Event-ID", required=False)] = "") -> Stream:
        headers = {"Cache-Control": "no-store", "X-Accel-Buffering": "no"}
        return Stream(follower.stream(last), media_type=EVENT_STREAM, headers=headers)

    return Router("/", route_handlers=[status, links, events], opt=needs(Role.VIEWER))
