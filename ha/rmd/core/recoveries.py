# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides when a recovery script runs for an application that has failed.

* One script runs at a time for each instance of an application. The last event that arrives meanwhile is handled
  afterwards.
* The failed process is killed and must have exited before its script runs, because the script may start a new one. If
  it does not exit, the script does not run. `kill = no` in the stanza skips this step.
* The disconnect (HUP) of a process that is being killed is not a new failure.
* A run that exceeds the rate limit is delayed, never dropped.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from typing import Literal, TypeAlias

from msgspec import Struct, field

from ha.apphbd.msg import ClientEvent
from ha.lib.machine import Effect, Execute, Instant, Outbox
from ha.rmd.core.lifecycle import TimePassed
from ha.rmd.model.recoverymgrd import RecoveryAction

MAX_TRACKED = 256
"""How many application instances are remembered. At the limit, the one that has been idle longest is forgotten."""

MAX_RUNNING = 16
"""How many scripts may run at once. Further ones wait."""

BUSY_RETRY_MS = 500

KILL_TIMEOUT_MS = 5_000
"""A killed process that has not exited after this time is stuck in the kernel."""

FAILURES = frozenset({"NOHB", "HUP"})
"""The events after which the application's process may still exist and must be killed."""

Key: TypeAlias = tuple[int, str]
"""Identifies an application instance: the index of its block in recoverymgrd.conf, and the instance name."""


class KillProcess(Struct, frozen=True):
    """Kill the process if it still belongs to `uid`, then report ProcessEnded."""

    key: Key
    pid: int
    uid: int


class RunScript(Struct, frozen=True):
    """Run the recovery script for `event`, then report ScriptEnded."""

    key: Key
    action: RecoveryAction
    event: ClientEvent


class EndScript(Struct, frozen=True):
    """Kill the process group of a script that has timed out."""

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
    """The process that was killed for a missed heartbeat, and whose HUP event is still expected."""
    runs: deque[Instant] = field(default_factory=deque)
    """The start times of the script's recent runs, for the rate limit."""

    @property
    def label(self) -> str:
        return f"{self.event.module} (pid {self.event.pid})"

    def allowed_at(self, now: Instant) -> Instant:
        """Return the earliest time at which the rate limit allows the next run."""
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
        """When the core next needs a TimePassed event; None if it is waiting for nothing."""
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
        """Return True if another instance can be tracked, forgetting an idle one if necessary."""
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
