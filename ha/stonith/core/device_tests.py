# SPDX-License-Identifier: GPL-2.0-or-later
"""Fence device tests: each node regularly checks every device that it may use, so that faults show before a failover.

The first test runs a minute after a device was added or changed, and later ones every `fencing-drill-interval`. The
nodes take turns, because many devices accept few sessions. A device with detect-power-off is tested within seconds if
no test has found one of its members on yet, and so is any device whose last test failed for a node that joins, or that
has fenced since. The test of an sbd device is repeated when its lost disks are back.

`device_test_run` makes the calls. Commands, options and messages call a test a "drill".
"""

from __future__ import annotations

from typing import Literal

from ha.lib.machine import Instant, Outbox, Persist
from ha.stonith.core.cluster import EVERY_STONITHD, Cluster
from ha.stonith.core.device_test_run import DeviceTestRun
from ha.stonith.core.executor import Executor
from ha.stonith.core.registry import Registry
from ha.stonith.model.device import Device
from ha.stonith.model.device_test import (
    definition,
    describe_failure,
)
from ha.stonith.model.records import DRILLS, Drills, RecordError, decode, encode
from ha.stonith.model.sbd import sbd_devices
from ha.stonith.msg import DeviceDrill, DrillReport, FenceEvent

FIRST_TEST_DELAY_MS = 60_000
"""The wait between configuring a device and its first test, in which the cluster can settle."""
POWER_TEST_DELAY_MS = 2_000
"""The same for a device with detect-power-off, which has no effect until the device is tested."""
RETEST_DELAY_MS = 10_000
"""The wait after a device has fenced despite a failed test, in which it can finish further fencings."""
STAGGER_MS = 5_000
"""The gap between the first tests of two nodes."""
MAX_RESULTS = 10_000
"""The number of test results that are kept, for all nodes and devices together."""
MAX_REQUESTS = 1_000
"""The number of answered test requests that are remembered, and of requests that may wait for one test."""


