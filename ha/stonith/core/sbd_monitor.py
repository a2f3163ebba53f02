# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks every second whether sbd runs on this node, while a fence device depends on it.

A device counts as watched while sbd would read its message, and also once sbd has lost the disks or its inquisitor and
is about to reset the node. The node's last report before such a reset decides whether its resources are recovered.
"""

from __future__ import annotations

from ha.machine import Execute, Outbox
from ha.stonith.core.plan import sbd_devices_for
from ha.stonith.core.registry import Registry
from ha.stonith.model.device import Device
from ha.stonith.model.execution import KeepFenceRecord
from ha.stonith.model.records import SBD_SEEN, decode, encode
from ha.stonith.model.sbd import FindSbdWatchers, SbdWatchers, SeenWatchers, disks_of, remedy, sbd_devices

INTERVAL_MS = 1_000
NAME = "sbd"
"""The name of both the timer and the operation."""


class SbdMonitor:
    def __init__(self, outbox: Outbox, node: str, registry: Registry) -> None:
        self._outbox = outbox
        self._node = node
        self._registry = registry
        self._checking: list[Device] = []
        """The devices of the check in flight."""
        self._problem = ""
        """The problem that was logged last, or ""."""
        self._seen = SeenWatchers()

    def restore(self, data: bytes) -> None:
        """Load what the previous stonithd has seen of sbd. Raises RecordError."""
        self._seen = decode(data, SeenWatchers)

    def check(self) -> None:
        """Start a check. Called by the timer, and when the configuration or the view has changed."""
        if self._checking or not self._registry.known:
            return
        self._checking = sbd_devices(self._registry.configuration)
        if not self._checking:
            self._problem = ""
            self._registry.sbd.report_own((), (), False)
            return
        disks = [disks_of(device) for device in self._checking]
        self._outbox.emit(Execute(NAME, FindSbdWatchers(sum(disks, ()), with_configured=not all(disks))))

    def on_result(self, result: SbdWatchers | OSError) -> None:
        """Report which devices sbd watches on this node, log a change, and schedule the next check."""
        devices, self._checking = self._checking, []
        if devices != sbd_devices(self._registry.configuration):
            self.check()
            return
        found = result if isinstance(result, SbdWatchers) else SbdWatchers()
        if isinstance(result, SbdWatchers):
            self._keep(self._seen.updated(result.daemon))
        lost = [device for device in devices if not found.cover(device) and self._seen.reset_is_due(found, device)]
        watched = tuple(device.id for device in devices if found.cover(device) or device in lost)
        unwatched = tuple(device.id for device in devices if device.id not in watched)
        needed = [device for device in sbd_devices_for(self._registry, self._node) if device.id in unwatched]
        blocks_starts = bool(needed) and self._registry.configuration.options.enabled
        problem = ""
        if blocks_starts:
            cause = f" (the check failed: {result})" if isinstance(result, OSError) else ""
            problem = (
                f"no sbd daemon on this node watches the disk of {needed[0].id}{cause}: that device cannot fence this "
                f"node, and no resources start here; {remedy(needed[0], self._node)}"
            )
        elif lost:
            problem = f"sbd no longer reads the disk of {lost[0].id}: the watchdog will reset this node"
        self._log(problem)
        self._registry.sbd.report_own(watched, unwatched, blocks_starts)
        self._outbox.arm_in(NAME, INTERVAL_MS)

    def _keep(self, seen: SeenWatchers) -> None:
        if seen != self._seen:
            self._seen = seen
            self._outbox.emit(Execute(f"keep {SBD_SEEN}", KeepFenceRecord(name=SBD_SEEN, data=encode(seen))))

    def _log(self, problem: str) -> None:
        former, self._problem = self._problem, problem
        if problem == former:
            return
        if problem:
            self._outbox.log("error", problem)
        else:
            self._outbox.log("notice", "the problem with sbd on this node has ended")
