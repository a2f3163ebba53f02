# SPDX-License-Identifier: GPL-2.0-or-later
"""Deliberate bugs that each take out one of the rules for failing disks (see `tests.sim.planted`)."""

from __future__ import annotations

from msgspec.structs import replace

from ha.ccm.msg import ViewUsed
from ha.lib.machine import Effect, Event, Finished, Fired, Instant, Machine, Persist, Received
from tests.sim.planted import Plant, Planted

WAITED = "planted-write"


class CcmWaitsForDisk(Planted):
    """Holds back every effect after a Persist until the disk has the data."""

    worker = "ccm"

    def __init__(self, inner: Machine, node: str) -> None:
        super().__init__(inner, node)
        self.held: list[Effect] = []
        self.awaited: Persist | None = None

    def step(self, event: Event, now: Instant) -> list[Effect]:
        if event != Finished(WAITED, None):
            self.held += self.inner.step(event, now)
        else:
            confirm, self.awaited = self.awaited.confirm, None
            self.held += self.inner.step(Finished(confirm, None), now) if confirm else []
        effects = []
        while self.held and self.awaited is None:
            effect = self.held.pop(0)
            if isinstance(effect, Persist):
                self.awaited, effect = effect, replace(effect, confirm=WAITED)
            effects.append(effect)
        return effects


class HeartbeatWaitsForDisk(CcmWaitsForDisk):
    worker = "heartbeat"


class CibOverlooksHang(Planted):
    """Never counts a hanging write as failed."""

    worker = "cib"

    def filter_event(self, event: Event) -> Event | None:
        return None if event == Fired("store-hangs") else event


class CcmTrustsItsViewNumbers(Planted):
    """Ignores that another worker has a later view on its disk."""

    worker = "ccm"

    def filter_event(self, event: Event) -> Event | None:
        return None if isinstance(event, Received) and isinstance(event.message, ViewUsed) else event


class CcmTrustsMemory(Planted):
    """Takes a write as confirmed that only the run directory may have."""

    worker = "ccm"

    def step(self, event: Event, now: Instant) -> list[Effect]:
        effects = []
        for effect in self.inner.step(event, now):
            is_confirmed = isinstance(effect, Persist) and effect.confirm
            effects.append(replace(effect, confirm="") if is_confirmed else effect)
            effects += [] if not is_confirmed else self.step(Finished(effect.confirm, None), now)
        return effects


DISK_PLANTS = (
    Plant("ccm waits for its disk", CcmWaitsForDisk, "worker recovery", likely=17000033),
    Plant("heartbeat waits for its disk", HeartbeatWaitsForDisk, "worker recovery", likely=17000001),
    Plant("cib overlooks a hanging write", CibOverlooksHang, "verdict", likely=17000017),
)
"""Those that `ha.sim.disk_checks` finds. tests/sim/test_failing_disks.py shows the others, which need a long story."""
