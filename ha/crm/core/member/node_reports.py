# SPDX-License-Identifier: GPL-2.0-or-later
"""Collects this node's report, on request: the workers from rmd, and the operations from lrmd and connectd.

Nothing is cached, so a report is never older than its request. A worker that is down or does not answer in time is
named in the report.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import TypeAlias

from msgspec import Struct
from msgspec.structs import replace

import ha
from ha.ccm.msg import GetVoting, Voting
from ha.crm.core.member.context import Context
from ha.crm.core.member.executor import Executor
from ha.crm.core.member.membership import Membership
from ha.crm.msg import NodeReport
from ha.heartbeat.msg import GetNodes, Nodes
from ha.ipc.disks import DiskFault, ReadDiskFaults
from ha.lib.machine import Execute
from ha.lrm.msg import Account, GetAccount
from ha.rmd.msg import GetWorkers, Workers

ANSWER_TIMEOUT_MS = 1_500
"""A program waits longer than this for the crmd, so that a hung lrmd is not taken for a hung crmd."""

DISKS = "disks"
"""The operation that reads the disks' faults. Its outcome is awaited like the answer of a worker."""

Answer: TypeAlias = Workers | Nodes | Voting | Account | tuple[DiskFault, ...]
Answers: TypeAlias = Mapping[str, Answer]
"""By worker."""


class _Collection(Struct):
    deliver: Callable[[NodeReport], None]
    asked: tuple[str, ...]
    awaited: set[str]
    answers: dict[str, Answer] = {}


class NodeReports:
    def __init__(self, context: Context, membership: Membership, executor: Executor) -> None:
        self._context, self._membership, self._executor = context, membership, executor
        self._collections: dict[int, _Collection] = {}
        """By serial. Each lasts for at most ANSWER_TIMEOUT_MS."""
        self._is_reading_disks = False

    def sources(self) -> tuple[str, ...]:
        """Return the workers that contribute to a report now."""
        has_remote_nodes = self._executor.connections or self._context.is_linked("connectd")
        return ("rmd", "lrmd", "connectd") if has_remote_nodes else ("rmd", "lrmd")

    def collect(
        self, deliver: Callable[[NodeReport], None], *, with_links: bool = False, with_disks: bool = False,
        with_votes: bool = False,
    ) -> None:  # fmt: skip
        """Ask the workers, and call `deliver` when all have answered or the time is up."""
        context, asked = self._context, self.sources()
        serial, awaited = context.next_serial(), {worker for worker in asked if context.is_linked(worker)}
        self._collections[serial] = _Collection(deliver, asked, awaited)
        for worker in asked:
            context.send_to_worker(worker, GetWorkers() if worker == "rmd" else GetAccount(serial=serial))
        if with_links and context.is_linked("heartbeat"):
            awaited.add("heartbeat")
            context.send_to_worker("heartbeat", GetNodes())
        if with_votes and context.is_linked("ccm"):
            awaited.add("ccm")
            context.send_to_worker("ccm", GetVoting())
        if with_disks:
            awaited.add(DISKS)
            if not self._is_reading_disks:
                self._is_reading_disks = True
                context.emit(Execute(DISKS, ReadDiskFaults()))
        context.arm_in(f"node-reports/{serial}", ANSWER_TIMEOUT_MS if awaited else 0)

    def on_listing(self, worker: str, message: Workers | Nodes | Voting) -> None:
        for serial in list(self._collections):  # these answers do not name their requests
            self._on_answer(serial, worker, message)

    def on_disks_read(self, outcome: object) -> None:
        self._is_reading_disks = False
        assert isinstance(outcome, tuple), outcome
        for serial in list(self._collections):
            self._on_answer(serial, DISKS, outcome)

    def on_account(self, worker: str, message: Account) -> None:
        self._on_answer(message.serial, worker, message)

    def on_unlinked(self, worker: str) -> None:
        for serial in list(self._collections):
            self._on_answer(serial, worker, None)

    def on_timer(self, timer: str) -> None:
        self._finish(int(timer.partition("/")[2]))

    def _on_answer(self, serial: int, worker: str, answer: Answer | None) -> None:
        collection = self._collections.get(serial)
        if collection is None or worker not in collection.awaited:
            return
        collection.awaited.remove(worker)
        if answer is not None:
            collection.answers[worker] = answer
        if not collection.awaited:
            self._context.disarm(f"node-reports/{serial}")
            self._finish(serial)

    def _finish(self, serial: int) -> None:
        if (collection := self._collections.pop(serial, None)) is not None:
            view_age_ms = self._context.now - self._membership.view_arrived_at
            collection.deliver(replace(report_of(collection.asked, collection.answers), view_age_ms=view_age_ms))


def report_of(asked: Collection[str], answers: Answers) -> NodeReport:
    """Return the report that the answers of these workers make."""
    accounts = [answer for _, answer in sorted(answers.items()) if isinstance(answer, Account)]
    nodes = next((answer for answer in answers.values() if isinstance(answer, Nodes)), None)
    return NodeReport(
        release=ha.__version__,
        workers=tuple(line for answer in answers.values() if isinstance(answer, Workers) for line in answer.workers),
        silent=tuple(worker for worker in asked if worker not in answers),
        recurring=tuple(line for account in accounts for line in account.recurring),
        operations=tuple(line for account in accounts for line in account.operations),
        alerts=tuple(each for account in accounts for each in account.alerts),
        remote_nodes=tuple(node for account in accounts for node in account.remote_nodes),
        peers=None if nodes is None else tuple(nodes.nodes),
        disks=next((answer for answer in answers.values() if isinstance(answer, tuple)), ()),
        media=() if nodes is None else nodes.media,
        voting=next((answer for answer in answers.values() if isinstance(answer, Voting) and answer.votes), None),
        failing_checks=tuple(line for account in accounts for line in account.failing_checks),
    )
