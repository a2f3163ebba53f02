# SPDX-License-Identifier: GPL-2.0-or-later
"""Routes that test what a failover would need. They start, stop and switch nothing."""

from __future__ import annotations

from typing import Any

from litestar import Response, Router, post
from litestar.params import FromPath

from ha.client.drill.model import Drill
from ha.client.tokens import Role
from ha.mgmtd.node import Node
from ha.mgmtd.routes.changing import AnyRequest, refuse_other_parameters
from ha.mgmtd.routes.responses import JobReader, returns
from ha.mgmtd.security.access import needs


def drill_routes(node: Node) -> Router:
    """Return the routes. They refuse every parameter, so that `dry_run` is not taken for granted."""
    devices, resources = JobReader(node, "a test of the fence devices"), JobReader(node, "a drill")

    @post(
        "/v1/fencing/drill", status_code=200, summary="Test the fence devices, as `ha fencing drill` does",
        responses=returns(dict[str, Any]),
    )  # fmt: skip
    async def drill_devices(request: AnyRequest) -> Response[bytes]:
        refuse_other_parameters(request)
        return await devices.answer("ha.mgmtd.jobs.drilling:devices")

    @post(
        "/v1/resources/{name:str}/drill", status_code=200, responses=returns(Drill),
        summary="Ask each node whether it could run the resource, as `ha resource drill` does",
    )  # fmt: skip
    async def drill_resource(request: AnyRequest, name: FromPath[str]) -> Response[bytes]:
        refuse_other_parameters(request)
        return await resources.answer("ha.mgmtd.jobs.drilling:resource", name)

    return Router("/", route_handlers=[drill_devices, drill_resource], opt=needs(Role.OPERATOR))
