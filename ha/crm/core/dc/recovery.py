# SPDX-License-Identifier: GPL-2.0-or-later
"""Applies `ha.crm.model.recovery.verdict` to the nodes that the status lists as members and the view does not."""

from __future__ import annotations

from ha.ccm.msg import View
from ha.crm.core.dc.departures import Departures
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.local_state import LocalState
from ha.crm.core.member.losses import Losses
from ha.crm.core.member.watchdog_lease import WatchdogLease
from ha.crm.model.recovery.verdict import (
    Fence,
    HasLeft,
    Loss,
    NeedsConfirmation,
    RecoverNow,
    RecoverySettings,
    WaitUntil,
    ignores_quorum,
    recovery_verdict,
)
from ha.crm.model.self_fencing import wait_of
from ha.crm.model.status import GRACE, NodeRecord
from ha.crm.model.takeover import detection_skew_ms
from ha.lib.machine import Instant


class Recovery:
    def __init__(
        self, local: LocalState, shared: SharedParts, losses: Losses, lease: WatchdogLease, departures: Departures
    ) -> None:
        self._context, self._membership, self._configuration = local.context, local.membership, local.configuration
        self._cold_start = local.cold_start
        self._status, self._history, self._triggers = shared.status, shared.history, shared.triggers
        self._migrations = shared.migrations
        self._losses, self._lease, self._departures = losses, lease, departures
        self.deadlines: dict[str, Instant] = {}
        """When the takeover grace of each unreachable node expires."""

    def review(self) -> None:
        """Decide on every absent node from scratch, because the CIB may have come from another partition."""
        self.close()
        nodes = self._status.copy.cluster_nodes
        for node, record in sorted(nodes.items()):
            if node in self._membership.members or not (record.in_cluster or self._was_spared_fencing(record)):
                continue
            wait_ms = self._cold_start.remaining_ms(nodes)
            if wait_ms and node in self._cold_start.unseen_nodes(nodes):
                self._context.arm_in(f"grace/{node}", wait_ms)
                continue
            loss = self._losses.infer_from_status(node, self._context.now)
            self._history.assume_unknown_are_active(node)
            self._decide(record, loss)

    def on_new_view(self, view: View) -> None:
        for node in view.names():
            if self.end_grace(node):
                self._context.log("notice", f"{node} has rejoined before takeover-grace expired")

    def end_grace(self, node: str) -> bool:
        """Stop waiting for a node. Return True if its takeover grace was running."""
        if self.deadlines.pop(node, None) is None:
            return False
        self._context.disarm(f"grace/{node}")
        return True

    def close(self) -> None:
        for node in sorted(self.deadlines):
            self.end_grace(node)

    def _was_spared_fencing(self, record: NodeRecord) -> bool:
        """Return True, once, for a lost node that was waiting to be fenced when fencing was disabled."""
        loss = self._losses.by_node.get(record.name)
        if loss is None or not record.is_lost:
            return False
        has_fencing = self._configuration.current.stonith_enabled
        self._losses.set_awaits_fencing(record.name, has_fencing)
        return loss.awaits_fencing and not has_fencing

    def _settings_for(self, loss: Loss) -> RecoverySettings:
        settings = self._context.settings
        skew_ms = detection_skew_ms(settings.deadtime_ms, settings.tie_breaker_wait_ms)
        watchdog_wait_ms = wait_of(self._configuration.current.watchdog_wait_ms, self._lease.watchdog_timeout_ms)
        return RecoverySettings(self._configuration.in_effect_since(loss.since - skew_ms), skew_ms, watchdog_wait_ms)

    def _decide(self, record: NodeRecord, loss: Loss) -> None:
        node, members, configuration = record.name, self._membership.members, self._configuration.current
        assert node not in members, f"{node} is a member, and needs no recovery"
        records = self._status.copy.cluster_nodes.values()
        unreachable = [each for each in records if each.in_cluster and each.name not in members]
        verdict = recovery_verdict(loss, record, unreachable, self._settings_for(loss), self._context.now)
        is_automatic = configuration.takeover_grace_ms is None and not ignores_quorum(record, configuration)
        if is_automatic and isinstance(verdict, WaitUntil | RecoverNow):
            self._losses.fix_grace(node, verdict.grace_ms)
        if isinstance(verdict, HasLeft):
            self._departures.on_left(node)
        elif isinstance(verdict, Fence):
            self._losses.set_awaits_fencing(node, True)
            self._departures.on_lost(node, "fencing is enabled")
        elif isinstance(verdict, NeedsConfirmation):
            if self._departures.on_unreachable(node, verdict.reason):
                self._ask_for_confirmation(
                    node, f"the resources of {node}", f"it does not stop them ({verdict.reason})"
                )
        elif isinstance(verdict, WaitUntil):
            self._wait(record, verdict)
        elif isinstance(verdict, RecoverNow):
            self._recover(node, verdict)

    def _wait(self, record: NodeRecord, verdict: WaitUntil) -> None:
        node, remaining_ms = record.name, verdict.deadline - self._context.now
        self.deadlines[node] = verdict.deadline
        self._context.arm_at(f"grace/{node}", verdict.deadline)
        self._departures.on_unreachable(node, GRACE, verdict.left_running, verdict.grace_ms)
        purpose = "" if ignores_quorum(record, self._configuration.current) else ", so that it can stop them first"
        text = f"{node} is lost; without fencing its resources move in {remaining_ms} ms (takeover-grace){purpose}"
        self._context.log("notice", text)

    def _recover(self, node: str, verdict: RecoverNow) -> None:
        configuration = self._configuration.current
        assert not configuration.stonith_enabled, f"{node} must be fenced before its resources are recovered"
        self._migrations.on_source_down(node)
        reason = f"takeover-grace of {verdict.grace_ms} ms has expired"
        if not verdict.grace_ms and configuration.takeover_grace_ms is None:
            reason = "with no-quorum-policy=ignore there is no stop to wait for; it may still run its resources"
        if names := ", ".join(verdict.left_running):
            self._history.keep_only(node, verdict.left_running)
            self._departures.on_unreachable(node, f"not managed: {names}")
            self._ask_for_confirmation(node, names, "they are unmanaged or blocked there")
            self._triggers.request_run(reason)
            return
        if configuration.locks_at_shutdown:
            self._history.keep_only(node, ())
        if configuration.takeover_grace_ms == 0:
            text = f"takeover-grace=0 without fencing: recovering resources that {node} may still be running"
            self._context.log("warning", text)
        self._departures.on_lost(node, reason)

    def _ask_for_confirmation(self, node: str, resources: str, reason: str) -> None:
        self._context.log(
            "error",
            f"cannot recover {resources}: node {node} is unreachable, fencing is disabled, and {reason}, so they may "
            f"still be running. Make sure that {node} is powered off, then run: ha fencing confirm {node}",
        )
