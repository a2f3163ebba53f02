# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the instance of a clone or bundle that shares a node, or a node attribute's value, with another resource."""

from __future__ import annotations

from ha.pe.core.placement.assignment import sort_table
from ha.pe.core.placement.chain_scores import place_value, same_value
from ha.pe.model.cluster import Place, Resource
from ha.pe.model.roles import Role


def instance_matches(instance: Resource, place: Place, role: Role, current: bool, attribute: str | None) -> bool:
    """Return True if the instance is not blocked, is at `place`, and has `role`, where UNKNOWN matches any role.

    `current` selects the current node and role instead of the assigned ones. With `attribute`, nodes match by its
    value.
    """
    if role is not Role.UNKNOWN and role is not instance.state(current):
        return False
    if instance.any_within("blocked"):
        return False
    own = instance.location(current=current, assigned=not current)
    if own is None:
        return False
    if attribute is not None:
        return same_value(place_value(own, attribute, instance), place_value(place, attribute, instance))
    return own.node is place.node


def find_compatible_instance(
    resource: Resource, collection: Resource, role: Role, current: bool, attribute: str | None
) -> Resource | None:
    """Return the instance of `collection` that is on the same node as `resource`, or None if there is none.

    If the resource has no node, try its allowed nodes from best to worst.
    """
    place = resource.location(current=current, assigned=not current)
    if place is not None:
        return _on(collection, place, role, current, attribute)
    for entry in sort_table(resource.cluster, resource.allowed, None):
        found = _on(collection, entry, role, current, attribute)
        if found is not None:
            resource.cluster.unsettled[resource.outermost.id] = None
            return found
    return None


def _on(collection: Resource, place: Place, role: Role, current: bool, attribute: str | None) -> Resource | None:
    for instance in collection.instances():
        if instance_matches(instance, place, role, current, attribute):
            return instance
    return None
