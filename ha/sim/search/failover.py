# SPDX-License-Identifier: GPL-2.0-or-later
"""The cases of the search, and one run of a case with at most one extra fault.

`web` runs on the node that is lost, and `db` on another. What follows the extra fault depends on its kind:

* After a killed worker, the failover must still end while the node is lost.
* After a power cut or an isolation, the others may have no quorum. So the node that was lost first comes back while the
  extra fault lasts. Of three nodes, two are then connected, and they must take over.

Then everything is healed, and the swarm's checks of a converged cluster follow.
"""

from __future__ import annotations

from itertools import product
from typing import Literal

from msgspec import Struct

from ha.sim.agents import AgentCall
from ha.sim.cluster import NotIdle
from ha.sim.computer import Computer
from ha.sim.configuration import to_xml
from ha.sim.node import Node
from ha.sim.plan import WATCHDOG_MS, Plan
from ha.sim.search.steps import ExtraFault, Step, StepRecorder, extra_faults
from ha.sim.stack import SYNC_TIMEOUT_MS
from ha.sim.swarm import SETTLE_LIMIT_MS, TAKEOVER_MS, MakeWorld, Swarm
from ha.sim.targeted_faults import NoSpinning
from ha.sim.world import Violation, Watcher

SEED = 1

IDLE_MS = 3_000
"""How long the idle cluster is observed, to learn which steps do not belong to the failover."""

AFTERMATH_MS = 500
"""Steps are recorded for this long after the resources have started, while the results are written to the CIB."""

POLL_MS = 100


class Case(Struct, frozen=True):
    """A cluster, and the loss that begins its failover."""

    nodes: int
    fencing: Literal["device", "watchdog"]
    lost: Literal["dc", "member"]
    loss: Literal["off", "isolated"]

    @property
    def name(self) -> str:
        return f"{self.nodes}-{self.fencing}-{self.lost}-{self.loss}"

    def plan(self, layer: str) -> Plan:
        """Return the plan of this cluster. A pair with watchdogs has a tie-breaker, or on corosync a quorum device."""
        has_watchdogs = self.fencing == "watchdog"
        breaks_ties = has_watchdogs and self.nodes == 2
        qdevice = breaks_ties and layer != "heartbeat"
        return Plan(
            nodes=self.nodes, fencing=not has_watchdogs, profile="search", faults=0, drift_ppm=(0,) * self.nodes,
            layer=layer, qdevice=qdevice, tie_breaker="register" if breaks_ties and not qdevice else "",
            watchdog_ms=WATCHDOG_MS * (2 if qdevice else 1) if has_watchdogs else 0, watchdogs_fence=has_watchdogs,
        )  # fmt: skip


CASES = {
    case.name: case
    for loss, nodes, fencing, lost in product(("off", "isolated"), (2, 3), ("device", "watchdog"), ("dc", "member"))
    for case in [Case(nodes, fencing, lost, loss)]  # type: ignore[arg-type]
}


def _configuration(plan: Plan) -> list[str]:
    """Return two resources with short monitor intervals, because every run waits for the monitors."""
    return [
        "property stonith-enabled=true" + " stonith-watchdog-timeout=-1" * bool(plan.watchdog_ms),
        *["primitive fence stonith:fence_switch"] * plan.fencing,
        "primitive web ocf:heartbeat:Dummy op monitor interval=2s",
        "primitive db ocf:heartbeat:Dummy op monitor interval=2s",
    ]


class SurvivorsUndisturbed(Watcher):
    """Checks worker recovery during a failover: no other node is fenced or reset, and none stops a resource."""

    def __init__(self, lost: str) -> None:
        self._lost = lost
        self.armed = True

    def agent_begins(self, node: Computer, call: AgentCall) -> None:
        if self.armed and node.name != self._lost and call.operation == "stop":
            raise Violation("worker recovery", f"{call.resource_id} is stopped on the healthy node {node.name}")

    def powered_off(self, node: Node) -> None:
        if self.armed and node.name != self._lost:
            raise Violation("worker recovery", f"the healthy node {node.name} is fenced or reset")


