# SPDX-License-Identifier: GPL-2.0-or-later
"""The order in which a roll takes the nodes. It is decided again before each node, because promotions can move."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

from ha.cib.language.node_names import node_key
from ha.client.rehearsal.absence import Absence
from ha.client.source.roll_record import Record


def pending(
    record: Record, nodes: Iterable[str], own: str, promoted: Collection[str], absences: Mapping[str, Absence]
) -> list[str]:
    """Return the nodes that are not done: first the one that is begun, and last those with promoted instances.

    Of these, a node comes early if its promotions move to nodes that are done by then. Among equals, `own` is last.
    """
    begun, left = record.current and record.current.node, set(nodes) - set(record.done)
    late = left.intersection(promoted)

    def rank(name: str) -> tuple[object, ...]:
        early_promotions = sum(node_key(node) in late for _, node in absences.get(name, Absence()).promotions)
        return name != begun, name in late, early_promotions, name == own, name

    return sorted(left, key=rank)


def double_switchovers(order: Sequence[str], absences: Mapping[str, Absence]) -> Iterator[str]:
    """Yield a warning for each resource that would be promoted on a node whose turn is still to come."""
    for position, name in enumerate(order):
        for resource, node in absences.get(name, Absence()).promotions:
            if node_key(node) in order[position + 1 :]:
                yield f"{resource} may switch over twice: without {name}, it is promoted on {node}, which comes later"
