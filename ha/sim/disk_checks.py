# SPDX-License-Identifier: GPL-2.0-or-later
"""The swarm's checks of a cluster with failing disks: the status names them in time, and they stop no service."""

from __future__ import annotations

from ha.heartbeat.core.run_records import GENERATION_FILE
from ha.ipc.disks import WRITE_TIMEOUT_MS
from ha.lib.machine import Effect, Persist
from ha.sim.agenda import MS
from ha.sim.agents import AgentCall
from ha.sim.computer import Computer
from ha.sim.disk_faults import FAILING_DISKS
from ha.sim.faults import FaultContext
from ha.sim.node import Node
from ha.sim.observing import observe
from ha.sim.process import Process
from ha.sim.world import Violation, Watcher, World

POLL_MS = 1_000
NAMED_WITHIN_MS = WRITE_TIMEOUT_MS + POLL_MS


class NamedDisks:
    """Checks that the status names a disk within NAMED_WITHIN_MS after a write has failed or begun to hang.

    That holds on the node itself, and on every node that gets its report. The time begins again when one of the node's
    workers is replaced or frozen, or its disk was repaired meanwhile.
    """

    def __init__(self, world: World) -> None:
        self._world = world
        self._workers: dict[str, tuple[object, int]] = {}
        """For each node: its workers and the number of repairs, and the time since which both are unchanged."""
        self._due_us: dict[str, int] = {}
        self.checks = 0

    def watch(self) -> None:
        """Check from now on."""
        now_us = self._world.agenda.now_us
        for name, node in self._world.nodes.items():
            workers = [each for each in node.processes.values() if not each.frozen and not node.paused]
            known = workers, node.disk.repairs
            if name not in self._workers or self._workers[name][0] != known or len(workers) < len(node.processes):
                self._workers[name] = known, now_us
            if not workers or node.disk.troubled_at_us < self._workers[name][1]:
                self._due_us.pop(name, None)
            elif now_us >= self._due_us.setdefault(name, now_us + NAMED_WITHIN_MS * MS):
                self._due_us[name] = now_us + NAMED_WITHIN_MS * MS
                self._expect_named(name)
        self._world.agenda.after(POLL_MS * MS, self.watch)

    def _expect_named(self, failing: str) -> None:
        for node in self._world.nodes.values():
            observed = observe(self._world, node, [failing])
            if node.name != failing and observed.reports[failing].report is None:
                continue
            self.checks += 1
            if not any(each.code == "disk-unwritable" and failing in each.subjects for each in observed.causes):
                raise Violation(
                    "verdict", f"{failing} cannot write to its disk, but the status on {node.name} omits it"
                )


class NoNeedlessStop(Watcher):
    """Checks that failing disks and replaced workers stop no resource and reset no node, while it is `armed`."""

    def __init__(self) -> None:
        self.armed = True

    def agent_begins(self, node: Computer, call: AgentCall) -> None:
        if self.armed and call.operation in ("stop", "demote"):
            raise Violation("worker recovery", f"{call.operation} of {call.resource_id} on {node.name} for a disk")

    def powered_off(self, node: Node) -> None:
        if self.armed:
            raise Violation("worker recovery", f"{node.name} is reset although only disks and workers have failed")


def fail_disks_only(context: FaultContext, count: int) -> None:
    """Let disks fail, one fault after another, and kill a worker on such a node. Raises Violation if anything stops."""
    world, chance, check = context.cluster.world, context.chance, NoNeedlessStop()
    world.watch(check)
    for _ in range(count):
        chance.choice(FAILING_DISKS)(context)
        node = chance.choice([each for each in world.nodes.values() if each.disk.is_faulty])
        context.configure(f"property cluster-delay={chance.randrange(60, 1_000)}s")
        world.run_for(chance.randrange(100, 9_000))
        worker = chance.choice(("heartbeat", "ccm", chance.choice([name for name in node.processes if name != "rmd"])))
        context.cluster.kill(node.name, worker)
        world.run_until_us(max(world.agenda.now_us + POLL_MS * MS, context.undone_us))
    check.armed = False


class ClockSetter(Watcher):
    """Acts as the operator who sets the clock of a node that boots with an outdated generation on its disk.

    heartbeat then takes its generation from the clock. Peers reject one that they have seen, and log that remedy.
    """

    def __init__(self, world: World) -> None:
        self._world = world
        self._generations: dict[str, int] = {}

    def carrying_out(self, process: Process, effect: Effect) -> None:
        if isinstance(effect, Persist) and effect.name == GENERATION_FILE:
            self._generations[process.host.name] = int(effect.data)

    def powered_on(self, node: Node) -> None:
        used, now_us = self._generations.get(node.name, 0), self._world.agenda.now_us
        if int(node.disk.persisted("heartbeat").get(GENERATION_FILE, 0)) < used:
            unix_ms = node.clock.instant(now_us) + node.clock.wall_offset_ms(now_us)
            node.clock.skew_ms += max(0, used * 1000 - unix_ms)
