# SPDX-License-Identifier: GPL-2.0-or-later
"""The swarm's runs in which the cluster must not be the cause of an outage.

Problem. Among overlapping faults, every fencing and every reset has some excuse.

Rule. Each round begins in a converged cluster, and lasts until it has converged again. A resource may be slow to stop,
but stops within its timeout. A round is one of these:

* A planned action, often beside a fault that the cluster must tolerate. No node may lose its power.
* The loss of one node, while the fence device is slow or fails. No other node may lose its power.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

from ha.cib.core import journal
from ha.crm.msg import AddNode, RemoveNode
from ha.sim import disk_faults, path_faults, targeted_faults, worker_faults
from ha.sim.agents import Misbehaviour
from ha.sim.cluster import NotIdle
from ha.sim.computer import Computer
from ha.sim.constraints import constraints_of
from ha.sim.faults import WORKERS, FaultInjector
from ha.sim.node import Node
from ha.sim.partial_failures import PartialFailures
from ha.sim.planned_stops import PlannedStops, maintenances
from ha.sim.power import SwitchFault
from ha.sim.programs import Program
from ha.sim.swarm import SETTLE_LIMIT_MS
from ha.sim.verdicts import FAILURES
from ha.sim.world import Violation, Watcher

PLANNED_ACTION, NEEDLESS_RESET = "planned action", "needless reset"
"""The names of the violations."""

TOLERATED: tuple[FaultInjector, ...] = (*WORKERS * 2, *disk_faults.FAILING_DISKS, *[path_faults.drop_long_packets] * 2)
"""Faults that are no evidence that a node has failed."""
DISTURBED_SHARE = 0.4
SLOW_STOP_SHARE = 0.7
SLOW_MS = (2_000, 40_000)
"""How long a slow stop or a slow fencing takes: often longer than a lease and a watchdog's timeout together."""
PAUSES_MS = (1, 1, 40, 1_000, 5_000, 10_000)
"""The longest times between the actions on two nodes."""
START_MS = 2_000
"""Stopped nodes start within this time. One that is missing for longer than initdead is rightly fenced."""
POLL_MS = 250


class OnlyVictimsLosePower(Watcher):
    """Checks that no node is fenced or reset, except the `victims`. `event` says what happens in the cluster."""

    def __init__(self) -> None:
        self.event = ""
        self.guarantee = PLANNED_ACTION
        self.victims: set[str] = set()

    def powered_off(self, node: Computer) -> None:
        if node.name not in self.victims:
            raise Violation(self.guarantee, f"the healthy node {node.name} is fenced or reset after {self.event}")


