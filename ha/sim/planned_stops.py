# SPDX-License-Identifier: GPL-2.0-or-later
"""The swarm's runs in which an operator stops nodes that have a history. The plan's profile says which:

maintenance   under self-fencing, nodes stop and leave their resources running, and not all of them return
cleared       a failure is cleared, and must stay so through restarts of workers, elections and a clean stop
"""

from __future__ import annotations

from ha.sim.agents import Misbehaviour
from ha.sim.cluster import NotIdle
from ha.sim.computer import Computer
from ha.sim.configuration import to_xml
from ha.sim.faults import WORKERS
from ha.sim.programs import Program
from ha.sim.swarm import SETTLE_LIMIT_MS, Swarm
from ha.sim.world import Violation, Watcher
from ha.stonith.msg import FenceNode

PLANNED_STOP = "planned stop"
"""The name of the guarantee that these runs add: a clean stop gets no node fenced, and brings no failure back."""
PAUSES_MS = (1, 1, 10, 40, 300, 3_000, 25_000)
"""The longest times between the stops of two nodes."""
DISTURBED_SHARE = 0.35
FAILING = "web"
FAILURES = (
    f"//lrm_rsc_op[@id='{FAILING}_last_failure_0' and @rc-code!='0']/@transition-magic"
    f" | //nvpair[starts-with(@name, 'fail-count-{FAILING}#')]/@name"
)
"""This leaves out a probe that has found the resource running, which is stored like a failure."""


class NobodyIsFenced(Watcher):
    def __init__(self) -> None:
        self.armed = True

    def powered_off(self, node: Computer) -> None:
        if self.armed:
            raise Violation(PLANNED_STOP, f"the healthy node {node.name} is fenced or reset")


