# SPDX-License-Identifier: GPL-2.0-or-later
"""The class of each kind of resource."""

from __future__ import annotations

from ha.pe.core.kinds.bundle import Bundle
from ha.pe.core.kinds.clone import Clone
from ha.pe.core.kinds.group import Group
from ha.pe.core.kinds.master import Master
from ha.pe.core.kinds.primitive import Primitive
from ha.pe.model.cluster import Resource

KINDS: dict[str, type[Resource]] = {
    "primitive": Primitive,
    "group": Group,
    "clone": Clone,
    "master": Master,
    "bundle": Bundle,
}


def kind_of(tag: str) -> type[Resource] | None:
    """Return the resource class for an element name, or None if such an element does not define a resource."""
    return KINDS.get(tag)
