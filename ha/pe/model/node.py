# SPDX-License-Identifier: GPL-2.0-or-later
"""Nodes, and what one resource thinks of one node."""

from __future__ import annotations

from functools import cmp_to_key

from ha.cib.language.values import compare_names
from ha.pe.model.cluster import SBD_ATTRIBUTE as SBD_ATTRIBUTE
from ha.pe.model.cluster import SBD_MISSING as SBD_MISSING
from ha.pe.model.cluster import Candidate as Candidate
from ha.pe.model.cluster import CandidateTable
from ha.pe.model.cluster import Node as Node

FEATURE_SET_ATTRIBUTE = "#feature-set"
"""The transient attribute that tells which feature set a node speaks (Pacemaker's name). Only rules ask for it."""


def candidate_of(place: Node | Candidate) -> Candidate:
    """A fresh entry for a resource's table that starts from what `place` says."""
    return Candidate(place.node, place.score, place.discovery, place.count)


def copy_table(table: CandidateTable) -> CandidateTable:
    return {key: Candidate(entry.node, entry.score, entry.discovery, entry.count) for key, entry in table.items()}


def _compare(one: Node, other: Node) -> int:
    return compare_names(one.name, other.name)


by_name = cmp_to_key(_compare)
"""The key that puts nodes in order of their names, numbers in names by their value."""


def available(place: Node | Candidate | None, consider_score: bool = False, consider_guest: bool = False) -> bool:
    """Whether a resource could run there: up, safe, staying and neither in standby nor in maintenance.

    With `consider_score` a negative score refuses it; with `consider_guest` a guest node needs a place for its guest.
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
