# SPDX-License-Identifier: GPL-2.0-or-later
"""Reports to the local cib how the fencing of a survivor's peer is going, because changes wait for it.

The report of an attempt is repeated while the attempt lasts. That of a success is not. So cib stops waiting by itself
if this crmd hangs, or if quorum does not follow (`ha.cib.core.peer_wait`).
"""

from __future__ import annotations

from ha.cib.msg import PeerFencing
from ha.crm.core.dc.fencing import Fencing
from ha.crm.core.member.confirmations import Confirmations
from ha.crm.core.member.local_state import LocalState

TIMER = "peer-report"
REPEAT_MS = 5_000


class PeerReports:
    def __init__(self, local: LocalState, confirmations: Confirmations, fencing: Fencing) -> None:
        self._context, self._membership = local.context, local.membership
        self._confirmations, self._fencing = confirmations, fencing
        self._sent: PeerFencing | None = None
        """The last report, or None if one is due anyway."""
        self._has_reported = False

    def review(self) -> None:
        """Send the report if it has changed. Call this only while the CIB is ready, when the fencing is decided."""
        view = self._membership.required_view()
        if view.is_survivor and (report := PeerFencing(view=view.id, failure=self._failure())) != self._sent:
            self._sent, self._has_reported = report, True
            self._context.send_to_worker("cib", report)
            self._context.arm_in(TIMER, REPEAT_MS)

    def _failure(self) -> str:
        peers = set(self._membership.nodes) - {self._context.node}
        if self._fencing.is_fencing_peer or peers <= self._confirmations.fenced:
            return ""
        return self._fencing.peer_failure or f"{', '.join(sorted(peers))} is not being fenced"

    def on_timer(self) -> None:
        """Have the report repeated if a stonithd is working on an attempt."""
        if self._fencing.is_fencing_peer and self._context.is_linked("stonithd"):
            self._sent = None

    def on_linked(self, worker: str) -> None:
        if worker in ("cib", "stonithd"):
            self._sent = None

    def close(self) -> None:
        if self._has_reported:
            self._context.disarm(TIMER)
