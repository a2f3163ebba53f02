# SPDX-License-Identifier: GPL-2.0-or-later
"""Which nodes run an sbd daemon, by their own reports.

Problem. fence_sbd only writes a message to a disk. It succeeds whether or not a daemon on the target reads it.

Rule. A fence by such a device does not count for a node that has reported that no sbd watches the device's disks.

* A report holds for one node incarnation, and is durable.
* A member reports for itself. Reports of absent nodes are passed on, and the latest one wins.
* A node without a report (release 0.1.0, or never seen) is fenced with a warning.
* A cluster that has never had such a device sends and stores nothing.
"""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from ha.ccm.msg import View, ViewId, lives
from ha.machine import Outbox, Persist, Remote
from ha.stonith.core.cluster import CRMD, EVERY_STONITHD
from ha.stonith.model.device import Device
from ha.stonith.model.records import SBD, KnownSbdReports, RecordError, decode, encode
from ha.stonith.model.sbd import uses_sbd
from ha.stonith.msg import SbdReport, SbdState, SbdStatus, SelfFencers


class SbdReports:
    def __init__(self, outbox: Outbox, node: str) -> None:
        self._outbox = outbox
        self._node = node
        self._known: dict[str, SbdReport] = {}
        self._members: dict[str, str] = {}  # node -> incarnation
        self._view: ViewId | None = None

    def restore(self, data: bytes | None) -> None:
        if data is None:
            return
        try:
            self._known = {report.node: report for report in decode(data, KnownSbdReports).reports}
        except RecordError as error:
            self._outbox.log("error", f"cannot read which nodes run sbd; waiting for new reports: {error}")
            return

    def state(self, device: Device, node: str) -> SbdState:
        """Return whether sbd on the node watches the device. A node without any sbd misses newer devices too."""
        report = self._known.get(node)
        if report is None:
            return "unknown"
        if device.id in report.watched:
            return "running"
        return "missing" if device.id in report.unwatched or (report.unwatched and not report.watched) else "unknown"

    def objection(self, device: Device | None, target: str, action: str) -> str:
        """Return why the device's success would not mean that the target is down, or "" if it would."""
        if device is None or action == "on" or not uses_sbd(device) or self.state(device, target) != "missing":
            return ""
        return f"{target} has reported that no sbd daemon watches the disk, so nothing would reset it"

    def warn_if_unknown(self, device: Device | None, target: str, action: str) -> None:
        if device is None or action == "on" or not uses_sbd(device) or self.state(device, target) != "unknown":
            return
        text = f"{target} has not reported whether sbd runs there; the fence by {device.id} works only if it does"
        self._outbox.log("warning", text)

    def report_own(self, watched: tuple[str, ...], unwatched: tuple[str, ...], blocks_starts: bool) -> None:
        """Record and send this node's state if it has changed. Before the first view the next check does that."""
        if self._view is None or self._node not in self._members:
            return
        former = self._known.get(self._node) or SbdReport(self._node, self._members[self._node], self._view)
        report = replace(former, watched=watched, unwatched=unwatched, blocks_starts=blocks_starts)
        if report == former:
            return
        self._learn([replace(report, serial=former.serial + 1)])
        self._outbox.send(EVERY_STONITHD, self._message())

    def on_view(self, view: View) -> None:
        """Carry the members' reports over to a new view, and discard those of earlier node incarnations."""
        is_new = view.id != self._view
        self._view, self._members = view.id, lives(view.members)
        if not is_new or not self._known:
            return
        # An empty report replaces that of a former incarnation, so that no node can pass the old one on.
        renewed = [
            replace(report, view=view.id) if report.life == incarnation else SbdReport(node, incarnation, view.id)
            for node, incarnation in self._members.items()
            if (report := self._known.get(node)) is not None and (report.view < view.id or node == self._node)
        ]
        self._learn(renewed)
        self._outbox.send(EVERY_STONITHD, self._message())

    def on_reports(self, sender: str, reports: Iterable[SbdReport]) -> None:
        self._learn([report for report in reports if self._is_newer(sender, report)])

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
        self._known.update(changed)
        self._outbox.emit(Persist(SBD, encode(KnownSbdReports(self._sorted()))))
        self.send_to_crmd()
