# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks every second whether sbd runs on this node, while a fence device depends on it or it wants a lease.

A device counts as watched while sbd would read its message, and also once sbd has lost the disks or its inquisitor and
resets the node, at once or when its lease ends. The node's last report before such a reset decides whether its
resources are recovered.

The report names the slot that sbd reads. A wrong slot blocks no starts, because another device may fence the node, and
a fencing that fails is safe. The lease needs that name too.
"""

from __future__ import annotations

from msgspec.structs import replace

from ha.lib.machine import Execute, Outbox
from ha.stonith.core.registry import Registry
from ha.stonith.core.sbd_slot_reader import SlotReader
from ha.stonith.model.device import Device
from ha.stonith.model.execution import KeepFenceRecord
from ha.stonith.model.plan import sbd_devices_for
from ha.stonith.model.records import SBD_SEEN, decode, encode
from ha.stonith.model.sbd import FindSbdWatchers, SbdWatchers, SeenWatchers, disks_of, remedy, sbd_devices
from ha.stonith.model.sbd_lease import SbdSetup
from ha.stonith.model.sbd_slot import writes_to

INTERVAL_MS = 1_000
NAME = "sbd"
"""The name of both the timer and the operation."""


class SbdMonitor:
    def __init__(self, outbox: Outbox, node: str, registry: Registry) -> None:
        self._outbox = outbox
        self._node = node
        self._registry = registry
        self._slot_reader = SlotReader(outbox)
        self._checking: list[Device] | None = None
        """The devices of the check in flight, if there is one."""
        self._is_wanted = False
        """sbd wants a lease, so it is checked also without a device."""
        self._problem = ""
        """The problem that was logged last, or ""."""
        self._incarnation = ""
        self.seen = SeenWatchers()
        self.watched: frozenset[str] = frozenset()
        """The disks that sbd read at the last check."""

    def on_started(self, incarnation: str) -> None:
        self._incarnation = incarnation

    def restore(self, data: bytes) -> None:
        """Load what the previous stonithd has seen of sbd. Raises RecordError."""
        self.seen = decode(data, SeenWatchers)

    def watch(self, *, is_wanted: bool) -> None:
        self._is_wanted = is_wanted
        if is_wanted:
            self.check()

    def keep_setup(self, pid: int, setup: SbdSetup) -> None:
        """Store the settings of the inquisitor `pid`, which cannot be read once its disks are lost."""
        if pid == self.seen.pid:
            self._keep(replace(self.seen, setup=setup))

    def on_slot_name(self, name: str | OSError) -> None:
        self._keep(self._slot_reader.on_result(name, self.seen))
        self.check()

    def check(self) -> None:
        """Start a check. Called by the timer, and when the configuration or the view has changed."""
        if self._checking is not None or not self._registry.known:
            return
        devices = sbd_devices(self._registry.configuration)
        if not devices and not self._is_wanted:
            self._problem = ""
            self._registry.sbd.report_own(
                watched=(),
                unwatched=(),
                blocks_starts=False,
                lost=(),
                slot="",
                slot_failure="",
                misaddressed=(),
                lacks_disks=False,
            )
            return
        self._checking, disks = devices, [disks_of(device) for device in devices]
        self._outbox.emit(Execute(NAME, FindSbdWatchers(sum(disks, ()), with_configured=not (disks and all(disks)))))

    def on_result(self, result: SbdWatchers | OSError) -> None:
        """Report which devices sbd watches on this node, log a change, and schedule the next check."""
        devices, self._checking = self._checking, None
        if devices is None or devices != sbd_devices(self._registry.configuration):
            self.check()
            return
        found = result if isinstance(result, SbdWatchers) else SbdWatchers()
        self.watched = found.daemon.watched
        if isinstance(result, SbdWatchers):
            self._keep(replace(self.seen.updated(result.daemon), boot=self.seen.boot or self._incarnation))
        self._outbox.arm_in(NAME, INTERVAL_MS)
        if (devices or self.seen.follows_pacemaker) and found.daemon.slots:
            self._slot_reader.read_if_due(found.daemon, self.seen)
            if not self.seen.slot and not self._slot_reader.failure(self.seen.pid):
                return  # a report without the slot would let resources start here while any fencing counts
        self._report(devices, found, f" (the check failed: {result})" if isinstance(result, OSError) else "")

    def _report(self, devices: list[Device], found: SbdWatchers, cause: str) -> None:
        """Update this node's report, and log its most serious problem. `cause` is added to that of a missing sbd."""
        reports, slot = self._registry.sbd, self.seen.slot
        lost = [device for device in devices if not found.cover(device) and self.seen.reset_is_due(found, device)]
        covered = [device for device in devices if found.cover(device) or device in lost]
        watched = [device for device in covered if not slot or writes_to(device, self._node, slot)]
        planned = sbd_devices_for(self._registry, self._node)
        needed = [device for device in planned if device not in covered]
        blocks_starts = bool(needed) and self._registry.configuration.options.enabled
        lacks_disks = self.seen.lacks_disks(found.daemon)
        reports.report_own(
            watched=tuple(device.id for device in watched),
            unwatched=tuple(device.id for device in devices if device not in watched),
            misaddressed=tuple(device.id for device in covered if device not in watched),
            lost=tuple(device.id for device in lost),
            lacks_disks=lacks_disks,
            blocks_starts=blocks_starts,
            boot=self.seen.boot if devices or self.seen.setup else "",
            slot=slot,
            slot_failure="" if slot else self._slot_reader.failure(self.seen.pid),
        )
        if blocks_starts:
            problem = (
                f"no sbd daemon on this node watches the disk of {needed[0].id}{cause}: that device cannot fence this "
                f"node, and no resources start here; {remedy(needed[0], self._node)}"
            )
        elif lost or lacks_disks:
            disk = f"the disk of {lost[0].id}" if lost else "its disks"
            if reports.has_lease(self._node):
                problem = f"sbd no longer reads {disk}: this node is reset as soon as sbd's lease ends"
            else:
                problem = f"sbd no longer reads {disk}: the watchdog will reset this node"
        else:
            problem = self._slot_problem(planned)
        self._log(problem)

    def _slot_problem(self, planned: list[Device]) -> str:
        for device in planned:
            if mistake := self._registry.sbd.slot_mistake(device, self._node):
                return f"{device.id} cannot fence this node: {mistake.reason}; {mistake.remedy}"
        return ""

    def _keep(self, seen: SeenWatchers) -> None:
        if seen != self.seen:
            self.seen = seen
            self._outbox.emit(Execute(f"keep {SBD_SEEN}", KeepFenceRecord(name=SBD_SEEN, data=encode(seen))))

    def _log(self, problem: str) -> None:
        former, self._problem = self._problem, problem
        if problem == former:
            return
        if problem:
            self._outbox.log("error", problem)
        else:
            self._outbox.log("notice", "the problem with sbd on this node has ended")
