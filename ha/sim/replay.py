# SPDX-License-Identifier: GPL-2.0-or-later
"""Replays the recorded events of a real worker into a new core, and checks that it emits the same effects."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from msgspec import Struct

from ha.lib.machine import Effect, Machine
from ha.lib.recording import Header, Step


class Difference(Struct, frozen=True):
    """The first step whose replayed effects differ from the recorded ones. `number` counts steps from 1."""

    number: int
    step: Step
    replayed: list[Effect]

    def __str__(self) -> str:
        lines = [f"step {self.number} at {self.step.now} ms: {self.step.event}"]
        lines += [f"  - {effect}" for effect in self.step.effects if effect not in self.replayed]
        lines += [f"  + {effect}" for effect in self.replayed if effect not in self.step.effects]
        if len(lines) == 1:
            lines.append("  the same effects in another order")
        return "\n".join(lines)


def replay(entries: Iterable[Header | Step], build: Callable[[Header], Machine]) -> tuple[int, Difference | None]:
    """Replay a recording. Return the number of steps replayed, and the first difference or None."""
    machine: Machine | None = None
    number = 0
    for entry in entries:
        if isinstance(entry, Header):
            machine = build(entry)
            continue
        assert machine is not None, "a recording begins with its header"
        number += 1
        effects = machine.step(entry.event, entry.now)
        if effects != entry.effects:
            return number, Difference(number, entry, effects)
    return number, None
