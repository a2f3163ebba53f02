# SPDX-License-Identifier: GPL-2.0-or-later
"""Functions on nodes and score tables: copying, sorting by name, and checking whether a node can run resources."""

from __future__ import annotations

from functools import cmp_to_key

from ha.cib.language.values import compare_names
from ha.pe.model.cluster import Candidate, CandidateTable, Node

FEATURE_SET_ATTRIBUTE = "#feature-set"
"""The transient attribute that holds a node's feature set, as in Pacemaker. Only rules use it."""


def candidate_of(place: Node | Candidate) -> Candidate:
    """Return a new score table entry with the node, score, probe mode and count of `place`."""
    return Candidate(place.node, place.score, place.discovery, place.count)


def copy_table(table: CandidateTable) -> CandidateTable:
    return {key: Candidate(entry.node, entry.score, entry.discovery, entry.count) for key, entry in table.items()}


def _compare(one: Node, other: Node) -> int:
    return compare_names(one.name, other.name)


by_name = cmp_to_key(_compare)
"""The sort key that orders nodes by name, comparing numbers within names by their value."""


def available(place: Node | Candidate | None, consider_score: bool = False, consider_guest: bool = False) -> bool:
    """Return True if the node can run resources: it is online, and not unclean, shutting down, in standby or in
    maintenance.

    With `consider_score`, its score must not be negative. With `consider_guest`, a guest node counts only if the
    resource that contains it has been assigned to a node.
    """
    if place is None:
        return False
    node = place.node
    if not node.online or node.shutdown or node.unclean or node.standby or node.maintenance:
        return False
    if consider_score and place.score < 0:
        return False
    if consider_guest and node.is_guest:
        assert node.remote is not None
        assert node.remote.launcher is not None
        return node.remote.launcher.location(assigned=True) is not None
    return True


def any_available(table: CandidateTable) -> bool:
    return any(available(entry, True) for entry in table.values())
