# SPDX-License-Identifier: GPL-2.0-or-later
"""The timers and heartbeats of a worker's loop, tested in one process without waiting."""

from __future__ import annotations

import itertools
import os
import signal
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path

import pytest

from ha.lib.machine import Arm, Disarm, Effect, Event, Fired, Instant, Started
from ha.root import Root
from ha.shell import loop
from ha.shell.beats import Beater
from ha.shell.worker import run_worker


@dataclass
class Alarm:
    """Arms `first` and `second` for the same moment; what it does on `first` decides whether `second` may fire."""

    on_first: list[Effect]
    fired: list[str] = field(default_factory=list)

    def step(self, event: Event, now: Instant) -> list[Effect]:
        match event:
            case Started():
                return [Arm("first", now), Arm("second", now), Arm("end", now + 30)]
            case Fired("end"):
                os.kill(os.getpid(), signal.SIGTERM)
                return []
            case Fired(timer):
                self.fired.append(timer)
                return self.on_first if timer == "first" else []
        return []


def fired(short_path: Path, on_first: list[Effect]) -> list[str]:
    root = Root.choose(short_path)
    root.config_dir.mkdir(parents=True)
    (root.config_dir / "nodeinfo").write_text("n1\n")
    machine = Alarm(on_first)
    assert run_worker("pengine", machine, root=root) == 0
    return machine.fired


def test_two_timers_with_the_same_deadline_both_fire(short_path: Path) -> None:
    assert fired(short_path, []) == ["first", "second"]


def test_a_timer_disarmed_in_the_turn_in_which_it_expires_does_not_fire(short_path: Path) -> None:
    assert fired(short_path, [Disarm("second")]) == ["first"]


class Busy:
    """Six timers expire together. Each advances a fake clock by 300 ms."""

    def __init__(self) -> None:
        self.now: Instant = 1_000_000
        self.beats: list[Instant] = []

    def step(self, event: Event, now: Instant) -> list[Effect]:
        match event:
            case Started():
                return [Arm(f"work-{number}", now) for number in range(6)]
            case Fired(timer):
                self.now += 300
                if timer == "work-5":
                    os.kill(os.getpid(), signal.SIGTERM)
        return []


def test_a_busy_worker_sends_heartbeats_between_steps(short_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    machine = Busy()
    monkeypatch.setattr(loop, "boot_time_ms", lambda: machine.now)
    monkeypatch.setattr(Beater, "beat", lambda _, now: machine.beats.append(now))
    root = Root.choose(short_path)
    root.config_dir.mkdir(parents=True)
    (root.config_dir / "nodeinfo").write_text("n1\n")
    assert run_worker("pengine", machine, root=root) == 0
    silences = [later - earlier for earlier, later in pairwise(machine.beats)]
    assert sum(silences) == 6 * 300
    assert max(silences) == 300


def test_a_clock_that_steps_back_does_not_crash_a_worker(short_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """After a virtual machine is migrated, the clock of one CPU can be 5 ms behind that of another."""
    clock, looks = loop.boot_time_ms, itertools.count()
    monkeypatch.setattr(loop, "boot_time_ms", lambda: clock() - 5 * (next(looks) % 2))
    assert fired(short_path, []) == ["first", "second"]
