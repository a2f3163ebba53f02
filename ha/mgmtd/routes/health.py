# SPDX-License-Identifier: GPL-2.0-or-later
"""Health checks for load balancers."""

from __future__ import annotations

from typing import Literal

from litestar import HttpMethod, Router, route
from msgspec import Struct

from ha.client.health.verdict import node_objection, resource_objection
from ha.mgmtd.errors import ApiError
from ha.mgmtd.health import Health
from ha.mgmtd.security.access import PUBLIC

METHODS = [HttpMethod.GET, HttpMethod.HEAD, HttpMethod.OPTIONS]
"""HAProxy's default check is OPTIONS."""
NOT_CACHED = {"Cache-Control": "no-store"}


class Healthy(Struct, frozen=True):
    """The body of a 200."""

    healthy: bool = True


def health_routes(health: Health) -> Router:
    """Return /health and /health/resources/ID."""

    @route("/health", http_method=METHODS, summary="200 if this node may run resources, else 503")
    async def node() -> Healthy:
        return _answer(node_objection(*await health.inputs()))

    # A path, because a group of haresources is named by its first word, such as IPaddr::192.0.2.1/24.
    @route("/health/resources/{id:path}", http_method=METHODS, summary="200 if this node runs the resource, else 503")
    async def resource(id: str, role: Literal["started", "promoted"] = "started") -> Healthy:
        evidence, placement = await health.inputs()
        return _answer(resource_objection(evidence, placement, id.removeprefix("/"), promoted=role == "promoted"))

    return Router("/", route_handlers=[node, resource], opt=PUBLIC, response_headers=NOT_CACHED)


def _answer(objection: str) -> Healthy:
    if objection:
        raise ApiError(503, "unhealthy", objection, NOT_CACHED)
    return Healthy()
