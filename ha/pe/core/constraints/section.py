# SPDX-License-Identifier: GPL-2.0-or-later
"""Stage 3: reads all constraints of the configuration, in document order."""

from __future__ import annotations

from ha.cib.language.element import Element
from ha.cib.language.rules import is_within_lifetime
from ha.pe.core.constraints.colocation import unpack_colocation
from ha.pe.core.constraints.location import unpack_location
from ha.pe.core.constraints.ordering import unpack_ordering
from ha.pe.core.constraints.tickets import unpack_ticket
from ha.pe.model.cluster import Cluster

_UNPACK = {
    "rsc_order": unpack_ordering,
    "rsc_colocation": unpack_colocation,
    "rsc_location": unpack_location,
    "rsc_ticket": unpack_ticket,
}


def read_constraints(cluster: Cluster) -> None:
    section = cluster.document.section("constraints")
    if section is None:
        return
    for element in section:
        unpack = _UNPACK.get(str(element.tag))
        if unpack is not None and element.get("id") and _is_active(cluster, element):
            unpack(cluster, element)


def _is_active(cluster: Cluster, constraint: Element) -> bool:
    """Return True if the constraint's lifetime rules apply now.

    A location constraint always passes. Its lifetime is evaluated later, when the resource and node are known.
    """
    if constraint.tag == "rsc_location" or constraint.find("lifetime") is None:
        return True
    given = cluster.rule_input()
    is_active = is_within_lifetime(constraint, given)
    if given.next_change is not None:
        cluster.recheck_at(given.next_change)
    return is_active
