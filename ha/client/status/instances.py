# SPDX-License-Identifier: GPL-2.0-or-later
"""How many instances of a clone should run.

A clone is configured with one instance for each node, but not every node is meant to run one. An instance is wanted
on each reachable node that is not in standby and that the configuration does not exclude. A node that is excluded only
by a failure, or by a rule on a measured attribute such as connectivity, still counts: its instance is missing.
"""

from __future__ import annotations

from ha.cib.language.scores import INFINITY, add
from ha.pe.core.constraints.section import read_constraints
from ha.pe.core.kinds.clone import Clone
from ha.pe.core.reading import read
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.roles import Role
from ha.pe.view import is_there, primitives


class WantedInstances:
    """Counts the wanted instances of a cluster's clones.

    Constraints are read only if an instance is missing, and into a copy, because the scheduler needs a fresh cluster.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._usable = _usable_nodes(cluster)
        self._measured: set[str] | None = None

    def count(self, clone: Clone, running: int) -> int:
        """Return how many instances should run. A clone that can run nowhere still wants one."""
        most = min(clone.clone_max, max(1, len(self._usable) * clone.clone_node_max))
        if running >= most:
            return most
        return min(most, max(1, len(self._permitted(clone.id)) * clone.clone_node_max))

    def displaced(self, clone: Clone, wanted: int) -> int:
        """Return how many instances more than `wanted` should run if every node were usable."""
        if wanted >= clone.clone_max or len(self._usable) == len(_machines(self._cluster)):
            return 0
        read_clone, allowed = self._allowed(clone.id)
        nodes = [each for each in allowed if _colocations_permit(read_clone, each, is_usable=each in self._usable)]
        return max(0, min(clone.clone_max, len(nodes) * clone.clone_node_max) - wanted)

    def _permitted(self, clone_id: str) -> list[Node]:
        clone, allowed = self._allowed(clone_id)
        return [node for node in allowed if node in self._usable and _colocations_permit(clone, node)]

    def _allowed(self, clone_id: str) -> tuple[Resource, list[Node]]:
        """Return the clone with its constraints, and the nodes that its locations allow, usable or not."""
        if self._measured is None:
            given = self._cluster
            self._cluster = read(given.document.root, given.now, histories=given.histories)
            read_constraints(self._cluster)
            self._usable, self._measured = _usable_nodes(self._cluster), _measured_locations(self._cluster)
        clone = self._cluster.find(clone_id)
        assert clone is not None
        scores = dict.fromkeys(self._cluster.nodes, 0) if self._cluster.symmetric else {}
        inner = clone.children[0]
        for resource in dict.fromkeys((clone, inner, *primitives([inner]))):
            for location in resource.locations:
                for place in location.candidates if location.role is not Role.PROMOTED else ():
                    is_measured = location.id in self._measured and place.score < 0
                    scores[place.node] = add(scores.get(place.node, 0), 0 if is_measured else place.score)
        return clone, [node for node in _machines(self._cluster) if scores.get(node, -1) >= 0]


def _machines(cluster: Cluster) -> list[Node]:
    return [node for node in cluster.nodes if not node.is_bundle_node]


def _usable_nodes(cluster: Cluster) -> list[Node]:
    online = (node for node in _machines(cluster) if is_there(node))
    return [node for node in online if not (node.standby or node.shutdown or node.unclean)]


def _measured_locations(cluster: Cluster) -> set[str]:
    """Return the ids of location constraints and their rules that test an attribute which is not configured."""
    root = cluster.document.root
    configured = {pair.get("name") for pair in root.iterfind("configuration/nodes/node/instance_attributes/nvpair")}
    found: set[str] = set()
    for location in root.iterfind("configuration/constraints/rsc_location"):
        names = {expression.get("attribute", "") for expression in location.iter("expression")}
        if any(not name.startswith("#") for name in names - configured):
            found.update(element.get("id", "") for element in (location, *location.iter("rule")))
    return found


def _colocations_permit(clone: Resource, node: Node, *, is_usable: bool = True) -> bool:
    """An unusable node is assumed to get back its instances of the clones that this one follows."""
    for colocation in clone.this_with:
        if abs(colocation.score) < INFINITY or colocation.dependent_role is Role.PROMOTED:
            continue
        follows_clone = colocation.score > 0 and colocation.primary.outermost.is_clone
        if not is_usable and follows_clone and colocation.primary_role is not Role.PROMOTED:
            continue
        attribute = colocation.node_attribute
        places = {
            host.attributes.get(attribute)
            for part in primitives([colocation.primary])
            if colocation.primary_role is not Role.PROMOTED or part.orig_role is Role.PROMOTED
            for host in part.active
        }
        if (node.attributes.get(attribute) in places) != (colocation.score > 0):
            return False
    return True
