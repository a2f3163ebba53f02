# SPDX-License-Identifier: GPL-2.0-or-later
"""Rehearses the planned absence of a node: it goes into standby, and then shuts down cleanly, so nobody fences it."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from lxml.etree import _Element as Element
from msgspec.structs import replace

from ha.cib.language.node_names import is_same_node, node_key
from ha.cib.language.values import is_true
from ha.client.forecast.baseline import Baseline, fencer_of
from ha.client.forecast.convergence import Converged, Simulator, outcomes_of, unreachable_after
from ha.client.forecast.quorum import Survivors
from ha.client.outages.fenceability import lost_fencing
from ha.client.outages.services import Change
from ha.client.source.arbiter import Arbiter
from ha.config.name_lists import listed
from ha.lrm.model.queue import STARTS
from ha.pe.model.cluster import Cluster
from ha.pe.simulate.edited_cib import EditedCib
from ha.pe.view import view_of

Starts = frozenset[tuple[str, str]]
"""Primitives, each with the `node_key` of a node on which the cluster would start it."""


class Absence(NamedTuple):
    """What a cluster would lack without one node."""

    obstacles: Sequence[str] = ()
    """A sentence for each reason why a service would stay down."""
    unknown: Sequence[str] = ()
    """The primitives that need a promotion on a node on which their agent has set no promotion score."""
    promotions: Sequence[tuple[str, str]] = ()
    """Each primitive that would be promoted in place of an instance on the node, and where."""
    starts: Starts = frozenset()
    """The starts that the standby causes, and those that its end causes."""
    unfenceable: Sequence[str] = ()
    """A sentence for each reason why other nodes could not be fenced while the node is off."""


def rehearse_absence(baseline: Baseline, node: str) -> Absence:
    """Return what would happen without this online node. Raises CibError."""
    cib = EditedCib(baseline.cib)
    simulator, was_in_standby = _simulator(cib, baseline), bool(_standby_pairs(cib, node))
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
    unknown = [each.resource for each in outcomes if each.result == "unknown" and each.resource in end.unscored]
    present = view_of(baseline.cib, baseline.now_s)
    obstacles = _left_down(present, baseline, node) or unreachable_after(outcomes, end)
    promoted = (each for each in outcomes if each.result == "promoted")
    moves = [(each.resource, to) for each in promoted for to in each.promoted_after if to not in each.promoted_before]
    returns = frozenset() if was_in_standby else _end_standby(cib, simulator, node)
    return Absence(obstacles, unknown, moves, _starts(end) | returns, _unfenceable(present, baseline, node))


def _unfenceable(present: Cluster, baseline: Baseline, node: str) -> list[str]:
    """Return a sentence for the nodes that only this one can fence, by the rule that refuses other commands."""
    fencer = fencer_of(EditedCib(baseline.cib), baseline.settings, baseline.now_s)
    harms = lost_fencing(present, present, fencer, fencer, absent=[node], is_pair=baseline.settings.is_pair)
    return [each.text for each in harms]


def _left_down(present: Cluster, baseline: Baseline, node: str) -> list[str]:
    """Return a sentence for each service that would stay down, by the rule that refuses other commands."""
    harms = Change(present, present, baseline.settings, [node]).harms()
    return [each.text for each in harms if each.code == "service-down"]


def rehearse_return(baseline: Baseline, node: str) -> Starts:
    """Return the starts that the end of this node's standby would cause. Raises CibError."""
    cib = EditedCib(baseline.cib)
    return _end_standby(cib, _simulator(cib, baseline), node)


def _simulator(cib: EditedCib, baseline: Baseline) -> Simulator:
    return Simulator(fencer_of(cib, baseline.settings, baseline.now_s), baseline.durations, baseline.now_s)


def _end_standby(cib: EditedCib, simulator: Simulator, node: str) -> Starts:
    for pair in _standby_pairs(cib, node):
        pair.set("value", "off")
    return _starts(simulator.converge(cib))


def _standby_pairs(cib: EditedCib, node: str) -> list[Element]:
    holders = (*cib.root.iterfind("configuration/nodes/node"), *cib.status.iterchildren("node_state"))
    own = (each for each in holders if is_same_node(each.get("uname"), node))
    return [pair for each in own for pair in each.iterfind(".//nvpair[@name='standby']") if is_true(pair.get("value"))]


def _starts(end: Converged) -> Starts:
    return frozenset((each.resource, node_key(each.node)) for each in end.performed if each.operation in STARTS)