class DeviceTests:
    """Schedules and runs this node's device tests, and keeps the latest results of all nodes."""

    def __init__(self, outbox: Outbox, cluster: Cluster, registry: Registry, executor: Executor) -> None:
        self._outbox = outbox
        self._cluster = cluster
        self._node = cluster.node
        self._registry = registry
        self._executor = executor
        self.known: dict[tuple[str, str], DeviceDrill] = {}
        """The latest result for each (device, node)."""
        self.answered: list[tuple[str, str, str]] = []
        """The (request id, device, node) of each requested test that has finished."""
        self._running: dict[str, DeviceTestRun] = {}
        self._request_ids: dict[str, list[str]] = {}
        """For each running test, by device: the ids of the operators' requests that it will answer."""
        self._held: list[tuple[str, str]] = []
        """The (device, request id) of each test that waits for its agent's metadata."""
        self._due: dict[str, Instant] = {}
        self._definitions: dict[str, str] = {}
        """The digest of each device's definition at the time that its test was scheduled."""
        self._unseen: set[tuple[str, str, str]] = set()
        """The (device, definition, member) for which a test has been brought forward."""
        self._awaiting_disks: set[str] = set()
        """The devices to test as soon as this node's sbd reads their disks. Any other kind is ignored."""
        self._interval_ms = 0

    def restore(self, data: bytes | None) -> None:
        """Load the results that an earlier stonithd saved."""
        if data is None:
            return
        try:
            for drill in decode(data, Drills).drills[-MAX_RESULTS:]:
                self.known[drill.device, drill.node] = drill
                if drill.node == self._node and not drill.ok:
                    self._awaiting_disks.add(drill.device)
        except RecordError as error:
            self._outbox.log("warning", f"cannot read the results of earlier fence device tests: {error}")
            return

    # The schedule ----------------------------------------------------------------------------------------------------

    def on_configuration(self) -> None:
        """Update the schedule after the configuration was read: drop removed devices, and add new or changed ones."""
        if not self._registry.known:
            return
        options = self._registry.configuration.options
        usable = {d.id: d for d in self._registry.configuration.devices.values() if d.may_run_on(self._node)}
        on = options.enabled and options.drill_interval_ms > 0
        fresh = {name: definition(device) for name, device in usable.items()} if on else {}
        for name in [name for name in self._due if name not in fresh]:
            del self._due[name]
            self._outbox.disarm(f"drill {name}")
        changed = options.drill_interval_ms != self._interval_ms
        for name, digest in fresh.items():
            if changed or name not in self._due or self._definitions.get(name) != digest:
                self._arm(name, self._first_due(name, digest, options.drill_interval_ms))
        self._definitions, self._interval_ms = fresh, options.drill_interval_ms
        self._forget_gone()
        self.test_unseen_members()

    def test_unseen_members(self) -> None:
        """Bring forward the test of each device that has yet to report a member as on, once while it is a member."""
        devices = [self._registry.configuration.devices[name] for name in self._due]
        unseen = {
            (device.id, self._definitions[device.id], member)
            for device in devices
            for member in self._members_to_see(device) - {self._node}
            if self._registry.reach(device, member) is not False
        }
        for name in sorted({name for name, _, _ in unseen - self._unseen}):
            self._arm(name, min(self._due[name], self._own_turn(POWER_TEST_DELAY_MS)))
        self._unseen = unseen

    def on_fencing(self, event: FenceEvent) -> None:
        """Bring forward the test of a device that has fenced although its last test failed, and so was repaired."""
        for name in event.device.split(",") if event.state == "success" else ():
            last = self.known.get((name, self._node))
            if name in self._due and last is not None and not last.ok:
                self._arm(name, min(self._due[name], self._own_turn(RETEST_DELAY_MS)))

    def on_sbd_checked(self) -> None:
        """Test each device whose disks this node's sbd reads again, so that no failure outlasts their loss."""
        reports = self._registry.sbd
        for device in sbd_devices(self._registry.configuration):
            state, last = reports.state(device, self._node), self.known.get((device.id, self._node))
            if reports.has_lost(device, self._node) or (state == "missing" and last is not None and not last.ok):
                self._awaiting_disks.add(device.id)
            elif state == "running" and device.id in self._awaiting_disks and device.id not in self._running:
                self._awaiting_disks.remove(device.id)
                if device.may_run_on(self._node) and (last is not None or device.id in self._due):
                    self._begin(device.id, "")

    def _members_to_see(self, device: Device) -> set[str]:
        """Return the members that detect-power-off waits for, and those whose status failed in the last test.

        A node that has lost power stays a member for its deadtime. A test in that time takes the mapping for wrong.
        """
        members, last = set(self._cluster.members), self.known.get((device.id, self._node))
        failed = {each.target for each in last.checks if not each.ok} if last is not None else set()
        unseen = members.difference(self.seen_on(device, self._node)) if device.detects_power_off else set()
        return unseen | (members & failed)

    def _own_turn(self, delay_ms: int) -> Instant:
        """Return when this node may test a device, if the first node does so after `delay_ms`."""
        rank = sorted(self._cluster.members).index(self._node) if self._node in self._cluster.members else 0
        return self._outbox.now + delay_ms + rank * STAGGER_MS

    def _first_due(self, name: str, digest: str, interval_ms: int) -> Instant:
        """Return the time of a device's next test: in a minute, or one interval after its last test if it
        is unchanged.
        """
        first = self._own_turn(min(FIRST_TEST_DELAY_MS, interval_ms))
        last = self.known.get((name, self._node))
        if last is None or last.definition != digest:
            return first
        age_ms = self._cluster.unix_ms - last.at_s * 1_000
        return max(first, self._outbox.now + min(interval_ms, interval_ms - age_ms))

    def _arm(self, name: str, due: Instant) -> None:
        self._due[name] = due
        self._outbox.arm_at(f"drill {name}", due)

    def _forget_gone(self) -> None:
        """Delete the results of devices that are no longer configured."""
        devices = self._registry.configuration.devices
        gone = [key for key in self.known if key[0] not in devices]
        for key in gone:
            del self.known[key]
        if gone:
            self._persist()

    def on_timer(self, name: str) -> None:
        """Start the scheduled test of a device, and schedule the next one."""
        if name not in self._due:
            return  # the timer fired just before it was disarmed
        self._arm(name, self._outbox.now + self._interval_ms)
        self._begin(name, "")

    def expected(self, device_id: str) -> list[tuple[str, str]]:
        """Return the (device, node) of each test that a request for `device_id` will run. "" means all devices."""
        devices = self._registry.configuration.devices.values()
        return [
            (device.id, member)
            for device in devices
            if device_id in ("", device.id)
            for member in self._cluster.members
            if device.may_run_on(member)
        ]

    def on_test_request(self, request_id: str, device_id: str) -> None:
        """Start the tests that an operator has requested, for the devices that this node may use."""
        for name, node in self.expected(device_id):
            if node == self._node:
                self._begin(name, request_id)

    # Running one test ------------------------------------------------------------------------------------------------

    def begin_held(self) -> None:
        """Start the tests that have waited for their agent's metadata, unless they must wait longer."""
        held, self._held = self._held, []
        for name, request_id in held:
            self._begin(name, request_id)

    def _begin(self, name: str, request_id: str) -> None:
        """Start a test of the device. If one is running, that one also answers the request.

        The test first waits briefly for the agent's metadata, because it leaves out list and status without it.
        """
        device = self._registry.device(name)
        if device is None:
            return
        if wait_ms := self._registry.metadata_wait_ms(device.agent):
            self._held.append((name, request_id))
            self._outbox.arm_in(f"metadata {device.agent}", wait_ms)
            return
        request_ids = self._request_ids.setdefault(name, [])
        if request_id and len(request_ids) < MAX_REQUESTS:
            request_ids.append(request_id)
        if name not in self._running:
            test = DeviceTestRun(self._outbox, self._cluster, self._registry, self._executor, device, self._end)
            self._running[name] = test
            test.begin(self.seen_on(device, self._node))

    def on_msgwait(self, name: str, msgwait_s: int | OSError) -> None:
        self._running[name].on_msgwait(msgwait_s)

    def _end(self, test: DeviceTestRun) -> None:
        """Log the outcome of a finished test, save it, and send it to all nodes."""
        device = test.device
        del self._running[device.id]
        at_s = self._cluster.unix_s
        digest = definition(device)
        former = self.known.get((device.id, self._node))
        was_proved_s = former.proved_at_s if former is not None and former.definition == digest else 0
        ok = all(check.ok for check in test.checks)
        drill = DeviceDrill(
            device=device.id, node=self._node, definition=digest, at_s=at_s,
            exec_ms=sum(check.exec_ms for check in test.checks), checks=test.checks,
            proved_at_s=at_s if ok else was_proved_s, seen_on=tuple(sorted(test.seen_on)),
        )  # fmt: skip
        request_ids = self._request_ids.pop(device.id) or [""]
        for check in test.checks:
            if not check.ok:
                self._outbox.log(
                    "error", f"test of fence device {device.id}: {describe_failure(check)}; {check.remedy}"
                )
        if ok and (former is None or not former.ok):
            level: Literal["notice", "info"] = "notice" if former is not None else "info"
            self._outbox.log(level, f"test of fence device {device.id} passed ({drill.exec_ms} ms)")
        self.on_result(drill, "")
        for request_id in request_ids:
            self._mark_answered(request_id, drill)
            self._outbox.send(EVERY_STONITHD, DrillReport(drill=drill, order=request_id))

    # Results ---------------------------------------------------------------------------------------------------------

    def on_result(self, drill: DeviceDrill, request_id: str) -> None:
        """Store a test result of any node, unless a newer one is known or the device was removed."""
        key = (drill.device, drill.node)
        known = self.known.get(key)
        self._mark_answered(request_id, drill)
        stale = known is not None and (known.at_s > drill.at_s or known == drill)
        full = known is None and len(self.known) >= MAX_RESULTS
        if stale or full or drill.device not in self._registry.configuration.devices:
            return
        self.known[key] = drill
        self._persist()

    def _mark_answered(self, request_id: str, drill: DeviceDrill) -> None:
        """Record that this result answers an operator's request."""
        entry = (request_id, drill.device, drill.node)
        if request_id and entry not in self.answered:
            self.answered = [*self.answered[1 - MAX_REQUESTS :], entry]

    def seen_on(self, device: Device, node: str) -> tuple[str, ...]:
        """Return the targets that the device, as it is defined now, has reported as on in the tests from `node`."""
        drill = self.known.get((device.id, node))
        return drill.seen_on if drill is not None and drill.definition == definition(device) else ()

    def current_results(self) -> list[DeviceDrill]:
        """Return the latest results by device and node, without those of a device's former definitions."""
        digests = {name: definition(device) for name, device in self._registry.configuration.devices.items()}
        return [drill for _, drill in sorted(self.known.items()) if drill.definition == digests.get(drill.device)]

    def own_results(self) -> list[DrillReport]:
        """Return this node's latest results, to be sent to a stonithd that has just started."""
        return [DrillReport(drill=drill) for (_, node), drill in self.known.items() if node == self._node]

    def _persist(self) -> None:
        self._outbox.emit(Persist(DRILLS, encode(Drills([self.known[key] for key in sorted(self.known)]))))
