# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs cores under virtual time, for the small simulations (`world.py`) that test one module each.

`Simulation` is the clock. `Worker` runs one core: it queues events, keeps timers and durable files, and can crash at
any effect. A world subclasses both, and adds fakes of the module's neighbours. `ha.sim` runs a whole cluster instead.
"""

from __future__ import annotations

import heapq
import itertools
from collections import deque
from collections.abc import Callable
from typing import Any

from ha.lib.machine import Arm, Disarm, Effect, Event, Finished, Fired, Instant, Keep, Machine, Note, Persist, Started

Action = Callable[[], object]


class Killed(Exception):
    """A worker has reached the effect at which the test wanted it to crash."""


class Simulation:
    """Virtual time in milliseconds. `between_actions` is called before and after every scheduled action."""

    def __init__(self, now: Instant = 0, between_actions: Action = lambda: None) -> None:
        self.now = now
        self._between_actions = between_actions
        self._agenda: list[tuple[Instant, bool, int, Action]] = []
        self._serials = itertools.count()

    def schedule(self, deadline: Instant, action: Action, *, first: bool = False) -> None:
        """Run the action at the deadline. Of equal deadlines, those with `first` run first, otherwise the older."""
        heapq.heappush(self._agenda, (max(deadline, self.now), not first, next(self._serials), action))

    def after(self, delay_ms: int, action: Action) -> None:
        self.schedule(self.now + delay_ms, action)

    def is_action_due(self) -> bool:
        """Return True if another action will run before time moves on."""
        return bool(self._agenda) and self._agenda[0][0] <= self.now

    def run(self, duration_ms: int, until: Callable[[], bool] = lambda: False) -> bool:
        """Let time pass. Stop early and return True as soon as `until()` is true."""
        end = self.now + duration_ms
        self._between_actions()
        while not until():
            if not self._agenda or self._agenda[0][0] > end:
                self.now = end
                return until()
            deadline, _, _, action = heapq.heappop(self._agenda)
            self.now = max(self.now, deadline)
            action()
            self._between_actions()
        return True


class Worker:
    """One worker of one node, across its restarts. Subclasses extend `carry_out` with the effects of their module."""

    CRASHES_BEFORE_EFFECT = False
    """Whether the effect at which the worker crashes is lost, or is still carried out."""

    def __init__(self, simulation: Simulation, name: str) -> None:
        self.simulation = simulation
        self.name = name
        self.core: Any = None
        """None while the worker is dead. Events for a dead worker are lost."""
        self.starts = 0
        self.timers: dict[str, Instant] = {}
        self.durable: dict[str, bytes] = {}
        """What was written by Persist and Keep. It survives restarts."""
        self.notes: list[Any] = []
        self.effects_seen = 0
        self.crash_at: int | None = None
        """The worker crashes when `effects_seen` reaches this number."""
        self._events: deque[Event] = deque()
        self._is_stepping = False
        self._up = True
        self._overdue: list[tuple[Action, bool]] = []

    # Starts and crashes ----------------------------------------------------------------------------------------------

    def spawn(self, core: Machine, incarnation: str = "", seed: int | None = None) -> None:
        """Replace the core by a new one, and give it its Started event."""
        self.kill()
        self.starts += 1
        self.core = core
        seed = self.starts if seed is None else seed
        self.give(Started(incarnation or f"{self.name}-{self.starts}", seed, dict(self.durable)))

    def kill(self) -> None:
        self.core = None
        self.timers.clear()
        self._events.clear()

    @property
    def effects_left(self) -> int | None:
        """The number of effects until the worker crashes, or None if it will not."""
        return None if self.crash_at is None else self.crash_at - self.effects_seen

    @effects_left.setter
    def effects_left(self, effects: int | None) -> None:
        self.crash_at = None if effects is None else self.effects_seen + max(effects, 1)

    def crash_point(self) -> bool:
        """Count one effect, or one half of an effect. If the crash is due, call `on_crash` and return True."""
        self.effects_seen += 1
        if self.effects_seen != self.crash_at:
            return False
        self.on_crash()
        return True

    def on_crash(self) -> None:
        """By default the test handles the crash, and restarts the worker."""
        raise Killed

    # Time ------------------------------------------------------------------------------------------------------------

    @property
    def up(self) -> bool:
        """While this is False the worker is frozen: its timers and scheduled actions wait."""
        return self._up

    @up.setter
    def up(self, up: bool) -> None:
        self._up = up
        overdue, self._overdue = self._overdue, []
        for action, first in overdue:
            self.simulation.schedule(self.simulation.now, action, first=first)

    def schedule(self, deadline: Instant, action: Action, *, first: bool = False) -> None:
        """Like `Simulation.schedule`, but the action is dropped if the worker is restarted before."""
        starts = self.starts

        def run() -> None:
            if not self._up:
                self._overdue.append((run, first))
            elif self.starts == starts:
                action()

        self.simulation.schedule(deadline, run, first=first)

    def _fire(self, timer: str, deadline: Instant) -> None:
        if self.timers.get(timer) == deadline:
            del self.timers[timer]
            self.give(Fired(timer))

    # Events and effects ----------------------------------------------------------------------------------------------

    def give(self, event: Event) -> None:
        """Step the core with the event. During a step, queue it until the effects of that step are carried out."""
        if self.core is None:
            return
        self._events.append(event)
        if self._is_stepping:
            return
        self._is_stepping = True
        try:
            while self._events:
                self.step(self._events.popleft())
        finally:
            self._is_stepping = False

    def step(self, event: Event) -> None:
        for effect in self.core.step(event, self.simulation.now):
            if self.CRASHES_BEFORE_EFFECT and self.crash_point():
                return
            self.carry_out(effect)
            if not self.CRASHES_BEFORE_EFFECT and self.crash_point():
                return

    def carry_out(self, effect: Effect) -> None:
        match effect:
            case Arm(timer, deadline):
                self.timers[timer] = deadline
                self.schedule(deadline, lambda: self._fire(timer, deadline))
            case Disarm(timer):
                self.timers.pop(timer, None)
            case Persist(name, data) | Keep(name, data):
                self.durable[name] = data
                if isinstance(effect, Persist) and effect.confirm:
                    self.give(Finished(effect.confirm, None))
            case Note():
                self.notes.append(effect)
            case _:
                raise AssertionError(f"{self.name}: unexpected {effect!r}")
