# SPDX-License-Identifier: GPL-2.0-or-later
"""Which nodes and resources a status lists, and in how much detail."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from ha.pe.core.instances.replicas import Replica
from ha.pe.core.kinds.bundle import Bundle
from ha.pe.model.cluster import Node, Resource


class Style(Struct, kw_only=True):
    """The filters and the level of detail for listing nodes and resources."""

    inactive: bool = True
    """Include stopped resources."""
    pending: bool = True
    """Show operations in flight, as states such as "Starting"."""
    detail: bool = False
    """Show node ids, and each clone instance on its own line."""
    description: bool = False
    """Show the description that a resource has in the configuration."""
    places: bool = True
    """Show the node on which a resource runs."""
    nodes: frozenset[str] | None = None
    """Show only these nodes, and resources that run on them or nowhere. None means all."""
    resources: frozenset[str] | None = None
    """Show only the resources with these ids. None means all."""

    def shows(self, resource: Resource) -> bool:
        """Return True if the resource passes both the resource filter and the node filter."""
        return self.is_named(resource) and self.is_placed(resource)

    def shows_node(self, node: Node) -> bool:
        return self.nodes is None or node.name in self.nodes

    def is_named(self, resource: Resource) -> bool:
        """Return True if the resource filter selects this resource, one of its parents or one of its members."""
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
    """Return True if the resource belongs in the resource list: it passes the filters and is not a stopped orphan."""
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
