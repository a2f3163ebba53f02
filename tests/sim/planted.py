# SPDX-License-Identifier: GPL-2.0-or-later
"""Deliberate bugs, as wrappers around production cores. The swarm must find each of them.

A bug changes the events or the effects of its core. The checkers observe only the simulation, never the wrapper.
"""

from __future__ import annotations

from dataclasses import dataclass
from random import Random

from msgspec.structs import replace

from ha.attrd.msg import Table
from ha.ccm.model.register import Contents, Outdated
from ha.ccm.model.register import Written as Granted
from ha.ccm.model.register import decode as decode_grant
from ha.ccm.model.register import encode as encode_grant
from ha.ccm.msg import Accept, Casts, MembershipEvent
from ha.cib.language.history import JOIN, UNDER_WAY
from ha.cib.model.stop_chain import StopOrder
from ha.cib.model.store import PublishCib
from ha.cib.msg import Answer, Lead, Write, Written
from ha.heartbeat.msg import Deliver, NodeState, NodeStatus, NothingRuns, PortClosed
from ha.lib.machine import (
    Arm,
    Client,
    Effect,
    Event,
    Execute,
    Finished,
    Instant,
    Local,
    Machine,
    Received,
    Reply,
    Send,
    Started,
    Stopping,
    Wire,
)
from ha.lrm.model.execution import RunAgent
from ha.lrm.model.records import RESOURCE_PREFIX, ResourceRecord, decode
from ha.lrm.msg import ARRIVES_FROM, ForgetResource, History, OperationResult, Resource
from ha.pe.model import commitments
from ha.runner.model import Adopted
from ha.sim.network import PORT, address_of
from ha.stonith.model.execution import FenceAgentResult
from ha.stonith.msg import Fenced, FenceNode, FencesItself


class Planted:
    """A core with a bug. Override `filter_event`, which returns None to drop an event, or `filter_effects`."""

    worker = ""
    nodes: tuple[str, ...] | None = None

    def __init__(self, inner: Machine, node: str) -> None:
        self.inner = inner
        self.node = node
        self.chance = Random(node)

    def step(self, event: Event, now: Instant) -> list[Effect]:
        heard = self.filter_event(event)
        return [] if heard is None else self.filter_effects(heard, self.inner.step(heard, now), now)

    def filter_event(self, event: Event) -> Event | None:
        return event

    def filter_effects(self, event: Event, effects: list[Effect], now: Instant) -> list[Effect]:
        return effects


@dataclass(frozen=True)
class Plant:
    """A planted bug, and the guarantee that the swarm must find violated within `seeds` seeds.

    `likely` is a seed that has shown the bug before. It is tried first, to save time.
    """

    name: str
    bug: type[Planted]
    guarantee: str
    cluster_layer_only: bool = False
    seeds: int = 60
    likely: int = 1

    def wrap(self, node: str, worker: str, machine: Machine) -> Machine:
        wanted = worker == self.bug.worker and (self.bug.nodes is None or node in self.bug.nodes)
        return self.bug(machine, node) if wanted else machine


def _miswritten(effects: list[Effect], right: str, wrong: str) -> list[Effect]:
    """Replace a text in the CIB writes among the effects."""
    return [
        Send(each.to, replace(each.message, xml=each.message.xml.replace(right, wrong)))
        if isinstance(each, Send) and isinstance(each.message, Write)
        else each
        for each in effects
    ]


class ForgetfulCcm(Planted):
    """Loses its persisted state, so that its view numbers start again."""

    worker = "ccm"

    def filter_event(self, event: Event) -> Event | None:
        return replace(event, persisted={}) if isinstance(event, Started) else event


