# SPDX-License-Identifier: GPL-2.0-or-later
"""Deliberate bugs that let one member hold up the others. The swarm must find each of them."""

from __future__ import annotations

from msgspec.structs import replace

from ha.cib.msg import Lead
from ha.heartbeat.core.heartbeat import Heartbeat
from ha.lib.machine import Effect, Event, Fired, Instant, Received
from ha.sim.progress import GUARANTEE
from tests.sim.planted import Plant, Planted


class NeverShortensPackets(Planted):
    worker = "heartbeat"

    def filter_effects(self, event: Event, effects: list[Effect], now: Instant) -> list[Effect]:
        if isinstance(self.inner, Heartbeat):
            for node in self.inner.peers.nodes.values():
                node.association.path.clear_suspicion()
        return effects


class WaitsForEveryCib(Planted):
    worker = "cib"

    def filter_event(self, event: Event) -> Event | None:
        if isinstance(event, Received) and isinstance(event.message, Lead):
            return replace(event, message=replace(event.message, patience_ms=0))
        return event


class DcWaitsForEver(Planted):
    worker = "crmd"

    def filter_event(self, event: Event) -> Event | None:
        return None if event == Fired("progress") else event


PLANTS = (
    Plant("heartbeat never sends shorter packets", NeverShortensPackets, GUARANTEE, likely=17_000_031),
    Plant("the CIB primary waits for every member", WaitsForEveryCib, GUARANTEE, likely=17_000_007),
    Plant("the DC waits for ever", DcWaitsForEver, "verdict", likely=17_000_007),
)
