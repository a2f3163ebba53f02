# SPDX-License-Identifier: GPL-2.0-or-later
"""Watchdog self-fencing: this node's watchdog is petted only while the node may live (P1).

It may while it is a member of a quorate view that ccm stands by, or while the LRM says that nothing is active here.
Each renewal is good for LEASE_MS; who is silent (a dead crmd, a ccm in doubt, an LRM that hangs) renews nothing. A node
that has lost its quorum stops its resources; once that is done the lease is renewed, if the watchdog has not run down.

There is no lease if peers would not wait long enough for this node's watchdog, or if killing apphbd would stop it:
nobody may count on it then. Peers learn from stonithd that it is in force, once rmd has said so; and before it is given
back on a node that runs on, they have to know that too.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from ha.apphbd.msg import LEASE_MS
from ha.ccm.msg import ViewId
from ha.crm.core.context import Context
from ha.crm.core.shutdown import HARMLESS
from ha.crm.model.self_fencing import least_wait_ms, wait_of
from ha.crm.model.takeover import HUNG_WORKER_MS
from ha.lrm.msg import GetHistory, History, RunOperation
from ha.machine import Instant
from ha.rmd.msg import ReleaseLease, RenewLease, ResetNode, WatchdogArmed
from ha.stonith.msg import FencesItself, GetSelfFencingOption, SelfFencingOption

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd

RENEW_MS = 1_000
HEARD_DEADTIMES = 3
"""A member that cannot be told something is lost after one deadtime, and ccm agrees on that within another."""
TIMER = "lease/renew"


class WatchdogLease:
    """`option_ms`, `watchdog_timeout_ms` are None until stonithd and rmd have told them."""

    def __init__(self, crmd: Crmd) -> None:
        self.crmd = crmd
        self.context: Context = crmd.context
        self.option_ms: int | None = None
        self.watchdog_timeout_ms: int | None = None
        self.watchdog_stops_on_close = False
        self.wanted = False
        self.view_is_fresh = False
        """ccm has spoken since it is linked: a restarted one may not know its view yet."""
        self.asked_at: Instant | None = None
        self.complaint = ""
        self.in_force = False
        """Peers may count on it, as far as rmd knows."""
        self.told_ms: int | None = None
        """What stonithd heard of it last."""
        self.unwanted_since: tuple[ViewId | None, Instant] = (None, 0)
        """From when all members of a view know that it is to be given back."""
        self.some_in_force: bool | None = None
        """On this node or another: the property have-watchdog. None until stonithd has said so."""

    # What it depends on ----------------------------------------------------------------------------------------------

    def watchdog_armed(self, message: WatchdogArmed) -> None:
        self.watchdog_timeout_ms = message.timeout_ms
        self.watchdog_stops_on_close = message.stops_on_close
        self.in_force = self.in_force or message.leased
        if self.crmd.fsm.ended:
            if self.crmd.shutdown.nothing_runs:
                self.give_back()
            return
        self._ask()
        self._settle()

    def stonithd_linked(self) -> None:
        self.told_ms = None
        self._ask()
        self._tell()

    def _ask(self) -> None:
        if self.watchdog_timeout_ms:
            self.context.send("stonithd", GetSelfFencingOption())

    def option_told(self, message: SelfFencingOption) -> None:
        was, self.some_in_force = self.some_in_force, message.in_force
        if was != self.some_in_force:
            self.crmd.configuration_read()
        self.option_ms = message.wait_ms
        self._settle()

    def ccm_spoke(self) -> None:
        self.view_is_fresh = True

    def unlinked(self, module: str) -> None:
        if module == "ccm":
            self.view_is_fresh = False
        elif module == "lrmd":
            self.asked_at = None

    def _settle(self) -> None:
        """Both facts are known: is there to be a lease?"""
        if self.option_ms is None or self.watchdog_timeout_ms is None:
            return
        was_wanted, self.wanted = self.wanted, self._is_safe(self.option_ms, self.watchdog_timeout_ms)
        self._tell()
        if not self.wanted:
            if self.in_force:
                self.renew()
            else:
                self.context.disarm(TIMER)
                self.give_back()
        elif not was_wanted:
            self.context.note(
                "notice",
                "watchdog self-fencing is active: this node resets if it loses quorum with active resources",
            )
            self.renew()

    def _is_safe(self, option_ms: int, timeout_ms: int) -> bool:
        wait_ms = wait_of(option_ms, timeout_ms)
        if not wait_ms:
            return False
        settings = self.context.settings
        least_ms = least_wait_ms(
            settings.deadtime_ms, timeout_ms, settings.tie_breaker_wait_ms, settings.least_deadtime_ms
        )
        complaint = ""
        if self.watchdog_stops_on_close:
            complaint = (
                "this node's watchdog lacks magic close, so it stops if apphbd is killed: no self-fencing; "
                "use another watchdog or a fence device"
            )
        elif wait_ms < least_ms:
            complaint = (
                f"stonith-watchdog-timeout is {wait_ms} ms, but this node may run for {least_ms} ms after its peers "
                f"have lost it (watchdog timeout {timeout_ms} ms): no self-fencing; set it to {least_ms} ms or more"
            )
        if complaint and complaint != self.complaint:
            self.context.note("error", complaint)
        self.complaint = complaint
        return not complaint

    # The lease -------------------------------------------------------------------------------------------------------

    def renew(self) -> None:
        """Now and every RENEW_MS."""
        if self.in_force and not self.wanted and self._all_know():
            self.give_back()
        if not (self.wanted or self.in_force):
            return
        self.context.arm(TIMER, RENEW_MS)
        if self.is_quorate:
            self._renew_from(self.context.now)
        elif self.asked_at is None and "lrmd" in self.context.linked:
            self.asked_at = self.context.now
            self.context.send("lrmd", GetHistory())

    @property
    def is_quorate(self) -> bool:
        view, context = self.context.view, self.context
        if view is None or context.in_doubt or not self.view_is_fresh or "ccm" not in context.linked:
            return False
        return view.quorate and context.node in view.names()

    def history(self, message: History) -> None:
        """What the LRM has, asked because there is no quorum."""
        asked_at, self.asked_at = self.asked_at, None
        if asked_at is None or not (self.wanted or self.in_force) or self.crmd.fsm.ended:
            return
        given = [each.what for each in self.crmd.orders.given.values() if isinstance(each.what, RunOperation)]
        changing = any(order.operation not in HARMLESS for order in (*message.running, *given))
        if not changing and message.leaves_nothing_active:
            self._renew_from(asked_at)

    def _renew_from(self, since: Instant) -> None:
        self.context.send("rmd", RenewLease(until=since + LEASE_MS))

    def kept(self) -> None:
        """rmd has it, and would not forget it."""
        if not self.in_force:
            self.in_force = True
            self._tell()

    def _tell(self) -> None:
        """stonithd, which tells all others, whether this node can be left to its watchdog."""
        if self.option_ms is None or self.watchdog_timeout_ms is None or "stonithd" not in self.context.linked:
            return
        wait_ms = wait_of(self.option_ms, self.watchdog_timeout_ms) if self.wanted and self.in_force else 0
        if wait_ms != self.told_ms:
            self.told_ms = wait_ms
            self.unwanted_since = (self.context.view_id, self.context.now)
            self.context.send("stonithd", FencesItself(wait_ms=wait_ms))

    def _all_know(self) -> bool:
        """Who has not heard it by now is no member any more, and a view with quorum knows better (P1)."""
        view, since = self.unwanted_since
        if not self.is_quorate or self.told_ms != 0:
            return False
        if view != self.context.view_id:
            self.unwanted_since = (self.context.view_id, self.context.now)
            return False
        return self.context.now - since >= HEARD_DEADTIMES * self.context.settings.deadtime_ms + HUNG_WORKER_MS

    def reset_yourself(self, reason: str) -> None:
        """Peers have this member fenced, and its watchdog is the means."""
        self.context.note("critical", f"this node is being fenced ({reason}); asking rmd to reset it")
        self.context.send("rmd", ResetNode(reason=f"fenced by its peers: {reason}"))

    def give_back(self) -> None:
        """Nothing runs here, or nobody counts on it."""
        self.in_force = False
        if self.watchdog_timeout_ms:
            self.context.send("rmd", ReleaseLease())