class EverQuorateCcm(Planted):
    """n1's ccm reports quorum in every view."""

    worker = "ccm"
    nodes = ("n1",)

    def filter_effects(self, event: Event, effects: list[Effect], now: Instant) -> list[Effect]:
        return [self._quorate(effect) for effect in effects]

    def _quorate(self, effect: Effect) -> Effect:
        if not isinstance(effect, Send) or not isinstance(effect.message, MembershipEvent):
            return effect
        view = effect.message.view
        if view is None:
            return effect
        told = replace(effect.message, view=replace(view, quorate=True))
        return replace(effect, message=told)


class FlatteredCcm(Planted):
    """Treats every grant in the tie-breaker's register as stale, and overwrites it."""

    worker = "ccm"

    def filter_event(self, event: Event) -> Event | None:
        if isinstance(event, Finished) and isinstance(event.outcome, Contents) and event.outcome.version:
            grant = replace(decode_grant(event.outcome.data), instance=0)
            return Finished(event.operation, Contents(event.outcome.version, encode_grant(grant)))
        return event


class CredulousCcm(Planted):
    """Treats a refused claim as written."""

    worker = "ccm"

    def filter_event(self, event: Event) -> Event | None:
        if isinstance(event, Finished) and isinstance(event.outcome, Outdated):
            return Finished(event.operation, Granted())
        return event


class SecretiveCcm(Planted):
    """Accepts a view without reporting which multicasts it has delivered, so that missing ones are not resent."""

    worker = "ccm"

    def filter_event(self, event: Event) -> Event | None:
        if isinstance(event, Received) and isinstance(event.message, Accept):
            return replace(event, message=replace(event.message, delivered=None))
        return event


class TrustingCcm(Planted):
    """Forgets a multicast as soon as it has delivered it, as if all members had it."""

    worker = "ccm"

    def filter_effects(self, event: Event, effects: list[Effect], now: Instant) -> list[Effect]:
        if isinstance(event, Received) and isinstance(event.message, Casts) and event.message.casts:
            stable = replace(event.message, stable=event.message.casts[-1].number, casts=())
            self.inner.step(replace(event, message=stable), now)
        return effects


class ContentAttrd(Planted):
    """Does not compare its table with members that may have received other multicasts."""

    worker = "attrd"

    def filter_event(self, event: Event) -> Event | None:
        if isinstance(event, Received) and isinstance(event.message, Table):
            return replace(event, message=replace(event.message, entries=[]))
        return event


class StutteringHeartbeat(Planted):
    """Delivers a message again, later, as if a repeated packet had not been recognised."""

    worker = "heartbeat"

    def __init__(self, inner: Machine, node: str) -> None:
        super().__init__(inner, node)
        self.kept: Send | None = None

    def filter_effects(self, event: Event, effects: list[Effect], now: Instant) -> list[Effect]:
        if self.kept is not None and self.chance.random() < 0.05:
            effects = [*effects, self.kept]
            self.kept = None
        for effect in effects:
            if isinstance(effect, Send) and isinstance(effect.message, Deliver) and self.chance.random() < 0.1:
                self.kept = effect
        return effects


class StaleDc(Planted):
    """n1's crmd ignores new views: once it is the DC, it stays the DC of its old view."""

    worker = "crmd"
    nodes = ("n1",)

    def __init__(self, inner: Machine, node: str) -> None:
        super().__init__(inner, node)
        self.seen = 0

    def filter_event(self, event: Event) -> Event | None:
        if isinstance(event, Received) and isinstance(event.message, MembershipEvent):
            self.seen += 1
            return event if self.seen == 1 else None
        return event


class UsurperCrmd(Planted):
    """n2's crmd makes its cib the primary of every view, whichever node is the DC."""

    worker = "crmd"
    nodes = ("n2",)

    def filter_effects(self, event: Event, effects: list[Effect], now: Instant) -> list[Effect]:
        if not isinstance(event, Received) or not isinstance(event.message, MembershipEvent):
            return effects
        view = event.message.view
        if view is None:
            return effects
        return [*effects, Send(Local("cib"), Lead(view=view.id, members=view.names()))]


