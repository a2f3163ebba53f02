# SPDX-License-Identifier: GPL-2.0-or-later
"""Routes for earlier configurations: their list, their differences, and the return to one."""

from __future__ import annotations

from typing import Annotated

from litestar import Response, Router, get, post
from litestar.di import NamedDependency
from litestar.params import FromPath, QueryParameter

from ha.client.tokens import Role
from ha.mgmtd.jobs.changing import Changes
from ha.mgmtd.jobs.model import Change, Operation
from ha.mgmtd.node import Node
from ha.mgmtd.routes import changing
from ha.mgmtd.routes.changing import Mode
from ha.mgmtd.routes.configuration import REPLACEMENT_ANSWERS, require_if_match
from ha.mgmtd.routes.responses import JobReader, returns
from ha.mgmtd.security.access import needs
from ha.mgmtd.views.masked_history import Comparison, Revisions

Limit = Annotated[int, QueryParameter(ge=1, le=1000, description="How many configurations to list.")]
To = Annotated[str | None, QueryParameter(description="The configuration to compare with, if not the current one.")]


def history_routes(node: Node, changes: Changes) -> Router:
    """Return the routes under /v1/config/history."""
    reader = JobReader(node, "the history")

    @get("/", summary="Who changed what, and when", opt=needs(Role.VIEWER), responses=returns(Revisions))
    async def revisions(limit: Limit = 20) -> Response[bytes]:
        return await reader.answer("ha.mgmtd.jobs.reading:revisions", limit)

    @get("/{number:str}/diff", summary="What has changed since", opt=needs(Role.VIEWER), responses=returns(Comparison))
    async def diff(number: FromPath[str], to: To = None) -> Response[bytes]:
        return await reader.answer("ha.mgmtd.jobs.reading:comparison", number, to)

    @post(
        "/{number:str}/restore", status_code=200, summary="Return to an earlier configuration", opt=needs(Role.ADMIN),
        dependencies=changing.MODE, responses=REPLACEMENT_ANSWERS,
    )  # fmt: skip
    async def restore(number: FromPath[str], mode: NamedDependency[Mode]) -> Response[Change]:
        require_if_match(mode, "the plan (?dry_run=true)")
        return await changing.carry_out(changes, Operation("ha.mgmtd.views.masked_history:restore", number), mode)

    return Router("/v1/config/history", route_handlers=[revisions, diff, restore])
