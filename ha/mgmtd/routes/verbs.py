# SPDX-License-Identifier: GPL-2.0-or-later
"""Routes that operate resources and nodes, as `ha resource` and `ha node` do."""

from typing import Annotated

from litestar import Response, Router, post
from litestar.di import NamedDependency
from litestar.handlers import HTTPRouteHandler
from litestar.params import FromPath, JSONBody
from msgspec import Meta, Struct, field
from msgspec.structs import asdict

from ha.client.roles import Role
from ha.mgmtd.jobs.changing import Changes
from ha.mgmtd.jobs.model import Change, Operation, Verb
from ha.mgmtd.openapi import OptionalBody
from ha.mgmtd.routes.changing import CHANGE_ANSWERS, MODE, Mode, carry_out
from ha.mgmtd.security.access import needs


class NoOptions(Struct, forbid_unknown_fields=True):
    """The verb has no options."""


class OnNode(NoOptions):
    """Limits the verb to one node."""

    node: Annotated[str, Meta(min_length=1)] | None = None


class MoveOptions(OnNode):
    """Without `node`, the resource moves away from its node. `for` is a duration such as 1h."""

    lifetime: str | None = field(default=None, name="for")


class MaintenanceOptions(NoOptions):
    """`on: false` ends the maintenance."""

    on: bool = True


_VERBS: tuple[tuple[str, Verb, type[NoOptions], str], ...] = (
    ("resources", "start", NoOptions, "Let a resource run"),
    ("resources", "stop", NoOptions, "Stop a resource and keep it stopped"),
    ("resources", "restart", OnNode, "Stop a resource and start it again"),
    ("resources", "move", MoveOptions, "Move a resource, until it is cleared"),
    ("resources", "clear", OnNode, "Remove the moves and bans of a resource"),
    ("resources", "cleanup", OnNode, "Forget the failures of a resource"),
    ("nodes", "standby", NoOptions, "Move all resources off a node"),
    ("nodes", "online", NoOptions, "End the standby and the maintenance of a node"),
    ("nodes", "maintenance", MaintenanceOptions, "Leave the resources of a node unmanaged"),
)


def verb_routes(changes: Changes) -> Router:
    """Return POST /v1/resources/ID/VERB and POST /v1/nodes/NAME/VERB."""
    handlers = [_route(changes, *verb) for verb in _VERBS]
    return Router("/", route_handlers=handlers, opt=needs(Role.OPERATOR), dependencies=MODE)


def _route(changes: Changes, kind: str, verb: Verb, options: type[NoOptions], summary: str) -> HTTPRouteHandler:
    @post(
        f"/v1/{kind}/{{name:str}}/{verb}", status_code=200, summary=summary, operation_id=verb,
        responses=CHANGE_ANSWERS, operation_class=OptionalBody,
    )  # fmt: skip
    async def handle(
        name: FromPath[str],
        mode: NamedDependency[Mode],
        data: JSONBody[options | None] = None,  # type: ignore[valid-type]
    ) -> Response[Change]:
        return await carry_out(changes, Operation(verb, name, **({} if data is None else asdict(data))), mode)

    return handle
