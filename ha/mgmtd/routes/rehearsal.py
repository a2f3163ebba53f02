# SPDX-License-Identifier: GPL-2.0-or-later
"""Routes that run one rehearsal at a time, and show its progress and the last result."""

from __future__ import annotations

import asyncio
import time
from typing import Annotated, cast

from litestar import Router, get, post
from litestar.openapi import ResponseSpec
from litestar.params import QueryParameter
from msgspec import Struct

from ha.client.rehearsal.model import Report
from ha.client.tokens import Role
from ha.mgmtd.errors import ApiError, Failure
from ha.mgmtd.jobs.model import Progress, RehearsalJob, Rehearsed
from ha.mgmtd.jobs.running import started
from ha.mgmtd.node import Node
from ha.mgmtd.openapi import OptionalYamlBody
from ha.mgmtd.routes.changing import AnyRequest, Merge, refuse_other_parameters
from ha.mgmtd.security.access import caller_of, needs

Lose = Annotated[int, QueryParameter(ge=1, le=32, description="The most nodes that are lost at once.")]

_ANSWERS = {
    409: ResponseSpec(Failure, description="Another rehearsal is running.", generate_examples=False),
    422: ResponseSpec(Failure, description="The configuration is invalid.", generate_examples=False),
}


class Running(Struct):
    """The cases of the running rehearsal, and the name of its token. `total` is 0 until the cases are known."""

    by: str
    done: int = 0
    total: int = 0


class Finished(Struct, frozen=True):
    """The last rehearsal. `finished` is in Unix seconds."""

    finished: int
    by: str
    lose: int
    from_file: bool
    result: Report


class Rehearsals(Struct):
    """The rehearsals of this mgmtd."""

    running: Running | None = None
    last: Finished | None = None


def rehearsal_routes(node: Node) -> Router:
    """Return /v1/rehearse."""
    rehearsals = Rehearsals()

    @get("/v1/rehearse", summary="The progress of the running rehearsal, and the last result")
    async def progress() -> Rehearsals:
        return rehearsals

    @post(
        "/v1/rehearse", status_code=200, summary="Rehearse failures, as `ha rehearse` does", responses=_ANSWERS,
        operation_class=OptionalYamlBody,
    )  # fmt: skip
    async def rehearse(request: AnyRequest, lose: Lose = 1, merge: Merge = False) -> Report:
        refuse_other_parameters(request, "lose", "merge")
        job = RehearsalJob(await request.body(), lose, merge)
        if rehearsals.running is not None:
            cause = f"{rehearsals.running.by} is running a rehearsal; GET /v1/rehearse shows its progress"
            raise ApiError(409, "busy", cause, {"Retry-After": "5"})
        rehearsals.running = running = Running(caller_of(request).name)
        work, gone = asyncio.create_task(_run(node, job, running)), asyncio.create_task(_disconnect(request))
        try:
            await asyncio.wait([work, gone], return_when=asyncio.FIRST_COMPLETED)
            if not work.done():
                raise ApiError(400, "cancelled", "the client closed the connection")
            rehearsals.last = Finished(int(time.time()), running.by, lose, bool(job.data), work.result())
            return rehearsals.last.result
        finally:
            rehearsals.running = None
            work.cancel()
            gone.cancel()

    return Router("/", route_handlers=[progress, rehearse], opt=needs(Role.ADMIN, changes=False))


async def _run(node: Node, job: RehearsalJob, running: Running) -> Report:
    async with started(node.root(), job) as child:
        while isinstance(message := await child.receive(), Progress):
            running.done, running.total = message.done, message.total
    assert isinstance(message, Rehearsed), type(message)
    return cast("Report", message.report)  # encodes as a Report, in a fraction of the memory


async def _disconnect(request: AnyRequest) -> None:
    while (await request.receive())["type"] != "http.disconnect":
        pass
