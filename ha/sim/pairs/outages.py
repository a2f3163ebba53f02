# SPDX-License-Identifier: GPL-2.0-or-later
"""One outage of a converged pair: a node is lost, its fencing goes well or badly, and things happen to the other."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from ha.attrd.msg import UpdateAttribute
from ha.cib.msg import Write, Written
from ha.lib.machine import Message
from ha.sim import worker_faults
from ha.sim.agenda import MS
from ha.sim.agents import Misbehaviour
from ha.sim.faults import FaultContext
from ha.sim.pairs.guarantees import Survivor, peer_of
from ha.sim.pairs.setup import AGENT_TIMEOUT_MS, NODES, Pair
from ha.sim.plan import REPLICA, TICKET, TICKETED, Plan
from ha.sim.power import SwitchFault
from ha.sim.programs import Program
from ha.sim.targeted_faults import ON_THE_PROMOTED

POLL_MS = 250
WRITE_SHARE = 0.08
"""The fraction of polls at which the configuration is changed on one of the nodes."""
LASTS_MS = (2_000, 12_000, 35_000, 35_000, 35_000)
"""After the time to detect the loss, an outage lasts for between half of one of these and all of it."""
MAX_EVENTS = 5
MAX_FAILURES = 2
"""One more would reach a migration-threshold."""


def ticket_write(request_id: str, *, is_granted: bool) -> Write:
    """Return the write of `crm_ticket --grant` or `--revoke`."""
    state = f'<ticket_state id="{TICKET}" granted="{str(is_granted).lower()}"/>'
    xml = f"<status><tickets>{state}</tickets></status>"
    return Write(request_id=request_id, operation="modify", scope="status", xml=xml, allow_create=True)


def dependents_of(plan: Plan, resources: tuple[str, ...]) -> dict[str, set[str]]:
    """Return for each resource of `ha.sim.stack.swarm_configuration` those that stop with it, including itself."""
    chain = [REPLICA] * (ON_THE_PROMOTED[0] in plan.variations) + ["ip"] + ["fs", "web"] * plan.chained
    return {name: set(chain[chain.index(name) :]) if name in chain else {name} for name in resources}


class Outage:
    """`write_mark` makes a change that must last if it is acknowledged. `confirm` is `ha fencing confirm`."""

    def __init__(
        self, context: FaultContext, plan: Plan, pair: Pair, write_mark: Callable[[], None],
        confirm: Callable[[str], None],
    ) -> None:  # fmt: skip
        self._context, self._plan, self._pair = context, plan, pair
        self._write_mark, self._confirm = write_mark, confirm
        self._cluster, self._world, self._chance = context.cluster, context.cluster.world, context.chance
        self._node = context.node()
        self._peer = self._world.nodes[peer_of(self._node.name)]
        self._dependents = dependents_of(plan, context.resources)
        self._checks = {name: Survivor(self._world, name, pair, self._dependents) for name in NODES}
        self._check = self._checks[self._node.name]
        self._failures = 0

    def run(self) -> None:
        """Run until the faults are to be repaired. Raises Violation."""
        world, chance = self._world, self._chance
        world.watch(*self._checks.values())
        if chance.random() < 0.25:
            self._begin_transition()
        self._break_fencing()
        self._lose_peer()
        longest_ms = chance.choice(LASTS_MS)
        lasts_ms = self._plan.deadtime_ms + chance.randrange(longest_ms // 2, longest_ms)
        end_us = world.agenda.now_us + lasts_ms * MS
        for event in chance.choices(self._events(), k=chance.randint(0, MAX_EVENTS)):
            earliest_ms = chance.choice((0, self._plan.deadtime_ms))
            self._context.later(earliest_ms, min(lasts_ms, self._plan.deadtime_ms + 15_000), partial(self._act, event))
        while world.agenda.now_us < end_us:
            world.run_for(POLL_MS)
            if chance.random() < WRITE_SHARE:
                self._write_mark()
            for check in self._checks.values():
                check.check_progress()
        if not all(check.is_untouched for check in self._checks.values()):
            self.end()

    def end(self) -> None:
        """End the checks. If nothing but the network has failed, they last until the pair has converged again."""
        for check in self._checks.values():
            check.end()

    def _begin_transition(self) -> None:
        """Move resources or the promoted role, so that the loss interrupts the transition."""
        chance, target = self._chance, self._chance.choice(NODES)
        for check in self._checks.values():
            check.release(set(self._context.resources) - {TICKETED})
        for operation in ("start", "stop", "promote", "demote"):
            self._cluster.misbehave(Misbehaviour("slow", "", operation, extra_ms=chance.randrange(600), count=2))
        wishes = ("site site", "web web", *["role replicas role=Promoted"] * 2 * self._plan.promotions)
        self._context.configure(f"location wish-{chance.choice(wishes)} inf: {target}")
        self._world.run_for(chance.randrange(chance.choice((100, 1_500))))

    def _break_fencing(self) -> None:
        chance = self._chance
        extra_ms = chance.randrange(500, AGENT_TIMEOUT_MS - 1_000)
        hopeless = SwitchFault("fails")
        fault = chance.choice((
            None, hopeless, hopeless, hopeless, SwitchFault("fails", count=chance.randint(1, 8)),
            SwitchFault("hangs", count=1), SwitchFault("slow", extra_ms=extra_ms),
            SwitchFault("queued", extra_ms=extra_ms), SwitchFault("late", extra_ms=extra_ms, count=1),
        ))  # fmt: skip
        if fault is not None and self._pair.device:
            self._cluster.break_switch(fault)
        for check in self._checks.values():
            check.is_fencing_hopeless = fault is hopeless
            check.does_switch_answer = fault is None or fault.kind not in ("fails", "hangs")

    def _lose_peer(self) -> None:
        name, peer = self._node.name, self._peer
        match self._chance.choice(
            ("power", "power", "cut", "cut", "one way", *["hang"] * (self._pair.means != "none"))
        ):
            case "power":
                self._cluster.power_off(peer.name)
            case "hang":
                peer.pause()
                self._checks[peer.name].end()
            case "cut":
                self._cluster.cut(name, peer.name)
            case _:
                self._cluster.cut(*self._chance.sample(NODES, 2), both_ways=False)

    # What happens to the survivor ------------------------------------------------------------------------------------

    def _events(self) -> tuple[Callable[[], None], ...]:
        """With a quorum device, the survivor stays. Its peer could get the vote next, and lack a change."""
        departures = () if self._plan.qdevice else (self._shut_down, self._reboot)
        return (
            *[self._fail_resource] * 9, self._set_attribute, self._stop_resource,
            *[self._kill_worker] * 4, self._reload, self._fail_disk, *departures,
            self._confirm_peer, *[self._revoke_ticket] * 5 * self._plan.has_ticket,
        )  # fmt: skip

    def _act(self, event: Callable[[], None]) -> None:
        if self._node.supervisor.wanted and {"cib", "attrd", "stonithd", "crmd"} <= self._node.processes.keys():
            event()

    def _fail_resource(self) -> None:
        agents = self._node.agents
        active = [name for name in self._context.resources if agents.state(name) in ("started", "promoted")]
        if not active or self._failures == MAX_FAILURES:
            return
        self._failures += 1
        resource_id = self._chance.choice(active + [REPLICA] * 3 * agents.may_be_promoted(REPLICA))
        self._check.on_failure(resource_id)
        self._checks[self._peer.name].release(self._dependents[resource_id] - {resource_id})  # it may still get reports
        if self._chance.random() < 0.6:
            self._interrupt_recovery(resource_id)
        if self._chance.random() < 0.5:
            agents.break_resource(resource_id)
        else:
            self._world.log(self._node.name, "operator", f"the next monitor of {resource_id} fails")
            self._cluster.misbehave(Misbehaviour("fails", resource_id, "monitor", self._node.name, count=1))

    def _interrupt_recovery(self, resource_id: str) -> None:
        """Abort the transition during the stop, so that the scheduler next sees a resource that runs nowhere."""
        self._cluster.misbehave(Misbehaviour("slow", resource_id, "stop", self._node.name, extra_ms=1_200, count=1))
        for delay_ms in range(500, 3_500, 1_000):
            self._context.at(delay_ms, partial(self._act, self._set_attribute))

    def _set_attribute(self) -> None:
        """Set a promotion score that is too small to move anything."""
        number, score = self._cluster.request_id(), str(self._chance.randrange(1, 9))
        update = UpdateAttribute(request_id=number, name=f"master-{REPLICA}", value=score)
        Program("agent", self._node.processes["attrd"], lambda _: None).send(update)

    def _stop_resource(self) -> None:
        self._check.release(["db"])
        self._world.log(self._node.name, "operator", "stop db")
        self._context.configure("primitive db ocf:heartbeat:Dummy meta target-role=Stopped", self._node)

    def _revoke_ticket(self) -> None:
        def on_answer(message: Message | None) -> None:
            if isinstance(message, Written) and message.outcome == "committed":
                self._check.on_revocation(TICKETED)

        for check in self._checks.values():
            check.release([TICKETED])
        self._world.log(self._node.name, "operator", "revoke the ticket")
        write = ticket_write(self._cluster.request_id(), is_granted=False)
        Program("booth", self._node.processes["cib"], on_answer).send(write)

    def _kill_worker(self) -> None:
        worker = self._chance.choice(sorted(set(self._node.processes) - {"rmd"}))
        self._delay(0)
        self._cluster.kill(self._node.name, worker)

    def _reload(self) -> None:
        self._delay(0)
        worker_faults.reload(self._cluster, self._node)

    def _fail_disk(self) -> None:
        lasts_ms = self._chance.randrange(1_000, 10_000)
        self._delay(lasts_ms)
        self._node.disk.fault = self._chance.choice(("read-only", "no space"))
        self._world.log(self._node.name, "operator", f"the disk fails for {lasts_ms} ms: {self._node.disk.fault}")
        self._context.at(lasts_ms, self._node.disk.repair)

    def _delay(self, lasts_ms: int) -> None:
        self._check.on_delay(self._world.agenda.now_us + lasts_ms * MS)

    def _shut_down(self) -> None:
        self._check.end()
        self._world.log(self._node.name, "operator", "shut down")
        self._cluster.shut_down(self._node.name)

    def _reboot(self) -> None:
        self._node.power_cycle("the operator resets it")

    def _confirm_peer(self) -> None:
        if self._peer.is_held_off:
            self._check.end()
            self._confirm(self._peer.name)
