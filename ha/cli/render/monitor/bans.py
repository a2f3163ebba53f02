# SPDX-License-Identifier: GPL-2.0-or-later
"""The constraints that crm_mon shows: those that keep resources off nodes, and the effects of those on tickets."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from ha.cli.render.monitor.sections import Sections
from ha.pe.core.constraints.section import read_constraints
from ha.pe.model.cluster import Cluster, Node
from ha.pe.model.roles import Role


class Ban(Struct, frozen=True):
    id: str
    resource: str
    node: Node
    weight: int
    promoted_only: bool


def read_shown_constraints(cluster: Cluster, sections: Sections) -> None:
    """Apply the constraints to a cluster that was only read, if bans or tickets are shown.

    As in Pacemaker, that adds the tickets which were never granted, and blocks what a loss-policy freezes.
    """
    section = cluster.document.section("constraints")
    if section is None or not sections.parts & {"bans", "tickets"}:
        return
    has_bans = "bans" in sections.parts and section.find("rsc_location") is not None
    if has_bans or section.find("rsc_ticket") is not None:
        read_constraints(cluster)


def bans_of(cluster: Cluster, sections: Sections) -> Iterator[Ban]:
    """Yield the negative location constraints that are in effect and pass the filters, the last one first.

    Rules are evaluated. Call `read_shown_constraints` first.
    """
    for location in reversed(cluster.locations):
        if not location.id.startswith(sections.bans) or not sections.style.is_named(location.resource):
            continue
        for place in location.candidates:
            if place.score < 0:
                yield Ban(location.id, location.resource.id, place.node, place.score, location.role is Role.PROMOTED)
