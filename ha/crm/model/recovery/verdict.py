# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides when the resources of a node that has dropped out of the view may be recovered.

Problem. An unreachable node may still be running its resources. Starting them elsewhere too early is a split brain.

Rule.

* A node that shut down cleanly is down at once.
* With fencing, the node is marked as lost at once. The scheduler then has it fenced before its resources move.
* Without fencing, the DC waits for the takeover grace, in which the node should notice the loss of quorum and stop its
  resources. `takeover-grace=0` is the operator's explicit choice to risk multiple active instances.
* No wait is long enough for a resource that the node will not stop: in maintenance, with no-quorum-policy=freeze, or
  unmanaged or blocked. Such a resource waits until the node rejoins or an operator confirms that it is down.

The unreachable node does not receive changes of the configuration. So the verdict uses every configuration that was in
effect since its last packet, and its stop commitment.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TypeAlias

from msgspec import Struct

from ha.crm.model.configuration import Configuration
from ha.crm.model.status import NodeRecord
from ha.crm.model.takeover import HUNG_WORKER_MS
from ha.lib.machine import Instant
from ha.pe.model.commitments import StopCommitment


class Loss(Struct, frozen=True):
    """How and when a node dropped out of the view."""

    since: Instant
    was_clean: bool
    """The node sent a leave message."""
    awaits_fencing: bool = False
    """The node was left to the scheduler to fence. If fencing is disabled first, it gets the takeover grace instead."""
    grace_ms: int = 0
    """The automatic takeover grace for the configuration at the time of the loss, or 0 until it is computed."""
    is_inferred: bool = False
    """No view has reported the loss. The CIB lists the node as a member, and it is not one."""
    early_ms: int = 0
    """The part of the deadtime that was skipped, because a fence device reported the node as off."""


class RecoverySettings(Struct, frozen=True):
    """The settings that a verdict depends on."""

    configurations: tuple[Configuration, ...]
    """The current configuration, followed by earlier ones that the node may still have."""
    skew_ms: int
    """How much later than its peers a partitioned node may notice the partition."""
    watchdog_wait_ms: int
    """The time after which a node that fences itself has been reset, or 0."""

    @property
    def current(self) -> Configuration:
        return self.configurations[0]


class HasLeft(Struct, frozen=True):
    """The node has shut down cleanly."""


class NoChange(Struct, frozen=True):
    """The node has shut down, and the CIB already shows that it left resources running."""


class Fence(Struct, frozen=True):
    """The scheduler must have the node fenced."""


class NeedsConfirmation(Struct, frozen=True):
    """The node stops none of its resources, so an operator must confirm that it is down."""

    reason: str


class WaitUntil(Struct, frozen=True):
    """The takeover grace has not expired yet."""

    deadline: Instant
    grace_ms: int
    left_running: tuple[str, ...]
    """The resources that the node will not stop."""


class RecoverNow(Struct, frozen=True):
    """The takeover grace has expired."""

    grace_ms: int
    left_running: tuple[str, ...]
    """The resources that the node has not stopped, and that still need an operator's confirmation."""


Verdict: TypeAlias = HasLeft | NoChange | Fence | NeedsConfirmation | WaitUntil | RecoverNow


def recovery_verdict(
    loss: Loss, node: NodeRecord, unreachable: Sequence[NodeRecord], settings: RecoverySettings, now: Instant
) -> Verdict:
    """Decide what happens to a node that is not in the view. `unreachable` are all such nodes that are not down."""
    assert not node.is_remote, f"remote node {node.name} stops nothing by itself, so no takeover grace covers it"
    assert loss.since <= now, f"the loss of {node.name} is in the future"
    if loss.was_clean or node.attributes.get("expected") == "down":
        return NoChange() if node.needs_confirmation else HasLeft()
    if settings.current.stonith_enabled:
        return Fence()
    accepts_risk = settings.current.takeover_grace_ms == 0
    if not accepts_risk and (reason := _why_nothing_stops(node, settings)):
        return NeedsConfirmation(reason)
    grace_ms = takeover_grace_ms(loss, node, settings)
    left_running = () if accepts_risk else resources_left_running(node, unreachable, settings)
    deadline = loss.since + loss.early_ms + grace_ms
    if now < deadline:
        return WaitUntil(deadline, grace_ms, left_running)
    return RecoverNow(grace_ms, left_running)


def takeover_grace_ms(loss: Loss, node: NodeRecord, settings: RecoverySettings) -> int:
    """Return how long to wait for an unreachable node to stop its resources.

    A duration that the operator has set applies at once. With `auto`, the wait is the detection skew, plus the
    replacement of a hung worker, plus the longest chain of stop timeouts, and at least the wait for the watchdog.
    A node with unfinished probes also needs their time. The wait never shrinks, even under a new DC.
    """
    if settings.current.takeover_grace_ms is not None:
        return settings.current.takeover_grace_ms
    if ignores_quorum(node, settings.current):
        return settings.watchdog_wait_ms  # the node stops nothing, by the operator's choice
    if loss.grace_ms:
        return loss.grace_ms
    stops_ms = max(
        (node.commitment or StopCommitment()).stops_ms, *(each.stop_chain_ms for each in settings.configurations)
    )
    probe_ms = settings.current.probe_ms if node.has_pending_probe() else 0
    computed_ms = max(settings.skew_ms + HUNG_WORKER_MS + stops_ms, settings.watchdog_wait_ms) + probe_ms
    recorded = node.attributes.get("awaited_ms", "")
    return max(computed_ms, int(recorded) if recorded.isdecimal() else 0)


def ignores_quorum(node: NodeRecord, configuration: Configuration) -> bool:
    """Return True if the node keeps running without quorum. One that was lost before that policy was set does not."""
    has_the_policy = node.commitment is None or node.commitment.policy == "ignore"
    return has_the_policy and configuration.no_quorum_policy == "ignore"


def resources_left_running(
    node: NodeRecord, unreachable: Sequence[NodeRecord], settings: RecoverySettings
) -> tuple[str, ...]:
    """Return the active resources that the node will not stop, because they are unmanaged or blocked.

    Unreachable nodes may form a partition and wait for each other's stops, so the failures of all of them count.
    """
    exempt = set[str]().union(*((each.commitment or StopCommitment()).unmanaged for each in unreachable))
    failures = [failure for each in unreachable for failure in each.failures()]
    if node.is_pending_recovery:  # the list was recorded at the loss, and only a failed stop can add to it
        exempt |= settings.current.blocked_by((name, task) for name, task in failures if task == "stop")
        return tuple(sorted({*node.attributes.get("left_running", "").split(), *node.active_among(exempt)}))
    exempt.update(*(each.left_running | each.blocked_by(failures) for each in settings.configurations))
    return node.active_among(exempt)


def _why_nothing_stops(node: NodeRecord, settings: RecoverySettings) -> str:
    """Return the setting that keeps the node from stopping any resource, or "". A recorded reason stays valid."""
    if node.is_pending_recovery:
        return node.confirmation_reason
    if node.maintenance:
        return "maintenance"
    for configuration in settings.configurations:
        if reason := configuration.why_nothing_stops_on(node.name):
            return reason
    commitment = node.commitment or StopCommitment()
    if commitment.policy == "freeze":
        return "one of two nodes" if len(settings.current.node_ids) == 2 else "no-quorum-policy=freeze"
    return "maintenance" if commitment.maintenance else ""
