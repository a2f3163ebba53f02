# SPDX-License-Identifier: GPL-2.0-or-later
"""Adds scores and bans to a resource's score table, and reports each change with its cause."""

from __future__ import annotations

from ha.cib.language import scores
from ha.cib.language.options import ClusterOptions
from ha.cib.language.scores import MINUS_INFINITY
from ha.pe.model.cluster import Candidate, Place, Resource
from ha.pe.model.enums import Discovery
from ha.pe.model.node import candidate_of

SYMMETRIC_DEFAULT = ClusterOptions.symmetric_cluster.name
"""The cause reported for the score 0 that every node gets in a symmetric cluster."""
NODE_STATE = "node state"
"""The cause reported for a node's initial score: 0, or -INFINITY if it is offline, shutting down or a bundle node."""


def add_node_score(resource: Resource, place: Place, score: int, cause: str) -> None:
    """Add `score` on one node to the score tables of the resource and all its members."""
    if cause == SYMMETRIC_DEFAULT and (resource.exclusive_discovery or place.discovery is Discovery.NEVER):
        return
    for child in resource.children:
        add_node_score(child, place, score, cause)
    entry = resource.allowed.get(place.node.id)
    if entry is None:
        entry = resource.allowed[place.node.id] = candidate_of(place)
        resource.cluster.reporter.score(resource, place.node, entry.score, entry.score, NODE_STATE, True)
    entry.score = scores.add(entry.score, score)
    resource.cluster.reporter.score(resource, place.node, score, entry.score, cause)


def add_score_everywhere(resource: Resource, score: int, cause: str) -> None:
    """Add `score` on every node to the resource and its members. -INFINITY also cancels the resource's assignment."""
    for node in resource.cluster.nodes:
        add_node_score(resource, node, score, cause)
    if score == MINUS_INFINITY:
        resource.assigned = None


def ban_everywhere(resource: Resource, cause: str) -> None:
    add_score_everywhere(resource, MINUS_INFINITY, cause)


def replace_by_ban(resource: Resource, cause: str) -> None:
    """Replace the resource's score table with one that bans every node."""
    resource.allowed = {}
    for node in resource.cluster.nodes:
        entry = resource.allowed[node.id] = candidate_of(node)
        entry.score = MINUS_INFINITY
        resource.cluster.reporter.score(resource, node, MINUS_INFINITY, MINUS_INFINITY, cause, True)


def ban_node(resource: Resource, entry: Candidate, cause: str) -> None:
    """Set one entry of the resource's score table to -INFINITY, without changing the tables of its members."""
    entry.score = MINUS_INFINITY
    resource.cluster.reporter.score(resource, entry.node, MINUS_INFINITY, MINUS_INFINITY, cause)
