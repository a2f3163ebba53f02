# SPDX-License-Identifier: GPL-2.0-or-later
"""The scheduler's entry point: a pure function from a CIB and the time to a transition graph."""

from __future__ import annotations

from functools import partial

from ha.cib.language.element import Element
from ha.pe.core.graph.text import Written, graph_text
from ha.pe.core.graph.writer import GraphWriter, write_graph
from ha.pe.core.placement.required_links import Ban, link_bans
from ha.pe.core.placement.stop_bans import has_stop_bans, left_without_node
from ha.pe.core.reading import DeepWalks, read
from ha.pe.core.stages import decide
from ha.pe.model.action import ADDED_TO_GRAPH
from ha.pe.model.cluster import Cluster
from ha.pe.model.links import has_unsteady_link
from ha.pe.model.reporter import Reporter

_TOO_DEEP = "a chain of constraints is too long to evaluate"


class Decision:
    """The result of one scheduler run."""

    __slots__ = ("cluster", "graph_head", "graph_xml", "recheck_at_s", "synapses")

    def __init__(self, cluster: Cluster, graph_head: str, synapses: list[Written]) -> None:
        self.cluster = cluster
        """The resources with their score tables, and the actions with their reasons."""
        self.graph_head = graph_head
        """The graph's start tag. The graph's text is made from this and `synapses`."""
        self.synapses = synapses
        self.graph_xml = graph_text(graph_head, synapses)
        """The transition graph in Pacemaker's format."""
        self.recheck_at_s = cluster.recheck_by
        """The Unix time from which the decision may differ although the CIB is unchanged. None means never."""

    def fencings(self) -> dict[str, str]:
        """Return the reason for each node that the graph fences, by node name."""
        ordered = [action for action in self.cluster.singletons.values() if action.task == "stonith"]
        return {
            action.node.name: action.reason or ""
            for action in ordered
            if action.node is not None and action.has(ADDED_TO_GRAPH) and action.meta["stonith_action"] != "on"
        }


def decide_on(cluster: Cluster) -> Decision:
    """Schedule a cluster that `read` has just returned. This modifies it, so it works only once. May raise CibError."""
    with DeepWalks(_TOO_DEEP):
        _decide_after_trials(cluster)
        head, synapses = write_graph(cluster)
        return Decision(cluster, head, synapses)


def decide_without_graph(cluster: Cluster) -> Cluster:
    """Leave the cluster as `decide_on` does, and return it. This saves writing the graph's text. May raise CibError."""
    with DeepWalks(_TOO_DEEP):
        _decide_after_trials(cluster)
        GraphWriter(cluster, with_text=False).select()
    return cluster


def _decide_after_trials(cluster: Cluster) -> None:
    """Find out on copies of the cluster which bans would leave a resource without a node, and then decide."""

    def trial(bans: list[Ban], last_tries: frozenset[str]) -> Cluster:
        copy = read(cluster.document.root, cluster.now, sanitized=cluster.sanitized, histories=cluster.histories)
        decide(copy, bans, last_tries)
        return copy

    last_tries = left_without_node(trial([], frozenset())) if has_stop_bans(cluster) else frozenset()
    bans = link_bans(partial(trial, last_tries=last_tries)) if has_unsteady_link(cluster) else []
    decide(cluster, bans, last_tries)


def schedule(cib: bytes | Element, now_s: int, reporter: Reporter | None = None) -> Decision:
    """Read a CIB and decide which actions its cluster needs. Raise CibError if the CIB cannot be used."""
    return decide_on(read(cib, now_s, reporter))
