# SPDX-License-Identifier: GPL-2.0-or-later
"""The primitives of which groups, clones and bundles consist."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ha.pe.model.cluster import Resource


def primitives(resources: Iterable[Resource]) -> Iterator[Resource]:
    """Yield every primitive within `resources`, including each clone instance, in configuration order."""
    for resource in resources:
        if resource.children:
            yield from primitives(resource.children)
        elif resource.is_primitive:
            yield resource
