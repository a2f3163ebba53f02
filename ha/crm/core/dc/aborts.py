# SPDX-License-Identifier: GPL-2.0-or-later
"""Ends a transition without waiting for its slow operations.

Problem. A start may take minutes. A failure or a lost node must not wait that long for the next scheduler run.

Rule. An aborted transition waits for ABORT_WAIT_MS, and after the loss of a node not at all. The operations that are
still running are then detached: they are recorded as pending in the status, and the scheduler takes them into account.
If it requests one of them again, lrmd answers with the result of the first call.

Promotions, demotions and operations with notifications are parts of a sequence, and are not detached.
"""

from __future__ import annotations

from ha.cib.language.values import is_true
from ha.crm.core.dc.dispatcher import Dispatcher
from ha.crm.core.dc.fencing import Fencing
from ha.crm.core.dc.pending_actions import DETACHABLE, ActionPhase
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.dc.transition import ABORT_TIMER, ABORT_WAIT_MS, TransitionPhase
from ha.crm.core.member.local_state import LocalState
from ha.crm.model.recovery.quorum_loss import must_stop_in_time
from ha.lrm.msg import RunOperation


class Aborts:
    def __init__(self, local: LocalState, shared: SharedParts, dispatcher: Dispatcher, fencing: Fencing) -> None:
        self._context, self._membership, self._configuration = local.context, local.membership, local.configuration
        self._triggers, self._transition, self._actions = shared.triggers, shared.transition, shared.actions
        self._dispatcher, self._fencing = dispatcher, fencing

    def can_detach(self) -> bool:
        """Return True if every pending action is an operation that has certainly begun and may be detached."""
        return all(
            action.phase is ActionPhase.ACKNOWLEDGED
            and isinstance(action.content, RunOperation)
            and self._is_detachable(action.content)
            for action in self._actions.by_key.values()
        )

    def end_transition(self) -> None:
        """Detach the pending operations, and have tengine end the transition."""
        assert self._transition.id is not None and self.can_detach(), "an action must be waited for"
        names = ", ".join(sorted({action.request.operation_key for action in self._actions.by_key.values()}))
        self._context.log("info", f"transition {self._transition.id} ends; still pending: {names or 'no operation'}")
        self._dispatcher.detach_all()
        self._transition.stop_waiting()

    def on_timer(self) -> None:
        """Stop waiting for the actions of an aborted or ended transition, or look again later."""
        assert self._transition.phase is not TransitionPhase.RUNNING, "the transition was not aborted"
        is_aborting = self._transition.phase is TransitionPhase.ABORTING
        if is_aborting and not self._are_probes_incomplete():
            self._transition.stop_probing()
        # During fencing, most new starts would wait for it anyway, and new stops would come too early.
        if not self.can_detach() or self._are_probes_incomplete() or (is_aborting and self._fencing.requests):
            self._context.arm_in(ABORT_TIMER, ABORT_WAIT_MS)
        elif is_aborting:
            self.end_transition()
        else:
            self._dispatcher.detach_all()

    def on_transition_ended(self) -> None:
        """Keep waiting briefly for actions that tengine has timed out, or that it requested just before the end."""
        self._transition.on_ended()
        self._context.disarm(ABORT_TIMER)
        self._dispatcher.drop_unanswerable()
        if self._actions.by_key:
            self._context.arm_in(ABORT_TIMER, ABORT_WAIT_MS)

    def on_tengine_lost(self) -> None:
        """End the transition of a tengine that has exited. Its actions continue on the nodes."""
        if self._transition.id is None:
            return
        self._transition.on_ended()
        if self._actions.by_key:
            self._context.arm_in(ABORT_TIMER, ABORT_WAIT_MS)
            self._dispatcher.orphan_all()
        self._triggers.request_run("the transition engine has restarted")

    def close(self) -> None:
        self._context.disarm(ABORT_TIMER)

    @property
    def _must_stop_in_time(self) -> bool:
        return must_stop_in_time(self._membership.view, self._configuration.current)

    def _is_detachable(self, operation: RunOperation) -> bool:
        """Return True if the operation may outlast its transition.

        Only the transition that requested a start or stop sends the notifications that follow it. But the takeover
        grace leaves no time for one chain of stops to wait for another.
        """
        if operation.operation in ("stop", "demote") and self._must_stop_in_time:
            return True
        has_notifications = operation.operation in ("start", "stop") and is_true(operation.meta.get("notify"))
        return operation.operation in DETACHABLE - {"demote"} and not has_notifications

    def _are_probes_incomplete(self) -> bool:
        """Return True if some probes have found active resources and others are pending.

        A scheduler run now would take the latter for stopped, and move the former accordingly.
        """
        is_probing = any(action.is_probe for action in self._actions.by_key.values())
        return self._dispatcher.has_probe_found_active and is_probing and not self._must_stop_in_time
