# SPDX-License-Identifier: GPL-2.0-or-later
"""Which nodes run an sbd daemon, by their own reports.

Problem. fence_sbd only writes a message to a disk. It succeeds whether or not a daemon on the target reads it.

Rule. A fence by such a device counts only for a node that has reported that sbd watches the device's disks.
It does not count if the reported slots do not fit the device as it is configured now (`ha.stonith.model.sbd_slot`).

* A report holds for one node incarnation, and is durable.
* A member reports for itself. Reports of absent nodes are passed on, and the latest one wins.
* A node whose report names no slot is fenced with a warning.
* A cluster that has never had such a device or a lease sends and stores nothing.

A report also announces the wait for its node's lease (`sbd_lease`), and confirms the waits of the other nodes. Both
outlast an incarnation, because sbd does.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from msgspec.structs import replace

from ha.ccm.msg import View, ViewId, lives
from ha.lib.machine import Instant, Outbox, Persist, Remote
from ha.stonith.core.cluster import CRMD, EVERY_STONITHD
from ha.stonith.model.device import Device
from ha.stonith.model.records import SBD, KnownSbdReports, RecordError, decode, encode
from ha.stonith.model.sbd import uses_sbd
from ha.stonith.model.sbd_coverage import SbdCoverage
from ha.stonith.model.sbd_lease import has_lease, needs_lease
from ha.stonith.model.sbd_slot import writes_to
from ha.stonith.msg import SbdReport, SbdSlot, SbdState, SbdStatus, SelfFencers


class SbdReports(SbdCoverage):
    def __init__(self, outbox: Outbox, node: str) -> None:
        self._outbox = outbox
        self._node = node
        self._known: dict[str, SbdReport] = {}
        self._members: dict[str, str] = {}  # node -> incarnation
        self._view: ViewId | None = None
        self._nodes: frozenset[str] = frozenset()
        """The cluster's nodes. The reports of removed ones stay."""
        self._boots: dict[str, str] = {}
        self._rebooted_at: dict[str, Instant] = {}
        """For each node: when a report with another boot than the one before has last arrived."""

    def restore(self, data: bytes | None) -> None:
        if data is None:
            return
        try:
            self._known = {report.node: report for report in decode(data, KnownSbdReports).reports}
        except RecordError as error:
            self._outbox.log("error", f"cannot read which nodes run sbd; waiting for new reports: {error}")
        self._boots = {node: report.boot for node, report in self._known.items() if report.boot}

    def state(self, device: Device, node: str) -> SbdState:
        """Return whether sbd on the node watches the device. A node without any sbd misses newer devices too."""
        report = self._known.get(node)
        if report is None:
            return "unknown"
        covered = report.watched + report.misaddressed
        if device.id in covered:
            return "running"
        return "missing" if device.id in report.unwatched or (report.unwatched and not covered) else "unknown"

    def slots(self) -> dict[str, SbdSlot]:
        return {each.node: SbdSlot(each.slot, each.node in self._members) for each in self._sorted() if each.slot}

    def confirms_slot(self, device: Device, node: str) -> bool:
        """Return True if the device uses sbd, and writes to the slot that the node has reported."""
        slot = self.slots().get(node)
        return uses_sbd(device) and slot is not None and writes_to(device, node, slot.name)

    def why_slot_is_unknown(self, node: str) -> str:
        """Return why it is not known which slot the node's sbd reads, or "" if it is known."""
        report = self._known.get(node)
        if report is not None and (report.slot or report.slot_failure):
            return report.slot_failure
        return "no slot has been reported, and releases before 0.5.0 report none"

    def warn_if_slot_is_unknown(self, device: Device | None, target: str, action: str) -> None:
        if device is None or action == "on" or not uses_sbd(device):
            return
        if reason := self.why_slot_is_unknown(target):
            text = f"the fence by {device.id} counts although the slot of sbd on {target} was not checked: {reason}"
            self._outbox.log("warning", text)

    def lease_wait_ms(self, node: str) -> int:
        """Return how long the node may run without its disks after its loss, or 0 if its sbd gets no lease."""
        return self._known[node].lease_wait_ms if node in self._known else 0

    def lease_waits(self) -> dict[str, int]:
        return {report.node: report.lease_wait_ms for report in self._sorted() if report.lease_wait_ms}

    def has_lease(self, node: str) -> bool:
        return node in self._known and has_lease(self._known[node])

    def lease_obstacles(self) -> dict[str, str]:
        """Return for each member whose sbd follows Pacemaker why it gets no lease, or "" if it does."""
        reports = (report for report in self._sorted() if report.node in self._members)
        return {each.node: each.lease_obstacle for each in reports if each.lease_wait_ms or each.lease_obstacle}

    def has_lost(self, device: Device, node: str) -> bool:
        """Return True if sbd on this member no longer reads the device's disks."""
        return node in self._members and node in self._known and device.id in self._known[node].lost

    def lacks_disks(self, node: str) -> bool:
        """Return True if sbd resets this member unless it has a lease."""
        return node in self._members and node in self._known and needs_lease(self._known[node])

    def unaware_of(self, wait_ms: int) -> list[str]:
        """Return the nodes that might fence this one without this wait.

        Those are the members that have not confirmed it, and absent nodes that last ran an earlier release. Any other
        absent node receives the report when it joins.
        """
        confirmed = {node for node, report in self._known.items() if (report.waits or {}).get(self._node, 0) >= wait_ms}
        older = {node for node, each in self._known.items() if each.waits is None and (each.watched or each.unwatched)}
        return sorted((self._members.keys() - confirmed | older & self._nodes) - {self._node})

    def has_reported_boot(self, node: str) -> bool:
        """Return True if the member has reported in its present incarnation which boot it is in."""
        report = self._known.get(node)
        return report is not None and report.life == self._members.get(node) and bool(report.boot)

    def has_rebooted(self, node: str, life: str, since: Instant) -> bool:
        """Return True if the node has reported another boot after `since`, in another incarnation than `life`."""
        return self._rebooted_at.get(node, since) > since and self._known[node].life != life

    def report_own(self, **changes: Any) -> None:
        """Change fields of this node's report, and send it if it differs. Before the first view, nothing happens."""
        if self._view is None or self._node not in self._members:
            return
        former = self._known.get(self._node) or SbdReport(self._node, self._members[self._node], self._view)
        report = replace(former, **changes)
        waits = {node: wait_ms for node, wait_ms in self.lease_waits().items() if node != self._node}
        if waits or report != former or former.waits is not None:
            report = replace(report, waits=waits)
        if report == former:
            return
        self._learn([replace(report, serial=former.serial + 1)])
        self._outbox.send(EVERY_STONITHD, self._message())

    def on_view(self, view: View) -> None:
        """Carry the members' reports over to a new view, and discard those of earlier node incarnations."""
        is_new = view.id != self._view
        self._view, self._members = view.id, lives(view.members)
        self._nodes = frozenset(view.votes)
        if not is_new or not self._known:
            return
        # An empty report replaces that of a former incarnation, so that no node can pass the old one on.
        renewed = [
            replace(report, view=view.id)
            if report.life == incarnation
            else SbdReport(node, incarnation, view.id, lease_wait_ms=report.lease_wait_ms, waits=report.waits)
            for node, incarnation in self._members.items()
            if (report := self._known.get(node)) is not None and (report.view < view.id or node == self._node)
        ]
        self._learn(renewed)
        self.report_own()
        self._outbox.send(EVERY_STONITHD, self._message())

    def on_reports(self, sender: str, reports: Iterable[SbdReport]) -> None:
        self._learn([report for report in reports if self._is_newer(sender, report)])
        self.report_own()

    def send_to_peer(self, node: str) -> None:
        if self._known:
            self._outbox.send(Remote(node, "stonithd"), self._message())

    def send_to_crmd(self) -> None:
        if self._known:
            self._outbox.send(CRMD, SbdStatus(reports=self._sorted()))

    def _is_newer(self, sender: str, report: SbdReport) -> bool:
        """Return True if a received report replaces the known one. For a member, only its own report does."""
        if self._node in (sender, report.node):
            return False
        if report.node == sender:
            return True
        known = self._known.get(report.node)
        is_later = known is None or (report.view, report.serial) > (known.view, known.serial)
        return is_later and report.node not in self._members

    def _message(self) -> SelfFencers:
        """Return the message for other nodes: this node's report, and those of nodes that are not members."""
        reports = [each for each in self._sorted() if each.node == self._node or each.node not in self._members]
        return SelfFencers(known=[], sbd=reports)

    def _sorted(self) -> list[SbdReport]:
        return [self._known[node] for node in sorted(self._known)]

    def _learn(self, reports: list[SbdReport]) -> None:
        """Store reports. If any has changed, save them and inform the crmd."""
        changed = {report.node: report for report in reports if report != self._known.get(report.node)}
        if not changed:
            return
        for report in (report for report in changed.values() if report.boot):
            if self._boots.setdefault(report.node, report.boot) != report.boot:
                self._boots[report.node], self._rebooted_at[report.node] = report.boot, self._outbox.now
        self._known.update(changed)
        self._outbox.emit(Persist(SBD, encode(KnownSbdReports(self._sorted()))))
        self.send_to_crmd()
