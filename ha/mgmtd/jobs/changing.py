# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs plans and changes. One change writes at a time; several may wait for the cluster.

Fencing does not queue behind changes: it is the remedy for a change that waits for a stop that hangs.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging

from ha.mgmtd.jobs.model import Answer, ChangeJob, Delayed, Operation, PlanJob, Writing, Written
from ha.mgmtd.jobs.running import Slots, answer_of, receive_in_time, started
from ha.mgmtd.node import Node

MAX_PLANS = 2
MAX_CHANGES = 4

log = logging.getLogger(__name__)


class Changes:
    """The plans and changes of one mgmtd."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._planning = Slots(MAX_PLANS, "too many plans are being made")
        self._changing = Slots(MAX_CHANGES, f"{MAX_CHANGES} changes are in progress, and nothing was changed", 409)
        self._writing = Slots(1, "another change is being written, and nothing was changed", 409)
        self._fencing = Slots(MAX_CHANGES, f"{MAX_CHANGES} fencing requests are in progress", 409)
        self._tasks: set[asyncio.Task[None]] = set()

    async def plan(self, job: PlanJob) -> Answer:
        """Return the plan of a change."""
        async with self._planning.slot():
            return await answer_of(self._node.root(), job, Answer)

    async def make(self, job: ChangeJob) -> Answer:
        """Make a change, and return its outcome.

        If a deletion or a move still has a write to make at the job's timeout, the answer is `pending` and has no
        entity tag, and the change goes on.
        """
        answer: asyncio.Future[Answer] = asyncio.get_running_loop().create_future()
        task = asyncio.create_task(self._answer(job, answer))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return await answer

    async def _answer(self, job: ChangeJob, answer: asyncio.Future[Answer]) -> None:
        try:
            _offer(answer, await self._follow(job, answer))
        except Exception as error:
            if answer.done():
                log.warning("the change by %s failed after its request had ended: %r", job.author, str(error))
            else:
                answer.set_exception(error)

    async def _follow(self, job: ChangeJob, answer: asyncio.Future[Answer]) -> Answer:
        fences = isinstance(job.subject, Operation) and job.subject.fences
        async with (self._fencing if fences else self._changing).slot(), contextlib.AsyncExitStack() as writing:
            if not fences:
                await writing.enter_async_context(self._writing.slot())
            async with started(self._node.root(), job) as child:
                message = await receive_in_time(child)
                while isinstance(message, Writing | Delayed):  # again if it lost a race with another writer
                    if isinstance(message, Delayed):
                        await writing.aclose()
                    elif message.outlasts_timeout:
                        pending = Answer(message.change, "")
                        timer = asyncio.get_running_loop().call_later(job.timeout_s, _offer, answer, pending)
                        answer.add_done_callback(lambda _, timer=timer: timer.cancel())  # type: ignore[misc]
                    message = await child.receive()
                assert isinstance(message, Written), type(message)
                await writing.aclose()
                message = await child.receive()
        assert isinstance(message, Answer), type(message)
        return message


def _offer(future: asyncio.Future[Answer], answer: Answer) -> None:
    if not future.done():
        future.set_result(answer)
