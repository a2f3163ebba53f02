# SPDX-License-Identifier: GPL-2.0-or-later
"""Routes for the configuration as YAML. A body is read as YAML whatever its Content-Type; JSON is YAML too."""

from __future__ import annotations

from typing import Annotated, Literal

from litestar import Response, Router, get, patch, post, put
from litestar.di import NamedDependency
from litestar.openapi import ResponseSpec
from litestar.params import QueryParameter

from ha.client.tokens import Role
from ha.mgmtd.errors import ApiError, Failure
from ha.mgmtd.jobs.changing import Changes
from ha.mgmtd.jobs.model import Change, Exported, ExportJob, PlanJob, Yaml
from ha.mgmtd.jobs.running import Slots, answer_of
from ha.mgmtd.node import Node
from ha.mgmtd.openapi import YAML, YamlBody
from ha.mgmtd.routes import changing
from ha.mgmtd.routes.changing import AnyRequest, IfMatch, Merge, Mode
from ha.mgmtd.security.access import needs

GroupForm = Annotated[
    Literal["list", "mapping"],
    QueryParameter(description="The form of a group's members. Only a list keeps its order in tools that sort keys."),
]
REPLACEMENT_ANSWERS = changing.CHANGE_ANSWERS | {
    428: ResponseSpec(Failure, description="If-Match is missing.", generate_examples=False),
}


def require_if_match(mode: Mode, source: str) -> None:
    """Raise ApiError if a request would replace the configuration without naming the one that it has seen."""
    if mode.if_match is None and not mode.dry_run:
        cause = f"If-Match is missing; send the ETag of {source}, so that no other change is overwritten"
        raise ApiError(428, "precondition-required", cause)


def configuration_routes(node: Node, changes: Changes) -> Router:
    """Return /v1/config and /v1/plan."""
    exporting = Slots(1, "too many requests are waiting for the configuration")

    @get("/v1/config", summary="The configuration, with masks for secrets", media_type=YAML, opt=needs(Role.VIEWER))
    async def export(groups: GroupForm = "mapping") -> Response[str]:
        async with exporting.slot():
            exported = await answer_of(node.root(), ExportJob(group_lists=groups == "list"), Exported)
        return Response(exported.text, media_type=f"{YAML}; charset=utf-8", headers={"ETag": exported.etag})

    @post(
        "/v1/plan", status_code=200, summary="Plan a configuration, and change nothing",
        opt=needs(Role.ADMIN, changes=False), responses=changing.PLAN_ANSWERS, operation_class=YamlBody,
    )  # fmt: skip
    async def plan(request: AnyRequest, merge: Merge = False, if_match: IfMatch = None) -> Response[Change]:
        job = PlanJob(Yaml(await request.body(), merge), changing.tags_of(if_match))
        return changing.response_of(await changes.plan(job))

    @put(
        "/v1/config", summary="Apply a configuration; a mask keeps the stored value", opt=needs(Role.ADMIN),
        dependencies=changing.MODE, responses=REPLACEMENT_ANSWERS, operation_class=YamlBody,
    )  # fmt: skip
    async def apply(request: AnyRequest, mode: NamedDependency[Mode]) -> Response[Change]:
        require_if_match(mode, "GET /v1/config")
        return await changing.carry_out(changes, Yaml(await request.body()), mode)

    @patch(
        "/v1/config", summary="Add entries, or replace those of their names", opt=needs(Role.ADMIN),
        dependencies=changing.MODE, responses=changing.CHANGE_ANSWERS, operation_class=YamlBody,
    )  # fmt: skip
    async def merge_entries(request: AnyRequest, mode: NamedDependency[Mode]) -> Response[Change]:
        return await changing.carry_out(changes, Yaml(await request.body(), merge=True), mode)

    return Router("/", route_handlers=[export, plan, apply, merge_entries])
