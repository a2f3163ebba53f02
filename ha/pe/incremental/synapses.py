# SPDX-License-Identifier: GPL-2.0-or-later
"""What is to be done, by family: kept from decision to decision, and put together anew for each graph."""

from __future__ import annotations

from collections.abc import Set as AbstractSet
from typing import TypeAlias

from ha.pe.core.graph.text import Written
from ha.pe.incremental.components import Families

ByFamily: TypeAlias = dict[int | None, list[Written]]
"""None has what is no resource's."""


class Sorter:
    """Each decision numbers its actions for itself, so what it wrote gets a group of its own."""

    def __init__(self) -> None:
        self._groups = 0

    def by_family(self, families: Families, synapses: list[Written], of: AbstractSet[int | None]) -> ByFamily:
        """What is to be done for each `of` these, nothing included."""
        self._groups += 1
        found: ByFamily = {number: [] for number in of}
        for written in synapses:
            number = families.number_of.get(written.top)
            if number in found:
                written.group = self._groups
                found[number].append(written)
        return found
