# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether the remaining nodes can fence a node, and how long that may take. The plan is stonithd's own."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from lxml import etree
from lxml.etree import _Element as Element
from msgspec import Struct

from ha.cib.language.node_names import node_key
from ha.client.rehearsal.model import Reason
from ha.crm.model.configuration import Configuration
from ha.crm.model.self_fencing import wait_of
from ha.machine import Outbox
from ha.stonith.core.plan import Step, executors, make_plan
from ha.stonith.core.registry import Registry
from ha.stonith.core.sbd_reports import SbdReports
from ha.stonith.core.watchdogs import Watchdogs
from ha.stonith.model.configuration import parse_configuration
from ha.stonith.model.device import attempt_timeout_ms
from ha.stonith.msg import FenceAction

ASSUMED_WATCHDOG_TIMEOUT_MS = 60_000
"""The watchdog timeout that is assumed if apphbd.cf sets none. Most Linux drivers default to this or less."""


class Fence(Struct, frozen=True):
    """A fencing that succeeds, at the latest by its last level."""

    bound_ms: int
    devices: tuple[str, ...]


class _ArmedWatchdogs(Watchdogs):
    """A stand-in for the nodes' watchdog reports, in which every node fences itself within the same time."""

    def __init__(self, wait_ms: int) -> None:
        super().__init__(Outbox(), "")
        self._wait_ms = wait_ms

    def wait_ms(self, node: str) -> int:
        return self._wait_ms


class Fencer:
    """Predicts the result of fencing with the devices and levels of one configuration."""

    def __init__(self, element: Element, configuration: Configuration, watchdog_timeout_ms: int, now_s: int) -> None:
        self.watchdog_wait_ms = wait_of(
            configuration.watchdog_wait_ms, watchdog_timeout_ms or ASSUMED_WATCHDOG_TIMEOUT_MS
        )
        self._registry = Registry(Outbox(), _ArmedWatchdogs(self.watchdog_wait_ms), SbdReports(Outbox(), ""))
        self._registry.configuration = parse_configuration(etree.tostring(element), now_s)
        self._action: FenceAction = configuration.options.fencing_action
        self._timeout_ms = attempt_timeout_ms(configuration.fencing_timeout_ms)
        self._now_s = now_s

    def assumptions(self) -> Iterator[str]:
        """Yield the assumptions about fence devices that only a real test could confirm."""
        if self.watchdog_wait_ms:
            yield f"every node has a watchdog, and counts as reset {self.watchdog_wait_ms / 1000:g} s after its loss"
        devices = self._registry.configuration.devices.values()
        if unlisted := [device.id for device in devices if self._registry.reach(device, "") is None]:
            yield f"these fence devices, which have no pcmk_host_list, can fence every node: {', '.join(unlisted)}"

    def fence(self, target: str, members: Collection[str], lost: Collection[str], *, quorate: bool) -> Fence | Reason:
        """Return how `members` fence the target after the loss of the nodes `lost`, or why they cannot."""
        options = self._registry.configuration.options
        if target in lost and options.disarmed_at(self._now_s):
            return Reason(f"{target} is not fenced, because fencing is disarmed", "ha fencing arm")
        key, keys = node_key(target), tuple(map(node_key, members))
        levels = make_plan(self._registry, key, self._action).levels
        usable = [
            level for level in levels if all(self._can_run(step, key, keys, quorate) for step in level if step[2])
        ]
        if not usable:
            why = "no remaining node can use its fence devices" if levels else "no fence device covers it"
            if any(self._registry.self_fencing_ms(name, key) for level in levels for name, _, _ in level):
                why = "only a partition with quorum may rely on its watchdog"
            remedy = f"check the devices and their constraints: ha fencing status; by hand: ha fencing confirm {target}"
            return Reason(f"{target} cannot be fenced: {why}", remedy)
        steps = [step for level in usable for step in level]
        hold_ms = options.mass_hold_ms if target in lost and 0 < options.mass_limit < len(lost) else 0
        devices = tuple(dict.fromkeys(name for name, _, _ in steps))
        return Fence(hold_ms + sum(self._step_ms(step, key) for step in steps), devices)

    def _can_run(self, step: Step, target: str, members: tuple[str, ...], quorate: bool) -> bool:
        name, action, _ = step
        if name == self._registry.configuration.watchdog.id:
            return quorate and bool(self._registry.self_fencing_ms(name, target))
        return bool(members and executors(self._registry, name, target, action, members[0], members))

    def _step_ms(self, step: Step, target: str) -> int:
        name, action, _ = step
        device = self._registry.device(name)
        assert device is not None, "a plan names only devices that exist"
        timeout_ms = device.timeout_ms(action, self._timeout_ms)
        wait_ms = self._registry.longest_wait_ms(device, target, action, timeout_ms)
        return self._registry.self_fencing_ms(name, target) or wait_ms + timeout_ms
