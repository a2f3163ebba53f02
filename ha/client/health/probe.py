# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks this node's workers, and through its crmd the other members, for the evidence of a health check."""

from __future__ import annotations

import functools
import time
from typing import TypeVar

from ha.ccm.msg import GetMembership, MembershipEvent, View
from ha.client.health.model import Answers, Evidence, Silent
from ha.client.health.verdict import is_confirmed
from ha.crm.msg import GetState, State
from ha.haresources.msg import GetHolding, Holding
from ha.heartbeat.msg import GetNodes, Nodes
from ha.ipc.client import Connection, NotConnected, TimedOut
from ha.ipc.dialect import Dialect
from ha.lrm.msg import Activities, GetActivities
from ha.machine import Message
from ha.rmd.io.mode import haresources_mode
from ha.root import Root

PROBE_TIMEOUT_MS = 500
"""For all questions together."""

M = TypeVar("M", bound=Message)
_dialect = functools.cache(Dialect)


def probe(root: Root, *, awaits_dc: bool) -> Evidence:
    """Return new evidence. With `awaits_dc`, wait for the DC's answer even if enough other members have confirmed.

    The connections last only for this call, so a frozen caller blocks no worker.
    """
    questions = _Questions(root)
    try:
        questions.ask("heartbeat", GetNodes(), Nodes)
        if haresources_mode(root):
            return questions.ask("haresources", GetHolding(), Holding)
        questions.connect("cib").close()  # the handshake shows that its loop runs
        membership = questions.ask("ccm", GetMembership(), MembershipEvent)
        activities = questions.ask("lrmd", GetActivities(), Activities)
        with questions.connect("crmd") as crmd:
            own = crmd.ask(GetState(request_id=crmd.new_request_id()), questions.left_ms())
            assert isinstance(own, State), own
            witnesses = questions.witnesses(crmd, membership.view, own, awaits_dc) if membership.view else ()
    except TimedOut:
        return Silent(f"{questions.worker} on this node does not answer within {PROBE_TIMEOUT_MS} ms")
    except NotConnected as error:
        return Silent(str(error))
    return Answers(membership, own, witnesses, activities.resources)


class _Questions:
    """Questions that share one deadline. The methods raise NotConnected."""

    def __init__(self, root: Root) -> None:
        self._root = root
        self._deadline = time.monotonic() + PROBE_TIMEOUT_MS / 1000
        self.worker = ""
        """The worker that was asked last."""

    def left_ms(self) -> int:
        return max(1, int((self._deadline - time.monotonic()) * 1000))

    def connect(self, worker: str) -> Connection:
        self.worker = worker
        return Connection.open(
            self._root, worker, program="health", timeout_ms=self.left_ms(), dialect=_dialect(worker)
        )

    def ask(self, worker: str, question: Message, kind: type[M]) -> M:
        with self.connect(worker) as link:
            answer = link.ask(question, self.left_ms())
        if not isinstance(answer, kind):
            raise NotConnected(f"{worker} answered {type(answer).__name__}: is it another version?")
        return answer

    def witnesses(self, crmd: Connection, view: View, own: State, awaits_dc: bool) -> tuple[State, ...]:
        """Ask all other members, and wait only until enough have confirmed: one may just have died."""
        others = [name for name in view.names() if name != own.node]
        for name in others:
            crmd.send(GetState(request_id=crmd.new_request_id(), node=name))
        answers: list[State] = []
        awaited = {own.dc} & set(others) if awaits_dc else set()
        while len(answers) < len(others) and (awaited or not is_confirmed(view, own, answers)):
            try:
                answer = crmd.receive(self.left_ms())
            except TimedOut:
                break
            assert isinstance(answer, State), answer
            answers.append(answer)
            awaited.discard(answer.node)
        return tuple(answers)
