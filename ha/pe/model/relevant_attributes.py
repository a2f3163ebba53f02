# SPDX-License-Identifier: GPL-2.0-or-later
"""Determines which node attributes can affect scheduling. Agents also store unrelated data in node attributes."""

from __future__ import annotations

from collections.abc import Collection

from ha.cib.language.element import Element, within
from ha.cib.language.required_links import LINK_FAILURE
from ha.pe.model.node import FEATURE_SET_ATTRIBUTE

PER_RESOURCE = ("fail-count-", "last-failure-", "master-", "promotion-", LINK_FAILURE)
"""Prefixes of the transient attributes that describe one resource. Only rules make them affect other resources."""

SHOWN_BY_STATES = frozenset(
    ("maintenance", "resource-discovery-enabled", "shutdown", "site-name", "standby", "terminate")
)
"""The attributes that the scheduler reads once, and converts to a node state or to an attribute starting with #."""


def resource_of(name: str) -> str | None:
    """Return the resource or instance that a transient attribute describes, or None if it describes the node."""
    prefix = next((prefix for prefix in PER_RESOURCE if name.startswith(prefix)), None)
    return None if prefix is None else name[len(prefix) :].partition("#")[0]


def attributes_named(definition: Element) -> set[str]:
    """Return the names of the node attributes that the rules and colocations within `definition` refer to."""
    found = set()
    for element in within(definition, "expression", "rule", "rsc_colocation"):
        for key in ("attribute", "score-attribute", "node-attribute"):
            name = element.get(key)
            if name is not None:
                found.add(name)
    return found


def affects_scheduling(name: str, named: Collection[str]) -> bool:
    """Return True if the node attribute `name` can affect a scheduler decision.

    `named` holds the attribute names that the configuration refers to. A name with a % placeholder may match any
    attribute.
    """
    if name in named or any("%" in one for one in named):
        return True
    if name.startswith("#"):
        return name != FEATURE_SET_ATTRIBUTE
    return name in SHOWN_BY_STATES or name.startswith(PER_RESOURCE)
