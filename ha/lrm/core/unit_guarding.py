# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides which units get a guard on this node, and permits those that run before the guard takes effect.

Without a permit, `systemctl restart` would only stop a unit. An unmanaged unit that has no guard yet gets none where it
runs, because nothing else would start it after a reboot.

What runs without a permit may be a second copy that no probe has seen: it was started before an upgrade, on a node that
was banned, or is a part that was installed later. So it is reported.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Mapping
from typing import Any

from msgspec import Struct

from ha.lrm.core.unit_jobs import table_rows
from ha.lrm.core.unit_parts import related_units
from ha.lrm.core.unit_services import Service, read_parts
from ha.lrm.core.unit_steps import Ask, ReadHolders, SetPermits, Step
from ha.lrm.model.unit_parts import is_guardable, may_be_part, template_of
from ha.lrm.model.units import STOPPED_STATES

SYSTEM_MOUNTS = ("-.mount", "tmp.mount")
"""systemd adds these to units by itself."""
BOOT_TARGETS = ("multi-user", "graphical", "default", "sockets", "timers", "paths")


class Coverage(Struct, frozen=True):
    """The units of one resource that get a guard."""

    units: tuple[str, ...] = ()
    main_name: str = ""
    """The name by which systemd's links enable the resource's unit, which the resource may name by an alias."""
    is_unexpected: bool = False
    """Something of the resource runs that had no permit."""
    mounts: dict[str, list[str]] = {}
    """For each of `units`: the mounts that its start would pull in, and that no boot does."""


def read_owners(candidates: Collection[str]) -> Generator[Step, Any, dict[str, set[str]]]:
    """Return for each unit those of the candidates that are PartOf= it. systemd tells that only of loaded units."""
    found: dict[str, set[str]] = {}
    for name in sorted(candidates):
        for owner in (yield from related_units(_example_of(name), "PartOf")):
            found.setdefault(owner, set()).add(name)
    return found


def _example_of(unit: str) -> str:
    """Return a template's instance, because systemd loads no template. Any other unit stands for itself."""
    return unit.replace("@.", "@any-instance.")


def cover(
    service: Service,
    parts_by_owner: Mapping[str, set[str]],
    *,
    is_guarded: bool,
    ends_yield: bool,
    is_busy: Callable[[], bool],
) -> Generator[Step, Any, Coverage]:
    """Set the service's permits, and return its guards. `is_guarded` tells whether it has any so far.

    `parts_by_owner` is a result of `read_owners`.
    With `ends_yield`, a service that does not run loses its permits. A running operation sets them itself.
    """
    unit, managed = service.unit, service.planned.units[service.unit]
    if "@." in unit:
        return Coverage()
    lasting = [part.unit for part in (yield from read_parts(service)) if part.is_lasting]
    further = yield from _further_parts(service, lasting, parts_by_owner)
    mounts = {}
    for name in (each for each in (unit, *lasting) if each.endswith((".service", ".target"))):
        mounts[name] = yield from _mounts_on_demand(name, service.planned.units)
    rows = yield from table_rows(Ask("ListUnitsByNames", "as", ([unit, *lasting],)), length=10)
    has_permit = unit in (yield ReadHolders(unit))
    counts_jobs = has_permit or not is_guarded  # otherwise a job is a start that the guard is about to skip
    running, is_unexpected = [], False
    for name, row in zip((unit, *lasting), rows, strict=False):
        holders = yield ReadHolders(name)
        if _runs(row, counts_jobs) and (name == unit or not holders - {unit}):  # a part may run for another resource
            running.append(name)
            is_unexpected = is_unexpected or not holders
    is_left_alone = managed.is_unmanaged and not is_guarded and (running or managed.yields)
    service.guarded = () if is_left_alone else (*filter(is_guardable, (unit, *lasting)), *further)
    if managed.yields or (has_permit and not ends_yield) or unit in running:
        if has_permit or not is_busy():
            yield SetPermits(unit, service.permitted)
    elif not is_busy():
        yield SetPermits(unit, tuple(running))
    return Coverage(service.guarded, str(rows[0][0]) if rows else unit, is_unexpected, mounts)


def _mounts_on_demand(unit: str, resources: Collection[str]) -> Generator[Step, Any, list[str]]:
    """Return the unit's mounts that no target of the system needs. Such a one may be on a disk that the nodes share."""
    found = []
    for relation in ("Requires", "Wants"):
        for mount in (yield from related_units(unit, relation)):
            if mount.endswith(".mount") and mount not in SYSTEM_MOUNTS:
                users = (yield from related_units(mount, "RequiredBy")) + (yield from related_units(mount, "WantedBy"))
                if not any(each.endswith(".target") and each not in resources for each in users):
                    found.append(mount)
    return sorted(found)


def _further_parts(
    service: Service, loaded: list[str], parts_by_owner: Mapping[str, set[str]]
) -> Generator[Step, Any, list[str]]:
    """Return the parts that systemd has not loaded, and the templates whose instances are all parts."""
    resources, owners = service.planned.units, {service.unit, *loaded}
    if parts_by_owner:
        owners.update((yield from related_units(service.unit, "Names")))
    taken = {*owners, *resources, *map(template_of, resources)}
    found = set[str]().union(*(parts_by_owner.get(owner, ()) for owner in owners))
    return sorted(name for name in found if may_be_part([name], taken) and is_guardable(_example_of(name)))


def _runs(row: tuple[Any, ...], counts_jobs: bool) -> bool:
    state, job = row[3], row[7]
    return state not in STOPPED_STATES or (counts_jobs and bool(job))


def is_boot_link(target: str, *, is_part: bool, resources: Collection[str]) -> bool:
    """Return True if disabling a guarded unit removes its link from this target.

    Unlike `systemctl disable`, that leaves aliases, linked unit files, and the links that start a resource's parts.
    """
    if target in resources:
        return False
    return not is_part or target.removesuffix(".target") in BOOT_TARGETS
