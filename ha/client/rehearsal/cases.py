# SPDX-License-Identifier: GPL-2.0-or-later
"""Plays one case on a copy of the baseline: the loss of nodes, or the failure of a resource."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from functools import cached_property

from msgspec import Struct
from msgspec.structs import replace

from ha.client.forecast.baseline import Baseline
from ha.client.forecast.convergence import Converged
from ha.client.forecast.model import Case
from ha.client.forecast.outcomes import Census, compare, without_nodes
from ha.client.forecast.stage import LossStage, monitor_of, record_failure, with_outcomes
from ha.client.problems import error
from ha.client.rehearsal.excerpts import ConcernsOthers, Excerpts
from ha.pe.model.cluster import Resource
from ha.pe.simulate.edited_cib import EditedCib


class Fault(Struct, frozen=True):
    """The loss of `nodes` or, with `resource`, the failure of that primitive on the one node."""

    nodes: tuple[str, ...]
    resource: str = ""


def resource_faults(baseline: Baseline) -> Iterator[Fault]:
    """Yield a failure of each running primitive: of a clone, of one promoted instance and of one other."""
    for each in baseline.resources:
        others = [node for node in each.nodes if node not in each.promoted]
        yield from (Fault((node,), each.resource) for node in (*each.promoted[:1], *others[:1]))


class Stage(LossStage):
    """Plays faults. With `use_excerpts` False, every one is played on the whole CIB."""

    def __init__(self, baseline: Baseline, *, use_excerpts: bool = True) -> None:
        super().__init__(baseline)
        self._use_excerpts = use_excerpts

    def play(self, fault: Fault) -> Case:
        """Return the consequences of the fault. Raises CibError."""
        if not fault.resource:
            return self.lose(fault.nodes)
        name = f"fail {fault.resource} on {fault.nodes[0]}"
        return self._fail(Case(name=name, kind="fail", nodes=fault.nodes, resource=fault.resource))

    def _fail(self, case: Case) -> Case:
        node, name = case.nodes[0], case.resource
        part = next(each for each in self._instances[name] if any(place.name == node for place in each.active))
        if monitor_of(self._idle, part, node) is None:
            return self._unnoticed(case)
        detection_ms = self._detection_ms(part, node)
        cib, end = self._recover(part, node)
        case = self._conclude(replace(case, has_quorum=end.cluster.quorate), cib, end, detection_ms, end.fences, ())
        return case if case.outcomes else replace(case, notes=(*case.notes, "the cluster ignores the failure"))

    def _recover(self, part: Resource, node: str) -> tuple[EditedCib, Converged]:
        """Play the failure of an instance on the smallest part of the CIB that it concerns."""
        for cib, decide in self._excerpts.around(part.xml_id) if self._use_excerpts else ():
            record_failure(cib, part, node)
            with contextlib.suppress(ConcernsOthers):
                return cib, self._simulator.converge(cib, decide=decide, promoted=self._promoted)
        cib = EditedCib(self._baseline.cib)
        record_failure(cib, part, node)
        return cib, self._simulator.converge(cib, promoted=self._promoted)

    def _unnoticed(self, case: Case) -> Case:
        old = self._baseline.resources[self._positions[case.resource]]
        text = "no monitor runs there, so the cluster does not notice the failure"
        if old.is_fence_device:
            return replace(case, notes=(text,))
        after = without_nodes(Census({old.resource: old}, set()), case.nodes)
        reasons = (error("no-monitor", [case.resource], text, f"add a monitor operation to {case.resource}"),)
        outcomes = compare([old], after, (), (), 0)
        return with_outcomes(case, [replace(outcome, reasons=reasons) for outcome in outcomes])

    @cached_property
    def _excerpts(self) -> Excerpts:
        return Excerpts(self._decided)
