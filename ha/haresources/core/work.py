# SPDX-License-Identifier: GPL-2.0-or-later
"""Taking and releasing groups, one script at a time.

A piece of work is a generator: it yields what is to be done and is sent how it ended. A group counts as active from
before its first start until its last stop has succeeded.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Generator, Iterable
from typing import TypeAlias

from msgspec import Struct

from ha.haresources.core.settings import Settings
from ha.haresources.model.execution import CUT_SHORT, MISSING, RunScript, ScriptEnd, SettleScripts
from ha.haresources.model.haresources import Group, Resource
from ha.haresources.model.hold import ALL, Hold
from ha.machine import Execute, Outbox

STOP_RETRIES = 10  # HA_STOPRETRYMAX of Heartbeat 3.0.6
STOP_RETRY_MS = 1_000
PAUSE = "work"
STOP_MS = 60 * 60_000
"""After it a stop that failed is not tried again: it hung."""


class Pause(Struct, frozen=True):
    ms: int


Step: TypeAlias = RunScript | SettleScripts | Pause
Piece: TypeAlias = Generator[Step, ScriptEnd, None]
Done: TypeAlias = Callable[[], None]


class Work:
    """`states` by group key: stopped, starting, running, stopping, failed, stuck, or unknown before the first look."""

    def __init__(self, outbox: Outbox, settings: Settings) -> None:
        self._outbox = outbox
        self._settings = settings
        self.states = {group.key: "unknown" for group in settings.haresources.groups}
        self.queue: deque[tuple[Piece, Done]] = deque()
        self.current: tuple[Piece, Done] | None = None
        self.serial = 0
        self.seen: set[Resource] = set()
        """Those that ran here: without its script such a one cannot be stopped."""

    @property
    def idle(self) -> bool:
        return self.current is None and not self.queue

    def active(self, groups: Iterable[Group]) -> list[Group]:
        """Those that may be active here."""
        return [group for group in groups if self.states[group.key] not in ("stopped", "failed")]

    def active_kinds(self) -> Hold:
        """Return the kinds (local, foreign) of which at least one group may be active on this node."""
        return frozenset(kind for kind in ALL if self.active(self._settings.groups(frozenset({kind}))))

    def has_stopped_group(self, kinds: Hold) -> bool:
        """Return True if a group of these kinds is stopped without having failed."""
        return any(self.states[group.key] == "stopped" for group in self._settings.groups(kinds))

    # The engine ------------------------------------------------------------------------------------------------------

    def begin(self, piece: Piece, done: Done) -> None:
        """After whatever is under way. `done` is called when it has ended, well or not: `states` tell."""
        self.queue.append((piece, done))
        if self.current is None:
            self._next()

    def _next(self) -> None:
        if self.queue:
            self.current = self.queue.popleft()
            self._advance(None)

    def ended(self, operation: str, end: ScriptEnd) -> None:
        assert operation == f"script:{self.serial}", (operation, self.serial)
        self._advance(end)

    def resumed(self) -> None:
        """The pause is over."""
        self._advance(ScriptEnd(0))

    def _advance(self, end: ScriptEnd | None) -> None:
        assert self.current is not None
        piece, done = self.current
        try:
            step = next(piece) if end is None else piece.send(end)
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

    # Pieces ----------------------------------------------------------------------------------------------------------

    def look(self) -> Piece:
        """What runs here? First what an earlier life of this worker began is waited for."""
        yield SettleScripts()
        for group in self._settings.haresources.groups:
            running, perhaps = True, False
            for resource in group.resources:
                end = yield RunScript(resource, "status")
                if end.running:
                    self.seen.add(resource)
                running &= end.running
                perhaps |= (end.running or end.code == CUT_SHORT) and not self._others_with(resource, group)
            self._become(group, "running" if running else "starting" if perhaps else "stopped")

    def take(self, groups: Iterable[Group]) -> Piece:
        for group in groups:
            if self.states[group.key] == "running":
                continue
            self._outbox.log("notice", f"group {group.key}: acquired")
            self._become(group, "starting")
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
                        self._become(group, "failed")
                    break
            else:
                self._become(group, "running")

    def release(self, groups: Iterable[Group]) -> Piece:
        """Those of them that are active when their turn comes. A group that had failed counts as stopped then."""
        for group in groups:
            if not self.active([group]):
                self._become(group, "stopped")
                continue
            self._become(group, "stopping")
            for resource in reversed(group.resources):
                yield from self._stop(group, resource)
                if self.states[group.key] == "stuck":
                    break
            else:
                self._become(group, "stopped")
                self._outbox.log("notice", f"group {group.key}: released")

    def _stop(self, group: Group, resource: Resource) -> Piece:
        if self.active(self._others_with(resource, group)):
            return
        until = self._outbox.now + STOP_MS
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
            self._become(group, "stuck")
            self._outbox.log(
                "critical",
                f"group {group.key}: cannot stop {resource.text} ({why}); it and the resources listed before it "
                "stay on this node. Stop it manually, then restart the haresources worker",
            )
        else:
            text = f"group {group.key}: stop of {resource.text} failed ({why}) although it is not running"
            self._outbox.log("error", f"{text}: fix the script so that stopping a stopped resource succeeds")

    def _others_with(self, resource: Resource, group: Group) -> list[Group]:
        """Two groups may share one, such as apache2 or MailTo::root: it runs as long as one of them does."""
        return [
            other for other in self._settings.haresources.groups if other is not group and resource in other.resources
        ]

    def _become(self, group: Group, state: str) -> None:
        self.states[group.key] = state


def _why(end: ScriptEnd) -> str:
    return f"exit code {end.code}" if end.code >= 0 else end.text
