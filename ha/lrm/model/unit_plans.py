# SPDX-License-Identifier: GPL-2.0-or-later
"""The DC's plan of this node's systemd units, by the names of the units."""

from __future__ import annotations

from ha.lrm.model.units import unit_name
from ha.lrm.msg import ManagedUnit, UnitPlan


class PlannedUnits:
    """Without a plan it is empty, as under a DC of the previous release."""

    def __init__(self, plan: UnitPlan | None = None) -> None:
        self.plan = plan
        self.units: dict[str, ManagedUnit] = {}
        """In the order of the configuration. Of two resources with one unit, a guarded one counts."""
        for each in plan.units if plan is not None else ():
            try:
                unit = unit_name(each.agent_type)
            except ValueError:
                continue  # its probe reports that
            if unit not in self.units or (each.is_guarded and not self.units[unit].is_guarded):
                self.units[unit] = each

    def yields(self, unit: str) -> bool:
        return unit in self.units and self.units[unit].yields

    def is_guarded(self, unit: str) -> bool:
        return unit in self.units and self.units[unit].is_guarded

    def are_connected(self, unit: str, other: str) -> bool:
        """Return True if groups or constraints connect the resources of the two units."""
        return unit in self.units and other in self.units and self.units[unit].component == self.units[other].component

    def followers(self, unit: str) -> set[str]:
        """Return the guarded units that its group starts after this one."""
        group = self.units[unit].group if unit in self.units else ""
        members = [name for name, each in self.units.items() if each.group == group] if group else [unit]
        return set(filter(self.is_guarded, members[members.index(unit) + 1 :]))
