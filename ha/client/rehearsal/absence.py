# SPDX-License-Identifier: GPL-2.0-or-later
"""Rehearses the planned absence of a node: it goes into standby, and then shuts down cleanly, so nobody fences it."""

from __future__ import annotations

from ha.client.forecast.baseline import Baseline, fencer_of
from ha.client.forecast.convergence import Simulator
from ha.client.forecast.outcomes import compare, instances_by_id, reasons_of
from ha.client.forecast.quorum import Survivors
from ha.client.rehearsal.model import Outcome
from ha.config.name_lists import listed
from ha.pe.explain.recorded_run import judge
from ha.pe.simulate.edited_cib import EditedCib

MAX_EXPLAINED = 10


def obstacles_to_absence(baseline: Baseline, node: str) -> list[str]:
    """Return a sentence for each reason why a service would stay down without this online node. Raises CibError."""
    cib = EditedCib(baseline.cib)
    simulator = Simulator(fencer_of(cib, baseline.settings, baseline.now_s), baseline.durations, baseline.now_s)
    cib.set_transient(cib.node_state(node), "standby", "on")
    end = simulator.converge(cib)
    if left := [each.xml_id for host in end.cluster.nodes if host.name == node for each in host.running]:
        return [f"the cluster cannot move {listed(left)} (unmanaged, in maintenance or blocked)"]
    if others := [name for name in baseline.nodes if name != node]:
        survivors = Survivors(baseline.settings, others, [node])
        if not survivors.have_quorum(is_fenced=True) and end.cluster.no_quorum_policy not in ("ignore", "freeze"):
            return [f"quorum would be lost, with {survivors.votes_left}"]
    absent = {node, *(guest for guest, host in baseline.guest_hosts.items() if host == node)}
    down = [each for each in compare(baseline.resources, end.census, end.performed, absent, 0) if each.is_problem]
    return _explained(down, cib, baseline.now_s, absent) if down else []


def _explained(down: list[Outcome], cib: EditedCib, now_s: int, absent: set[str]) -> list[str]:
    judged = judge(cib.root, now_s)
    instances = instances_by_id(judged.cluster)
    sentences = []
    for outcome in down[:MAX_EXPLAINED]:
        reasons = "; ".join(each.text for each in reasons_of(judged, instances[outcome.resource], absent))
        sentences.append(f"{outcome.resource} would be {outcome.result} ({reasons or 'no other node can take over'})")
    return sentences + [f"and {len(down) - MAX_EXPLAINED} more"] * (len(down) > MAX_EXPLAINED)
