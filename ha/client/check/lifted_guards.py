# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks that no guard of a unit is still lifted on this node."""

from __future__ import annotations

from collections.abc import Iterator

from ha.client.problems import Problem, warning
from ha.config.name_lists import listed
from ha.lib import unit_guards
from ha.root import Root


def lifted_guard_findings(root: Root) -> Iterator[Problem]:
    lifted = unit_guards.read_permits(root).get(unit_guards.OPERATOR)
    if units := lifted and lifted & {guard.unit for guard in unit_guards.read_guards(root)}:
        node = root.node_name()
        text = f"`ha node unguard` lets anyone start {listed(sorted(units))} on this node, so a service may run twice"
        remedy = f"stop any second copy there, and run: crm_resource --refresh --node {node}"
        yield warning("guard-lifted", [node], text, remedy)
