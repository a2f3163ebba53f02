# SPDX-License-Identifier: GPL-2.0-or-later
"""Routes for the cluster's current state."""

from __future__ import annotations

from litestar import Router, get

from ha.client.roles import Role
from ha.client.status.model import Status
from ha.client.status.reading import read_status
from ha.mgmtd.blocking import Threads
from ha.mgmtd.node import Node
from ha.mgmtd.security.access import needs


def state_routes(node: Node, reads: Threads) -> Router:
    """Return /v1/status."""

    @get("/v1/status", summary="The status, as `ha status` prints it")
    async def status() -> Status:
        return await reads.run(read_status, node.root())

    return Router("/", route_handlers=[status], opt=needs(Role.VIEWER))
