# SPDX-License-Identifier: GPL-2.0-or-later
"""Deliberate bugs in the clean stop of a node, and in the lease of its watchdog. The swarm must find each of them."""

from msgspec.structs import replace

from ha.crm.msg import WatchdogWithdrawn, WithdrawWatchdog
from ha.lib.machine import Received, Send
from ha.lrm.msg import History
from ha.sim.planned_actions import NEEDLESS_RESET, PLANNED_ACTION
from ha.sim.planned_stops import PLANNED_STOP
from ha.stonith.msg import FencesItself, SelfFencingOption, WithdrawalStored
from ha.te.msg import RequestAction
from tests.sim.planted import Plant, Planted


class SecretiveStonith(Planted):
    """Confirms a withdrawal without sending it, so that the node disarms a watchdog on which its peers rely."""

    worker = "stonithd"

    def step(self, event, now):
        match event:
            case Received(sender, FencesItself(request_id=request_id)) if request_id:
                return [Send(sender, WithdrawalStored(request_id=request_id))]
        return super().step(event, now)


class UnhelpfulCrmd(Planted):
    """Keeps its lease when a departing node is about to end quorum."""

    worker = "crmd"

    def step(self, event, now):
        match event:
            case Received(sender, WithdrawWatchdog(request_id=request_id)):
                return [Send(sender, WatchdogWithdrawn(request_id=request_id))]
        return super().step(event, now)


class ResentfulCrmd(Planted):
    """Takes the past failures in lrmd's history for the latest results."""

    worker = "crmd"

    def filter_event(self, event):
        if not (isinstance(event, Received) and isinstance(event.message, History)):
            return event
        results = event.message.results
        latest_s = max((each.last_rc_change_s for each in results), default=0) + 1
        results = [
            replace(each, is_past=False, last_rc_change_s=latest_s) if each.is_past else each for each in results
        ]
        return replace(event, message=replace(event.message, results=results))


class HastyCrmd(Planted):
    """As the DC, lets idle nodes leave and end quorum while another node is still stopping its resources."""

    worker = "crmd"

    def filter_event(self, event):
        match event:
            case Received(_, RequestAction() as request):
                return replace(event, message=replace(request, busy_nodes=()))
        return event


class OverzealousCrmd(Planted):
    """Takes a lease on which no peer can rely, so that the survivor of a pair is reset while it fences."""

    worker = "crmd"

    def filter_event(self, event):
        match event:
            case Received(_, SelfFencingOption() as option):
                return replace(event, message=replace(option, why_no_lease=""))
        return event


PLANTS = (
    Plant("a watchdog is disarmed without a withdrawal", SecretiveStonith, "single instance", likely=20_000_000),
    Plant("quorum ends before the last node withdraws", UnhelpfulCrmd, PLANNED_STOP, likely=20_000_011),
    Plant("a cleared failure is reported again", ResentfulCrmd, PLANNED_STOP, likely=20_000_008),
    Plant("quorum ends during a slow stop", HastyCrmd, PLANNED_ACTION, likely=22_000_003),
    Plant("a pair holds leases without a tie-breaker", OverzealousCrmd, NEEDLESS_RESET, likely=22_000_036),
)
