# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether changes of the configuration wait for quorum, on one of two nodes that has lost its peer.

Problem. The survivor has no quorum until its peer is fenced, and the peer may win the race to fence. A change that was
acknowledged meanwhile could be lost. But agents record at just that moment who has the data, and some try only once.

Rule. With fencing enabled, such a change waits unapplied, and is made as soon as there is a CIB primary with quorum.

    survivor's view ──► waiting ──► next view ──► waiting ──► a primary with quorum
                         │   ▲
       an attempt fails  ▼   │  the next attempt begins, or the peer is confirmed down
                        refusing

The DC repeats its report during an attempt. The wait ends by itself after REPORT_TIMEOUT_MS without a report or a view.
"""

from __future__ import annotations

from ha.ccm.msg import View
from ha.cib.core.context import Context
from ha.cib.language.option_sets import cluster_options
from ha.cib.model.replica import Replica
from ha.cib.msg import PeerFencing
from ha.lib.machine import Instant

REPORT_TIMEOUT_MS = 20_000
"""Long enough for a hung crmd to be replaced and elected."""


class PeerWait:
    def __init__(self, context: Context, replica: Replica) -> None:
        self._context, self._replica = context, replica
        self._view: View | None = None
        """The last view that this node was a member of."""
        self._follows_loss = False
        self._failure = ""
        self._expires_at: Instant = 0

    def on_view(self, view: View | None) -> None:
        before = self._view
        if view is None or view == before:
            return
        self._view, self._failure, self._expires_at = view, "", self._context.now + REPORT_TIMEOUT_MS
        self._follows_loss = view.is_survivor or (before is not None and before.is_survivor)

    def on_report(self, report: PeerFencing) -> None:
        if self._view is not None and self._view.id == report.view:
            self._failure, self._expires_at = report.failure, self._context.now + REPORT_TIMEOUT_MS

    @property
    def is_fenced_pair(self) -> bool:
        """True if the cluster has two nodes, and this node's configuration enables fencing."""
        if self._view is None or len(self._view.votes) != 2:
            return False
        configuration = self._replica.document.root.find("configuration")
        now_s = (self._context.now + self._context.wall_offset_ms) // 1000
        return configuration is not None and cluster_options(configuration, now_s).fencing_enabled

    @property
    def applies(self) -> bool:
        """True with fencing enabled, in a survivor's view and in the next one."""
        return self._follows_loss and self.is_fenced_pair

    @property
    def failure(self) -> str:
        """Why no change may wait now, or ""."""
        if self._failure or self._context.now < self._expires_at:
            return self._failure
        if self._context.is_survivor:
            return f"the DC has not reported on the fencing of the peer for {REPORT_TIMEOUT_MS // 1000} s"
        return f"no DC with quorum was elected within {REPORT_TIMEOUT_MS // 1000} s"

    @property
    def is_over(self) -> bool:
        """True if the view has quorum, and this node has the CIB of its primary."""
        view, ballot = self._context.membership, self._replica.status_only or self._replica.state
        return view is not None and view.quorate and ballot is not None and ballot.view == view.id == self._context.view
