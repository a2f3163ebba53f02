# SPDX-License-Identifier: GPL-2.0-or-later
"""Routes for the console's forms, and the list of constraints. A form for an existing object is sent to its `edit`."""

from typing import Annotated, Literal

from litestar import Response, Router, get, post
from litestar.di import NamedDependency
from litestar.params import FromPath, JSONBody, QueryParameter

from ha.client.tokens import Role
from ha.mgmtd.forms.model import WebForm
from ha.mgmtd.jobs.changing import Changes
from ha.mgmtd.jobs.model import Change, Operation
from ha.mgmtd.node import Node
from ha.mgmtd.routes.changing import CHANGE_ANSWERS, MODE, Mode, carry_out
from ha.mgmtd.routes.responses import JobReader, returns
from ha.mgmtd.security.access import needs
from ha.mgmtd.verbs import FormValues

_FORMS = "ha.mgmtd.forms"
_WITH_AGENT = ("resource", "device")
_PLANNERS = {**dict.fromkeys(_WITH_AGENT, "resource_changes"), "alert": "alert_forms"}

Kind = FromPath[Literal["resource", "device", "location", "colocation", "order", "alert"]]
Collection = FromPath[Literal["resources", "constraints"]]
Name = Annotated[str | None, QueryParameter(max_length=255, pattern=r"^[^\x00-\x1f]*$")]


def form_routes(node: Node, changes: Changes) -> Router:
    """Return /v1/forms, /v1/options and /v1/constraints. Forms are for admins: making one runs an agent."""
    forms, lists = JobReader(node, "forms"), JobReader(node, "the constraints")

    @get(
        "/v1/constraints", summary="The constraints", responses=returns(list[dict[str, object]]), opt=needs(Role.VIEWER)
    )
    async def constraints(resource: Name = None) -> Response[bytes]:
        return await lists.answer(f"{_FORMS}.constraint_forms:listed", resource)

    @get("/v1/forms/new/{kind:str}", summary="The form for a new object", responses=returns(WebForm))
    async def new(kind: Kind, agent: Name = None) -> Response[bytes]:
        if kind in _WITH_AGENT:
            return await forms.answer(f"{_FORMS}.resource_forms:new", kind, agent or "")
        if kind == "alert":
            return await forms.answer(f"{_FORMS}.alert_forms:new")
        return await forms.answer(f"{_FORMS}.constraint_forms:new", kind)

    @get("/v1/forms/edit/{collection:str}/{name:str}", summary="The form for an object", responses=returns(WebForm))
    async def existing(collection: Collection, name: FromPath[str]) -> Response[bytes]:
        reader = "resource_forms:existing" if collection == "resources" else "constraint_forms:existing"
        return await forms.answer(f"{_FORMS}.{reader}", name)

    @post(
        "/v1/forms/new/{kind:str}", status_code=200, summary="Create a resource, device, constraint or alert",
        responses=CHANGE_ANSWERS, dependencies=MODE,
    )  # fmt: skip
    async def create(kind: Kind, mode: NamedDependency[Mode], data: JSONBody[FormValues]) -> Response[Change]:
        planner = f"{_FORMS}.{_PLANNERS.get(kind, 'constraint_forms')}:create"
        return await carry_out(changes, Operation(planner, kind, {"values": data.values}), mode)

    @get("/v1/forms/options", summary="The form for the cluster options", responses=returns(WebForm))
    async def options() -> Response[bytes]:
        return await forms.answer(f"{_FORMS}.option_forms:form")

    @post(
        "/v1/options", status_code=200, summary="Set and remove cluster options", responses=CHANGE_ANSWERS,
        dependencies=MODE,
    )  # fmt: skip
    async def set_options(mode: NamedDependency[Mode], data: JSONBody[FormValues]) -> Response[Change]:
        return await carry_out(changes, Operation(f"{_FORMS}.option_forms:edit", "", {"values": data.values}), mode)

    return Router("/", route_handlers=[constraints, new, existing, create, options, set_options], opt=needs(Role.ADMIN))
