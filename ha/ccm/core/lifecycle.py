# SPDX-License-Identifier: GPL-2.0-or-later
"""The start and stop of this ccm, and the incarnations of its node."""

from __future__ import annotations

from typing import Any

from ha.ccm import model
from ha.ccm.core.agreement import Agreement
from ha.ccm.core.connectivity import SETTLED
from ha.ccm.core.context import Context
from ha.ccm.core.tie_breaker import TieBreaker
from ha.ccm.msg import Ended, Report, ViewUsed
from ha.heartbeat.msg import NodeStatus
from ha.lib.machine import Started

INITDEAD = "initdead"
"""Timer: a node that has just started stops waiting for absent nodes."""


class Lifecycle:
    """Restores the saved state, starts new node incarnations, and determines when this ccm may make decisions."""

    def __init__(
        self, context: Context, agreement: Agreement, tie_breaker: TieBreaker | None, *, initdead_ms: int
    ) -> None:
        self.context = context
        self.agreement = agreement
        self.tie_breaker = tie_breaker
        self._initdead_ms = initdead_ms
        self._is_ready = False
        self._stopping = False
        self._incarnations = 0

    def is_participating(self) -> bool:
        """Return True if heartbeat has reported enough for this ccm to make decisions, and it is not shutting down."""
        return self._is_ready and not self._stopping

    def on_started(self, event: Started) -> None:
        self.context.incarnation = event.incarnation
        try:
            self.context.restore(model.load(event.persisted))
        except model.StateError as error:
            self.context.log("error", f"cannot use the saved membership state; starting as a new node: {error}")
        self.context.save(starts=self.context.state.starts + 1, **self._outdated_fields())

    def _outdated_fields(self) -> dict[str, Any]:
        """Return the resets for saved fields that no longer fit the node list.

        The list differs if ha.cf was edited, or if a new list was learned just before the worker died.
        """
        state = self.context.state
        bound = {member.node for agreed in (state.view, state.promise) if agreed for member in agreed.members}
        void: dict[str, object] = {} if len(self.context.nodes) == 2 else {"last_man": False}
        if not bound <= self.context.links.peers.keys():
            void |= {"view": None, "promise": None, "evicted": True}
        return void

    def on_stopping(self) -> None:
        # The node may be leaving, or only its workers may be replaced. Keeping `complete` after leaving could cause
        # split brain, so it is cleared, and restored if the next worker finds that heartbeat has not left.
        self._stopping = True
        if self.context.state.complete:
            self.context.save(complete=False, complete_in=self.context.links.peers[self.context.node].generation)

    def on_own_status(self, message: NodeStatus) -> None:
        """Start a new node incarnation if heartbeat reports a first start, a reboot or a return after leaving."""
        if message.returned_in not in (0, self.context.state.returned_in):
            self.context.save(returned_in=message.returned_in, life="", view=None, evicted=False)
            self._start_incarnation(message.boot_id, "it had left the cluster")
        booted = not self._incarnations and message.boot_id != self.context.state.boot
        if booted or not self.context.state.life:
            self._start_incarnation(
                message.boot_id, "the node has booted" if self.context.state.life else "first start"
            )
        elif self.context.state.complete_in:
            has_stayed = message.is_restart or message.generation == self.context.state.complete_in
            self.context.save(complete=has_stayed, complete_in=0)
        self._incarnations = max(self._incarnations, 1)
        self.start_if_ready()

    def start_if_ready(self) -> None:
        """Begin to participate once heartbeat has sent a status for every node.

        For members of the view that was held before a restart, the status must be active, dead or left.
        """
        if self._is_ready or not self._incarnations:
            return
        held = () if self.context.state.view is None else self.context.state.view.names()
        for node, peer in self.context.links.peers.items():
            if peer.state is None or (node in held and node != self.context.node and peer.state not in SETTLED):
                return
        self._is_ready = True
        if self.context.state.evicted:
            self.context.send_evicted()
        self.context.arm(INITDEAD, self._initdead_ms)

    def on_own_report(self, report: Report) -> None:
        """Raise the start counter above that of a relayed report about this node, which shows that saved state was
        lost.
        """
        if report.incarnation != self.context.incarnation and report.starts >= self.context.state.starts:
            self.context.save(starts=report.starts + 1)

    def on_view_used(self, message: ViewUsed) -> None:
        state = self.context.state
        if message.is_ahead_of(state.view, state.promised):
            self.context.log("warning", message.explanation())
            self.agreement.withdraw_proposal()
            self.context.save(promised=message.view.instance + 1, promise=None)

    def on_ended(self, ended: Ended) -> None:
        """Apply a peer's report that an incarnation has left or was fenced. If it is this node's, start a new one."""
        if ended.node == self.context.node:
            if ended.life == self.context.state.life:
                self._start_incarnation(self.context.state.boot, f"other nodes report it as {ended.how}")
        elif (
            ended.node in self.context.links.peers
            and ended.life
            and ended.life == self.context.incarnation_of(ended.node)
        ):
            self.context.end_incarnation(ended)

    def _start_incarnation(self, boot: str, reason: str) -> None:
        """Start a new node incarnation: discard the view, but keep the promised instance so that none is reused."""
        self._incarnations += 1
        self.context.log("info", f"this node starts a new incarnation: {reason}")
        state = self.context.state
        held = self.context.last_event is not None or (state.view is not None and boot == state.boot)
        self.agreement.reset()
        if self.tie_breaker is not None:
            self.tie_breaker.forget()
        self.context.links.restore_ended({})
        life = f"{self.context.incarnation}.{self._incarnations}"
        evicted = held or (self.context.state.evicted and boot == self.context.state.boot)
        last_man = state.last_man and (state.claim == "lasting" or boot == state.boot)
        self.context.save(life=life, boot=boot, view=None, promise=None, base=None, ended={}, complete=False,
                          complete_in=0, evicted=evicted, last_man=last_man, needs_proof=last_man)  # fmt: skip
        if held:
            self.context.send_evicted()
