# SPDX-License-Identifier: GPL-2.0-or-later
"""The policy engine proper: a pure function from a CIB to what is to be done."""

from __future__ import annotations

from ha.cib.language.element import Element
from ha.pe.core.graph.text import Written, graph_text
from ha.pe.core.graph.writer import write_graph
from ha.pe.core.reading import DeepWalks, read
from ha.pe.core.stages import decide
from ha.pe.model.action import ADDED_TO_GRAPH
from ha.pe.model.cluster import Cluster
from ha.pe.model.reporter import Reporter


class Decision:
    """What is to be done.

    `graph_xml` is the transition graph in Pacemaker's format. `cluster` holds the resources with their tables of
    scores and their actions with reasons. `recheck_at_s` is the moment (seconds since the epoch) from which the
    decision may be another one although nothing happened, None for never. `graph_head` and `synapses` are what the
    graph's text was made of.
    """

    __slots__ = ("cluster", "graph_head", "graph_xml", "recheck_at_s", "synapses")

    def __init__(self, cluster: Cluster, graph_head: str, synapses: list[Written]) -> None:
        self.cluster = cluster
        self.graph_head = graph_head
        self.synapses = synapses
        self.graph_xml = graph_text(graph_head, synapses)
        self.recheck_at_s = cluster.recheck_by

    def fencings(self) -> dict[str, str]:
        """Why, for the name of each node that is to be fenced."""
        ordered = [action for action in self.cluster.singletons.values() if action.task == "stonith"]
        return {
            action.node.name: action.reason or ""
            for action in ordered
            if action.node is not None and action.has(ADDED_TO_GRAPH) and action.meta["stonith_action"] != "on"
        }


def decide_on(cluster: Cluster) -> Decision:
    """Decides for a cluster that was just read. A cluster is good for one decision. Raises CibError."""
    with DeepWalks("a chain of constraints is too long to evaluate"):
        decide(cluster)
        head, synapses = write_graph(cluster)
        return Decision(cluster, head, synapses)


def schedule(cib: bytes | Element, now_s: int, reporter: Reporter | None = None) -> Decision:
    """What is to be done in the cluster that `cib` describes. Raises CibError for input it cannot use."""
    return decide_on(read(cib, now_s, reporter))
