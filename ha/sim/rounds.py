# SPDX-License-Identifier: GPL-2.0-or-later
"""The swarm's runs in rounds, in which operators work during faults and slow agents.

Problem. A later fault often repairs the damage of an earlier one: a node that joins again gets its lost monitor back.
And among many faults, every restart has some excuse.

Rule. A round has only a few commands and faults, in quick succession. Then the cluster must converge, every active
resource must be monitored (`ha.sim.monitoring`), and every restart must have had a cause (`ha.sim.causes`).
"""

from __future__ import annotations

from lxml import etree

from ha.cib.language.options import ClusterOptions
from ha.cib.msg import Write
from ha.lib.machine import Effect
from ha.sim import operators, targeted_faults
from ha.sim.agenda import MS
from ha.sim.agents import AgentCall
from ha.sim.causes import Causes
from ha.sim.computer import Computer
from ha.sim.constraints import constraints_of
from ha.sim.failing_stops import FailingStops
from ha.sim.guarantees import membership_event
from ha.sim.monitoring import Monitor, monitor_intervals
from ha.sim.operators import Command, Round
from ha.sim.pairs.swarm import Pairs
from ha.sim.partial_failures import PartialFailures
from ha.sim.plan import plan
from ha.sim.planned_actions import PlannedActions
from ha.sim.planned_stops import PlannedStops
from ha.sim.process import Process
from ha.sim.remote.swarm import RemoteSwarm
from ha.sim.swarm import Swarm
from ha.sim.verdicts import FAILURES
from ha.sim.world import Violation, Watcher, World

COMMANDS = (3, 8)
"""The minimum and maximum number of commands and faults in a round, without those that agents trigger."""
PAUSES_MS = (5, 50, 300, 1_500)
"""The longest pause after a command is one of these."""
TRIGGERS, TRIGGER_SHARE = 3, 0.3
"""Up to this many cleanups in a round follow an agent call at once, each call with this probability."""
ROUGH_SHARE = 0.35
"""The fraction of rounds in which nodes fail."""
MAX_REPAIR_MS = 4_000

LEFTOVERS = "|".join(f"/cib/configuration//{path}/@id" for path in (
    f"nvpair[@name='{ClusterOptions.maintenance_mode.name}'][@value='true']",
    "nvpair[@name='maintenance' or @name='standby'][@value='true' or @value='on']",
    "nvpair[@name='is-managed'][@value='false']",
    "rsc_location[starts-with(@id, 'ban-')]",
))  # fmt: skip
"""The ids of the changes that a round may leave behind, because the command that reverts them can be lost."""


