# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the scheduler and plays its transitions on a CIB until nothing more can be done."""

from __future__ import annotations

from collections.abc import Callable, Collection
from functools import cache
from typing import NamedTuple

from lxml import etree

from ha.cib.language.ids import derive_id
from ha.client.fence_state.prediction import Fence, Fencer
from ha.client.forecast.outcomes import Census, census
from ha.client.forecast.timed_player import Durations, Elapsed, Performed, TimedPlayer, latest
from ha.client.problems import Problem
from ha.pe.core.engine import decide_on
from ha.pe.core.instances.promotion import promotion_attribute
from ha.pe.core.reading import read
from ha.pe.model.cluster import Cluster
from ha.pe.simulate.edited_cib import EditedCib
from ha.pe.view import is_there, primitives

MAX_TRANSITIONS = 12
ASSUMED_PROMOTION_SCORE = 5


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


class Simulator:
    """Plays transitions until the cluster is idle. It adds up both the timeouts and the measured `durations`."""

    def __init__(self, fencer: Fencer, durations: Durations, now_s: int) -> None:
        self.fencer = fencer
        self.durations = durations
        self.now_s = now_s

    def converge(
        self, cib: EditedCib, lost: Collection[str] = (), wait_ms: int = 0,
        decide: Callable[[Cluster], bytes] = lambda cluster: decide_on(cluster).graph_xml,
    ) -> Converged:  # fmt: skip
        """Change `cib` as the cluster would, beginning after `wait_ms` of fencing. `decide` returns a graph.

        Raises CibError.
        """
        performed: list[Performed] = []
        fences: dict[str, Fence | Problem] = {}
        scored: set[str] = set()
        start = Elapsed(wait_ms, wait_ms)
        for _ in range(MAX_TRANSITIONS):
            cluster = read(cib.root, self.now_s)
            found = census(cluster)
            done = self._play(cib, cluster, decide(cluster), start, lost, fences)
            is_idle = all(each.operation == "notify" for each in done)  # a blocked action is announced every time
            if is_idle:
                break
            performed += done
            scored |= _assume_scores(cib, cluster, done)
            start = latest(each.end for each in done)
        return Converged(cluster, found, performed, fences, scored, is_idle)

    def _play(
        self, cib: EditedCib, cluster: Cluster, graph: bytes, start: Elapsed, lost: Collection[str],
        fences: dict[str, Fence | Problem],
    ) -> list[Performed]:  # fmt: skip
        members = [node.name for node in cluster.nodes if is_there(node) and not node.is_remote_kind]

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
            cib, graph, lambda id: cluster.find(id) is not None, start, self.durations, fencing_ms, futile_starts
        )
        player.play()
        for connection in (each.resource for each in player.performed if each.operation == "connect"):
            _ban(cib, connection, members)
        return player.performed


def _ban(cib: EditedCib, resource: str, nodes: Collection[str]) -> None:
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
        name = promotion_attribute(part.printable_id)
        if name not in node.attributes:
            cib.set_transient(cib.node_state(node.name), name, str(ASSUMED_PROMOTION_SCORE))
            scored.add(part.xml_id)
    return scored
