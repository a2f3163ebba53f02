# SPDX-License-Identifier: GPL-2.0-or-later
"""Deliberate bugs in the rules for two nodes. The swarm must find each of them."""

from __future__ import annotations

import re

from msgspec.structs import replace

from ha.ccm.msg import FencingDisabled, MembershipEvent, View
from ha.cib.language.survivor import ATTRIBUTE, PENDING, PROMOTED
from ha.cib.msg import Write, Written
from ha.lib.machine import Client, Local, Received, Reply, Send
from ha.sim.pairs.guarantees import KEEPS, PROOF, RACE, STOPS, peer_of
from ha.stonith.msg import BY_HAND, Fenced, FenceNode, OwnFencingMethod
from tests.sim.planted import CredulousStonith, Plant, Planted


class Misinformed(Planted):
    """Receives every message of the type `kind` with the fields `changes`."""

    kind: type
    changes: tuple[tuple[str, object], ...]

    def filter_event(self, event):
        if isinstance(event, Received) and isinstance(event.message, self.kind):
            return replace(event, message=replace(event.message, **dict(self.changes)))
        return event


class FearfulCrmd(Misinformed):
    worker, kind, changes = "crmd", OwnFencingMethod, (("ends_machine", False),)


class FearlessCrmd(Misinformed):
    worker, kind, changes = "crmd", OwnFencingMethod, (("ends_machine", True),)


class PatientStonith(Misinformed):
    worker, kind, changes = "stonithd", FenceNode, (("delay_ms", 100_000),)


class StubbornLoser(Planted):
    """Takes itself for a survivor in every view without quorum, even if a tie-breaker has chosen its peer."""

    worker = "crmd"

    def filter_event(self, event):
        if isinstance(event, Received) and isinstance(event.message, MembershipEvent) and (view := event.message.view):
            return replace(event, message=replace(event.message, view=replace(view, is_survivor=not view.quorate)))
        return event


class ForgetfulSurvivor(Planted):
    """Omits from its record what it may start again."""

    worker = "crmd"
    omitted = f'(?<={ATTRIBUTE}="{PENDING})[^"]*'

    def filter_effects(self, event, effects, now):
        return [
            replace(each, message=replace(each.message, xml=re.sub(self.omitted, "", each.message.xml)))
            if isinstance(each, Send) and isinstance(each.message, Write)
            else each
            for each in effects
        ]


class ModestSurvivor(ForgetfulSurvivor):
    omitted = PROMOTED


class ConfidentLastRunner(Planted):
    """Takes its peer for fenced if it has started alone, and was the last one running."""

    worker = "crmd"

    def filter_effects(self, event, effects, now):
        match event:
            case Received(_, MembershipEvent(view=View(needs_proof=True))):
                guess = Fenced(request_id="planted", target=peer_of(self.node), action="off", ok=True, device=BY_HAND)
                return effects + self.inner.step(Received(Local("stonithd"), guess), now)
        return effects


class TrustedArbiter(Planted):
    """Gives quorum to the node that ran last without any proof, if the pair has a tie-breaker."""

    worker = "ccm"

    def filter_effects(self, event, effects, now):
        context = self.inner.context
        if context.has_tie_breaker and context.state.needs_proof:
            return effects + self.inner.step(Received(Local("crmd"), FencingDisabled()), now)
        return effects


class HastyCib(Planted):
    """Acknowledges a change at once while it is a survivor, instead of after the fencing."""

    worker = "cib"
    is_survivor = False

    def filter_effects(self, event, effects, now):
        match event:
            case Received(_, MembershipEvent(view=view)):
                self.is_survivor = view is not None and view.is_survivor
            case Received(Client() as client, Write(request_id=request_id)) if self.is_survivor:
                return [Reply(client, Written(request_id=request_id, outcome="committed")), *effects]
        return effects


class ClingingCib(Planted):
    """Acknowledges the revocation of a ticket, and leaves the ticket granted."""

    worker = "cib"

    def step(self, event, now):
        match event:
            case Received(Client() as client, Write() as write) if 'granted="false"' in write.xml:
                return [Reply(client, Written(request_id=write.request_id, outcome="committed"))]
        return self.inner.step(event, now)


PLANTS = (
    Plant("a survivor that stops its resources", FearfulCrmd, KEEPS, likely=18_000_017),
    Plant("a survivor that restarts nothing", ForgetfulSurvivor, KEEPS, likely=18_000_014),
    Plant("a survivor that does not promote again", ModestSurvivor, KEEPS, likely=18_000_014),
    Plant("a survivor that trusts a storage fence or sbd", FearlessCrmd, STOPS, likely=18_000_048),
    Plant("a tie-breaker's loser that goes on", StubbornLoser, STOPS, likely=18_000_171),
    Plant("a survivor that keeps a revoked ticket", ClingingCib, STOPS, likely=18_000_036),
    Plant("a takeover after a failed fencing", CredulousStonith, PROOF, likely=18_000_017),
    Plant("a last runner that starts alone", ConfidentLastRunner, PROOF, likely=18_000_040),
    Plant("a last runner that trusts its arbiter", TrustedArbiter, "single DC", likely=19_000_000),
    Plant("a race delay of 100 s", PatientStonith, RACE, likely=18_000_012),
    Plant("a change acknowledged before the fencing", HastyCib, "durable configuration", likely=18_000_017),
)
