# SPDX-License-Identifier: GPL-2.0-or-later
"""Which units belong to the unit of a resource. Source: systemd.unit(5).

Problem. Debian's postgresql.service only runs /bin/true, and a timer runs nothing. The work is done by other units,
which can outlast the one that the resource names.

Rule. The parts of a unit are the units that it triggers and those that are PartOf= it, and their parts in turn. A
target is never a part, and neither is the unit of another resource.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable

from ha.lrm.model.units import NODE_UNITS

TRIGGERS = "Triggers"
CONSISTS_OF = "ConsistsOf"
MAX_PARTS = 1_000
_TRIGGERING_SUFFIXES = (".timer", ".socket", ".path")
_GUARDABLE_SUFFIXES = (".service", ".socket", ".timer", ".path", ".target")
_NEEDED_BY_THE_NODE = (
    *NODE_UNITS,
    "heartbeat-resources.service",
    "corosync.service",
    "corosync-qdevice.service",
    "sbd.service",
    "dbus.service",
    "dbus.socket",
    "dbus-broker.service",
    "systemd-journald.service",
)
"""With a guard on one of these, the node could not start again, and so could never remove that guard."""


def is_trigger(unit: str) -> bool:
    """Return True for a timer, socket or path, whose work another unit does."""
    return unit.endswith(_TRIGGERING_SUFFIXES)


def part_relations(unit: str) -> tuple[str, ...]:
    """Return the properties of the unit that list its parts."""
    return (TRIGGERS, CONSISTS_OF) if is_trigger(unit) else (CONSISTS_OF,)


def may_be_part(names: Iterable[str], taken: Container[str]) -> bool:
    """Return True unless the unit with these names is a target, or is `taken` by a resource."""
    return not any(name.endswith(".target") or name in taken for name in names)


def parts_of(unit: str, related: Callable[[str], Iterable[str]], taken: Iterable[str]) -> list[str]:
    """Return the unit's parts, for a caller that can wait for `related`: the units that `part_relations` list."""
    found, seen = [unit], {unit, *taken}
    for owner in found:
        new = [name for name in sorted(set(related(owner))) if may_be_part([name], seen)]
        seen.update(new)
        found += new[: MAX_PARTS - len(found)]
    return found[1:]


def is_guardable(unit: str) -> bool:
    """Return False for a mount and the like: a service would start without it, and write into the bare mount point."""
    return unit.endswith(_GUARDABLE_SUFFIXES) and "@." not in unit and unit not in _NEEDED_BY_THE_NODE


def template_of(unit: str) -> str:
    """Return "worker@.service" for "worker@1.service", and "" for a unit that is no instance."""
    prefix, at, rest = unit.partition("@")
    return f"{prefix}@.{rest.rpartition('.')[2]}" if at else ""