class Failover(Swarm):
    """Runs one case. `prepare` ends with the loss of the node, and `finish` injects `extra` if that is set."""

    def __init__(self, case: Case, make_world: MakeWorld, layer: str) -> None:
        super().__init__(SEED, make_world, _configuration, fixed_plan=case.plan(layer))
        self.case = case
        self.extra: ExtraFault | None = None
        self.extra_faults: list[ExtraFault] = []
        """The extra faults of this case. A run without an extra fault finds them."""
        self._lost_node = ""
        self._recorder = StepRecorder()
        self._idle_steps: list[Step] = []

    def prepare(self) -> None:
        super().prepare()
        dc = self.cluster.state(self.counted()[0]).dc
        member = [name for name in self.counted() if name != dc][-1]
        self._lost_node, survivor = (dc, member) if self.case.lost == "dc" else (member, dc)
        places = [f"location web-home web 100: {self._lost_node}", f"location db-home db 100: {survivor}"]
        written = self.cluster.configure(dc, to_xml(places))
        assert written.outcome == "committed", f"the locations are not accepted: {written.reason}"
        self._write_mark(self.context.chance)
        self._settle()
        assert self.cluster.places() == {"db": [survivor], "web": [self._lost_node]}, self.cluster.places()
        self.world.watch(NoSpinning(), self._recorder)
        self.world.run_for(IDLE_MS)
        self._idle_steps = self._recorder.take()
        if self.case.loss == "off":
            self.cluster.power_off(self._lost_node)
        else:
            self._isolate(self._lost_node)

    def _inject_faults(self) -> None:
        extra = self.extra
        if extra is None:
            self._await_takeover()
            self.world.run_for(AFTERMATH_MS)
            found = extra_faults(self._recorder.take(), self._idle_steps)
            self.extra_faults = [each for each in found if (each.step.node, each.fault) != (self._lost_node, "isolate")]
            return
        self.world.run_until_us(extra.step.at_us)
        if extra.fault == "kill":
            self._kill(extra.step.node, extra.step.worker)
        else:
            self._lose_too(extra)

    def _kill(self, node: str, worker: str) -> None:
        if worker in self.cluster.node(node).processes:  # the step may have been its last, before an exit
            self.cluster.kill(node, worker)
        watch = SurvivorsUndisturbed(self._lost_node)
        self.world.watch(watch)
        if self.case.loss == "off":
            self._dead_node = self._lost_node
            self._settle()
            self._dead_node = ""
        else:
            watch.armed = self.case.nodes > 2 or self.case.fencing == "watchdog"  # else either may fence the other
            self._await_takeover()
        watch.armed = False

    def _lose_too(self, extra: ExtraFault) -> None:
        node = extra.step.node
        if extra.fault == "power-off":
            self.cluster.power_off(node)
        else:
            self._isolate(node)
        others = [name for name in self.world.nodes if name != node]
        if node == self._lost_node and all(self.cluster.node(name).powered for name in others):
            self._await_takeover()
            return
        # A documented limit: a quorum device may vote for the isolated node before that has learnt of its rejection.
        self.world.run_for(TAKEOVER_MS + SYNC_TIMEOUT_MS * self.plan.qdevice)
        self._reconnect_all()
        if extra.fault == "isolate":
            self._isolate(node)
        self.cluster.start(others)
        if self.case.nodes > 2:
            self._await_takeover(without=node)
        else:  # whether one node of a pair may continue depends on what it knows
            self._allow_takeover(without=node)

    def _isolate(self, name: str) -> None:
        """Partition a node from all others, and from the tie-breaker."""
        self.world.register.unreachable.add(name)
        self.cluster.isolate(name)

    def _reconnect_all(self) -> None:
        self.cluster.heal()
        self.world.register.repair()

    def _await_takeover(self, without: str = "") -> None:
        if not self.world.run_while(lambda: not self._has_taken_over(without), SETTLE_LIMIT_MS, POLL_MS):
            raise NotIdle(
                f"no takeover after {SETTLE_LIMIT_MS // 1000} s: the resources are on {self.cluster.places()}"
            )

    def _allow_takeover(self, without: str = "") -> None:
        """Run for as long as a takeover would take. The cluster need not make one."""
        limit_ms = 2 * (self.plan.watchdog_ms + TAKEOVER_MS)
        self.world.run_while(lambda: not self._has_taken_over(without), limit_ms, POLL_MS)

    def _has_taken_over(self, without: str) -> bool:
        """Return True if both resources have started on nodes that reach each other, and not on the node `without`."""
        nodes = [node for node in self.cluster.powered() if node.name != without]
        webs, dbs = ([node.name for node in nodes if node.agents.state(each) == "started"] for each in self.resources)
        return any(self.world.are_connected(web, db) for web, db in product(webs, dbs))

    def _heal(self) -> None:
        """Repair everything and converge. The configuration is not changed, because that would run the scheduler."""
        for node in self.world.nodes.values():
            node.is_held_off = False
        self._repair()
        self._settle()
