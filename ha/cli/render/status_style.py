# SPDX-License-Identifier: GPL-2.0-or-later
"""Which nodes and resources a status lists, and in how much detail."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from ha.pe.core.kinds.bundle import Bundle, Replica
from ha.pe.model.node import Node
from ha.pe.model.resource import Resource


class Style(Struct, kw_only=True):
    """How nodes and resources are listed.

    `detail`: with ids of nodes, and each instance of a clone by itself. `places`: where a resource runs; not in a list
    that belongs to a node. `nodes` and `resources` are names; only what is called so is shown, and what runs on such a
    node or nowhere. None means all.
    """

    inactive: bool = True
    pending: bool = True
    detail: bool = False
    places: bool = True
    nodes: frozenset[str] | None = None
    resources: frozenset[str] | None = None

    def shows(self, resource: Resource) -> bool:
        """Whether anything of it is to be seen."""
        return self.is_named(resource) and self.is_placed(resource)

    def shows_node(self, node: Node) -> bool:
        return self.nodes is None or node.name in self.nodes

    def is_named(self, resource: Resource) -> bool:
        """Whether it, what it belongs to, or a part of it is among the resources to be seen."""
        if self.resources is None:
            return True
        above: Resource | None = resource
        while above is not None:
            if self.resources & {above.id, above.id.partition(":")[0]}:
                return True
            above = above.parent
        return any(self.is_named(part) for part in parts_of(resource))

    def is_placed(self, resource: Resource) -> bool:
        """Return True if the resource is stopped or runs on a node that is shown."""
        if self.nodes is None or not resource.is_active(False):
            return True
        if resource.children:
            return any(self.is_placed(child) for child in resource.children if child.is_active(False))
        return any(node.name in self.nodes for node in resource.active)


EVERYTHING = Style()


def is_listed(resource: Resource, style: Style = EVERYTHING) -> bool:
    """Whether a list of resources has this one."""
    if (resource.removed and not resource.is_active(True)) or not style.shows(resource):
        return False
    return style.inactive or resource.is_active(False)


def parts_of(resource: Resource) -> Iterable[Resource]:
    """Return the children of a collection, or the parts of all replicas of a bundle."""
    if isinstance(resource, Bundle):
        return [part for replica in resource.replicas for part in replica_parts(replica)]
    return resource.children


def replica_parts(replica: Replica) -> list[Resource]:
    return [part for part in (replica.ip, replica.child, replica.container, replica.connection) if part is not None]