class PlannedActions(PlannedStops, PartialFailures):
    """Runs one seed whose plan has the profile "planned"."""

    def _inject_faults(self) -> None:
        chance, self._check = self.context.chance, OnlyVictimsLosePower()
        self.world.watch(self._check, targeted_faults.NoSpinning(), *constraints_of(self.plan, self.context))
        for _ in range(self.plan.faults):
            self._check.guarantee, self._check.victims = PLANNED_ACTION, set()
            self._is_disturbed = False
            self._write_mark(chance)
            if chance.random() < SLOW_STOP_SHARE:
                self._slow_down_stops()
            chance.choice(self._rounds())()
            self._recover()
            self._settle()

    def _rounds(self) -> tuple[Callable[[], None], ...]:
        return (
            *[self._stop_one] * 2,
            *[self._stop_all] * 4,
            self._restart_all,
            self._reload,
            self._standby,
            *[self._maintain] * 2,
            *[self._change_nodes] * 8 * self.plan.newcomers,
            *[self._lose_node] * 3,
        )

    def _slow_down_stops(self) -> None:
        chance = self.context.chance
        resource_id, extra_ms = chance.choice(self.resources), chance.randrange(*SLOW_MS)
        self.world.log("operator", "operator", f"a stop of {resource_id} takes {extra_ms} ms")
        self.cluster.misbehave(Misbehaviour("slow", resource_id, "stop", extra_ms=extra_ms, count=self.plan.nodes))

    def _begin_action(self, event: str) -> None:
        """Name the action, and maybe inject a tolerated fault just before it or during it."""
        context, chance = self.context, self.context.chance
        self._check.event = event
        self.world.log("operator", "operator", f"begin {event}")
        if chance.random() < DISTURBED_SHARE:
            self._is_disturbed = True
            context.later(0, chance.choice((50, 500, 5_000)), partial(chance.choice(TOLERATED), context))
            self.world.run_for(chance.choice((0, 0, 500)))

    def _recover(self) -> None:
        """Wait for the end of the faults, start all members, and converge."""
        self.cluster.behave()
        self._let_faults_end()
        self._start(self.counted())
        self._repair()
        if any(node.disk.repairs for node in self.world.nodes.values()) and self._is_disturbed:
            self.world.run_for(journal.MAX_RETRY_MS + 1_000)  # cib refuses changes until it has tried the disk again
        self._settle(resources=False)

    def _members(self) -> list[str]:
        """Return the nodes of the cluster in a random order."""
        return self.context.chance.sample(self.counted(), len(self.counted()))

    def _one_by_one(self, names: Sequence[str], act: Callable[[Node], None]) -> None:
        longest_ms = self.context.chance.choice(PAUSES_MS)
        for name in names:
            act(self.cluster.node(name))
            self.world.run_for(self.context.chance.randint(1, longest_ms))

    def _shut_down(self, node: Node) -> None:
        self.world.log(node.name, "operator", "shut down")
        self.cluster.shut_down(node.name)

    def _stop(self, names: Sequence[str]) -> None:
        """Stop these nodes, and leave them stopped until a watchdog that is still armed would have reset one."""
        self._one_by_one(names, self._shut_down)
        self._await_stop(list(names))
        watchdogs = [self.cluster.node(name).supervisor.watchdog for name in names]
        if any(each is not None and each.leased for each in watchdogs):
            self.world.run_for(2 * self.plan.watchdog_ms)

    def _start(self, names: Sequence[str]) -> None:
        """Start those of these nodes that have stopped. The one with an older release may have been upgraded."""
        chance = self.context.chance
        for node in map(self.cluster.node, names):
            if node.powered and not node.processes:
                if self.world.options["older"] == node.name and chance.random() < 0.5:
                    self.world.log(node.name, "operator", "upgrade")
                    self.world.options["older"] = ""
                self.cluster.start_workers(node.name)
                self.world.run_for(chance.randint(1, chance.choice((1, START_MS // len(names)))))

    # The rounds ------------------------------------------------------------------------------------------------------

    def _stop_one(self) -> None:
        name = self._members()[0]
        self._begin_action(f"a stop of {name}")
        self._stop([name])
        self.world.run_for(self.context.chance.choice((0, 300, 5_000)))

    def _stop_all(self) -> None:
        self._begin_action("a stop of all nodes")
        self._stop(self._members())

    def _restart_all(self) -> None:
        """Start each node as soon as it has stopped, while others may still be stopping."""
        self._begin_action("a restart of all nodes")
        stopping = self._members()
        self._one_by_one(stopping, self._shut_down)
        for _ in range(SETTLE_LIMIT_MS // POLL_MS):
            stopped = [name for name in stopping if not self.cluster.node(name).processes]
            self._start(stopped)
            if not (stopping := [name for name in stopping if name not in stopped]):
                return
            self.world.run_for(POLL_MS)
        raise NotIdle(f"the stop of {', '.join(stopping)} does not end")

    def _reload(self) -> None:
        names = self._members()[: self.context.chance.choice((1, None))]
        self._begin_action(f"a reload of {', '.join(names)}")
        self._one_by_one(names, partial(worker_faults.reload, self.cluster))

    def _standby(self) -> None:
        names = self._members()[: self.context.chance.choice((1, 1, None))]
        self._begin_action(f"the standby of {', '.join(names)}")
        self._one_by_one(names, lambda node: self.context.configure(f"node {node.name} standby=on", node))
        self.world.run_for(self.context.chance.randrange(100, 10_000))
        if self.context.chance.random() < 0.3:
            self._stop(names)
        self._recover()
        self._change(*(f"node {name} standby=off" for name in names))

    def _maintain(self) -> None:
        """Stop or reload one node or all while their resources keep running."""
        chance, names = self.context.chance, self._members()
        begin, end = chance.choice(maintenances(names))
        self._check.event = "the beginning of a maintenance"
        self._change(*begin)
        self.cluster.run_until_idle()
        names = names[: chance.choice((1, None))]
        if chance.random() < 0.25:
            self._begin_action(f"a reload of {', '.join(names)} in maintenance")
            self._one_by_one(names, partial(worker_faults.reload, self.cluster))
        else:
            self._begin_action(f"a stop of {', '.join(names)} in maintenance")
            self._stop(names)
        self._recover()
        self._change(*end)

    def _change_nodes(self) -> None:
        """Add the node that is not in the cluster, or else stop a node and delete it. A request may be refused."""
        name, at, *_ = members = self._members()
        if outsiders := [each for each in self.world.nodes if each not in members]:
            self._begin_action(f"the addition of {outsiders[0]}")
            request: AddNode | RemoveNode = AddNode(request_id=self.cluster.request_id(), node=outsiders[0])
        else:
            self._begin_action(f"the deletion of {name}")
            self._stop([name])
            request = RemoveNode(request_id=self.cluster.request_id(), node=name)
        if (crmd := self.cluster.node(at).processes.get("crmd")) is not None:
            Program("operator", crmd, lambda _: None).send(request)
        self.world.run_for(5_000)
        self._let_faults_end()
        self._start(list(self.world.nodes))

    def _lose_node(self) -> None:
        """Cut a node's power or freeze it for longer than the others could run without renewing their leases."""
        chance, node = self.context.chance, self.cluster.node(self._members()[0])
        self._check.guarantee, self._check.victims = NEEDLESS_RESET, {node.name}
        self._check.event, lasts_ms = f"the loss of {node.name}", chance.randrange(*SLOW_MS)
        if self.plan.fencing:
            self.cluster.break_switch(
                SwitchFault(chance.choice(("slow", "queued", "late", "fails")), extra_ms=lasts_ms)
            )
        if chance.random() < 0.7:
            node.power_off("pulled plug")
        else:
            node.pause()
        self.world.run_for(self.plan.deadtime_ms + lasts_ms)
        self._repair()
        self._await_fence_agents()
        self._recover()
        if self._cib().xpath(FAILURES):  # the device's start or monitor has failed
            self.cluster.clean_up("", self.counted()[0], only_failed=True)
