# SPDX-License-Identifier: GPL-2.0-or-later
"""Publishing this node's report to the other ccms, and relaying theirs."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from ha.ccm.core.context import Context
from ha.ccm.msg import Reach, Report
from ha.lib.machine import Everyone, Instant, Remote

RELAY_PAUSE_MS, MAX_RELAY_PAUSE_MS = 20, 4_000
"""The first and the longest delay between messages that only relay reports. It doubles until relaying stops."""

RELAY_RESET_MS = 2_000
"""The least time without relaying that resets the relay delay."""

FLOOD_LIMIT = 8
"""The most reports of other nodes in one broadcast. If there are more, they take turns."""


class Reporter:
    """Keeps this node's report current, and sends it and relayed reports to the nodes that need them."""

    def __init__(self, context: Context) -> None:
        self.context = context
        self.last_broadcast: Reach | None = None
        """The last broadcast. None if there was none yet, or if it may have been lost."""
        self.relay_pause_ms = RELAY_PAUSE_MS
        self.relayed_at: Instant = -RELAY_PAUSE_MS
        """When this node last sent messages only to relay other nodes' reports."""
        self._relayed_reports: dict[str, list[Report]] = {}
        self._flooded = 0

    def forget_broadcast(self) -> None:
        """Make the next `publish` repeat the report and ask for everyone else's, because messages may be lost."""
        self.last_broadcast = None

    def refresh(self) -> None:
        """Rebuild this node's report from the current state, with a new serial number if it has changed."""
        state = self.context.state
        view = state.view
        old = self.context.links.peers[self.context.node].report
        ages = {} if view is None else {member.node: member.born_on for member in view.members}
        report = Report(
            node=self.context.node,
            incarnation=self.context.incarnation,
            life=state.life,
            boot=state.boot,
            starts=state.starts,
            serial=0 if old is None else old.serial,
            hears=self.context.links.heard(),
            view=None if view is None else view.id,
            quorate=view is not None and view.quorate,
            born_on=ages.get(self.context.node, 0),
            promised=state.promised,
            promise=None if state.promise is None else state.promise.id,
            base=None if state.base is None else state.base.id,
            synchronized=state.synchronized,
            missed=self.context.links.missed(),
            node_list=self.context.node_list.version,
            change=state.change,
            multicasts=True,
            vouches=True,
            early_ms=self.context.links.early_ms(),
        )
        if report != old:
            self.context.links.store_own_report(replace(report, serial=report.serial + 1))

    def _own(self) -> Reach:
        own = self.context.links.peers[self.context.node].report
        assert own is not None
        return Reach(reports=(own,), ended=tuple(self.context.links.ended.values()))

    def _send(self, node: str, others: Iterable[Report], *, ask: bool = False) -> None:
        own = self._own()
        reach = replace(own, reports=(*own.reports, *map(_without_reasons, others)), ask=ask)
        self.context.send(Remote(node, "ccm"), reach)

    def send_report(self, node: str, *, ask: bool = False) -> None:
        """Send a node our report and all reports that it needs relayed, even if they were sent before."""
        self._relayed_reports[node] = self.context.links.relays([node]).get(node, [])
        self._send(node, self._relayed_reports[node], ask=ask)

    def request_reports(self, *, floods: bool = False) -> None:
        """Broadcast this node's report and request everyone else's.

        With `floods`, include other nodes' reports too, for a node that cannot make known which ones it lacks.
        """
        self.last_broadcast = self._own()
        reports = self.context.links.reports().values() if floods else ()
        others = [_without_reasons(report) for report in reports if report.node != self.context.node]
        if len(others) > FLOOD_LIMIT:
            self._flooded += FLOOD_LIMIT
            others = [others[(self._flooded + number) % len(others)] for number in range(FLOOD_LIMIT)]
        reach = replace(self.last_broadcast, reports=(*self.last_broadcast.reports, *others), ask=True)
        self.context.send(Everyone("ccm"), reach)

    def publish(self, *, relays: bool = False) -> bool:
        """Broadcast this node's report if it has changed. Otherwise, with `relays`, relay reports to nodes that lack
        them.

        Return True if anything was sent.
        """
        if self.last_broadcast is None:
            self._relayed_reports.clear()
            self.request_reports()
        elif self._has_changed():
            # Relaying waits: once all have detected a failure, nobody needs the reports of the failed nodes.
            self.last_broadcast = self._own()
            self.context.send(Everyone("ccm"), self.last_broadcast)
        elif relays and (pending := self._pending_relays()):
            for node, reports in pending.items():
                self._send(node, reports)
                self._relayed_reports[node] += reports
            self._back_off_relaying()
        else:
            return False
        return True

    def _has_changed(self) -> bool:
        return self.last_broadcast is None or _significant_reach(self._own()) != _significant_reach(self.last_broadcast)

    def _pending_relays(self) -> dict[str, list[Report]]:
        """Return, for each node, the reports still to be relayed to it.

        Forget relayed reports that it no longer needs.
        """
        links, before = self.context.links, self._relayed_reports
        self._relayed_reports, pending = {}, {}
        for node, reports in links.relays(links.peers).items():
            had = {report.node: report for report in before.get(node, ())}
            self._relayed_reports[node] = [report for report in reports if had.get(report.node) == report]
            if len(self._relayed_reports[node]) < len(reports):
                pending[node] = [report for report in reports if had.get(report.node) != report]
        return pending

    def pause_ms(self) -> int:
        """Return the remaining relay delay, or 0 if this node's own report has changed.

        Without the delay, a flapping node would make every node relay every report of every other.
        """
        if self._has_changed():
            return 0
        return max(self.relayed_at + self.relay_pause_ms - self.context.now, 0)

    def _back_off_relaying(self) -> None:
        was_idle = self.context.now - self.relayed_at > max(2 * self.relay_pause_ms, RELAY_RESET_MS)
        self.relay_pause_ms = RELAY_PAUSE_MS if was_idle else min(2 * self.relay_pause_ms, MAX_RELAY_PAUSE_MS)
        self.relayed_at = self.context.now

    def can_wait(self) -> bool:
        """Return True if there is something to publish, but only newly found nodes or relayed reports."""
        if self.last_broadcast is None:
            return False
        if not self._has_changed():
            return bool(self._pending_relays())
        own, before = self._own().reports[0], self.last_broadcast.reports[0]
        grown = set(own.hears) >= set(before.hears)
        same = replace(own, hears=before.hears, missed=before.missed)
        return grown and _significant_report(same) == _significant_report(before)


def _significant_report(report: Report) -> Report:
    """Return the report without the fields whose change alone needs no broadcast: serial, promise and reason texts.

    A promise is sent to the proposer, and to all nodes only when requests are repeated.
    """
    return replace(_without_reasons(report), serial=0, promised=0, promise=None)


def _significant_reach(reach: Reach) -> Reach:
    return replace(reach, reports=(_significant_report(reach.reports[0]),))


def _without_reasons(report: Report) -> Report:
    """Return the report as it is relayed: with the names of the missed nodes, but without the reasons."""
    return replace(report, missed=dict.fromkeys(report.missed, ""))
