# SPDX-License-Identifier: GPL-2.0-or-later
"""The routes of the table of verbs."""

from litestar import Response, Router, post
from litestar.di import NamedDependency
from litestar.handlers import HTTPRouteHandler
from litestar.params import FromPath, JSONBody
from msgspec.structs import asdict

from ha.mgmtd.jobs.changing import Changes
from ha.mgmtd.jobs.model import Change, Operation
from ha.mgmtd.openapi import OptionalBody
from ha.mgmtd.routes.changing import CHANGE_ANSWERS, MODE, Mode, carry_out
from ha.mgmtd.security.access import needs
from ha.mgmtd.verbs import VERBS, Verb


def verb_routes(changes: Changes) -> Router:
    """Return POST /v1/COLLECTION/NAME/VERB for each verb."""
    return Router("/", route_handlers=[_route(changes, verb) for verb in VERBS], dependencies=MODE)


def _route(changes: Changes, verb: Verb) -> HTTPRouteHandler:
    is_first = verb is next(each for each in VERBS if each.verb == verb.verb)

    @post(
        f"/v1/{verb.collection}/{{name:str}}/{verb.verb}", status_code=200, summary=verb.about, opt=needs(verb.role),
        operation_id=verb.verb if is_first else f"{verb.verb}_{verb.collection}", responses=CHANGE_ANSWERS,
        operation_class=OptionalBody,
    )  # fmt: skip
    async def handle(
        name: FromPath[str],
        mode: NamedDependency[Mode],
        data: JSONBody[verb.options | None] = None,  # type: ignore[name-defined]
    ) -> Response[Change]:
        options = asdict(data or verb.options())
        operation = Operation(verb.planner, [name] if verb.takes_list else name, options, verb.fences)
        return await carry_out(changes, operation, mode)

    return handle