class LosingCib(Planted):
    """Acknowledges some writes as committed without making them."""

    worker = "cib"

    def step(self, event: Event, now: Instant) -> list[Effect]:
        if isinstance(event, Received) and isinstance(event.sender, Client) and isinstance(event.message, Write):
            write = event.message
            if write.request_id.startswith("swarm-") and self.chance.random() < 0.5:
                return [Reply(event.sender, Written(request_id=write.request_id, outcome="committed"))]
        return self.inner.step(event, now)


class SloppyCib(Planted):
    """n2 publishes other bytes under the same version, as if it had applied a change differently."""

    worker = "cib"
    nodes = ("n2",)

    def filter_effects(self, event: Event, effects: list[Effect], now: Instant) -> list[Effect]:
        return [self._other(effect) for effect in effects]

    def _other(self, effect: Effect) -> Effect:
        if not isinstance(effect, Execute) or not isinstance(effect.request, PublishCib):
            return effect
        if effect.request.version.num_updates % 5 != 4:
            return effect
        return replace(effect, request=replace(effect.request, parts=(*effect.request.parts, b"\n")))


class HastyStonith(Planted):
    """Reports a node as fenced before any device has confirmed that."""

    worker = "stonithd"

    def filter_effects(self, event: Event, effects: list[Effect], now: Instant) -> list[Effect]:
        if isinstance(event, Received) and event.sender == Local("crmd") and isinstance(event.message, FenceNode):
            request = event.message
            fenced = Fenced(request_id=request.request_id, target=request.target, action=request.action, ok=True)
            return [*effects, Send(Local("crmd"), fenced)]
        return effects


class CredulousStonith(Planted):
    """Treats a failure or timeout of its device as a confirmation."""

    worker = "stonithd"

    def filter_event(self, event: Event) -> Event | None:
        if not isinstance(event, Finished) or not isinstance(event.outcome, FenceAgentResult):
            return event
        if event.outcome.fate in ("revoked", "not installed"):
            return event
        return replace(event, outcome=replace(event.outcome, ok=True, rc=0, fate="done"))


class PoliteHeartbeat(Planted):
    """Sends a leave message whenever it is stopped, even if resources still run on the node."""

    worker = "heartbeat"

    def step(self, event: Event, now: Instant) -> list[Effect]:
        if isinstance(event, Stopping):
            self.inner.step(Received(Local("crmd"), NothingRuns()), now)
        return super().step(event, now)


class RashHeartbeat(Planted):
    """Declares a node dead as soon as its port is closed."""

    worker = "heartbeat"
    verdict: NodeState = "dead"

    def __init__(self, inner: Machine, node: str) -> None:
        super().__init__(inner, node)
        self.told: dict[str, NodeStatus] = {}

    def filter_effects(self, event: Event, effects: list[Effect], now: Instant) -> list[Effect]:
        for effect in effects:
            if isinstance(effect, Send) and isinstance(effect.message, NodeStatus):
                self.told[f"{address_of(int(effect.message.node[1:]))}:{PORT}"] = effect.message
        match event:
            case Received(Wire(peer=peer), PortClosed()) if peer in self.told and self.told[peer].state == "active":
                self.told[peer] = replace(self.told[peer], state=self.verdict)
                return [*effects, Send(Local("ccm"), self.told[peer])]
        return effects


class GullibleHeartbeat(RashHeartbeat):
    """Treats a closed port as a clean shutdown, so that there is neither fencing nor a takeover grace."""

    verdict = "left"


class TrustingCrmd(Planted):
    """Treats every lost node as cleanly shut down, so that there is neither fencing nor a takeover grace."""

    worker = "crmd"

    def filter_event(self, event: Event) -> Event | None:
        if not isinstance(event, Received) or not isinstance(event.message, MembershipEvent):
            return event
        view = event.message.view
        if view is None:
            return event
        told = replace(event.message, view=replace(view, left=view.lost))
        return replace(event, message=told)


