# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps this node's guards as the DC's plan wants them. `ha.lrm.core.unit_guarding` has the rule.

    new plan, or another tool's daemon-reload ──► ask systemd about each unit ──► write the list, disable ──► reload

One pass runs at a time. After a new plan it examines only the units that have changed. After a reload it examines
all, because a package may have added a part or enabled a unit.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable, Collection, Generator
from functools import partial
from typing import Any

from ha.lib import unit_guards
from ha.lib.unit_guards import NO_MOUNTS, Guard
from ha.lrm.core.unit_guarding import Coverage, cover, is_boot_link, read_owners
from ha.lrm.core.unit_services import Service
from ha.lrm.core.unit_steps import INVALID_ARGUMENTS, AwaitReload, BusFailure, Refused, RunDialogue, SetPermits, Step
from ha.lrm.io.unit_permits import Permits
from ha.lrm.model.execution import UnitsFound
from ha.lrm.model.unit_parts import is_trigger
from ha.lrm.model.unit_plans import PlannedUnits
from ha.lrm.model.units import UNIT_DIRECTORIES, UNIT_NAME
from ha.lrm.msg import UnitPlan
from ha.root import Root
from ha.shell.loop import Loop

PASS_TIMEOUT_MS = 300_000
RETRY_MS = 10_000
AFTER_RELOAD_MS = 2_000
"""A package reloads systemd several times."""
AFTER_START_MS = 60_000
"""Units may have changed while the node was down. That is examined once its probes and starts are done."""
LINKS = "/etc/systemd/system"


class UnitGuards:
    """`is_busy` tells whether an operation other than a recurring monitor runs on a unit."""

    def __init__(
        self, root: Root, loop: Loop, permits: Permits, run: RunDialogue, is_busy: Callable[[str], bool]
    ) -> None:
        self._root, self._loop, self._permits = root, loop, permits
        self._run, self._is_busy = run, is_busy
        self.planned = PlannedUnits()
        self._services: dict[str, Service] = {}
        self._guards: set[Guard] | None = None
        """The list as systemd has loaded it. None if it may differ from the file, which is then written again."""
        self._due: dict[str, bool] = {}
        """The units to examine, each with whether its guard may have yielded until now."""
        self._awaited: set[str] = set()
        self._is_running = self._is_wanted = self._is_review_planned = False
        self._last_failure = ""
        try:
            self._guards = unit_guards.read_guards(root)
        except OSError as error:
            loop.note("error", f"cannot read the list of guarded units, so it is written again: {error}")
        self._listed = set(self._guards or ())

    def service(self, unit: str) -> Service:
        if unit not in self._services:
            guarded = tuple(sorted(guard.unit for guard in self._listed if guard.owner == unit))
            self._services[unit] = Service(unit, self.planned, guarded)
        return self._services[unit]

    def is_awaited(self, unit: str) -> bool:
        """Return True while the unit's new guard is about to take effect."""
        return unit in self._awaited

    def follow(self, plan: UnitPlan) -> None:
        if plan == self.planned.plan:
            return
        former, self.planned, self._services = self.planned, PlannedUnits(plan), {}
        owners, holders = {guard.owner for guard in self._listed}, self._permits.holders
        with_parts = {guard.owner for guard in self._listed if guard.unit != guard.owner}
        for unit in filter(self.planned.is_guarded, self.planned.units):
            may_have_yielded = former.yields(unit) or (former.plan is None and unit in holders)
            is_changed = former.plan is not None and former.units.get(unit) != self.planned.units[unit]
            if unit not in owners or may_have_yielded or is_changed or self.planned.yields(unit):
                self._due[unit] = may_have_yielded or self._due.get(unit, False)
                self._awaited.add(unit)
            elif unit in with_parts and former.units.keys() != self.planned.units.keys():
                self._due.setdefault(unit, False)  # one of them may be a resource now
        for unit in holders - self.planned.units.keys():
            if not self._is_busy(unit):
                self._permits.perform(SetPermits(unit, ()))
        if former.plan is None and owners:
            self._loop.call_at(self._loop.now() + AFTER_START_MS, self._review_all)
        self._begin()

    def on_foreign_reload(self) -> None:
        if not self._is_review_planned:
            self._is_review_planned = True
            self._loop.call_at(self._loop.now() + AFTER_RELOAD_MS, self._review_all)

    def _review_all(self) -> None:
        self._is_review_planned = False
        for service in self._services.values():
            if not self.planned.is_guarded(service.unit) and not self._is_busy(service.unit):
                service.parts = None  # its next monitor finds them
        if self.planned.plan is not None:
            self._due = dict.fromkeys(filter(self.planned.is_guarded, self.planned.units), False) | self._due
            self._begin()

    # One pass --------------------------------------------------------------------------------------------------------

    def _begin(self) -> None:
        self._is_wanted = self._is_running
        if self._is_running:
            return
        self._is_running, planned = True, self.planned
        due, self._due = {unit: flag for unit, flag in self._due.items() if planned.is_guarded(unit)}, {}
        if due:
            services = {unit: self.service(unit) for unit in due}

            def on_listed(candidates: object) -> None:
                if not isinstance(candidates, set):
                    return self._end(due, str(candidates))
                on_examined = partial(self._on_examined, planned, due)
                self._run(self._examine(services, due, candidates), PASS_TIMEOUT_MS, on_examined)
                return None

            self._loop.threads.run(partial(_possible_parts, self._root), on_listed)
        else:
            self._on_examined(planned, due, {})

    def _examine(
        self, services: dict[str, Service], due: dict[str, bool], candidates: set[str]
    ) -> Generator[Step, Any, dict[str, Coverage]]:
        parts_by_owner = yield from read_owners(candidates)
        owners, found = {guard.owner for guard in self._listed}, {}
        for unit, service in services.items():
            is_busy = partial(self._is_busy, unit)
            try:
                found[unit] = yield from cover(
                    service, parts_by_owner, is_guarded=unit in owners, ends_yield=due[unit], is_busy=is_busy
                )
            except Refused as refusal:
                if not refusal.name.startswith(("org.freedesktop.systemd1.", INVALID_ARGUMENTS)):
                    raise
                self._loop.note("warning", f"cannot guard {unit}, so it may be started beside the cluster: {refusal}")
        return found

    def _on_examined(
        self, planned: PlannedUnits, due: dict[str, bool], found: dict[str, Coverage] | BusFailure
    ) -> None:
        if isinstance(found, BusFailure):
            return self._end(due, "" if found.absent else found.reason)
        if unexpected := tuple(planned.units[unit].resource_id for unit in found if found[unit].is_unexpected):
            self._loop.finish("guards", UnitsFound(unexpected))
        kept = {each for each in self._listed if planned.is_guarded(each.owner) and each.owner not in found}
        guards = kept | {
            Guard(each, unit, planned.units[unit].resource_id, ",".join(coverage.mounts.get(each, ())) or NO_MOUNTS)
            for unit, coverage in found.items()
            for each in coverage.units
        }
        if guards == self._guards and not found:
            return self._end(due, "")
        write = partial(self._write, planned, guards if guards != self._guards else None, found)
        return self._loop.threads.run(write, partial(self._on_written, due, guards))

    def _write(self, planned: PlannedUnits, guards: set[Guard] | None, found: dict[str, Coverage]) -> list[str]:
        """Write the list unless `guards` is None, and disable the examined units. Return those that were enabled."""
        assert planned.plan is not None
        if guards is not None:
            unit_guards.write_guards(self._root, guards, planned.plan.cluster)
        owners = {
            coverage.main_name if each == unit else each: coverage.main_name
            for unit, coverage in found.items()
            for each in coverage.units
        }
        return _disable(self._root, owners, planned.units)

    def _on_written(self, due: dict[str, bool], guards: set[Guard], disabled: object) -> None:
        is_changed = guards != self._guards
        self._listed, self._guards = guards, None
        if not isinstance(disabled, list):
            return self._end(due, str(disabled))
        for unit in disabled:
            self._loop.note("notice", f"disabled {unit}, because only the cluster starts it")

        def on_reloaded(failure: BusFailure | None) -> None:
            is_done = failure is None or failure.absent
            self._guards = guards if is_done else None
            self._end(due, "" if failure is None or is_done else failure.reason)

        if is_changed or disabled:
            self._run(_reload(), PASS_TIMEOUT_MS, on_reloaded)
            return None
        return on_reloaded(None)

    def _end(self, due: dict[str, bool], failure: str) -> None:
        self._is_running = False
        self._awaited &= self._due.keys()
        if failure and failure != self._last_failure:
            self._loop.note("error", f"cannot guard the systemd units, so others may start them; retrying: {failure}")
        self._last_failure = failure
        if failure:
            self._due = due | self._due
            self._loop.call_at(self._loop.now() + RETRY_MS, self._begin)
        elif self._is_wanted:
            self._begin()


