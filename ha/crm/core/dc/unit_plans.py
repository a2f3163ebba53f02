# SPDX-License-Identifier: GPL-2.0-or-later
"""Sends each member the plan of its systemd units, until it confirms that it has the current one.

The plan combines the scheduler's rules (`ha.pe.unit_rules`) with the node on which each unit has last run. It is sent
before the actions of the same scheduler run, so a unit is guarded before it is probed.

Where a guard has yielded, the operator may have started the unit, which no monitor shows in maintenance. So the unit is
probed there again before the cluster may start it anywhere.
"""

from __future__ import annotations

from ha.crm.core.dc.cleanups import Cleanups
from ha.crm.core.dc.last_runs import LastRuns
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.local_state import LocalState
from ha.crm.msg import SetUnitPlan
from ha.lrm.msg import ManagedUnit, UnitPlan
from ha.pe.msg import UnitRule

RETRY_MS = 1_000
TIMER = "unit-plans"


class UnitPlans:
    def __init__(self, local: LocalState, shared: SharedParts, last_runs: LastRuns, cleanups: Cleanups) -> None:
        self._context, self._membership, self._role = local.context, local.membership, local.role
        self._configuration, self._feature_sets = local.configuration, local.feature_sets
        self._status, self._joins, self._triggers = shared.status, shared.joins, shared.triggers
        self._last_runs, self._cleanups = last_runs, cleanups
        self._rules: tuple[UnitRule, ...] = ()
        self._plans: dict[str, UnitPlan] = {}
        """The plan that each member has or is being sent."""
        self._unconfirmed: dict[str, str] = {}
        """The id of each request that its member has not answered."""
        self._yielding: dict[str, set[str]] = {}
        """The resources whose guard yields on each node."""

    def on_rules(self, rules: tuple[UnitRule, ...]) -> bool:
        """Send the plans that have changed. Return True if a unit must be probed first, so that the run is outdated."""
        is_changed, self._rules = rules != self._rules, rules
        must_probe = False
        for node in self._joins.confirmed_members():
            yielded, yielding = self._yielding.get(node, set()), self._yielding_on(node)
            self._yielding[node] = yielding
            if is_changed or yielding != yielded or node not in self._plans:
                self._set_plan(node, self._plan_for(node, yielding))
            must_probe |= self._probe_again(node, yielded - yielding)
        return must_probe

    def on_joined(self, node: str) -> None:
        """Have the next scheduler run send the node's plan, because its crmd may have restarted."""
        self._plans.pop(node, None)
        self._unconfirmed.pop(node, None)

    def on_held(self, node: str, request_id: str) -> None:
        if self._unconfirmed.get(node) == request_id:
            del self._unconfirmed[node]
        if not self._unconfirmed:
            self._context.disarm(TIMER)

    def on_timer(self) -> None:
        for node in list(self._unconfirmed):
            if self._joins.is_confirmed(node):
                self._send(node)
            else:
                self.on_joined(node)

    def close(self) -> None:
        self._context.disarm(TIMER)

    def _yielding_on(self, node: str) -> set[str]:
        """Return none without quorum, because another partition may have ended the maintenance."""
        unmanaged = {rule.resource_id for rule in self._rules if node in rule.unmanaged_on}
        return unmanaged & self._last_runs.on(node) if unmanaged and self._membership.required_view().quorate else set()

    def _plan_for(self, node: str, yielding: set[str]) -> UnitPlan:
        configuration = self._configuration.current
        components = {tied: min(tied) for tied in set(configuration.tied.values())} if self._rules else {}
        units = (
            ManagedUnit(
                resource_id=rule.resource_id,
                agent_type=rule.agent_type,
                is_guarded=node in rule.guarded_on,
                is_unmanaged=node in rule.unmanaged_on,
                yields=rule.resource_id in yielding,
                group=rule.group,
                component=components.get(configuration.tied.get(rule.resource_id, frozenset()), rule.resource_id),
            )
            for rule in self._rules
        )
        return UnitPlan(cluster=configuration.options.cluster_name, units=tuple(units))

    def _set_plan(self, node: str, plan: UnitPlan) -> None:
        if plan != self._plans.get(node) and not self._feature_sets.is_older(node, self._context.node):
            self._plans[node], self._unconfirmed[node] = plan, self._context.new_request_id()
            self._send(node)

    def _send(self, node: str) -> None:
        view, request_id = self._membership.required_view().id, self._unconfirmed[node]
        message = SetUnitPlan(view=view, term=self._role.term, request_id=request_id, plan=self._plans[node])
        self._context.send_to_peer(node, message)
        self._context.arm_in(TIMER, RETRY_MS)

    def _probe_again(self, node: str, primitives: set[str]) -> bool:
        """Delete the node's history of those primitives that it shows as stopped. Return True if there was any."""
        record = self._status.copy.nodes.get(node)
        if record is None or not primitives:
            return False
        names = [name for name in sorted(record.resources) if name.partition(":")[0] in primitives]
        stopped = [name for name in names if not record.is_active(name)]
        for name in stopped:
            self._cleanups.request(node, name)
        if stopped:
            self._triggers.request_run(f"{stopped[0]} may have been started by hand on {node}")
        return bool(stopped)
