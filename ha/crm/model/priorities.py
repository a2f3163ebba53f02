# SPDX-License-Identifier: GPL-2.0-or-later
"""The total priority of the resources on a node, for the option priority-fencing-delay.

As in Pacemaker, a promoted instance counts one more than its meta attribute `priority`.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from lxml import etree

from ha.cib.language.scores import parse_or
from ha.cib.model.resource_tree import meta_values, outermost, templates
from ha.crm.model.history import is_promoted, leaves_active
from ha.crm.model.status import ResourceRecord


def priorities(configuration: etree._Element) -> dict[str, int]:
    """Return the priority of each primitive that has one other than 0. Rules are ignored."""
    known, defaults = templates(configuration), configuration.find("rsc_defaults")
    found = {}
    for top in outermost(configuration):
        for primitive in top.iter("primitive"):
            nearest = next(meta_values(primitive, "priority", known, defaults), ["0"])
            found[primitive.get("id", "")] = parse_or(nearest[0])
    return {name: priority for name, priority in found.items() if priority}


def weight_of(resources: Mapping[str, ResourceRecord], priority: Mapping[str, int]) -> int:
    """Return the sum of the priorities of the active resources in a node's history."""
    return sum(_weights(resources, priority))


def _weights(resources: Mapping[str, ResourceRecord], priority: Mapping[str, int]) -> Iterable[int]:
    for name, record in resources.items():
        mine = priority.get(name.partition(":")[0], 0)
        if mine and leaves_active(record.operations.values()):
            yield mine + is_promoted(record.operations.values())