class ImpatientCrmd(Planted):
    """Does not wait for the watchdogs of its peers."""

    worker = "crmd"

    def filter_event(self, event: Event) -> Event | None:
        if not isinstance(event, Received) or not isinstance(event.message, Answer):
            return event
        xml = event.message.xml.replace('name="stonith-watchdog-timeout" value="-1"', 'name="forgotten" value="-1"')
        return replace(event, message=replace(event.message, xml=xml))


class HeedlessCrmd(Planted):
    """Records no stop commitments: without quorum it follows its newest configuration, which others may not have."""

    worker = "crmd"

    def filter_effects(self, event: Event, effects: list[Effect], now: Instant) -> list[Effect]:
        return _miswritten(effects, f'{commitments.POLICY}="', f'{commitments.POLICY}="no-')


class ImpatientStonith(Planted):
    """Assumes that a node was reset by its watchdog one second after its loss."""

    worker = "stonithd"

    def filter_event(self, event: Event) -> Event | None:
        if not isinstance(event, Received) or not isinstance(event.message, FencesItself):
            return event
        soon = replace(event.message, wait_ms=min(event.message.wait_ms, 1_000))
        return replace(event, message=soon)


class TidyLrmd(Planted):
    """After a restart, stops the resources that the previous lrmd had started."""

    worker = "lrmd"

    def filter_effects(self, event: Event, effects: list[Effect], now: Instant) -> list[Effect]:
        if not isinstance(event, Finished) or not isinstance(event.outcome, Adopted):
            return effects
        records = [
            decode(data, ResourceRecord)
            for name, data in sorted(event.outcome.records.items())
            if name.startswith(RESOURCE_PREFIX)
        ]
        stops = [
            Execute(f"planted {record.resource.id}", self._stop(record.resource, now))
            for record in records
            if record.resource.agent_class == "ocf"
        ]
        return [*effects, *stops]

    def _stop(self, resource: Resource, now: Instant) -> RunAgent:
        return RunAgent(
            job=f"planted-{resource.id}-{now}", resource=resource, operation="stop", interval_ms=0, timeout_ms=1_000
        )

    def step(self, event: Event, now: Instant) -> list[Effect]:
        if isinstance(event, Finished) and event.operation.startswith("planted "):
            return []
        return super().step(event, now)


class DeafLrmd(Planted):
    """Does not report a recurring operation that failed."""

    worker = "lrmd"

    def filter_effects(self, event: Event, effects: list[Effect], now: Instant) -> list[Effect]:
        return [effect for effect in effects if not self._is_failed_monitor(effect)]

    def _is_failed_monitor(self, effect: Effect) -> bool:
        message = effect.message if isinstance(effect, Send) else None
        return isinstance(message, OperationResult) and message.interval_ms > 0 and message.rc != 0


class ExpectsNobody(Planted):
    """The target of a migration does not report to a new DC that the resource may have arrived."""

    worker = "crmd"

    def filter_event(self, event: Event) -> Event | None:
        if isinstance(event, Received) and isinstance(event.message, History):
            results = [replace(each, meta={}) if ARRIVES_FROM in each.meta else each for each in event.message.results]
            return Received(event.sender, replace(event.message, results=results))
        return event


class HidesWhatRunsOn(Planted):
    """Records pending operations as Pacemaker does, whose DC would wait for them."""

    worker = "crmd"

    def filter_effects(self, event: Event, effects: list[Effect], now: Instant) -> list[Effect]:
        return _miswritten(effects, UNDER_WAY, "crmd")


class PloddingLrmd(Planted):
    """When its node has to leave it stops one resource after another."""

    worker = "lrmd"

    def filter_event(self, event: Event) -> Event | None:
        is_order = isinstance(event, Finished) and isinstance(event.outcome, StopOrder)
        return None if is_order else event


