# SPDX-License-Identifier: GPL-2.0-or-later
"""One of two nodes that ran last and has started alone needs proof that its peer is down.

Problem. While this node was stopped, an operator may have let the peer go on. If the network is broken, nothing on this
node shows that: its disk says that it ran last, and its CIB that the peer is down. Nor does the vote of a
tie-breaker or quorum device, which the operator can overrule.

Rules. ccm gives such a node no quorum, and marks its view with `needs_proof`.

* The peer is unclean, so that even no-quorum-policy=ignore starts nothing before a fencing. That also holds for a
  node that has run alone under that policy without quorum, of which ccm knows nothing.
* Any fencing or confirmation of the peer is proof, and gives quorum.
* The DC has the peer fenced only if its devices report it as off (`ha.stonith.core.absent_peer`). It repeats that
  request, because a device may be starting too, or be behind the same broken network. With an arbiter, the option
  fence-absent-peer also fences a peer that is on (`absent_peer`).
* Without fencing there is no proof to wait for. ccm does not read the CIB, so the DC reports that.
"""

from __future__ import annotations

from ha.ccm.msg import FencingDisabled, ViewId
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.confirmations import Confirmations
from ha.crm.core.member.local_state import LocalState
from ha.lib.machine import Instant
from ha.stonith.msg import FenceIfOff

TIMER = "peer/proof"
REPEAT_MS, SLOW_REPEAT_MS = 10_000, 60_000
QUICK_REQUESTS = 30
"""After this many requests in one view, SLOW_REPEAT_MS applies."""


class Proof:
    def __init__(self, local: LocalState, shared: SharedParts, confirmations: Confirmations) -> None:
        self._context, self._membership, self._configuration = local.context, local.membership, local.configuration
        self._cold_start = local.cold_start
        self._status, self._nodes = shared.status, shared.nodes
        self._confirmations = confirmations
        self._view: ViewId | None = None
        """The view to which the other fields refer."""
        self._requests = 0
        self._due: Instant = 0

    def _peer(self) -> str:
        """Return the peer whose fate this node has yet to learn, or ""."""
        view = self._membership.required_view()
        if not view.needs_proof:
            return ""
        (peer,) = view.votes.keys() - view.names()
        return "" if peer in self._confirmations.fenced else peer

    def _unmet_peer(self) -> str:
        """Return the peer if this node has not met it since its start, and would run resources without quorum."""
        view = self._membership.required_view()
        is_pair = self._membership.is_pair or (len(view.votes) == 2 and self._context.settings.has_tie_breaker)
        if view.quorate or not is_pair or self._configuration.current.no_quorum_policy != "ignore":
            return ""
        absent = view.votes.keys() - view.names() - self._confirmations.fenced
        return next(filter(self._cold_start.has_never_met, absent), "")

    def on_cib_loaded(self) -> None:
        peer = self._peer() or self._unmet_peer()
        if not peer or not self._configuration.current.stonith_enabled:
            return
        record = self._status.copy.nodes.get(peer)
        if record is None or record.attributes.get("expected") != "member":  # `recovery` handles a member
            self._nodes.set_unclean(peer)

    def review(self) -> None:
        """Send the request that is due. Call this only while the CIB is ready."""
        context, configuration, peer = self._context, self._configuration.current, self._peer()
        view = self._membership.required_view().id
        if not peer or (view == self._view and context.now < self._due):
            return
        if view != self._view:
            self._view, self._requests = view, 0
            if configuration.stonith_enabled:
                text = f"this node ran last, but {peer} may have gone on since: no resource starts until it joins"
                context.log("warning", f"{text} or is known to be off. If it is off, run: ha fencing confirm {peer}")
        self._requests += 1
        self._due = context.now + (REPEAT_MS if self._requests <= QUICK_REQUESTS else SLOW_REPEAT_MS)
        context.arm_at(TIMER, self._due)
        if not configuration.stonith_enabled:
            context.send_to_worker("ccm", FencingDisabled())
        elif not configuration.maintenance_mode:
            timeout_ms = configuration.fencing_timeout_ms
            request = FenceIfOff(request_id=context.new_request_id(), target=peer, timeout_ms=timeout_ms, view=view)
            context.send_to_worker("stonithd", request)

    def on_linked(self, worker: str) -> None:
        """Repeat the request at once, if the worker that has restarted may have lost it."""
        if worker in ("ccm", "stonithd"):
            self._due = 0

    def close(self) -> None:
        if self._view is not None:
            self._context.disarm(TIMER)
