# SPDX-License-Identifier: GPL-2.0-or-later
"""Find the location constraints that keep resources off nodes, for crm_mon's list of negative constraints."""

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


def bans_of(cluster: Cluster, sections: Sections) -> Iterator[Ban]:
    """Yield the negative location constraints that are in effect and pass the filters, the last one first.

    Rules are evaluated. The scheduler must not have run on `cluster` yet.
    """
    section = cluster.document.section("constraints")
    if section is None or section.find(".//rsc_location") is None:
        return
    if not cluster.locations:
        read_constraints(cluster)
    for location in reversed(cluster.locations):
        if not location.id.startswith(sections.bans) or not sections.style.is_named(location.resource):
            continue
        for place in location.candidates:
            if place.score < 0:
                yield Ban(location.id, location.resource.id, place.node, place.score, location.role is Role.PROMOTED)
