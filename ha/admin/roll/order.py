# SPDX-License-Identifier: GPL-2.0-or-later
"""The order in which a roll takes the nodes. It is decided again before each node, because promotions can move."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

from ha.admin.roll.replicas import Instance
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


def avoidable_switchovers(best: Sequence[str], own: str, instances: Collection[Instance]) -> dict[str, str]:
    """Return a warning for each resource that may switch over twice if `own` comes last, and not as in `best`.

    A replica on `own` need not have the best score now, because the scores change while the other nodes restart. It
    needs none at all if the agent has given no replica a score.
    """
    replicas = [each for each in instances if not each.is_promoted]
    scored = {each.resource for each in replicas if each.score}
    here = {each.resource for each in replicas if each.node == own and (each.score or each.resource not in scored)}
    overtaking = best[best.index(own) + 1 :]
    return {
        each.resource: f"{each.resource} may switch over twice, because {own} has a replica and comes after "
        f"{each.node}. To avoid that, run the command on the primary's node {each.node}, or with --primary-last"
        for each in instances
        if each.is_promoted and each.node in overtaking and each.resource in here
    }


def double_switchovers(
    order: Sequence[str], absences: Mapping[str, Absence], except_for: Collection[str]
) -> Iterator[str]:
    """Yield a warning for each resource that would be promoted on a node whose turn is still to come."""
    for position, name in enumerate(order):
        for resource, node in absences.get(name, Absence()).promotions:
            if node_key(node) in order[position + 1 :] and resource not in except_for:
                yield f"{resource} may switch over twice: without {name}, it is promoted on {node}, which comes later"
