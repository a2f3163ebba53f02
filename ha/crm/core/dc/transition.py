# SPDX-License-Identifier: GPL-2.0-or-later
"""The transition that tengine is running, and the DC's messages to tengine about it."""

from __future__ import annotations

from enum import Enum, auto

from ha.crm.core.member.context import Context
from ha.crm.core.member.dc_memory import Counter
from ha.crm.core.member.membership import Membership
from ha.te.msg import AbortTransition, ActionDone, RequestAction, StartTransition

ABORT_WAIT_MS = 500
"""How long an aborted transition waits for its pending actions. Most end sooner, and their results improve the next
scheduler run."""
ABORT_TIMER = "transition/abort-wait"


class TransitionPhase(Enum):
    NONE = auto()
    RUNNING = auto()
    ABORTING = auto()
    """tengine begins no further action but probes, and waits for the pending ones."""


MAY_BECOME: dict[TransitionPhase, tuple[TransitionPhase, ...]] = {
    TransitionPhase.NONE: (TransitionPhase.RUNNING,),
    TransitionPhase.RUNNING: (TransitionPhase.ABORTING, TransitionPhase.NONE),
    TransitionPhase.ABORTING: (TransitionPhase.NONE,),
}


class Transition:
    def __init__(self, context: Context, membership: Membership, numbers: Counter) -> None:
        self._context, self._membership, self._numbers = context, membership, numbers
        self.phase = TransitionPhase.NONE
        self.paced_nodes: frozenset[str] = frozenset()
        """The nodes to which tengine applies a node-action-limit in this transition."""

    @property
    def id(self) -> int | None:
        """The number of the transition, or None if there is none."""
        return None if self.phase is TransitionPhase.NONE else self._numbers.latest

    def _become(self, phase: TransitionPhase) -> None:
        assert phase in MAY_BECOME[self.phase], f"transition {self._numbers.latest}: {self.phase} => {phase}"
        self.phase = phase

    def start(
        self, graph: str, *, batch_limit: int, node_limit: int, action_limits: dict[str, int],
        in_flight: list[tuple[str, str, str]],
    ) -> None:  # fmt: skip
        assert self._context.is_linked("tengine"), "tengine is not connected"
        self._become(TransitionPhase.RUNNING)
        self._context.disarm(ABORT_TIMER)
        self.paced_nodes = frozenset(action_limits)
        message = StartTransition(
            transition_id=self._numbers.advance(), te_uuid=self._context.te_uuid, graph=graph,
            view=self._membership.required_view().id, batch_limit=batch_limit, node_limit=node_limit,
            action_limits=action_limits, in_flight=in_flight,
        )  # fmt: skip
        self._context.send_to_worker("tengine", message)

    def abort(self, reason: str) -> None:
        """Have tengine begin no further action but probes. Does nothing unless a transition is running."""
        if self.phase is TransitionPhase.RUNNING:
            self._become(TransitionPhase.ABORTING)
            message = AbortTransition(transition_id=self._numbers.latest, reason=reason, continues_probes=True)
            self._context.send_to_worker("tengine", message)
            self._context.arm_in(ABORT_TIMER, ABORT_WAIT_MS)

    def stop_probing(self) -> None:
        """Have tengine skip the probes of the aborted transition that it has not requested yet."""
        message = AbortTransition(transition_id=self._numbers.latest, reason="skipping the remaining probes")
        self._context.send_to_worker("tengine", message)

    def stop_waiting(self) -> None:
        """Have tengine end the transition without waiting for its pending actions."""
        reason = "not waiting for pending actions"
        message = AbortTransition(transition_id=self._numbers.latest, reason=reason, awaits_running=False)
        self._context.send_to_worker("tengine", message)

    def on_ended(self) -> None:
        self._become(TransitionPhase.NONE)

    def finish_action(self, request: RequestAction, ok: bool, reason: str = "") -> None:
        """Report the outcome of an action to tengine, unless the action's transition has ended."""
        if request.transition_id == self.id:
            done = ActionDone(transition_id=request.transition_id, action_id=request.action_id, ok=ok, reason=reason)
            self._context.send_to_worker("tengine", done)
