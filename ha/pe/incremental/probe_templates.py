# SPDX-License-Identifier: GPL-2.0-or-later
"""What a node has to be asked that knows nothing of any resource, worked out before one boots.

For a resource that rests elsewhere that is the same whichever node it is, but for the node's name and id. So in quiet
hours the questions are written for a node that there is none of, and each one that comes gets its own name put in.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.digests import xml_attribute
from ha.pe.core.actions.probes import schedule_probes
from ha.pe.core.configuration.changes import handle_changes
from ha.pe.core.graph.text import Written
from ha.pe.core.graph.writer import write_graph
from ha.pe.core.reading import read
from ha.pe.incremental.components import Families, busy_in
from ha.pe.incremental.excerpt import excerpt
from ha.pe.incremental.node_states import NodeState, state_of
from ha.pe.model.cluster import Cluster
from ha.pe.model.node import Node

NAME, ID = "foreseen-name", "foreseen-id"
"""Of the node that there is none of."""

OWN = frozenset(("#uname", "#id", "#is_dc"))
"""Attributes that tell a node from all others."""

AT_A_TIME = 60
"""How many families are looked at in one go: a decision that is wanted meanwhile waits that long."""


class Newcomers:
    """The questions for the families of one tree."""

    def __init__(self, root: Element, families: Families) -> None:
        self._root = root
        self._families = families
        self._written: dict[int, list[Written]] = {}
        self._others: set[int] = set()
        """Families for which this node's name is not all that counts."""
        self._expected: NodeState | None = None

    def begin(self) -> None:
        """Anew: what all have in common has changed."""
        self._written, self._others = {}, set()

    def forget(self, numbers: Iterable[int]) -> None:
        for number in numbers:
            self._written.pop(number, None)
            self._others.discard(number)

    def foresee(self, now_s: int) -> bool:
        """Writes the questions for some families. Returns whether there were any left."""
        families = self._families
        asking = set[int]().union(*families.asking.values())
        settled = {number for number, homes in families.homes.items() if homes is not None}
        open = sorted(settled - families.always - asking - self._written.keys() - self._others)[:AT_A_TIME]
        if not open or not families.nodes or families.heeded & OWN:
            return False
        part, histories = excerpt(self._root, families, open, {}, frozenset(), constrained=False)
        _add_node(part)
        cluster = read(part, now_s, histories=histories)
        self._expected = _state(cluster.nodes[0], families)
        synapses = questions_in(cluster)
        self._others |= busy_in(cluster, families.number_of)
        self._written |= {number: [] for number in open if number not in self._others}
        for written in synapses:
            number = families.number_of[written.top]
            if number in self._written:
                self._written[number].append(written)
        return True

    def knows(self, number: int) -> bool:
        return number in self._written

    def is_one(self, node: Node) -> bool:
        """Whether a node is as was expected, but for its name: it waits to be asked."""
        return self._expected is not None and _state(node, self._families) == self._expected

    def ask(self, number: int, nodes: Sequence[Node], actions: Iterator[int]) -> Iterator[Written]:
        """The questions of a family for these nodes, in the order that the graph has (`core.graph.writer`);
        `actions` numbers them."""
        for written in self._written[number]:
            assert written.probe is not None
            for node in reversed(nodes):
                name, id = xml_attribute(node.name), xml_attribute(node.id)
                text = written.text.replace(NAME, name).replace(ID, id)
                probe = written.probe[0], node.id
                yield Written(written.top, next(actions), written.priority, written.lead, text, [], probe)


def questions_in(cluster: Cluster) -> list[Written]:
    """What the nodes of a cluster that was just read are to be asked."""
    handle_changes(cluster)
    schedule_probes(cluster)
    return write_graph(cluster)[1]


def _state(node: Node, families: Families) -> NodeState:
    state = state_of(node, families.heeded)
    return state._replace(attributes=tuple((name, value) for name, value in state.attributes if name not in OWN))


def _add_node(cib: Element) -> None:
    """One that has just joined."""
    for nodes in cib.iterfind("configuration/nodes"):
        etree.SubElement(nodes, "node", id=ID, uname=NAME)
    for status in cib.iterfind("status"):
        joined = {"in_ccm": "true", "crmd": "online", "join": "member", "expected": "member"}
        etree.SubElement(status, "node_state", {"id": ID, "uname": NAME, **joined})
