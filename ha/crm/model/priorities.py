# SPDX-License-Identifier: GPL-2.0-or-later
"""How important what a node runs is, by the meta attribute `priority` of its resources.

Source: Pacemaker's option priority-fencing-delay. As there, a promoted instance counts for one more.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from lxml import etree

from ha.cib.language.scores import parse_or
from ha.cib.model.resource_tree import meta_values, outermost, templates
from ha.crm.model.history import is_promoted, leaves_active
from ha.crm.model.status import ResourceRecord


def priorities(configuration: etree._Element) -> dict[str, int]:
    """Of the primitives that have one; rules are not looked at."""
    known, defaults = templates(configuration), configuration.find("rsc_defaults")
    found = {}
    for top in outermost(configuration):
        for primitive in top.iter("primitive"):
            nearest = next(meta_values(primitive, "priority", known, defaults), ["0"])
            found[primitive.get("id", "")] = parse_or(nearest[0])
    return {name: priority for name, priority in found.items() if priority}


def weight_of(resources: Mapping[str, ResourceRecord], priority: Mapping[str, int]) -> int:
    """Of what is active among the resources of a node's history."""
    return sum(_weights(resources, priority))


def _weights(resources: Mapping[str, ResourceRecord], priority: Mapping[str, int]) -> Iterable[int]:
    for name, record in resources.items():
        mine = priority.get(name.partition(":")[0], 0)
        if mine and leaves_active(record.operations.values()):
            yield mine + is_promoted(record.operations.values())
