# SPDX-License-Identifier: GPL-2.0-or-later
"""Deliberate bugs in which the absence of bad news counts as permission."""

from __future__ import annotations

from ha.ccm.msg import GetViewProof, MembershipEvent, ViewId, ViewProof
from ha.lib.machine import Local, Received, Send
from tests.sim.planted import Plant, Planted


class CarelessCrmd(Planted):
    """Asks ccm for no proof, and takes its view for proven as long as ccm has reported no doubt about it."""

    worker = "crmd"

    def filter_effects(self, event, effects, now):
        member = self.inner.member
        view, found = member.membership.view, list(effects)
        if member.proofs.is_waiting and view is not None and not member.membership.may_be_partitioned:
            found += self.inner.step(
                Received(Local("ccm"), ViewProof(view=view.id, quorate=view.quorate, since=now)), now
            )
        return [each for each in found if not (isinstance(each, Send) and isinstance(each.message, GetViewProof))]


class UnprovenStonith(Planted):
    """Takes its quorum for granted, instead of asking ccm for a proof before it calls a fence agent."""

    worker = "stonithd"
    view = ViewId(0, "")

    def filter_effects(self, event, effects, now):
        if isinstance(event, Received) and isinstance(event.message, MembershipEvent) and event.message.view:
            self.view = event.message.view.id
        kept = [each for each in effects if not (isinstance(each, Send) and isinstance(each.message, GetViewProof))]
        if len(kept) == len(effects):
            return effects
        return kept + self.step(Received(Local("ccm"), ViewProof(view=self.view, quorate=True, since=now)), now)


PLANTS = (
    Plant("a lease without proof", CarelessCrmd, "single instance", likely=17000098),
    Plant("a DC elected without proof", CarelessCrmd, "single DC", likely=17000005),
    Plant("a delayed fencing without quorum", UnprovenStonith, "single DC", likely=17000064),
)
