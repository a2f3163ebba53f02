# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the scheduler and plays its transitions on a CIB until nothing more can be done."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from functools import cache
from typing import NamedTuple

from lxml import etree
from msgspec.structs import replace

from ha.cib.language.history import NOT_INSTALLED
from ha.cib.language.ids import derive_id
from ha.cib.language.node_names import node_key
from ha.client.fence_state.prediction import Fence, Fencer
from ha.client.forecast.model import Outcome, Placement
from ha.client.forecast.outcomes import Census, census, compare
from ha.client.forecast.record import DOWN, FailingStart
from ha.client.forecast.timed_player import FAILED_START, Durations, Elapsed, Performed, TimedPlayer, latest
from ha.client.problems import Problem, warning
from ha.config.name_lists import listed
from ha.pe.core.engine import decide_on
from ha.pe.core.instances.promotion import promotion_attribute, promotion_score
from ha.pe.core.placement.required_links import stranded
from ha.pe.core.reading import read
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.simulate.edited_cib import EditedCib
from ha.pe.view import is_there, present_members, primitives

MAX_TRANSITIONS = 12
ASSUMED_PROMOTION_SCORE = 5
MAX_NAMED_CLONES = 3
GENERIC_ERROR = 1


class Converged(NamedTuple):
    """The state of the cluster when a rehearsed case has converged."""

    cluster: Cluster
    """The last decision."""
    census: Census
    performed: list[Performed]
    fences: dict[str, Fence | Problem]
    """The result of fencing, for each node that the scheduler wanted fenced."""
    scored: set[str]
    """The primitives that were given ASSUMED_PROMOTION_SCORE."""
    is_idle: bool
    unscored: dict[str, list[str]] = {}
    """For each primitive that nothing was promoted of: the nodes whose absent promotion scores were then assumed."""
    without_scores: Census | None = None
    """The state before that assumption, if it was made."""
    failed_starts: Sequence[FailingStart] = ()
    """The failing starts that the cluster has tried."""


def outcomes_of(before: Sequence[Placement], end: Converged, lost: Collection[str], detection_ms: int) -> list[Outcome]:
    """Return the outcomes of the affected primitives. Those that rest on an absent promotion score are unknown."""
    outcomes = list(compare(before, end.census, end.performed, lost, detection_ms))
    if end.without_scores is None:
        return outcomes
    found = {each.resource: each for each in outcomes}
    reasons = {name: _unknown_promotion(name, nodes) for name, nodes in end.unscored.items()}
    for each in compare(before, end.without_scores, (), lost, detection_ms):
        hoped = found.get(each.resource)
        if each.result in DOWN and hoped is not None and hoped.result not in DOWN:
            own = [reasons[each.resource]] if each.resource in reasons else list(reasons.values())[:MAX_NAMED_CLONES]
            found[each.resource] = replace(hoped, result="unknown", reasons=tuple(own), recovery=None)
    return list(found.values())


def unreachable_after(outcomes: Sequence[Outcome], end: Converged) -> list[str]:
    """Return a sentence for each primitive that has arrived on a node on which its required link is down."""
    before = {each.resource: each.promoted_before or each.before for each in outcomes}
    return [
        f"clients could not reach {part.xml_id} on {node.name}, where {reason}"
        for part, node, reason in stranded(end.cluster)
        if part.xml_id in before and node.name not in before[part.xml_id]
    ]


def _unknown_promotion(name: str, nodes: Collection[str]) -> Problem:
    text = f"{name} has no promotion score on {listed(sorted(nodes))}; its agent may set one when none is promoted"
    return warning("promotion-unknown", [name], text, "to find out, put the promoted instance's node into standby")


