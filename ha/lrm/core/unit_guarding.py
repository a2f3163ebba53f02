# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides which units get a guard on this node, and permits those that run before the guard takes effect.

Without a permit, `systemctl restart` would only stop a unit. An unmanaged unit that has no guard yet gets none where it
runs, because nothing else would start it after a reboot.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator
from typing import Any

from msgspec import Struct

from ha.lrm.core.unit_jobs import table_rows
from ha.lrm.core.unit_services import Service, read_parts
from ha.lrm.core.unit_steps import Ask, ReadHolders, SetPermits, Step
from ha.lrm.model.unit_parts import is_guardable
from ha.lrm.model.units import STOPPED_STATES

BOOT_TARGETS = ("multi-user", "graphical", "default", "sockets", "timers", "paths")


class Coverage(Struct, frozen=True):
    """The units of one resource that get a guard."""

    units: tuple[str, ...] = ()
    main_name: str = ""
    """The name by which systemd's links enable the resource's unit, which the resource may name by an alias."""


def cover(
    service: Service, *, is_guarded: bool, ends_yield: bool, is_busy: Callable[[], bool]
) -> Generator[Step, Any, Coverage]:
    """Set the service's permits, and return its guards. `is_guarded` tells whether it has any so far.

    With `ends_yield`, a service that does not run loses its permits. A running operation sets them itself.
    """
    unit, managed = service.unit, service.planned.units[service.unit]
    if "@." in unit:
        return Coverage()
    lasting = [part.unit for part in (yield from read_parts(service)) if part.is_lasting]
    has_permit = unit in (yield ReadHolders(unit))
    rows = yield from table_rows(Ask("ListUnitsByNames", "as", ([unit, *lasting],)), length=10)
    counts_jobs = has_permit or not is_guarded  # otherwise a job is a start that the guard is about to skip
    running = tuple(name for name, row in zip((unit, *lasting), rows, strict=False) if _runs(row, counts_jobs))
    if not is_busy():
        is_wanted = managed.yields or (has_permit and not ends_yield) or unit in running
        yield SetPermits(unit, service.members if is_wanted else running)
    if managed.is_unmanaged and not is_guarded and (running or managed.yields):
        return Coverage()
    return Coverage(tuple(filter(is_guardable, (unit, *lasting))), str(rows[0][0]) if rows else unit)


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
