# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks systemd for the parts of a unit. `ha.lrm.model.unit_parts` has the rule."""

from __future__ import annotations

from collections.abc import Container, Generator
from typing import Any

from msgspec import Struct

from ha.lrm.core.unit_jobs import table_rows, unit_names
from ha.lrm.core.unit_steps import (
    INVALID_ARGUMENTS,
    NO_SUCH_UNIT,
    SOCKET,
    UNKNOWN_OBJECT,
    Ask,
    Refused,
    Step,
    get_property,
)
from ha.lrm.model.unit_parts import CONSISTS_OF, MAX_PARTS, may_be_part, part_relations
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
    for owner in (each for each in found if each.is_lasting):
        accepts = yield from _accepts(owner)
        for relation in (CONSISTS_OF,) if accepts else part_relations(owner.unit):
            related = sorted(set((yield from related_units(owner.unit, relation))) - seen)
            seen.update(related)
            for name in related[: MAX_PARTS - len(found)]:
                names = yield from related_units(name, "Names")
                if unit not in names and may_be_part(names, resources):
                    found.append(Part(name))
        if accepts:
            connections = [each for each in (yield from _connections(owner.unit)) if each not in seen]
            found += [Part(each, is_lasting=False) for each in connections if each not in resources]
    return found[1:]


def _connections(socket: str) -> Generator[Step, Any, list[str]]:
    """Return the services of a socket's connections by their names, since a reload clears the property Triggers."""
    pattern = f"{socket.removesuffix('.socket').partition('@')[0]}@[0-9]*.service"
    rows = yield from table_rows(Ask("ListUnitsByPatterns", "asas", ([], [pattern])), length=10)
    return sorted(str(row[0]) for row in rows)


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
    is_socket = trigger.unit.endswith(".socket") and bool((yield from related_units(trigger.unit, "Names")))
    return is_socket and (yield from get_property(trigger.path, SOCKET, "Accept", bool))