def _reload() -> Generator[Step, Any, None]:
    yield AwaitReload()


def _possible_parts(root: Root) -> set[str]:
    """Return the units whose file or drop-in mentions PartOf, so that systemd need not load all. Raises OSError."""
    found = set()
    for folder in map(root.path, UNIT_DIRECTORIES):
        for path in (*folder.glob("*.*"), *folder.glob("*.d/*.conf")):
            name = path.name if path.parent == folder else path.parent.stem
            with contextlib.suppress(FileNotFoundError):  # a reload or a package may be replacing it
                if UNIT_NAME.fullmatch(name) and path.is_file() and b"PartOf" in path.read_bytes():
                    found.add(name)
    return found


def _disable(root: Root, owners: dict[str, str], resources: Collection[str]) -> list[str]:
    """Remove the links by which a boot starts these units, and return the units that had any. Raises OSError.

    `owners` has the resource's unit for each. A part that a boot has started starts with that unit from now on.
    """
    disabled = set()
    for folder in [each for kind in ("wants", "requires") for each in root.path(LINKS).glob(f"*.target.{kind}")]:
        for unit in owners.keys() & os.listdir(folder):
            owner = owners[unit]
            if not is_boot_link(folder.stem, is_part=unit != owner, resources=resources):
                continue
            if unit != owner and not is_trigger(owner):
                wants = root.path(LINKS) / f"{owner}.wants"
                wants.mkdir(exist_ok=True)
                (folder / unit).replace(wants / unit)
            else:
                (folder / unit).unlink()
            disabled.add(unit)
    for link in root.path("/etc").glob("rc[2-5].d/S[0-9][0-9]*"):  # as `update-rc.d disable` does for an init script
        if (unit := f"{link.name[3:]}.service") in owners:
            link.rename(link.with_name(f"K01{link.name[3:]}"))
            disabled.add(unit)
    return sorted(disabled)
