# SPDX-License-Identifier: GPL-2.0-or-later
"""Rehearses the planned absence of a node: it goes into standby, and then shuts down cleanly, so nobody fences it."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from ha.client.forecast.baseline import Baseline, fencer_of
from ha.client.forecast.convergence import Simulator, outcomes_of, unreachable_after
from ha.client.forecast.outcomes import instances_by_id, reasons_of
from ha.client.forecast.quorum import Survivors
from ha.client.rehearsal.model import Outcome
from ha.client.source.arbiter import Arbiter
from ha.config.name_lists import listed
from ha.pe.explain.recorded_run import judge
from ha.pe.simulate.edited_cib import EditedCib

MAX_EXPLAINED = 10


class Absence(NamedTuple):
    """What a cluster would lack without one node."""

    obstacles: Sequence[str] = ()
    """A sentence for each reason why a service would stay down."""
    unknown: Sequence[str] = ()
    """The primitives that need a promotion on a node on which their agent has set no promotion score."""
    promotions: Sequence[tuple[str, str]] = ()
    """Each primitive that would be promoted in place of an instance on the node, and where."""


def rehearse_absence(baseline: Baseline, node: str) -> Absence:
    """Return what would happen without this online node. Raises CibError."""
    cib = EditedCib(baseline.cib)
    simulator = Simulator(fencer_of(cib, baseline.settings, baseline.now_s), baseline.durations, baseline.now_s)
    cib.set_transient(cib.node_state(node), "standby", "on")
    end = simulator.converge(cib, promoted=baseline.promoted)
    if left := [each.xml_id for host in end.cluster.nodes if host.name == node for each in host.running]:
        return Absence([f"the cluster cannot move {listed(left)} (unmanaged, in maintenance or blocked)"])
    if others := [name for name in baseline.nodes if name != node]:
        settings = baseline.settings
        if settings.corosync is None:  # a clean shutdown leaves no tie to break
            settings = replace(settings, tie_votes=Arbiter())
        survivors = Survivors(settings, others, [node])
        if not survivors.have_quorum(is_fenced=True) and end.cluster.no_quorum_policy not in ("ignore", "freeze"):
            because = f": {survivors.refusal}" if survivors.refusal else ""
            return Absence([f"quorum would be lost, with {survivors.votes_left}{because}"])
    absent = {node, *(guest for guest, host in baseline.guest_hosts.items() if host == node)}
    outcomes = outcomes_of(baseline.resources, end, absent, 0)
    down = [each for each in outcomes if each.is_problem]
    unknown = [each.resource for each in outcomes if each.result == "unknown" and each.resource in end.unscored]
    obstacles = _explained(down, cib, baseline.now_s, absent) if down else unreachable_after(outcomes, end)
    promoted = (each for each in outcomes if each.result == "promoted")
    moves = [(each.resource, to) for each in promoted for to in each.promoted_after if to not in each.promoted_before]
    return Absence(obstacles, unknown, moves)


def _explained(down: list[Outcome], cib: EditedCib, now_s: int, absent: set[str]) -> list[str]:
    judged = judge(cib.root, now_s)
    instances = instances_by_id(judged.cluster)
    sentences = []
    for outcome in down[:MAX_EXPLAINED]:
        reasons = "; ".join(each.text for each in reasons_of(judged, instances[outcome.resource], absent))
        sentences.append(f"{outcome.resource} would be {outcome.result} ({reasons or 'no other node can take over'})")
    return sentences + [f"and {len(down) - MAX_EXPLAINED} more"] * (len(down) > MAX_EXPLAINED)
