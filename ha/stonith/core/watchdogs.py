# SPDX-License-Identifier: GPL-2.0-or-later
"""Tracks which nodes have an active watchdog, and how long after its loss each has been reset.

Problem. A node that is wrongly assumed to have reset itself causes a split brain. Yet a cluster that restarts without
one of its nodes must still know about that node's watchdog.

Rule. Each node reports for itself, and a report holds for one node incarnation.

* Reports are saved on disk. Those of absent nodes are passed on, and the one from the latest view wins.
* A node that rejoins as a new incarnation has no watchdog until it reports one.
* A withdrawal ranks after all other reports of its view.
* A node before release 0.5.0 has no watchdog after a clean shutdown, because it always disarms it.
* A cluster in which no node ever had a watchdog sends and stores nothing.
"""

from __future__ import annotations

from msgspec.structs import replace

from ha.ccm.msg import View, ViewId, lives
from ha.lib.machine import Outbox, Persist, Remote
from ha.stonith.core.cluster import EVERY_STONITHD
from ha.stonith.model.records import WATCHDOGS, KnownWatchdogs, RecordError, decode, encode
from ha.stonith.msg import ROLL_CALL, RunDevice, SelfFencer, SelfFencers


class Watchdogs:
    def __init__(self, outbox: Outbox, node: str) -> None:
        self._outbox = outbox
        self._node = node
        self._known: dict[str, SelfFencer] = {}
        self._members: dict[str, str] = {}
        """The incarnation of each member."""
        self._view: ViewId | None = None
        self._own_ms = 0
        self._is_withdrawn = False

    def restore(self, data: bytes | None) -> None:
        if data is None:
            return
        try:
            self._known = {known.node: known for known in decode(data, KnownWatchdogs).known}
        except RecordError as error:
            self._outbox.log("error", f"cannot read which nodes fence themselves: {error}")
            return

    # Queries ---------------------------------------------------------------------------------------------------------

    def wait_ms(self, node: str) -> int:
        """Return how long after its loss the node has certainly been reset, or 0 if it has no known watchdog."""
        known = self._known.get(node)
        return known.wait_ms if known is not None else 0

    def armed(self) -> dict[str, int]:
        """Return the wait in milliseconds for each node that has reported an active watchdog."""
        return {node: known.wait_ms for node, known in sorted(self._known.items()) if known.wait_ms}

    def has_withdrawn(self, node: str) -> bool:
        return node in self._known and not self._known[node].wait_ms

    # Reports ---------------------------------------------------------------------------------------------------------

    def report_own(self, wait_ms: int, *, is_withdrawal: bool) -> None:
        """Store and broadcast the local crmd's report of how long this node's watchdog needs to reset it.

        0 means that peers must not rely on the watchdog.
        """
        if wait_ms == self._own_ms and not is_withdrawal:
            return
        self._own_ms, self._is_withdrawn = wait_ms, is_withdrawal
        if self._view is None:
            return
        self._learn([self._own_report(self._view)])
        self._outbox.send(EVERY_STONITHD, SelfFencers(known=[self._known[self._node]]))

    def _own_report(self, view: ViewId) -> SelfFencer:
        """Return this node's report. A withdrawal names an id between this view's and the next.

        Of two reports that are passed on with the same id, every release keeps the one with the active watchdog.
        """
        if self._is_withdrawn:
            view = ViewId(view.instance, f"{view.coordinator}+")
        return SelfFencer(self._node, self._members[self._node], view, self._own_ms, withdraws=True)

    def on_view(self, view: View) -> None:
        """Carry the members' reports over to a new view, reset those of nodes that have joined, and broadcast them."""
        former, self._members = self._members, lives(view.members)
        is_new, self._view = view.id != self._view, view.id
        reports = [
            self._own_report(view.id) if node == self._node else SelfFencer(node, incarnation, view.id, 0)
            for node, incarnation in self._members.items()
            if node not in former or former[node] != incarnation or node == self._node
        ]
        # The other members' reports also hold in this view. Otherwise a joining node that has not received them would
        # seem to know better, and a restarted stonithd would take them for outdated.
        held = [
            replace(each, view=max(view.id, each.view)) for each in self._known.values() if each.node in self._members
        ]
        left = (self._known[node] for node in view.left if node in former and node not in self._members)
        disarmed = [replace(each, view=view.id, wait_ms=0) for each in left if not each.withdraws]
        # A joining node's report may arrive before the view that includes it.
        self._learn([*held, *disarmed, *(each for each in reports if not self._has_reported(each))])
        if not is_new or not self.armed():
            return
        # Sent even if the members are unchanged: they may have had a view without this node, and reset its report.
        self._outbox.send(EVERY_STONITHD, self.report())

    def _has_reported(self, newcomer: SelfFencer) -> bool:
        """Return True if a joining node has already reported for this incarnation and view."""
        known = self._known.get(newcomer.node)
        is_other = newcomer.node != self._node
        return is_other and known is not None and known.life == newcomer.life and known.view >= newcomer.view

    def report(self) -> SelfFencers:
        """Return the message for other nodes: this node's report, and those of nodes that are not members."""
        return SelfFencers(known=[each for node, each in sorted(self._known.items())
                                  if node == self._node or node not in self._members])  # fmt: skip

    def send_with_roll_call(self, node: str, key: str) -> None:
        """Send the reports to a node, followed by a question whose answer shows that it has processed them."""
        peer = Remote(node, "stonithd")
        self._outbox.send(peer, self.report())
        self._outbox.send(peer, RunDevice(key=key, device=ROLL_CALL, action="on", target=node, timeout_ms=0))

    def on_reports(self, sender: str, message: SelfFencers) -> None:
        """Merge another node's reports. If any of them is out of date, send it the current ones."""
        stale = [
            each for each in message.known if each.node not in (sender, self._node) and self._knows_later_report(each)
        ]
        if stale:
            self._outbox.send(Remote(sender, "stonithd"), self.report())
        self._learn([each for each in message.known if self._is_newer(sender, each)])

    def _knows_later_report(self, received: SelfFencer) -> bool:
        """Return True if a later report that differs from the received one is known here."""
        known = self._known.get(received.node)
        return known is not None and known.view > received.view and known.wait_ms != received.wait_ms

    def _is_newer(self, sender: str, received: SelfFencer) -> bool:
        """Return True if a received report replaces the known one."""
        known = self._known.get(received.node)
        if received.node == self._node or (received.node in self._members and received.node != sender):
            return False  # a member reports for itself
        if known is None or received.view > known.view:
            return True
        if received.node == sender:
            return received.view == known.view or received.life == known.life
        return received.view == known.view and received.wait_ms > known.wait_ms

    def _learn(self, reports: list[SelfFencer]) -> None:
        """Store reports, and save them if they have changed and any node has or had a watchdog."""
        before, was_armed = dict(self._known), self.armed()
        self._known.update({each.node: each for each in reports})
        if before != self._known and (was_armed or self.armed()):
            self.save()

    def save(self, confirm: str = "") -> None:
        known = [self._known[node] for node in sorted(self._known)]
        self._outbox.emit(Persist(WATCHDOGS, encode(KnownWatchdogs(known)), confirm=confirm))
