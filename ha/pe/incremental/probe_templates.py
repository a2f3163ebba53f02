# SPDX-License-Identifier: GPL-2.0-or-later
"""Probes for a node that has just booted, computed in advance.

For a resource with a stable placement elsewhere, the probe is the same on every node except for the node's name and id.
So the probes are computed for a placeholder node while the scheduler is idle, and the real name and id are substituted
when a node joins.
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
from ha.pe.incremental.components import Components, busy_in
from ha.pe.incremental.excerpt import excerpt
from ha.pe.incremental.node_states import NodeState, state_of
from ha.pe.model.cluster import Cluster, Node

NAME, ID = "foreseen-name", "foreseen-id"
"""The name and id of the placeholder node."""

IDENTITY_ATTRIBUTES = frozenset(("#uname", "#id", "#is_dc"))
"""The built-in node attributes that distinguish one node from all others."""

BATCH_SIZE = 60
"""How many components are precomputed at once. A decision that is requested meanwhile waits for the batch to finish."""


class ProbeTemplates:
    """The precomputed probes for the components of one CIB tree."""

    def __init__(self, root: Element, components: Components) -> None:
        self._root = root
        self._components = components
        self._written: dict[int, list[Written]] = {}
        self._unsuitable: set[int] = set()
        """The components that need more than probes on a new node, and so have no template."""
        self._expected: NodeState | None = None

    def reset(self) -> None:
        """Discard all templates, because an input that all components share has changed."""
        self._written, self._unsuitable = {}, set()

    def forget(self, numbers: Iterable[int]) -> None:
        for number in numbers:
            self._written.pop(number, None)
            self._unsuitable.discard(number)

    def precompute(self, now_s: int) -> bool:
        """Compute the templates for one batch of components. Return False if no component was left, or templates cannot
        be used.
        """
        components = self._components
        attribute_users = set[int]().union(*components.attribute_users.values())
        settled = {number for number, relevant_nodes in components.relevant_nodes.items() if relevant_nodes is not None}
        pending = sorted(
            settled - components.always_scheduled - attribute_users - self._written.keys() - self._unsuitable
        )[:BATCH_SIZE]
        if not pending or not components.nodes or components.global_attributes & IDENTITY_ATTRIBUTES:
            return False
        part, histories = excerpt(self._root, components, pending, {}, frozenset(), constrained=False)
        _add_node(part)
        cluster = read(part, now_s, histories=histories)
        self._expected = _state(cluster.nodes[0], components)
        synapses = probes_of(cluster)
        self._unsuitable |= busy_in(cluster, components.number_of)
        self._written |= {number: [] for number in pending if number not in self._unsuitable}
        for written in synapses:
            number = components.number_of[written.top]
            if number in self._written:
                self._written[number].append(written)
        return True

    def has_template(self, number: int) -> bool:
        return number in self._written

    def fits_template(self, node: Node) -> bool:
        """Return True if `node` has the same state as the placeholder node, apart from its identity."""
        return self._expected is not None and _state(node, self._components) == self._expected

    def instantiate(self, number: int, nodes: Sequence[Node], actions: Iterator[int]) -> Iterator[Written]:
        """Yield a component's probes for these nodes, in the order of the graph writer. `actions` supplies their action
        ids.
        """
        for written in self._written[number]:
            assert written.probe is not None
            for node in reversed(nodes):
                name, id = xml_attribute(node.name), xml_attribute(node.id)
                text = written.text.replace(NAME, name).replace(ID, id)
                probe = written.probe[0], node.id
                yield Written(written.top, next(actions), written.priority, written.lead, text, [], probe)


def probes_of(cluster: Cluster) -> list[Written]:
    """Return the probes, and any actions for changed definitions, that a freshly read cluster needs.

    Nothing is placed.
    """
    handle_changes(cluster)
    schedule_probes(cluster)
    return write_graph(cluster)[1]


def _state(node: Node, components: Components) -> NodeState:
    state = state_of(node, components.global_attributes)
    return state._replace(
        attributes=tuple((name, value) for name, value in state.attributes if name not in IDENTITY_ATTRIBUTES)
    )


def _add_node(cib: Element) -> None:
    """Add the placeholder node to a CIB, as a member that has just joined."""
    for nodes in cib.iterfind("configuration/nodes"):
        etree.SubElement(nodes, "node", id=ID, uname=NAME)
    for status in cib.iterfind("status"):
        joined = {"in_ccm": "true", "crmd": "online", "join": "member", "expected": "member"}
        etree.SubElement(status, "node_state", {"id": ID, "uname": NAME, **joined})
