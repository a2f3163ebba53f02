# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds out why services would stay down after the loss of a node, by playing the loss in `variants` of the cluster.

A service that survives once the suspensions are lifted is suspended. One that survives when the offline nodes are back
too needs a node. Of the rest, those that their configuration binds to the lost node are exempt.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from typing import NamedTuple

from ha.cib.language.node_names import node_key
from ha.client.forecast import variants
from ha.client.forecast.baseline import Baseline, settle
from ha.client.forecast.model import Case, Outcome
from ha.client.forecast.record import DOWN
from ha.client.forecast.stage import LossStage
from ha.client.forecast.suspensions import suspensions_of
from ha.pe.model.cluster import Cluster
from ha.pe.view import is_there

QUORUM = "#quorum"
"""Stands for the cluster's quorum among the ids of primitives."""

Places = dict[str, tuple[str, ...]]
"""For each primitive, the nodes on which it serves in a variant."""


class Diagnosis(NamedTuple):
    """The loss of one node. What would stay down is in one of the last four fields, unless it `is_reported`."""

    case: Case
    is_reported: bool = False
    """Nothing is recovered for lack of fencing, which the status reports by itself."""
    suspended: Places = {}
    needing_nodes: Places = {}
    failing: dict[str, Outcome | None] = {}
    """With the outcome that remains without suspensions and offline nodes. None for QUORUM."""
    exempt: frozenset[str] = frozenset()

    @property
    def node(self) -> str:
        return self.case.nodes[0]

    @property
    def is_survived(self) -> bool:
        return not (self.is_reported or self.suspended or self.needing_nodes or self.failing)


class _Variant(NamedTuple):
    baseline: Baseline
    stage: LossStage


class Diagnoser:
    """Diagnoses losses in the cluster of which `baseline` is the idle state. The methods raise CibError."""

    def __init__(self, cluster: Cluster, baseline: Baseline) -> None:
        self.suspensions = list(suspensions_of(cluster))
        machines = (node for node in cluster.nodes if node.is_remote or node_key(node.name) in baseline.settings.votes)
        self.offline = [node for node in machines if not is_there(node)]
        self._before = {each.resource: each for each in baseline.resources}
        self._present = _Variant(baseline, LossStage(baseline))
        self._needs_quorum = cluster.no_quorum_policy != "ignore"
        is_pair = sum(not node.is_remote_kind for node in cluster.nodes) == 2
        self._is_unfenced_pair = is_pair and not cluster.fencing_enabled and not baseline.settings.has_tie_breaker

    def diagnose(self, node: str) -> Diagnosis:
        """Play the loss of an online node."""
        case = self._present.stage.lose((node,))
        if node in case.unfenceable or (self._is_unfenced_pair and self._lacks_quorum(case)):
            return Diagnosis(case, is_reported=True)
        down = self._down(case)
        if self._lacks_quorum(case) and len(self._present.baseline.nodes) > 1:
            down[QUORUM] = None
        suspended = self._take_survivors(down, self._resumed, node) if down and self.suspensions else {}
        needing_nodes = self._take_survivors(down, self._complete, node) if down and self.offline else {}
        exempt = self._bound_to(node, [name for name in down if name != QUORUM])
        failing = {name: outcome for name, outcome in down.items() if name not in exempt}
        return Diagnosis(case, False, suspended, needing_nodes, failing, exempt)

    def _lacks_quorum(self, case: Case) -> bool:
        return self._needs_quorum and not case.has_quorum

    def _down(self, case: Case) -> dict[str, Outcome | None]:
        """Return the services that stay down. stonithd uses a fence device even if it is not started."""
        down = (each for each in case.outcomes if each.is_problem and each.result in DOWN)
        return {each.resource: each for each in down if not self._before[each.resource].is_fence_device}

    def _take_survivors(self, down: dict[str, Outcome | None], variant: _Variant, node: str) -> Places:
        """Remove from `down` what survives the loss in a variant, and return it. The others get their new outcomes."""
        if node not in variant.baseline.machines:
            return {}
        case = variant.stage.lose((node,))
        outcomes = {each.resource: each for each in case.outcomes}
        unaffected = {each.resource: each for each in variant.baseline.resources}
        survivors: Places = {QUORUM: ()} if QUORUM in down and case.has_quorum else {}
        for name in (name for name in down if name != QUORUM):
            outcome, is_promoted = outcomes.get(name), bool(self._before[name].promoted)
            if outcome is not None and outcome.result in DOWN:
                down[name] = outcome
            elif outcome is not None:
                survivors[name] = outcome.promoted_after if is_promoted else outcome.after
            elif places := unaffected[name].promoted if is_promoted else unaffected[name].nodes:
                survivors[name] = places
        for name in survivors:
            del down[name]
        return survivors

    def _bound_to(self, node: str, names: Sequence[str]) -> frozenset[str]:
        """Return those of these primitives whose configuration does not let them serve without the node."""
        if not names:
            return frozenset()
        ideal = self._settled(variants.by_configuration(self._complete.baseline, node))
        after = {each.resource: each for each in ideal.resources}
        return frozenset(
            name for name in names if not (after[name].promoted if self._before[name].promoted else after[name].nodes)
        )

    @cached_property
    def _resumed(self) -> _Variant:
        if not self.suspensions:
            return self._present
        baseline = self._settled(variants.without_suspensions(self._present.baseline))
        return _Variant(baseline, LossStage(baseline))

    @cached_property
    def _complete(self) -> _Variant:
        if not self.offline:
            return self._resumed
        baseline = self._settled(variants.with_nodes(self._resumed.baseline, self.offline))
        return _Variant(baseline, LossStage(baseline))

    def _settled(self, cib: bytes) -> Baseline:
        present = self._present.baseline
        return settle(cib, present.settings, present.now_s, with_warnings=False)
