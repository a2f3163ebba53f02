# SPDX-License-Identifier: GPL-2.0-or-later
"""Which attributes of nodes have a say in a decision. Agents keep notes of their own in others."""

from __future__ import annotations

from collections.abc import Collection

from ha.cib.language.element import Element, within
from ha.pe.model.node import FEATURE_SET_ATTRIBUTE

PER_RESOURCE = ("fail-count-", "last-failure-", "master-", "promotion-")
"""Transient node attributes that tell of one resource, named after it; they matter to others only through rules."""

SHOWN_BY_STATES = frozenset(
    ("maintenance", "resource-discovery-enabled", "shutdown", "site-name", "standby", "terminate")
)
"""Attributes that the engine turns into states of nodes (or into an attribute that begins with #) and asks no more."""


def attributes_named(definition: Element) -> set[str]:
    """The node attributes that rules and colocations in a part of the configuration ask for."""
    found = set()
    for element in within(definition, "expression", "rule", "rsc_colocation"):
        for key in ("attribute", "score-attribute", "node-attribute"):
            name = element.get(key)
            if name is not None:
                found.add(name)
    return found


def is_heeded(name: str, named: Collection[str]) -> bool:
    """Whether a node attribute can change a decision. `named` are those that the configuration asks for; one with a %
    may be any."""
    if name in named or any("%" in one for one in named):
        return True
    if name.startswith("#"):
        return name != FEATURE_SET_ATTRIBUTE
    return name in SHOWN_BY_STATES or name.startswith(PER_RESOURCE)
