# SPDX-License-Identifier: GPL-2.0-or-later
"""The option fence-absent-peer: one of two nodes with an arbiter goes on alone, once it has fenced the other.

Problem. After a power cut only one node may return. It has no quorum, because its peer may have a newer configuration.

Rules.

* In its view without quorum, which ccm forms after `initdead`, the DC sends FencesAbsentPeer. The arbiter, a quorum
  device or a tie-breaker, must still choose this node. Otherwise two nodes that cannot reach each other would fence
  each other at every boot.
* On corosync, ccm replies whether it does. The DC then fences the peer (`fencing`), and only then forces quorum.
* On the built-in layer, the tie-breaker's grant gives quorum at once, and the scheduler fences the peer.
* The node that ran last has no quorum before the fencing on either layer (`proof`), so it cannot count on the watchdog
  of a peer that may have quorum. ccm replies that it is chosen, and the fencing gives it quorum without forcing.
* A node that starts alone does not trust a CIB that shows its peer as down, even if it has quorum. The peer may have
  gone on by these rules since, and may be running the resources.
"""

from __future__ import annotations

from ha.ccm.msg import ArbiterChoice, FencesAbsentPeer, GoOnWithout, ViewId
from ha.crm.core.dc.fencing import Fencing
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.confirmations import Confirmations
from ha.crm.core.member.local_state import LocalState
from ha.crm.core.member.losses import Losses


class AbsentPeer:
    def __init__(
        self, local: LocalState, shared: SharedParts, losses: Losses, confirmations: Confirmations, fencing: Fencing
    ) -> None:
        self._context, self._membership, self._configuration = local.context, local.membership, local.configuration
        self._cold_start = local.cold_start
        self._status, self._nodes = shared.status, shared.nodes
        self._losses, self._confirmations, self._fencing = losses, confirmations, fencing
        self._asked_in: ViewId | None = None
        self._membership.chosen_in = None  # ccm's replies are dropped while this node is not the DC
        self._has_forced = False
        """GoOnWithout has been sent since ccm's last reply."""

    def _peer(self) -> str:
        """Return the absent peer if the option applies to this view, and "" otherwise."""
        view, configuration = self._membership.required_view(), self._configuration.current
        if not (configuration.options.fence_absent_peer and configuration.stonith_enabled):
            return ""
        absent = view.votes.keys() - view.names()
        is_half_of_two = len(absent) == len(view.members) == len(set(view.votes.values())) == 1
        return absent.pop() if is_half_of_two and self._context.settings.has_tie_breaker else ""

    def on_cib_loaded(self) -> None:
        """Have a peer fenced that this node has not met since its start. Setting the option later fences nobody."""
        peer = self._peer()
        if self._cold_start.distrusted is None:
            self._cold_start.distrusted = peer
        if not peer or peer != self._cold_start.distrusted or peer in self._confirmations.fenced:
            return
        record = self._status.copy.nodes.get(peer)
        if self._cold_start.has_never_met(peer) and (record is None or record.is_down):
            self._context.log("notice", f"{peer} may have started alone (fence-absent-peer): it must join or be fenced")
            self._nodes.set_unclean(peer)

    def review(self) -> None:
        """Take the next step towards quorum."""
        view, peer = self._membership.required_view(), self._peer()
        if not peer or view.quorate:
            return
        if self._asked_in != view.id:
            self._asked_in = view.id
            self._context.send_to_worker("ccm", FencesAbsentPeer(view=view.id))
            return
        needs_forcing = not (view.needs_proof or self._has_forced)
        if needs_forcing and self._membership.is_chosen_by_arbiter and peer in self._confirmations.fenced:
            self._has_forced = True
            self._context.send_to_worker("ccm", GoOnWithout(nodes=(peer,)))

    def on_choice(self, choice: ArbiterChoice) -> None:
        """Begin to fence the peer if the arbiter has chosen this node. No further attempt follows once it has not."""
        if choice.view != self._membership.view_id:
            return
        self._has_forced = False
        self._membership.chosen_in = choice.view if choice.is_chosen and self._peer() else None
        if self._membership.is_chosen_by_arbiter:
            self._losses.infer_from_status(self._peer(), self._context.now)
            self._fencing.failed_attempts.clear()
            self._fencing.fence_lost_peer()

    def on_ccm_linked(self) -> None:
        """Ask again, because a restarted ccm has lost the request."""
        self._asked_in = self._membership.chosen_in = None