class Observer(Watcher):
    """Records what the agents do in a round and the causes that no command can know, and triggers cleanups."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.round: Round | None = None
        self.triggers = 0

    def agent_begins(self, node: Computer, call: AgentCall) -> None:
        if self.round is None:
            return
        if _changes_state(node, call):
            at_s = self._world.agenda.now_us // MS / 1000
            text = f"{call.operation} of {call.resource_id} on {node.name} at {at_s:.3f} s"
            self.round.causes.on_action(call.target or node.name, call.resource_id, text)
        if self.triggers and self.round.context.chance.random() < TRIGGER_SHARE:
            self.triggers -= 1
            operators.overtake_results(self.round, call.resource_id)

    def agent_failed(self, resource_id: str) -> None:
        if self.round is not None:
            self.round.causes.add_relocation(resource_id)

    def carrying_out(self, process: Process, effect: Effect) -> None:
        """Take a node that is missing from a view for lost, unless it was fenced in a round without node faults."""
        event = membership_event(process, effect)
        if self.round is not None and event is not None and (view := event.view) is not None:
            nodes = self._world.nodes.values()
            lost = [node for node in nodes if node.name not in view.names() or not view.quorate]
            self.round.causes.add_nodes(node.name for node in lost if node.powered or self.round.is_rough)

    def powered_off(self, node: Computer) -> None:
        if self.round is not None and self.round.is_rough:
            self.round.causes.add_nodes([node.name])


def _changes_state(node: Computer, call: AgentCall) -> bool:
    """Return False for notifications, and for calls that find the resource in the state that they ask for."""
    state = node.agents.state(call.resource_id)
    return {
        "start": state == "stopped", "stop": state != "stopped", "promote": state != "promoted",
        "demote": state == "promoted", "migrate_to": True,
    }.get(call.operation, False)  # fmt: skip


class Rounds(Swarm):
    """Runs one seed whose plan has rounds."""

    def _exercise(self) -> None:
        observer = Observer(self.world)
        self.world.watch(observer, targeted_faults.NoSpinning(), *constraints_of(self.plan, self.context))
        self.context.max_delay_ms = MAX_REPAIR_MS
        primitives = {words[1]: words[2] for line in self.configuration if (words := line.split())[0] == "primitive"}
        for number in range(1, self.plan.rounds + 1):
            is_rough = self.context.chance.random() < ROUGH_SHARE
            self.world.log("operator", "info", f"round {number} begins{', with node faults' * is_rough}")
            round_ = Round(self.context, Causes(self._cib(), self.cluster.places()), primitives, is_rough)
            observer.round, observer.triggers = round_, TRIGGERS
            self._work(round_)
            observer.triggers = 0
            self._end_round()
            if unexplained := round_.causes.unexplained():
                raise Violation("needless restart", f"nothing in round {number} justifies: {'; '.join(unexplained)}")

    def _work(self, round_: Round) -> None:
        chance = self.context.chance
        if chance.random() < 0.4:
            targeted_faults.slow_agents(self.context)
        commands = [chance.choice(self._harmless()) for _ in range(chance.randint(*COMMANDS))]
        commands += chance.choices(operators.ON_RESOURCES, k=chance.choice((0, 1, 1, 2)))
        commands += chance.choices(self._rough(), k=chance.choice((1, 1, 2)) * round_.is_rough)
        chance.shuffle(commands)
        for command in commands:
            command(round_)
            if chance.random() < 0.2:
                self._write_mark(chance)
            self.world.run_for(chance.randrange(chance.choice(PAUSES_MS)))
        self._let_faults_end()

    def _harmless(self) -> tuple[Command, ...]:
        return operators.HARMLESS + operators.HARMLESS_REMOTELY * bool(self.plan.remotes)

    def _rough(self) -> tuple[Command, ...]:
        found = operators.ON_NODES + operators.ON_COROSYNC * (self.plan.layer != "heartbeat")
        if self.plan.fencing:
            found += operators.WITH_FENCING + operators.ON_REMOTE_NODES * bool(self.plan.remotes)
        return found

    def _end_round(self) -> None:
        """Repair everything and converge. Monitors are checked before the cleanup too, which would restart them."""
        self._repair()
        self._await_agents()
        self._settle(resources=False)
        first = self.counted()[0]
        while leftover := self._cib().xpath(f"string({LEFTOVERS})"):
            request = Write(request_id=self.cluster.request_id(), operation="delete", xpath=f"//*[@id='{leftover!s}']")
            written = self.cluster.write(first, request)
            assert written.outcome == "committed", f"{leftover!s} cannot be deleted: {written.reason}"
            self._settle(resources=False)
        if self._cib().xpath(FAILURES):
            self._check_monitors()
            self.world.log(first, "operator", f"clean up: {self.cluster.clean_up('', first, only_failed=True)}")
        self._settle()
        self._check_monitors()
        self._check_health()

    def _unmonitored(self) -> list[str]:
        return []

    def _monitors(self, cib: etree._Element) -> list[Monitor]:
        """Add the fence device, whose interval is short in these runs."""
        switch = self.world.switch
        device = [Monitor("the fence device", each, lambda: switch.checks) for each in monitor_intervals(cib, "fence")]
        return super()._monitors(cib) + device


class RemoteRounds(Rounds, RemoteSwarm):
    """Runs one seed whose plan has rounds and remote nodes."""


def swarm_for(seed: int) -> type[Swarm]:
    """Return the class that runs this seed."""
    drawn = plan(seed)
    if drawn.pair:
        return Pairs
    if drawn.profile == "planned":
        return PlannedActions
    if drawn.profile == "failing stops":
        return FailingStops
    if drawn.has_planned_stops:
        return PlannedStops
    if drawn.fails_partly:
        return PartialFailures
    if drawn.rounds:
        return RemoteRounds if drawn.remotes else Rounds
    return RemoteSwarm if drawn.remotes else Swarm
