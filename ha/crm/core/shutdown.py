# SPDX-License-Identifier: GPL-2.0-or-later
"""Leaving in good order: resources move off first, then the DC says that this node may go.

LeaveCluster -> transient attribute `shutdown` (Unix seconds, as Pacemaker's) -> the policy engine
moves everything away and puts do_shutdown into the graph -> Leave -> the LRM is asked whether it is so -> NothingRuns
to heartbeat, LeftCluster to rmd.

The DC's word alone is not enough to leave by (P1): heartbeat's goodbye tells the peers that nothing runs here, and they
start at once. When the LRM has more active than the DC knows of, Leave is refused and the DC is told of it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from ha.attrd.msg import KeepAttributes, UpdateAttribute, Updated
from ha.cib.msg import Answer, Query
from ha.crm.core.context import Context
from ha.crm.core.ground import parse_answer
from ha.crm.model.configuration import Configuration, read_configuration
from ha.crm.model.status import SHUTDOWN
from ha.crm.msg import Leave, OrderDone, OrderSeen
from ha.heartbeat.msg import NothingRuns
from ha.lrm.msg import GetHistory, History
from ha.machine import Instant
from ha.rmd.msg import LeftCluster

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd

REPEAT_MS = 1_000
QUESTION = "crmd-shutdown"
"""The id of the one question to the cib that is not the DC's."""
HARMLESS = ("monitor", "notify", "meta-data", "validate-all")
"""Operations under way that do not change what is active."""


class Shutdown:
    def __init__(self, crmd: Crmd) -> None:
        self.crmd = crmd
        self.context: Context = crmd.context
        self.wanted = False
        self.wanted_since: Instant = 0
        self.has_left = False
        self.nothing_runs = False
        self.may_leave = False
        self.request: UpdateAttribute | None = None
        self.told = False
        self.looking = False
        self.leave_order: tuple[str, Leave] | None = None
        self.keep: KeepAttributes | None = None
        """What is to outlast the leave, of resources that the DC knows to run on here: they are not managed."""

    def asked(self) -> None:
        """By rmd."""
        if self.has_left:
            self.tell_left("rmd")
            return
        if self.wanted:
            return
        self.wanted, self.wanted_since = True, self.context.now
        self.context.note("notice", "shutting down: moving resources off this node first")
        self.context.arm("shutdown/repeat", REPEAT_MS)
        self._arm_escalation(self.crmd.ground.configuration)
        self._request()
        self.ask_configuration()

    def _arm_escalation(self, configuration: Configuration) -> None:
        left_ms = self.wanted_since + configuration.shutdown_escalation_ms - self.context.now
        self.context.arm("shutdown/escalate", max(left_ms, 0))

    def _request(self) -> None:
        self.request = UpdateAttribute(
            request_id=self.context.request_id(),
            name=SHUTDOWN,
            value=str(self.context.unix_s()),
            node=self.context.node,
        )
        self.told = False
        self.tell()

    def tell(self) -> None:
        if self.request is not None and not self.told:
            self.context.send("attrd", self.request)

    def updated(self, message: Updated) -> bool:
        if self.request is None or message.request_id != self.request.request_id:
            return False
        self.told = message.rc == 0
        return True

    def fired(self, timer: str) -> None:
        if not self.wanted or self.has_left:
            return
        if timer == "shutdown/escalate":
            self.context.note("critical", "shutdown-escalation has expired; leaving with resources still active")
            self.leave("shutdown-escalation has expired", nothing_runs=False)
            return
        self.told = False  # a DC that heard late of our join may have called the request off
        self.tell()
        if not self.crmd.election.leader:
            self.looking = True
            self.context.send("lrmd", GetHistory())
        self.context.arm("shutdown/repeat", REPEAT_MS)

    def history(self, message: History) -> None:
        """What the LRM has: is the DC's Leave true? And when nobody leads, is there anything to wait for?"""
        if self.has_left:
            return
        if self.leave_order is not None:
            self._judge(*self.leave_order, message)
        elif self.looking and not self.crmd.election.leader and not message.running:
            self.looking = False
            if message.leaves_nothing_active:
                self.leave("there is no DC, and no resource is active here")

    def ordered(self, key: str, what: Leave) -> None:
        """Leave, says the DC. The order is repeated until it is answered."""
        self.leave_order = (key, what)
        self.context.send("lrmd", GetHistory())

    def new_view(self) -> None:
        """The order's DC may be another. A partition that took this node for lost has called its request off."""
        self.leave_order, self.may_leave = None, False
        if self.wanted and not self.has_left:
            self._request()

    def _judge(self, key: str, what: Leave, history: History) -> None:
        leader = self.crmd.election.leader
        if not leader or any(order.operation not in HARMLESS for order in history.running):
            return  # asked again with the next repetition
        self.leave_order = None
        active = history.active()
        news = set() if what.active is None else active - set(what.active)
        unknown = [result for result in history.results if result.resource.id in news]
        if unknown:
            names = ", ".join(sorted({result.resource.id for result in unknown}))
            self.context.note("error", f"refusing the shutdown that DC {leader} allows: {names} is still active")
            for result in unknown:
                self.crmd.orders.result(result)
            self.context.tell(leader, OrderDone(transition_key=key, ok=False, reason=f"{names} is active there"))
            return
        self.keep = KeepAttributes(resources=tuple(sorted(active)), all=what.in_maintenance) if active else None
        self.context.tell(leader, OrderSeen(transition_key=key))
        # If we are the DC, the rest of the transition (starts elsewhere) is carried out first.
        self.may_leave = True
        if not self.crmd.transition.busy:
            self._leave_as_told()

    def ask_configuration(self) -> None:
        """Only a DC knows it without asking. Also when the cib is there again."""
        if self.wanted:
            self.context.send("cib", Query(request_id=QUESTION, scope="configuration"))

    def configuration_told(self, answer: Answer) -> None:
        if answer.rc == 0:
            self._arm_escalation(read_configuration(parse_answer(answer)))

    def transition_done(self) -> None:
        if self.may_leave:
            self._leave_as_told()

    def _leave_as_told(self) -> None:
        if self.keep is not None:
            self.context.send("attrd", self.keep)
            self.leave(f"the DC allows the shutdown, with {', '.join(self.keep.resources)} left running")
        else:
            self.leave("the DC reports that no resource is active on this node")

    def leave(self, why: str, *, nothing_runs: bool = True) -> None:
        if self.has_left:
            return
        self.has_left, self.nothing_runs = True, nothing_runs
        self.context.note("notice", f"left the cluster: {why}")
        for timer in ("shutdown/repeat", "shutdown/escalate"):
            self.context.disarm(timer)
        for module in ("heartbeat", "rmd"):
            self.tell_left(module)
        self.crmd.terminate(why)

    def tell_left(self, module: str) -> None:
        """Heartbeat and rmd, now, and when they are there again after we have left: they may not have heard."""
        if module == "heartbeat" and self.nothing_runs:
            self.context.send("heartbeat", NothingRuns())
        elif module == "rmd":
            if self.nothing_runs:
                self.crmd.lease.give_back()
            self.context.send("rmd", LeftCluster(nothing_runs=self.nothing_runs))
