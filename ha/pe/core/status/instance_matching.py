# SPDX-License-Identifier: GPL-2.0-or-later
"""Matches a history entry to an instance of an anonymous clone. The history does not record instance numbers."""

from __future__ import annotations

from ha.pe.core.instances.promotion import member_on
from ha.pe.core.kinds.clone import Clone
from ha.pe.model.cluster import Cluster, Node, Resource


def find_anonymous_instance(cluster: Cluster, node: Node, clone: Resource, base: str) -> Resource | None:
    """Return the instance of `clone` to which the history of the resource id `base` on `node` is attributed.

    Prefer an instance that is already known on the node, then an inactive one, and otherwise create a surplus instance.
    Return None if none can be created, or if the clone is in a bundle and `node` is not one of that bundle's nodes.
    """
    assert isinstance(clone, Clone)
    if clone.is_bundled:
        assert clone.parent is not None
        return clone.parent.replica_on(node)
    chosen: Resource | None = None
    inactive: Resource | None = None
    skip_inactive = False
    for instance in clone.children:
        places = instance.places(current=True, pending=True)
        if places:
            if places[0].node is node:
                chosen = member_on(instance, base, None)
                if chosen is not None and chosen.active:
                    # The node has several active instances, left from when the clone was globally unique.
                    skip_inactive = True
                    chosen = None
        elif not skip_inactive and inactive is None and not instance.blocked:
            inactive = member_on(instance, base, None)
            if inactive is not None and inactive.pending_node not in (None, node):
                inactive = None
        if chosen is not None:
            break
    if chosen is None and not skip_inactive:
        chosen = inactive
    if (
        chosen is not None
        and not chosen.needs_fencing
        and (not node.online or node.unclean)
        and not node.is_guest
        and clone.clone_max != len(cluster.nodes)
    ):
        # An instance without fencing need not wait for the node it was last seen on.
        chosen = None
    if chosen is not None:
        return chosen
    created = clone.create_instance()
    if created is None:
        return None
    found = member_on(created, base, None)
    assert found is not None
    return found
