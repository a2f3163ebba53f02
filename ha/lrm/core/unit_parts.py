# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks systemd for the parts of a unit. `ha.lrm.model.unit_parts` has the rule."""

from __future__ import annotations

from collections.abc import Container, Generator
from typing import Any

from msgspec import Struct

from ha.lrm.core.unit_jobs import unit_names
from ha.lrm.core.unit_steps import INVALID_ARGUMENTS, NO_SUCH_UNIT, SOCKET, UNKNOWN_OBJECT, Refused, Step, get_property
from ha.lrm.model.unit_parts import MAX_PARTS, TRIGGERS, may_be_part, part_relations
from ha.lrm.model.units import unit_path


class Part(Struct, frozen=True):
    unit: str
    is_lasting: bool = True
    """False for a unit that only starts and stops with the resource, such as the service of one connection."""

    @property
    def path(self) -> str:
        return unit_path(self.unit)


def find_parts(unit: str, resources: Container[str]) -> Generator[Step, Any, list[Part]]:
    """Return the unit's parts, each after the unit that starts it. `resources` are the units of all resources."""
    found, seen = [Part(unit)], {unit}
    for owner in found:
        for relation in part_relations(owner.unit) if owner.is_lasting else ():
            related = [each for each in sorted((yield from related_units(owner.unit, relation))) if each not in seen]
            seen.update(related)
            is_per_connection = bool(related) and relation == TRIGGERS and (yield from _accepts(owner))
            for name in related[: MAX_PARTS - len(found)]:
                names = [name] if is_per_connection else (yield from related_units(name, "Names"))
                if unit not in names and may_be_part(names, resources):
                    found.append(Part(name, is_lasting=not is_per_connection))
    return found[1:]


def related_units(unit: str, relation: str) -> Generator[Step, Any, list[str]]:
    """Return the units that a property lists. A name that systemd rejects, such as a template's, has none."""
    try:
        return (yield from unit_names(unit_path(unit), relation))
    except Refused as refusal:
        if refusal.name not in (NO_SUCH_UNIT, INVALID_ARGUMENTS, UNKNOWN_OBJECT):
            raise
    return []


def _accepts(trigger: Part) -> Generator[Step, Any, bool]:
    """Return True for a socket that starts a service for each connection."""
    return trigger.unit.endswith(".socket") and (yield from get_property(trigger.path, SOCKET, "Accept", bool))
