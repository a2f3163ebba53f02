# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks this node's workers, and through its crmd the other members, for the evidence of a health check."""

from __future__ import annotations

import time
from typing import TypeVar

from ha.ccm.msg import GetMembership, MembershipEvent, View
from ha.cib.msg import GetStorage, Storage
from ha.client.health.model import Answers, Evidence, Silent
from ha.client.health.verdict import is_confirmed
from ha.crm.msg import GetState, State
from ha.haresources.msg import GetHolding, Holding
from ha.heartbeat.msg import GetNodes, Nodes
from ha.ipc.client import Connection, Gone, NotConnected, TimedOut
from ha.lib.machine import Message
from ha.lrm.msg import Activities, GetActivities
from ha.rmd.io.mode import haresources_mode
from ha.root import Root

PROBE_TIMEOUT_MS = 500
"""The total time for all requests of one probe."""

M = TypeVar("M", bound=Message)


class Prober:
    """Probes one node, from one thread at a time.

    It keeps its connections, because the handshakes would cost more than the questions. Workers send nothing on them
    unasked, so a frozen caller fills no queue.
    """

    def __init__(self, root: Root) -> None:
        self._root = root
        self._links: dict[str, Connection] = {}
        self._deadline = 0.0
        self._worker = ""
        """The worker that was asked last."""

    def probe(self, *, awaits_dc: bool) -> Evidence:
        """Return new evidence. With `awaits_dc`, wait for the DC's answer even if enough members have confirmed."""
        self._deadline = time.monotonic() + PROBE_TIMEOUT_MS / 1000
        try:
            return self._evidence(awaits_dc)
        except NotConnected as error:
            while self._links:  # a late answer must not be taken for that of the next question
                self._links.popitem()[1].close()
            if isinstance(error, TimedOut):
                return Silent(f"{self._worker} on this node does not answer within {PROBE_TIMEOUT_MS} ms")
            return Silent(str(error))

    def _evidence(self, awaits_dc: bool) -> Evidence:
        self._ask("heartbeat", GetNodes(), Nodes)
        if haresources_mode(self._root):
            return self._ask("haresources", GetHolding(), Holding)
        self._ask("cib", GetStorage(request_id="health"), Storage)
        membership = self._ask("ccm", GetMembership(), MembershipEvent)
        activities = self._ask("lrmd", GetActivities(), Activities)
        own = self._ask("crmd", GetState(request_id="health"), State)
        witnesses = self._witnesses(membership.view, own, awaits_dc) if membership.view else ()
        return Answers(membership, own, witnesses, activities.resources)

    def _left_ms(self) -> int:
        return max(1, int((self._deadline - time.monotonic()) * 1000))

    def _ask(self, worker: str, question: Message, kind: type[M]) -> M:
        self._worker = worker
        if worker in self._links:
            try:
                return self._answer(self._links[worker], question, kind)
            except Gone:  # it has restarted since the last probe
                self._links.pop(worker).close()
        self._links[worker] = Connection.open(self._root, worker, program="health", timeout_ms=self._left_ms())
        return self._answer(self._links[worker], question, kind)

    def _answer(self, link: Connection, question: Message, kind: type[M]) -> M:
        answer = link.ask(question, self._left_ms())
        if not isinstance(answer, kind):
            raise NotConnected(f"{link.worker} answered {type(answer).__name__}: is it another version?")
        return answer

    def _witnesses(self, view: View, own: State, awaits_dc: bool) -> tuple[State, ...]:
        """Ask all other members, and wait only until enough have confirmed: one may just have died."""
        crmd = self._links["crmd"]
        pending = {crmd.new_request_id(): name for name in view.names() if name != own.node}
        for request_id, name in pending.items():
            crmd.send(GetState(request_id=request_id, node=name))
        answers: list[State] = []
        while pending and ((awaits_dc and own.dc in pending.values()) or not is_confirmed(view, own, answers)):
            try:
                answer = crmd.receive(self._left_ms())
            except TimedOut:
                break
            assert isinstance(answer, State), answer
            if pending.pop(answer.request_id, None):  # otherwise it belongs to an earlier probe
                answers.append(answer)
        return tuple(answers)
