# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts and stops resource groups, one script at a time.

Each procedure is a generator that yields a script to run and is sent its outcome. A group counts as active from before
its first start until its last stop has succeeded.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Generator, Iterable
from typing import TypeAlias

from msgspec import Struct

from ha.haresources.model.execution import CUT_SHORT, MISSING, RunScript, ScriptEnd, SettleScripts
from ha.haresources.model.haresources import Group, Resource
from ha.haresources.model.hold import ALL, Hold
from ha.haresources.model.settings import Settings
from ha.lib.machine import Execute, Outbox

STOP_RETRIES = 10  # HA_STOPRETRYMAX of Heartbeat 3.0.6
STOP_RETRY_MS = 1_000
PAUSE = "work"
STOP_RETRY_LIMIT_MS = 60 * 60_000
"""A failed stop is no longer retried after this time, because it must have hung."""


class Pause(Struct, frozen=True):
    ms: int


Step: TypeAlias = RunScript | SettleScripts | Pause
Procedure: TypeAlias = Generator[Step, ScriptEnd, None]
Done: TypeAlias = Callable[[], None]


class Work:
    """Runs procedures one after another, and tracks the state of each group."""

    def __init__(self, outbox: Outbox, settings: Settings) -> None:
        self._outbox = outbox
        self._settings = settings
        self.states = {group.key: "unknown" for group in settings.haresources.groups}
        """By group key: stopped, starting, running, stopping, failed, stuck (cannot be stopped), or unknown before the
        check.
        """
        self.queue: deque[tuple[Procedure, Done]] = deque()
        self.current: tuple[Procedure, Done] | None = None
        self.serial = 0
        self.seen: set[Resource] = set()
        """The resources that have run on this node. For these, a missing script is a failed stop."""

    @property
    def idle(self) -> bool:
        return self.current is None and not self.queue

    def active(self, groups: Iterable[Group]) -> list[Group]:
        """Return those of the groups that may be active on this node."""
        return [group for group in groups if self.states[group.key] not in ("stopped", "failed")]

    def active_kinds(self) -> Hold:
        """Return the kinds (local, foreign) of which at least one group may be active on this node."""
        return frozenset(kind for kind in ALL if self.active(self._settings.groups(frozenset({kind}))))

    def has_stopped_group(self, kinds: Hold) -> bool:
        """Return True if a group of these kinds is stopped without having failed."""
        return any(self.states[group.key] == "stopped" for group in self._settings.groups(kinds))

    # Running procedures ----------------------------------------------------------------------------------------------

    def begin(self, procedure: Procedure, done: Done) -> None:
        """Queue a procedure. `done` is called when it has finished, and `states` shows whether it succeeded."""
        self.queue.append((procedure, done))
        if self.current is None:
            self._next()

    def _next(self) -> None:
        if self.queue:
            self.current = self.queue.popleft()
            self._advance(None)

    def on_script_ended(self, operation: str, end: ScriptEnd) -> None:
        assert operation == f"script:{self.serial}", (operation, self.serial)
        self._advance(end)

    def on_pause_over(self) -> None:
        """Continue the current procedure after its pause."""
        self._advance(ScriptEnd(0))

    def _advance(self, end: ScriptEnd | None) -> None:
        assert self.current is not None
        procedure, done = self.current
        try:
            step = next(procedure) if end is None else procedure.send(end)
        except StopIteration:
            self.current = None
            done()
            if self.current is None:
                self._next()
            return
        if isinstance(step, Pause):
            self._outbox.arm_in(PAUSE, step.ms)
        else:
            self.serial += 1
            self._outbox.emit(Execute(f"script:{self.serial}", step))

    # Procedures ------------------------------------------------------------------------------------------------------

    def check_groups(self) -> Procedure:
        """Find out which groups are running, after waiting for any scripts that the previous worker started."""
        yield SettleScripts()
        for group in self._settings.haresources.groups:
            running, perhaps = True, False
            for resource in group.resources:
                end = yield RunScript(resource, "status")
                if end.running:
                    self.seen.add(resource)
                running &= end.running
                perhaps |= (end.running or end.code == CUT_SHORT) and not self._others_with(resource, group)
            self._set_state(group, "running" if running else "starting" if perhaps else "stopped")

    def take(self, groups: Iterable[Group]) -> Procedure:
        """Start the groups, each from left to right.

        If a start fails, its group is stopped again and marked as failed.
        """
        for group in groups:
            if self.states[group.key] == "running":
                continue
            self._outbox.log("notice", f"group {group.key}: acquired")
            self._set_state(group, "starting")
            for resource in group.resources:
                end = yield RunScript(resource, "status")
                if end.running:
                    self.seen.add(resource)
                    continue
                end = yield RunScript(resource, "start")
                if end.code == 0:
                    self.seen.add(resource)
                if end.code != 0:
                    self._outbox.log(
                        "error",
                        f"group {group.key}: start of {resource.text} failed ({_why(end)}); releasing the group",
                    )
                    yield from self.release([group])
                    if self.states[group.key] == "stopped":
                        self._set_state(group, "failed")
                    break
            else:
                self._set_state(group, "running")

    def release(self, groups: Iterable[Group]) -> Procedure:
        """Stop the groups that are active, each from right to left. A failed group becomes a stopped one."""
        for group in groups:
            if not self.active([group]):
                self._set_state(group, "stopped")
                continue
            self._set_state(group, "stopping")
            for resource in reversed(group.resources):
                yield from self._stop(group, resource)
                if self.states[group.key] == "stuck":
                    break
            else:
                self._set_state(group, "stopped")
                self._outbox.log("notice", f"group {group.key}: released")

    def _stop(self, group: Group, resource: Resource) -> Procedure:
        """Stop one resource, with retries, unless another active group uses it.

        If it keeps running, its group is stuck.
        """
        if self.active(self._others_with(resource, group)):
            return
        until = self._outbox.now + STOP_RETRY_LIMIT_MS
        end = yield RunScript(resource, "stop")
        for _ in range(STOP_RETRIES):
            if end.code == 0 or self._outbox.now >= until or (end.code == MISSING and resource not in self.seen):
                break
            yield Pause(STOP_RETRY_MS)
            end = yield RunScript(resource, "stop")
        if end.code == 0 or (end.code == MISSING and resource not in self.seen):
            self.seen.discard(resource)
            return
        why = _why(end)
        status = yield RunScript(resource, "status")
        if end.code == MISSING or status.code == CUT_SHORT or status.running:
            self._set_state(group, "stuck")
            self._outbox.log(
                "critical",
                f"group {group.key}: cannot stop {resource.text} ({why}); it and the resources listed before it "
                "stay on this node. Stop it manually, then restart the haresources worker",
            )
        else:
            text = f"group {group.key}: stop of {resource.text} failed ({why}) although it is not running"
            self._outbox.log("error", f"{text}: fix the script so that stopping a stopped resource succeeds")

    def _others_with(self, resource: Resource, group: Group) -> list[Group]:
        """Return the other groups that list this resource.

        A shared resource, such as apache2, runs while any of them does.
        """
        return [
            other for other in self._settings.haresources.groups if other is not group and resource in other.resources
        ]

    def _set_state(self, group: Group, state: str) -> None:
        self.states[group.key] = state


def _why(end: ScriptEnd) -> str:
    return f"exit code {end.code}" if end.code >= 0 else end.text