class DrowsyLrmd(Planted):
    """Runs each monitor only once after a cleanup of its resource. The status still shows the monitor."""

    worker = "lrmd"

    def __init__(self, inner: Machine, node: str) -> None:
        super().__init__(inner, node)
        self.cleaned: set[str] = set()

    def filter_effects(self, event: Event, effects: list[Effect], now: Instant) -> list[Effect]:
        if isinstance(event, Received) and isinstance(event.message, ForgetResource):
            self.cleaned.add(event.message.resource_id)
        return [effect for effect in effects if not self._repeats_cleaned(effect)]

    def _repeats_cleaned(self, effect: Effect) -> bool:
        return (
            isinstance(effect, Arm) and effect.timer.startswith("recur ") and effect.timer.split()[-1] in self.cleaned
        )


class HidesRefreshes(Planted):
    """Writes a status in which a refreshed resource looks stopped, so that its dependents are restarted."""

    worker = "crmd"

    def filter_effects(self, event: Event, effects: list[Effect], now: Instant) -> list[Effect]:
        return _miswritten(effects, f'crm-debug-origin="{JOIN}"', 'crm-debug-origin="crmd"')


PLANTS: tuple[Plant, ...] = (
    Plant("view ids used twice", ForgetfulCcm, "single DC", cluster_layer_only=True, likely=25),
    Plant("quorum that only one node believes in", EverQuorateCcm, "single DC", cluster_layer_only=True, likely=4),
    Plant("a tie-breaker that both halves overwrite", FlatteredCcm, "single DC", cluster_layer_only=True, likely=3),
    Plant(
        "a tie-breaker's refusal taken for a grant",
        CredulousCcm,
        "single DC",
        cluster_layer_only=True,
        likely=3,
    ),
    Plant("messages delivered twice", StutteringHeartbeat, "order", cluster_layer_only=True),
    Plant("a view without a flush", SecretiveCcm, "synchrony", cluster_layer_only=True, likely=4),
    Plant("multicasts forgotten before they are stable", TrustingCcm, "synchrony", cluster_layer_only=True, likely=4),
    Plant("no state transfer after a merge", ContentAttrd, "synchrony"),
    Plant("a stale DC", StaleDc, "single DC", likely=2),
    Plant("two DCs in a view", UsurperCrmd, "single DC"),
    Plant("a lost acknowledgement", LosingCib, "durable configuration", likely=4),
    Plant("equal versions with different bytes", SloppyCib, "durable configuration"),
    Plant("a start before the fence is confirmed", HastyStonith, "single instance", likely=5),
    Plant("a fence device that failed taken for one that confirmed", CredulousStonith, "single instance", likely=15),
    Plant("a leave message while resources run", PoliteHeartbeat, "worker recovery", likely=8),
    Plant("a closed port taken for death", RashHeartbeat, "worker recovery", likely=11000008),
    Plant("a closed port taken for a clean shutdown", GullibleHeartbeat, "single instance", likely=11000011),
    Plant("a loss taken for a clean shutdown", TrustingCrmd, "single instance", likely=36),
    Plant("a start before the watchdog has acted", ImpatientCrmd, "single instance", likely=17000134),
    Plant("a fence before the watchdog has acted", ImpatientStonith, "single instance", likely=73),
    Plant("the target of a migration that expects nobody", ExpectsNobody, "single instance", likely=8000620),
    Plant("a start on top of a pending operation", HidesWhatRunsOn, "order", likely=10000011),
    Plant("stops that outlast the grace", PloddingLrmd, "single instance", likely=9000237),
    Plant("stops left out for a change that nobody else knows", HeedlessCrmd, "single instance", likely=12000006),
    Plant("an lrmd that stops everything when it restarts", TidyLrmd, "worker recovery", likely=8),
    Plant("an unreported failure", DeafLrmd, "verdict", likely=9),
    Plant("a monitor that ends after a cleanup", DrowsyLrmd, "monitoring", likely=15000000),
    Plant("a refresh that restarts dependents", HidesRefreshes, "needless restart", likely=15000005),
)
