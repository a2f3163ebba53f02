# SPDX-License-Identifier: GPL-2.0-or-later
"""When a recovery script is run for an application that failed, and what has to happen before.

Rules of this file

* For one instance of an application one script runs at a time. What happens to it meanwhile is kept, the last event
  only, and answered afterwards.
* A process that failed is seen to have ended before its script runs, unless the stanza says `kill = no`: the script may
  start another one. Where the end is not seen, nothing is started.
* A hang-up of the process that is being killed is no failure of its own.
* A run that comes too soon waits; none is left out.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from typing import Literal, TypeAlias

from msgspec import Struct, field

from ha.apphbd.msg import ClientEvent
from ha.machine import Effect, Execute, Instant, Outbox
from ha.rmd.core.lifecycle import TimePassed
from ha.rmd.model.recoverymgrd import RecoveryAction

MAX_TRACKED = 256
"""Instances that are remembered, with their latest runs; whoever is idle for the longest is forgotten."""

MAX_RUNNING = 16
"""Scripts at once, of all instances. One more waits."""

BUSY_RETRY_MS = 500

KILL_TIMEOUT_MS = 5_000
"""A killed process that has not ended by then hangs in the kernel."""

FAILURES = frozenset({"NOHB", "HUP"})
"""After which a process may be left that must not go on."""

Key: TypeAlias = tuple[int, str]
"""The action's place in the file, and the instance's name."""


class KillProcess(Struct, frozen=True):
    """End the process, if it is still one of this user; then say `ended`."""

    key: Key
    pid: int
    uid: int


class RunScript(Struct, frozen=True):
    """Then say `finished`."""

    key: Key
    action: RecoveryAction
    event: ClientEvent


class EndScript(Struct, frozen=True):
    """It has run for too long: kill its process group."""

    key: Key


class ProcessEnded(Struct, frozen=True):
    """The failed process has exited, or its pid now belongs to another user."""

    key: Key


class ScriptEnded(Struct, frozen=True):
    """A script has exited or could not be started. `failure` is empty if it succeeded."""

    key: Key
    failure: str


class _Instance(Struct):
    key: Key
    action: RecoveryAction
    event: ClientEvent
    state: Literal["idle", "killing", "waiting", "running", "ending"] = "idle"
    due: Instant | None = None
    next_event: ClientEvent | None = None
    killed_pid: int = 0
    """Its hang-up is still to come."""
    runs: deque[Instant] = field(default_factory=deque)
    """The begins of the latest runs within the period."""

    @property
    def label(self) -> str:
        return f"{self.event.module} (pid {self.event.pid})"

    def allowed_at(self, now: Instant) -> Instant:
        stanza = self.action.stanza
        while self.runs and self.runs[0] <= now - max(stanza.period_ms, stanza.interval_ms):
            self.runs.popleft()
        if not self.runs:
            return now
        at = self.runs[-1] + stanza.interval_ms
        if len(self.runs) >= stanza.max_runs:
            at = max(at, self.runs[-stanza.max_runs] + stanza.period_ms)
        return max(now, at)


class Recoveries:
    def __init__(self, actions: Sequence[RecoveryAction]) -> None:
        self._outbox = Outbox()
        self._actions = tuple(actions)
        self._instances: dict[Key, _Instance] = {}

    @property
    def due(self) -> Instant | None:
        """When `fired` is to be called."""
        return min((one.due for one in self._instances.values() if one.due is not None), default=None)

    def step(self, event: ClientEvent | ProcessEnded | ScriptEnded | TimePassed, now: Instant) -> list[Effect]:
        """Handle one event and return its effects: notes, and `Execute` with KillProcess, RunScript or EndScript."""
        self._outbox.begin(now)
        match event:
            case ClientEvent():
                self._on_client_event(event)
            case ProcessEnded(key):
                instance = self._instances.get(key)  # it may have been forgotten if the process exited late
                if instance is not None and instance.state == "killing":
                    self._run_or_wait(instance)
            case ScriptEnded(key, failure):
                self._on_script_ended(self._instances[key], failure)
            case TimePassed():
                for instance in list(self._instances.values()):
                    if instance.due is not None and now >= instance.due:
                        self._on_due(instance)
        return self._outbox.take()

    def _on_client_event(self, event: ClientEvent) -> None:
        for index, action in enumerate(self._actions):
            if action.concerns(event.name, event.instance, event.uid, event.gid):
                if event.event in action.stanza.arguments:
                    self._recover((index, event.instance), action, event)
                return

    def _recover(self, key: Key, action: RecoveryAction, event: ClientEvent) -> None:
        instance = self._instances.get(key)
        if instance is None:
            if not self._make_room():
                limit = f"the limit of {MAX_TRACKED} recoveries is reached"
                self._outbox.log("error", f"cannot recover {event.module} (pid {event.pid}): {limit}")
                return
            instance = self._instances[key] = _Instance(key, action, event)
        if event.event == "HUP" and event.pid == instance.killed_pid:
            instance.killed_pid = 0
        elif instance.state == "idle":
            self._begin(instance, event)
        elif not (instance.event.pid == event.pid and {instance.event.event, event.event} <= FAILURES):
            instance.next_event = event

    def _make_room(self) -> bool:
        if len(self._instances) < MAX_TRACKED:
            return True
        idle = [one for one in self._instances.values() if one.state == "idle"]
        if idle:
            del self._instances[min(idle, key=lambda one: one.runs[-1] if one.runs else 0).key]
        return bool(idle)

    def _begin(self, instance: _Instance, event: ClientEvent) -> None:
        instance.event = event
        if instance.action.stanza.kill and event.event in FAILURES:
            instance.state = "killing"
            instance.killed_pid = event.pid if event.event == "NOHB" else 0
            instance.due = self._outbox.now + KILL_TIMEOUT_MS
            self._outbox.emit(Execute("kill", KillProcess(instance.key, event.pid, event.uid)))
        else:
            self._run_or_wait(instance)

    def _run_or_wait(self, instance: _Instance) -> None:
        now = self._outbox.now
        at = instance.allowed_at(now)
        if at > now:
            if instance.state != "waiting":
                self._outbox.log("warning", f"{instance.label}: delaying its recovery by {at - now} ms (rate limit)")
            instance.state, instance.due = "waiting", at
        elif sum(one.state in {"running", "ending"} for one in self._instances.values()) >= MAX_RUNNING:
            instance.state, instance.due = "waiting", now + BUSY_RETRY_MS
        else:
            stanza = instance.action.stanza
            instance.runs.append(now)
            instance.state, instance.due = "running", now + stanza.timeout_ms
            self._outbox.log("notice", f"{instance.label}: {instance.event.event}: running {stanza.script}")
            self._outbox.emit(Execute("run", RunScript(instance.key, instance.action, instance.event)))

    def _on_script_ended(self, instance: _Instance, failure: str) -> None:
        assert instance.state in {"running", "ending"}, instance.state
        if failure:
            self._outbox.log("error", f"{instance.label}: {instance.action.stanza.script} failed: {failure}")
        self._become_idle(instance)

    def _become_idle(self, instance: _Instance) -> None:
        instance.state, instance.due = "idle", None
        event, instance.next_event = instance.next_event, None
        if event is not None:
            self._begin(instance, event)

    def _on_due(self, instance: _Instance) -> None:
        match instance.state:
            case "waiting":
                self._run_or_wait(instance)
            case "killing":
                self._outbox.log("error", f"{instance.label} was killed but has not exited; not starting a replacement")
                self._become_idle(instance)
            case "running":
                stanza = instance.action.stanza
                text = f"{instance.label}: killing {stanza.script}, which has run for more than {stanza.timeout_ms} ms"
                self._outbox.log("error", text)
                self._outbox.emit(Execute("end", EndScript(instance.key)))
                instance.state, instance.due = "ending", None
            case state:
                raise AssertionError(f"{instance.label}: nothing is due while {state}")
