# SPDX-License-Identifier: GPL-2.0-or-later
"""Interpret the node attributes of ping resources, whose value is the number of reachable hosts times a multiplier."""

from __future__ import annotations

from ha.cib.language.values import integer
from ha.pe.core.configuration.operations import parameters
from ha.pe.model.cluster import Candidate, Node

PING_AGENTS = ("ping", "pingd")


def expected_values(node: Node) -> dict[str, int]:
    """Return the value that each ping attribute of the node has when all hosts answer, by lower-case attribute name."""
    expected: dict[str, int] = {}
    for resource in node.running:
        if (resource.xml.get("type") or "").lower() in PING_AGENTS:
            given = parameters(resource, Candidate(node, 0))
            multiplier = integer(given.get("multiplier"))
            value = len(given.get("host_list", "").split()) * (1 if multiplier is None else multiplier)
            expected.setdefault(given.get("name", "pingd").lower(), value)
    return expected


def connectivity_warning(value: str, expected: int) -> str | None:
    """Return "Connectivity is lost" or "degraded", which monitoring scripts search for, or None if all hosts answer."""
    reached = integer(value) or 0
    if reached <= 0:
        return "Connectivity is lost"
    return f"Connectivity is degraded (Expected={expected})" if reached < expected else None
