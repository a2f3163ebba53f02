# SPDX-License-Identifier: GPL-2.0-or-later
"""The synapses of the transition graph by component. They are cached between runs, and merged into each new graph."""

from __future__ import annotations

from collections.abc import Set as AbstractSet
from typing import TypeAlias

from ha.pe.core.graph.text import Written
from ha.pe.incremental.components import Components

ByComponent: TypeAlias = dict[int | None, list[Written]]
"""Synapses by component number. The key None holds the actions that belong to no resource, such as fencing."""


class SynapseSorter:
    """Sorts synapses by component. Each run numbers its actions independently, so its synapses get their own group
    number.
    """

    def __init__(self) -> None:
        self._groups = 0

    def by_component(self, components: Components, synapses: list[Written], of: AbstractSet[int | None]) -> ByComponent:
        """Return the synapses of each component in `of`, with an empty list for a component that has none."""
        self._groups += 1
        found: ByComponent = {number: [] for number in of}
        for written in synapses:
            number = components.number_of.get(written.top)
            if number in found:
                written.group = self._groups
                found[number].append(written)
        return found
