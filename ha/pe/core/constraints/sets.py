# SPDX-License-Identifier: GPL-2.0-or-later
"""Stage 3a: resolves the ids, tags, templates and resource sets in a constraint to resources."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language.element import Element, attribute_values, children
from ha.cib.language.values import boolean
from ha.pe.model.cluster import Cluster, Resource


class ResourceSet:
    """A resource set with its tags replaced by their members."""

    __slots__ = ("attributes", "id", "members")

    def __init__(self, id: str, members: list[str], attributes: dict[str, str]) -> None:
        self.id = id
        self.members = members
        self.attributes = attributes

    def get(self, name: str) -> str | None:
        return self.attributes.get(name)

    @property
    def sequential(self) -> bool:
        """True if the order of the members matters, which is the default."""
        return boolean(self.attributes.get("sequential")) is not False


def constrained_resource(cluster: Cluster, id: str | None) -> Resource | None:
    """Return the resource that a constraint names, or None. An instance's history name means its whole clone."""
    resource = cluster.find(id)
    if resource is not None and resource.id != id:
        return resource.top
    return resource


def tagged(cluster: Cluster, id: str) -> list[str] | None:
    """Return the ids of the resources that have this tag or use this template, or None if there are none."""
    if id in cluster.templates:
        return list(cluster.templates[id]) or None
    return list(cluster.tags[id]) if id in cluster.tags else None


def is_known(cluster: Cluster, id: str | None) -> bool:
    """Return True if `id` names a resource, a tag, or a template that is in use."""
    if id is None:
        return False
    return constrained_resource(cluster, id) is not None or tagged(cluster, id) is not None


def members_of_tag(cluster: Cluster, id: str | None) -> list[str] | None:
    """Return the resource ids that a tag or template stands for. Return None if `id` is a resource or is unknown."""
    if id is None or constrained_resource(cluster, id) is not None:
        return None
    return tagged(cluster, id)


def read_sets(cluster: Cluster, constraint: Element) -> Iterator[ResourceSet]:
    """Yield the constraint's resource sets in order, with tags expanded. Stop at an id-ref that cannot be resolved."""
    elements = children(constraint, "resource_set")
    expand = all(
        is_known(cluster, reference.get("id"))
        for element in elements
        for reference in children(element, "resource_ref")
    )
    for element in elements:
        resolved = cluster.document.resolve(element)
        if resolved is None:
            return
        members: list[str] = []
        for reference in children(resolved, "resource_ref"):
            id = reference.get("id") or ""
            replaced = members_of_tag(cluster, id) if expand else None
            members.extend([id] if replaced is None else replaced)
        yield ResourceSet(resolved.get("id") or "", members, attribute_values(resolved))


def has_sets(constraint: Element) -> bool:
    return constraint.find("resource_set") is not None


def pair_of_sets(
    cluster: Cluster, constraint: Element, names: tuple[str, str], moved: tuple[tuple[str, str], tuple[str, str]]
) -> list[ResourceSet] | None:
    """Convert a constraint between two ids, at least one of them a tag, into two resource sets.

    Return [] if no conversion is needed, and None if an id is unknown. `names` are the constraint's attributes that
    hold the ids. For each id, `moved` names an attribute of the constraint and the attribute of the set that it is
    copied to.
    """
    ids = [constraint.get(name) for name in names]
    if ids[0] is None or ids[1] is None:
        return []
    if not all(is_known(cluster, id) for id in ids):
        return None
    tags = [members_of_tag(cluster, id) for id in ids]
    if tags[0] is None and tags[1] is None:
        return []
    sets = []
    for id, members, (source, target) in zip(ids, tags, moved, strict=True):
        assert id is not None
        attributes = {} if members is None else {"sequential": "false"}
        value = constraint.get(source)
        if value is not None:
            attributes[target] = value
        sets.append(ResourceSet(id, [id] if members is None else members, attributes))
    return sets
