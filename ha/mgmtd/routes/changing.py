# SPDX-License-Identifier: GPL-2.0-or-later
"""What the routes that change something share: their parameters, If-Match, and their answer."""

from __future__ import annotations

from typing import Annotated, Any

from litestar import Request, Response
from litestar.di import Provide
from litestar.openapi import ResponseSpec
from litestar.params import HeaderParameter, QueryParameter
from msgspec import Struct

from ha.mgmtd.errors import ApiError, Failure
from ha.mgmtd.jobs.changing import Changes
from ha.mgmtd.jobs.model import Answer, Change, ChangeJob, Operation, PlanJob, Tags, Yaml
from ha.mgmtd.security.access import caller_of

DEFAULT_WAIT_S = 60
MAX_WAIT_S = 600

AnyRequest = Request[Any, Any, Any]
IfMatch = Annotated[str | None, HeaderParameter(name="If-Match", description="The ETag of a plan or of /v1/config.")]
Merge = Annotated[bool, QueryParameter(description="Keep the entries that the body lacks, as PATCH /v1/config does.")]

PLAN_ANSWERS = {
    409: ResponseSpec(Failure, description="Refused, or another change is in progress.", generate_examples=False),
    412: ResponseSpec(Failure, description="The configuration has another ETag.", generate_examples=False),
    422: ResponseSpec(Failure, description="The configuration would be invalid.", generate_examples=False),
}
_REFUSED = "Refused, or another change is in progress. With `refusals`, it would cause an outage, and needs `force`."
CHANGE_ANSWERS = PLAN_ANSWERS | {
    409: ResponseSpec(Failure, description=_REFUSED, generate_examples=False),
    202: ResponseSpec(Change, description="Accepted; the cluster is still at work.", generate_examples=False),
}


class Mode(Struct, frozen=True):
    """How a request wants its change to be made."""

    dry_run: bool
    wait: bool
    timeout_s: int
    force: bool
    if_match: str | None
    caller: str


async def _mode(
    request: AnyRequest,
    dry_run: Annotated[bool, QueryParameter(description="Return the plan, and change nothing.")] = False,
    wait: Annotated[bool, QueryParameter(description="Wait until the cluster is idle.")] = True,
    timeout: Annotated[int, QueryParameter(ge=1, le=MAX_WAIT_S, description="Seconds to wait.")] = DEFAULT_WAIT_S,
    force: Annotated[bool, QueryParameter(description="Make the change even if it causes an outage.")] = False,
    if_match: IfMatch = None,
) -> Mode:
    refuse_other_parameters(request, "dry_run", "wait", "timeout", "force")
    return Mode(dry_run, wait, timeout, force, if_match, caller_of(request).name)


MODE = {"mode": Provide(_mode)}
"""The dependencies of a route that takes `mode: Mode`."""


def refuse_other_parameters(request: AnyRequest, *known: str) -> None:
    """Raise ApiError for an unknown or repeated query parameter: a misspelt `dry_run` must not make the change."""
    for name in request.query_params:
        if name not in known:
            expected = f"expected {', '.join(known)}" if known else "this route has none"
            raise ApiError(400, "invalid", f"unknown query parameter {name[:80]!r}: {expected}")
        if len(request.query_params.getall(name)) > 1:
            raise ApiError(400, "invalid", f"the query parameter {name} is given twice")


def tags_of(if_match: str | None) -> Tags:
    """Return the entity tags of an If-Match header. A shell may have dropped the quotes, or a proxy added `W/`."""
    if if_match is None or if_match.strip() == "*":
        return None
    bare = (each.strip().removeprefix("W/").strip('"') for each in if_match.split(","))
    return tuple(f'"{each}"' for each in bare)


async def carry_out(changes: Changes, subject: Operation | Yaml, mode: Mode) -> Response[Change]:
    """Plan the change or make it."""
    tags = tags_of(mode.if_match)
    if mode.dry_run:
        return response_of(await changes.plan(PlanJob(subject, tags)))
    job = ChangeJob(subject, tags, f"token {mode.caller}", mode.wait, mode.timeout_s, mode.force)
    return response_of(await changes.make(job))


def response_of(answer: Answer) -> Response[Change]:
    """Return the HTTP form of a plan or an outcome."""
    status = 202 if answer.change.outcome == "pending" else 200
    return Response(answer.change, status_code=status, headers={"ETag": answer.etag} if answer.etag else {})