class PlannedStops(Swarm):
    def _inject_faults(self) -> None:
        check = NobodyIsFenced()
        self.world.watch(check)
        if self.plan.profile == "maintenance":
            check.armed = self.context.chance.random() >= DISTURBED_SHARE
            self._stop_in_maintenance(is_disturbed=not check.armed)
        else:
            self._stop_after_cleared_failure()
        check.armed = False

    def _change(self, *lines: str) -> None:
        node = next(name for name in self.counted() if "cib" in self.cluster.node(name).processes)
        written = self.cluster.configure(node, to_xml(list(lines), self.cluster.node_ids(node)))
        assert written.outcome == "committed", f"{lines} is refused: {written.reason}"

    def _await_stop(self, names: list[str]) -> None:
        """Wait until these nodes have stopped, or have been reset."""
        boots = {self.cluster.node(name): self.cluster.node(name).host.boot for name in names}

        def running() -> list[str]:
            return [node.name for node, boot in boots.items() if node.processes and node.host.is_up_since(boot)]

        if not self.world.run_while(lambda: bool(running()), SETTLE_LIMIT_MS, poll_ms=500):
            raise NotIdle(f"the stop of {', '.join(running())} does not end")

    def _start_stopped(self, *, but: str = "") -> None:
        for node in self.world.nodes.values():
            if node.name != but and node.powered and not node.processes:
                self.cluster.start_workers(node.name)

    # Maintenance -----------------------------------------------------------------------------------------------------

    def _stop_in_maintenance(self, *, is_disturbed: bool) -> None:
        world, chance = self.world, self.context.chance
        names = chance.sample(list(world.nodes), self.plan.nodes)
        begin, end = chance.choice(maintenances(names))
        self._change(*begin)
        self.cluster.run_until_idle()
        absent = self.cluster.places()[chance.choice(self.resources)][0]
        stopping = names if chance.random() < 0.7 else [absent]
        struck = chance.choice(stopping) if is_disturbed else ""
        for name in stopping:
            if name == struck:
                self.context.later(0, chance.choice((5, 30, 500)), self._disturb)
            world.log("operator", "operator", f"shut down {name}")
            self.cluster.shut_down(name)
            world.run_for(chance.randint(1, chance.choice(PAUSES_MS)))
        if not is_disturbed:
            self._await_stop(stopping)
        world.run_for(2 * self.plan.watchdog_ms)
        self.cluster.heal()
        if self.plan.nodes > 2:
            self._go_on_without(absent, end)
        self._start_stopped()
        world.run_for(self.plan.initdead_ms)
        self._settle(resources=False)
        self._change(*end)

    def _disturb(self) -> None:
        chance = self.context.chance
        match chance.choice(("worker", "worker", "partition")):
            case "worker":
                chance.choice(WORKERS)(self.context)
            case _:
                self.cluster.isolate(self.context.node().name)

    def _go_on_without(self, absent: str, end: list[str]) -> None:
        """Start the other nodes and end the maintenance. An operator may also try to fence the absent node."""
        world, cluster = self.world, self.cluster
        for _ in range(2):  # a disturbed node may still be stopping
            self._start_stopped(but=absent)
            world.run_for(self.plan.initdead_ms + 3_000)
        self._change(*end)
        if self.context.chance.random() < 0.5 and not cluster.node(absent).processes:
            stonithd = cluster.process(next(name for name in world.nodes if name != absent), "stonithd")
            request = FenceNode(request_id=cluster.request_id(), target=absent, action="reboot", timeout_ms=5_000)
            Program("operator", stonithd, lambda _: None).send(request)
        world.run_for(2 * self.plan.watchdog_ms + 10_000)

    # A failure that was cleared --------------------------------------------------------------------------------------

    def _stop_after_cleared_failure(self) -> None:
        cluster, chance = self.cluster, self.context.chance
        home = self.context.node().name
        self._change(f"location home {FAILING} 500: {home}")
        self._settle()
        self._fail_and_clear(home)
        for _ in range(self.plan.faults):
            if chance.random() < 0.2:
                self._change("property maintenance-mode=true")
                cluster.run_until_idle()
            node = chance.choice((home, cluster.state(home).dc))
            cluster.kill(node, chance.choice(("crmd", "crmd", "lrmd", "cib", "attrd")))
            cluster.run_until_idle()
            self._expect_no_failure(home)
            self._change("property maintenance-mode=false")
            self._settle()
        self.world.log("operator", "operator", f"shut down {home}")
        cluster.shut_down(home)
        self._await_stop([home])
        cluster.run_until_idle()
        self._expect_no_failure(next(name for name in self.world.nodes if name != home))
        self._start_stopped()

    def _fail_and_clear(self, home: str) -> None:
        """Let a monitor fail, and maybe the start that follows. Then clear that in one of the three ways."""
        cluster, chance = self.cluster, self.context.chance
        primitive = f"primitive {FAILING} ocf:heartbeat:Dummy"
        fault = chance.choice(("start", "start", "monitor", "unmanaged"))
        if fault == "unmanaged":  # no restart follows, and the same monitor succeeds again
            self._change(f"{primitive} meta is-managed=false")
        elif fault == "start":
            cluster.misbehave(Misbehaviour("fails", FAILING, "start", home, count=1))
        cluster.misbehave(Misbehaviour("fails", FAILING, "monitor", home, count=1))
        self.world.run_for(25_000)
        assert self._cib(home).xpath(FAILURES), f"{FAILING} has not failed on {home}"
        self._change(f"{primitive} meta is-managed=true")  # no failure of an unmanaged resource expires
        ways = ["cleanup", "timeout", "timeout"]
        if fault == "start":
            ways += ["parameter", "parameter"]
        match chance.choice(ways):
            case "cleanup":
                cluster.clean_up(FAILING, home, only_failed=True)
            case "timeout":
                self._change(f"{primitive} meta failure-timeout=5s")
            case _:
                self._change(f"{primitive} params fake=corrected")
        cluster.run_until_idle()
        self._change(f"{primitive} meta failure-timeout=0")
        self._settle()
        self._expect_no_failure(home)

    def _expect_no_failure(self, at: str) -> None:
        if found := self._cib(at).xpath(FAILURES):
            raise Violation(PLANNED_STOP, f"the cleared failure is in the status: {found!r}")


def maintenances(names: list[str]) -> list[tuple[list[str], list[str]]]:
    """Return the ways to leave all resources running, each as the lines that begin it and those that end it."""
    return [
        (["property maintenance-mode=true"], ["property maintenance-mode=false"]),
        (["rsc_defaults is-managed=false"], ["rsc_defaults is-managed=true"]),
        ([f"node {name} maintenance=on" for name in names], [f"node {name} maintenance=off" for name in names]),
    ]