class Simulator:
    """Plays transitions until the cluster is idle. It adds up both the timeouts and the measured `durations`.

    The `failing` starts fail, and the scheduler decides what follows. The stop after such a failure succeeds.
    """

    def __init__(self, fencer: Fencer, durations: Durations, now_s: int, failing: Sequence[FailingStart] = ()) -> None:
        self.fencer = fencer
        self.durations = durations
        self.now_s = now_s
        self._failing = failing
        self._exit_codes = {(each.resource, each.node): GENERIC_ERROR for each in failing}
        self._exit_codes |= {(x.resource, x.node): NOT_INSTALLED for x in failing if x.warning.code == "agent"}

    def converge(
        self, cib: EditedCib, lost: Collection[str] = (), wait_ms: int = 0,
        decide: Callable[[Cluster], bytes] = lambda cluster: decide_on(cluster).graph_xml,
        promoted: Collection[str] = (),
    ) -> Converged:  # fmt: skip
        """Change `cib` as the cluster would, beginning after `wait_ms` of fencing. `decide` returns a graph.

        `promoted` has the primitives that were promoted before. Some agents set a promotion score only when no
        instance is promoted, so the cluster then goes on as if they did. Raises CibError.
        """
        performed: list[Performed] = []
        fences: dict[str, Fence | Problem] = {}
        scored: set[str] = set()
        start = Elapsed(wait_ms, wait_ms)
        unscored: dict[str, list[str]] = {}
        without_scores = None
        failed: set[tuple[str, str]] = set()
        transitions = 0
        while transitions < MAX_TRANSITIONS:
            cluster = read(cib.root, self.now_s)
            found = census(cluster)
            done = self._play(cib, cluster, decide(cluster), start, lost, fences)
            newly_failed = {(x.resource, node_key(x.node)) for x in done if x.operation == FAILED_START} - failed
            failed |= newly_failed
            transitions += not newly_failed  # a resource may have to try every node
            is_idle = all(each.operation == "notify" for each in done)  # a blocked action is announced every time
            if is_idle:
                leaderless = {name for name, each in found.placements.items() if name in promoted and not each.promoted}
                if not (assumed := _assume_late_scores(cib, cluster, leaderless - set(unscored))):
                    break
                unscored |= assumed
                without_scores = without_scores or found
                continue
            performed += done
            scored |= _assume_scores(cib, cluster, done)
            start = latest(each.end for each in done)
        tried = [each for each in self._failing if (each.resource, each.node) in failed]
        return Converged(cluster, found, performed, fences, scored, is_idle, unscored, without_scores, tried)

    def _play(
        self, cib: EditedCib, cluster: Cluster, graph: bytes, start: Elapsed, lost: Collection[str],
        fences: dict[str, Fence | Problem],
    ) -> list[Performed]:  # fmt: skip
        members = [node.name for node in present_members(cluster)]

        @cache
        def predict(target: str) -> Fence | Problem:
            return self.fencer.fence(target, members, lost, quorate=cluster.quorate)

        def fencing_ms(target: str, targets: Collection[str]) -> int | None:
            fence = fences[target] = predict(target)
            if isinstance(fence, Problem):
                return None
            others = [predict(name) for name in targets if name != target and cluster.concurrent_fencing]
            return fence.bound_ms + fence.queued_ms([each for each in others if isinstance(each, Fence)])

        futile_starts = {name: len(set(members) - set(lost)) for name in lost}
        player = TimedPlayer(
            cib, graph, lambda id: cluster.find(id) is not None, start, self.durations, fencing_ms, futile_starts,
            self._exit_codes,
        )  # fmt: skip
        player.play()
        for connection in (each.resource for each in player.performed if each.operation == "connect"):
            ban(cib, connection, members)
        return player.performed


def ban(cib: EditedCib, resource: str, nodes: Collection[str]) -> None:
    """Keep a resource off these nodes, as failed starts would."""
    configuration = cib.root.find("configuration")
    assert configuration is not None
    constraints = configuration.find("constraints")
    constraints = etree.SubElement(configuration, "constraints") if constraints is None else constraints
    for node in nodes:
        values = {"id": derive_id("lost", resource, node), "rsc": resource, "node": node, "score": "-INFINITY"}
        etree.SubElement(constraints, "rsc_location", values)


def _assume_scores(cib: EditedCib, cluster: Cluster, performed: list[Performed]) -> set[str]:
    """Give a promotion score to each instance that has just started without one, as its agent would."""
    started = {(each.resource, each.node) for each in performed if each.operation == "start"}
    scored = set()
    for part in primitives(cluster.resources):
        node = None if part.assigned is None else part.assigned.node
        if node is None or not part.top.promotable or (part.xml_id, node.name) not in started:
            continue
        if _assume_score(cib, part, node):
            scored.add(part.xml_id)
    return scored


def _assume_late_scores(cib: EditedCib, cluster: Cluster, names: Collection[str]) -> dict[str, list[str]]:
    """Give a promotion score to the running instances of these primitives that have none. Return their nodes."""
    found: dict[str, list[str]] = {}
    for part in primitives(cluster.resources) if names else ():
        for node in part.active if part.xml_id in names else ():
            instance = part.parent if part.parent is not None and part.parent.is_group else part
            is_absent = is_there(node) and not node.unclean and promotion_score(instance, node)[1]
            if is_absent and _assume_score(cib, part, node):
                found.setdefault(part.xml_id, []).append(node.name)
    return found


def _assume_score(cib: EditedCib, part: Resource, node: Node) -> bool:
    """Set the promotion score of an instance on a node, unless it has one. Return True if it had none."""
    launcher = node.remote.launcher if node.remote is not None else None
    if launcher is not None and launcher.assigned and part.meta.get("container-attribute-target") == "host":
        node = launcher.assigned.node
    name = promotion_attribute(part.printable_id)
    if name in node.attributes:
        return False
    cib.set_transient(cib.node_state(node.name), name, str(ASSUMED_PROMOTION_SCORE))
    return True
