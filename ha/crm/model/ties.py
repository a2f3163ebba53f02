# SPDX-License-Identifier: GPL-2.0-or-later
"""The connected components of primitives, which groups, orderings and colocations link.

A resource that a partitioned node does not stop keeps its whole component running, because one stop may wait for
another.
"""

from __future__ import annotations

from collections.abc import Iterator

from lxml import etree

from ha.cib.model.resource_tree import outermost, outermost_ids

LINKS = ("rsc_order", "rsc_colocation")
ENDS = ("first", "then", "rsc", "with-rsc")


def ties(configuration: etree._Element) -> dict[str, frozenset[str]]:
    """Return for each primitive its connected component: itself, and all primitives linked to it by groups or
    constraints.
    """
    tops, home = {top.get("id", ""): top for top in outermost(configuration)}, outermost_ids(configuration)
    together = {name: [name] for name in tops}
    for ends in _links(configuration):
        named = [name for end in ends for name in home.get(end, ())]
        largest = max((together[name] for name in named), key=len, default=[])
        for name in named:
            if (smaller := together[name]) is not largest:
                largest += smaller
                together.update(dict.fromkeys(smaller, largest))
    tied: dict[str, frozenset[str]] = {}
    for names in (names for name, names in together.items() if name == names[0]):
        parts = frozenset(part.get("id", "") for name in names for part in tops[name].iter("primitive"))
        tied.update(dict.fromkeys(sorted(parts), parts))
    return tied


def _links(configuration: etree._Element) -> Iterator[set[str]]:
    for kind in LINKS:
        for constraint in configuration.iterfind(f"constraints/{kind}"):
            ends = {constraint.get(end, "") for end in ENDS}
            yield ends | {reference.get("id", "") for reference in constraint.iter("resource_ref")}
