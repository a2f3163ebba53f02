# SPDX-License-Identifier: GPL-2.0-or-later
"""The swarm: runs random clusters under random faults. A seed and a commit determine a run completely.

In the safety phase, faults are injected, and the guarantees are checked at every step. Then all faults are healed, and
the cluster must converge: all nodes in one quorate view, one DC, every resource running exactly once and monitored, no
pending work, and every acknowledged write present. In both phases, `ha.sim.verdicts` checks the verdict of `ha status`.

Prior art: TigerBeetle's VOPR, FoundationDB's simulation.
"""

from __future__ import annotations

import traceback
from collections.abc import Callable
from random import Random
from typing import TypeVar

from lxml import etree
from msgspec import Struct

from ha.attrd.msg import Attributes, QueryAttributes, UpdateAttribute
from ha.cib.language.history import spares_node
from ha.cib.msg import Operation, Write, Written
from ha.crm.model.status import GRACE, SHUTDOWN
from ha.lib.machine import Message
from ha.pe.core.engine import schedule
from ha.sim import targeted_faults
from ha.sim.adapters.cib import segments
from ha.sim.administrators import EXTRA, revert_changes
from ha.sim.cluster import Cluster, NotIdle, OperatorError
from ha.sim.configuration import to_xml
from ha.sim.constraints import constraints_of
from ha.sim.disaster import lose_most, take_back
from ha.sim.faults import FAULT_PAUSE_US, FaultContext, restore_link_quality
from ha.sim.forking import in_fork
from ha.sim.guarantees import AgreedViews, NoRestarts, OneQuorum
from ha.sim.monitoring import Monitor, agent_monitors, await_monitors
from ha.sim.node import Node
from ha.sim.plan import REPLICA, Plan, plan
from ha.sim.programs import Program
from ha.sim.rings.service import corosync_of
from ha.sim.survival import Survival
from ha.sim.verdicts import Verdicts
from ha.sim.world import Violation, World
from ha.stonith.core.device_tests import POWER_TEST_DELAY_MS, STAGGER_MS
from ha.stonith.msg import ConfirmFenced, Fenced

SETTLE_LIMIT_MS = 240_000
"""A healed cluster that has not converged after this long fails with "liveness". It allows for two takeover graces."""

TAKEOVER_MS = 3_000
"""Enough time to detect a lost node and to begin the recovery."""

NEW_INCARNATION = ("on", "start workers")
"""The trace texts that mark a new node incarnation."""

WITHOUT_AGENT = ("stonith:", "ocf:pacemaker:remote")
"""The kinds of primitives that no simulated resource agent runs."""

W = TypeVar("W")
MakeWorld = Callable[[list[str], dict[str, str], int], World]


class Result(Struct):
    """The result of one seed."""

    seed: int
    plan: Plan
    fingerprint: str
    virtual_ms: int
    guarantee: str = ""
    """The name of the violated guarantee, or "liveness", or "invariant" for a crash of a core."""
    failure: str = ""
    """What went wrong, or "" if the run passed."""
    trace: list[str] = []

    @property
    def ok(self) -> bool:
        return not self.failure


class Swarm:
    """Runs one seed. `configuration` returns the resources for a plan, in the syntax of `ha.sim.configuration`.

    `fixed_plan` replaces the plan that the seed and the layer would give.
    """

    def __init__(
        self, seed: int, make_world: MakeWorld, configuration: Callable[[Plan], list[str]], layer: str = "heartbeat",
        fixed_plan: Plan | None = None,
    ) -> None:  # fmt: skip
        self.seed = seed
        self.plan = fixed_plan or plan(seed, layer)
        names = [f"n{number}" for number in range(1, self.plan.nodes + self.plan.newcomers + 1)]
        self.world = make_world(names, self.plan.options, seed)
        self.cluster = Cluster(self.world)
        self.configuration = configuration(self.plan)
        primitives = [line.split() for line in self.configuration if line.startswith("primitive ")]
        self.resources = tuple(words[1] for words in primitives if not words[2].startswith(WITHOUT_AGENT))
        self.context = FaultContext(self.cluster, self.world.chance("faults"), self.resources)
        self.verdicts = Verdicts(self.world, self.plan.detection_ms)
        self.survival: Survival | None = None
        """If it is set, a copy of the cluster loses a node whenever the cluster has converged."""
        self.acknowledged: dict[str, str] = {}
        self._marks = 0
        self._lost: list[str] = []
        self._dead_node = ""
        self._is_one_leaving = False

    def run(self) -> Result:
        return self.attempt(self.prepare, self.finish)

    def prepare(self) -> None:
        """Start and configure the cluster, and wait until it is well."""
        self._begin()
        if self.configuration:
            self.verdicts.watch()
        self._check_health()

    def finish(self) -> None:
        """Inject the faults, heal them, and check the converged cluster."""
        self._exercise()
        self._check_replicas()
        self._check_writes()
        self._check_attributes()

    def attempt(self, *phases: Callable[[], None]) -> Result:
        """Run the phases until one fails, and return the result."""
        try:
            for phase in phases:
                phase()
        except Violation as violation:
            return self._result(violation.guarantee, str(violation))
        except (NotIdle, OperatorError) as error:
            return self._result("liveness", str(error))
        except Exception as error:  # a core has crashed: report that with the seed
            details = "".join(traceback.format_exception(error)[-6:])
            return self._result("invariant", f"{type(error).__name__}: {error}\n{details}")
        return self._result("", "")

    def _result(self, guarantee: str, failure: str) -> Result:
        trace = [str(line) for line in self.world.trace] if failure else []
        now_ms = self.world.agenda.now_us // 1000
        return Result(self.seed, self.plan, self.world.fingerprint, now_ms, guarantee, failure, trace)

    # Phases ----------------------------------------------------------------------------------------------------------

    def _begin(self) -> None:
        chance, skews = self.world.chance("begin"), self.world.chance("skews")
        drifts = (*self.plan.drift_ppm, *(0 for _ in range(self.plan.newcomers)))
        for node, drift_ppm in zip(self.world.nodes.values(), drifts, strict=True):
            node.clock.drift_ppm = drift_ppm
            # Keepalives follow the wall clock, so without a skew all nodes would always send in step.
            node.clock.skew_ms = skews.choice((0, skews.randrange(1_000)))
            self.world.agenda.after(chance.randrange(1_000_000), node.power_on)
        self.world.run_for(2_000)
        self._settle(resources=False)
        for lines in filter(None, [self.configuration, *([line] for line in self.plan.variations)]):
            written = self.cluster.configure(self.counted()[0], to_xml(lines))
            assert written.outcome == "committed", f"the configuration is not accepted: {written.reason}"
        if self.plan.detects_power_off:  # it begins when the nodes have tested the device
            self.world.run_for(POWER_TEST_DELAY_MS + self.plan.nodes * STAGGER_MS)
        self._settle()

    def _exercise(self) -> None:
        self._inject_faults()
        if self.plan.long_partition:
            self._wait_out_partition()
        self._heal()
        if self._await_fence_agents():
            self._settle()
        if self._await_agents():
            self._settle()
        self._check_monitors()
        self._check_health()

    def _inject_faults(self) -> None:
        chance = self.context.chance
        context = self.context
        watch = self._watcher(NoRestarts)
        watch.armed = self.plan.profile in ("workers", "pauses") and not (self.plan.newcomers or self.plan.operators)
        struck = chance.randrange(self.plan.faults) if self.plan.disaster else -1
        injectors, pause_us = (
            self.plan.injectors,
            targeted_faults.PAUSE_US if self.plan.targeted_faults else FAULT_PAUSE_US,
        )
        if self.plan.profile == "gentle":
            injectors = targeted_faults.GENTLE
            self.world.watch(targeted_faults.NoNeedlessRecovery())
        elif self.plan.profile == "pauses":
            self.world.watch(targeted_faults.NoNeedlessRecovery())
        elif self.plan.targeted_faults:
            injectors = targeted_faults.few_of(injectors, chance, promotions=self.plan.promotions)
        if self.plan.profile == "rapid":
            targeted_faults.slow_agents(context)
            injectors += targeted_faults.RAPID_CHANGES
        injectors += (self.plan.partitioner,) * self.plan.long_partition + (
            targeted_faults.change_what_stops,
        ) * self.plan.unconfirmed
        trigger = targeted_faults.AgentTrigger(context, injectors, self.plan.faults if self.plan.targeted_faults else 0)
        self.world.watch(trigger, targeted_faults.NoSpinning(), *constraints_of(self.plan, context))
        if self.plan.permanent_loss:
            context.later(0, self.plan.faults * 1_000, self._lose_permanently)
        for number in range(self.plan.faults):
            if number == struck:
                self._lost = lose_most(self.cluster, chance)
                self.acknowledged.clear()  # writes that only the lost nodes had are gone
            chance.choice(injectors)(context)
            self._set_attribute(number)
            if chance.random() < 0.5:
                self._write_mark(chance)
            self.world.run_until_us(self.world.agenda.now_us + chance.randrange(*pause_us))
        trigger.left = 0

    def _let_faults_end(self) -> None:
        while self.world.agenda.now_us < self.context.undone_us:
            self.world.run_until_us(self.context.undone_us)

    def _wait_out_partition(self) -> None:
        world = self.world
        self.plan.partitioner(self.context)
        world.run_until_us(max(world.agenda.now_us, self.context.undone_us))
        world.run_for(TAKEOVER_MS)
        world.run_while(self._is_grace_running, SETTLE_LIMIT_MS, poll_ms=TAKEOVER_MS)
        world.run_for(TAKEOVER_MS)
        world.network.minority.clear()

    def _is_grace_running(self) -> bool:
        crmds = [node.processes["crmd"] for node in self.world.nodes.values() if "crmd" in node.processes]
        return any(timer.startswith("grace/") for crmd in crmds for timer in crmd.armed())

    def _lose_permanently(self) -> None:
        self._dead_node = self.context.node().name
        self.world.nodes[self._dead_node].is_held_off = True
        self.world.nodes[self._dead_node].power_off("broken for good")

    def _confirm_dead_node(self) -> None:
        request = ConfirmFenced(request_id=self.cluster.request_id(), target=self._dead_node)
        self.cluster.ask(self.counted()[0], "stonithd", request, Fenced)

    def _needs_confirmation(self) -> bool:
        """Return True if the status says that recovery from the lost node needs an operator's confirmation."""
        state = self._node_state(self.counted()[0], self._dead_node)
        return state is not None and state.get("awaited", "") not in ("", GRACE)

    def _may_watchdog_be_unknown(self) -> bool:
        """Return True if the lost node may never have reported its watchdog, which each incarnation must do again."""
        starts = [line for line in self.world.trace if line.source == self._dead_node and line.text in NEW_INCARNATION]
        return bool(self.plan.watchdog_ms) and self.plan.watchdogs_fence and len(starts) > 1

    def _node_state(self, at: str, of: str) -> etree._Element | None:
        return self._cib(at).find(f"status/node_state[@uname='{of}']")

    def _cib(self, at: str = "") -> etree._Element:
        return etree.fromstring(self.cluster.query(at or self.counted()[0]).xml.encode())

    def _repair(self) -> None:
        """End all injected faults, and switch all machines on."""
        world = self.world
        world.log("operator", "operator", "heal everything")
        world.network.heal_all()
        world.network.silent_pings.clear()
        world.register.repair()
        restore_link_quality(self.cluster)
        self.cluster.behave()
        for node in world.nodes.values():
            node.disk.repair()
            node.resume()
            for process in list(node.processes.values()):
                process.crash_after = None
                if process.frozen:
                    self.cluster.thaw(node.name, process.name)
        world.run_until_us(max(world.agenda.now_us, self.context.undone_us))
        self._switch_on()

    def _heal(self) -> None:
        world = self.world
        self._repair()
        if self._may_watchdog_be_unknown():
            world.run_for(SETTLE_LIMIT_MS // 4)
            self._switch_on()
            world.run_while(lambda: bool(self._wrong(resources=False)), SETTLE_LIMIT_MS, poll_ms=1_000)
            self._confirm_dead_node()
        if self._lost:
            take_back(self.cluster, self._lost)
        if self.configuration:
            self._settle(resources=False)
            self._take_nodes_back()
        if self._dead_node and self._needs_confirmation():
            self._confirm_dead_node()
        self._settle()

    def _switch_on(self) -> None:
        """Boot the nodes that are off, and reboot those whose cluster software has stopped."""
        for node in self.world.nodes.values():
            if node.powered and not node.supervisor.wanted:
                node.power_off("it had left the cluster")
            node.power_on()
        if self.plan.layer != "heartbeat":
            corosync_of(self.world).repair()

    def _take_nodes_back(self) -> None:
        """Take all nodes out of standby and maintenance, and revert the other injected changes."""
        first, *_ = counted = (*self.counted(), *filter(None, [self._dead_node]))
        self._is_one_leaving = self.cluster.query(first, f"//nvpair[@name='{SHUTDOWN}']").rc == 0
        words = [f"node {name} standby=off" + " maintenance=off" * self.plan.operators for name in counted]
        words += ["property maintenance-mode=false"] * self.plan.administrators
        written = self.cluster.configure(first, to_xml(words, self.cluster.node_ids(first)))
        assert written.outcome == "committed", f"standby cannot be taken back: {written.reason}"
        if self.plan.administrators:
            self._take_changes_back(first)
        elif self.plan.watchdog_ms and not self.plan.watchdogs_fence:
            # A node whose stop hung may be back before its watchdog acts. Without fencing that blocks, as it must.
            self._settle(resources=False)
            self.cluster.clean_up("", first, only_failed=True)

    def _take_changes_back(self, node: str) -> None:
        def write(operation: Operation, xpath: str, xml: str) -> None:
            self._wait_for_shutdowns()
            request = Write(
                request_id=self.cluster.request_id(), operation=operation, xpath=xpath, xml=xml, allow_create=True
            )
            written = self.cluster.write(node, request)
            assert written.outcome == "committed", f"{operation} of {xpath} is refused: {written.reason}"

        revert_changes(self.resources, write)
        self._settle(resources=False)
        self.cluster.clean_up("", node, only_failed=True)

    def _wait_for_shutdowns(self) -> None:
        """Wait for pending shutdowns. A change may have unblocked one, which must not interrupt the next write."""
        if self._is_one_leaving:
            self._settle(resources=False)

    def _settle(self, *, resources: bool = True) -> None:
        """Run until the cluster has converged. Raises NotIdle after SETTLE_LIMIT_MS."""
        limit_us = self.world.agenda.now_us + SETTLE_LIMIT_MS * 1000
        while True:
            left_ms = max((limit_us - self.world.agenda.now_us) // 1000, 1)
            self.cluster.run_until_idle(left_ms)
            self._switch_on()
            wrong = self._wrong(resources) or self._missed_actions()
            if not wrong:
                return
            if self.world.agenda.now_us >= limit_us:
                raise NotIdle("; ".join(wrong))
            self._clean_up_blocked()
            self.world.run_for(1_000)

    def _clean_up_blocked(self) -> None:
        """Clean up the resources that wait for an operator, because a stop has failed again after a fencing."""
        if (dc := self._node_of_dc()) is None:
            return
        shared = segments(dc.host)
        entries = etree.fromstring(shared.kept[shared.newest].xml).iterfind(".//lrm_rsc_op[@operation='stop']")
        for name in sorted({each.get("operation_key", "") for each in entries if spares_node(each)}):
            self.cluster.clean_up(name.removesuffix("_stop_0"), dc.name, only_failed=True)

    def _node_of_dc(self) -> Node | None:
        """Return a node that runs the DC's workers. A deleted node may still run them, for a cluster of its own."""
        nodes = (node for node in self.cluster.powered() if node.name in self.counted())
        return next((node for node in nodes if "pengine" in node.processes), None)

    # Convergence -----------------------------------------------------------------------------------------------------

    def _wrong(self, resources: bool) -> list[str]:
        return [
            *self._wrong_membership(),
            *self._wrong_dc(),
            *(self._wrong_places() + self._unmonitored() if resources else ()),
        ]

    def _missed_actions(self) -> list[str]:
        """Return the actions that an idle DC has missed: those that the scheduler still wants, or that are pending."""
        if (dc := self._node_of_dc()) is None:
            return []
        shared, clock, now_us = segments(dc.host), dc.clock, self.world.agenda.now_us
        cib = shared.kept[shared.newest].xml
        graph = schedule(cib, (clock.instant(now_us) + clock.wall_offset_ms(now_us)) // 1000).graph_xml
        root = etree.fromstring(cib)
        due = [each for each in etree.fromstring(graph).iterfind("synapse/action_set/rsc_op") if _is_work(each, root)]
        tasks = {each.get("operation") for each in due}
        if b"fail-count-" in cib or (tasks & {"stop", "demote"} and tasks & {"start", "promote", "migrate_to"}):
            due = []  # like Pacemaker's, the scheduler may reconsider a placement or a failure
        pending = root.iterfind(".//lrm_rsc_op[@op-status='-1']")
        return [
            f"{each.get('operation_key')} on {each.get('on_node')} is left undone"
            for each in (*due, *pending)
            if each.get("on_node") in self.executors()
        ]

    def _wrong_membership(self) -> list[str]:
        views = self._watcher(AgreedViews)
        names = set(self.counted())
        if not views.views:
            return [] if "ccm" not in self.world.installation.kinds else ["no view yet"]
        wrong = []
        for name in names:
            view = views.newest.get(name)
            seen = views.views[view] if view is not None else None
            if seen is None or {node for node, _ in seen.members} != names or not seen.quorate:
                wrong.append(f"{name} is in view {view}: {seen}")
        if not wrong and len({views.newest[name] for name in names}) > 1:
            wrong.append("the nodes are in different views of all of them")
        return wrong

    def _wrong_dc(self) -> list[str]:
        if "crmd" not in self.world.installation.kinds:
            return []
        try:
            dcs = {name: self.cluster.state(name).dc for name in self.counted()}
        except OperatorError as error:
            return [str(error)]
        return [] if len(set(dcs.values())) == 1 and "" not in dcs.values() else [f"DCs: {dcs}"]

    def _wrong_places(self) -> list[str]:
        places = self.cluster.places()
        if REPLICA in places:  # count only its promoted instance
            nodes = self.world.computers
            places[REPLICA] = [name for name in places[REPLICA] if nodes[name].agents.may_be_promoted(REPLICA)]
        left_over = [f"{EXTRA} runs still on {node}" for node in places.get(EXTRA, ()) if not self._is_disowned(node)]
        unplaceable = set()
        if len(self.counted()) == 1:  # on the only remaining node, an anti-colocated resource cannot run
            unplaceable = {line.split()[3] for line in self.configuration if " -inf: " in line}
        return left_over + [
            f"{resource} is on {places.get(resource, [])}"
            for resource in self.resources
            if len(places.get(resource, [])) != (resource not in unplaceable)
        ]

    def _is_disowned(self, node: str) -> bool:
        """Return True if EXTRA was deleted and refreshed on this node, after which it rightly runs on unmanaged."""
        state = self._node_state(node, node)
        entry = None if state is None else state.find(f".//lrm_resource[@id='{EXTRA}']")
        return entry is not None and len(entry) == 0

    def _unmonitored(self) -> list[str]:
        """Return a complaint for each active resource for which lrmd has no monitor timer, so that the run waits.

        A monitor that is running at this moment is reported too, and passes the next time. This wait is part of the
        timing of the recorded seeds. `_check_monitors` judges the monitors.
        """
        return [
            f"{resource} is not monitored on {node.name}"
            for node in self.world.nodes.values()
            if (lrmd := node.processes.get("lrmd")) is not None
            for resource in self.resources
            if node.agents.may_be_active(resource)
            and not any(timer.startswith("recur ") and timer.endswith(f" {resource}") for timer in lrmd.armed())
        ]

    def _await_agents(self) -> bool:
        """Wait for the running calls, because a hanging one outlasts the repair. Return True if there were any."""
        all_agents = [computer.agents for computer in self.world.computers.values()]
        calls = [(agents, serial) for agents in all_agents for serial in agents.running]
        self.world.run_while(lambda: any(serial in agents.running for agents, serial in calls), SETTLE_LIMIT_MS)
        return bool(calls)

    def _await_fence_agents(self) -> bool:
        """Wait for running fence calls, which delay the device's monitor. Return True if there were any."""
        end_us = self.world.switch.busy_until_us
        if is_busy := self.world.agenda.now_us < end_us:
            self.world.run_until_us(end_us)
        return is_busy

    def _check_monitors(self) -> None:
        if self.configuration:
            await_monitors(self.world, self._monitors(self._cib()))

    def _check_health(self) -> None:
        if not self.configuration:
            return
        self.verdicts.expect_health(self.counted())
        if self.survival is not None:
            node = self.world.nodes[self.counted()[0]]
            # In a copy, because the requests to the cores would change the run's fingerprint.
            self.survival.check(in_fork(lambda: self.verdicts.status_on(node, with_losses=True)))

    def _monitors(self, cib: etree._Element) -> list[Monitor]:
        return agent_monitors(cib, self.world.nodes.values())

    def counted(self) -> tuple[str, ...]:
        """Return the nodes that must be in the cluster: those of the newest node list, except a dead one."""
        if not self.plan.newcomers:
            return tuple(name for name in self.world.nodes if name != self._dead_node)
        views = [view for view in self._watcher(OneQuorum).held.values() if view is not None]
        newest = max(views, key=lambda view: view.node_list, default=None)
        return tuple(self.world.nodes)[: self.plan.nodes] if newest is None else tuple(sorted(newest.votes))

    def executors(self) -> tuple[str, ...]:
        """Return the nodes on which an idle cluster must have no action left to do."""
        return self.counted()

    def _watcher(self, kind: type[W]) -> W:
        return next(watcher for watcher in self.world.watchers if isinstance(watcher, kind))

    # Writes ----------------------------------------------------------------------------------------------------------

    def _write_mark(self, chance: Random) -> None:
        """Set a cluster property through a random node, and record it if the write is acknowledged."""
        node = chance.choice(list(self.world.nodes.values()))
        process = node.processes.get("cib")
        if process is None:
            return
        self._marks += 1
        name, value = f"mark-{self._marks}", str(chance.randrange(1_000_000))
        xml = (
            '<crm_config><cluster_property_set id="swarm-marks">'
            f'<nvpair id="swarm-{name}" name="{name}" value="{value}"/></cluster_property_set></crm_config>'
        )

        def on_answer(message: Message | None) -> None:
            if isinstance(message, Written) and message.outcome == "committed":
                self.acknowledged[name] = value

        program = Program("swarm", process, on_answer)
        program.send(
            Write(request_id=f"swarm-{name}", operation="modify", scope="crm_config", xml=xml, allow_create=True)
        )

    def _set_attribute(self, number: int) -> None:
        """Set a node attribute just after a fault, so that its multicast may reach only some of the members."""
        process = self.world.chance("attributes").choice(list(self.world.nodes.values())).processes.get("attrd")
        if process is not None:
            update = UpdateAttribute(request_id=f"swarm-{number}", name=f"mark-{number}", value="1", private=True)
            Program("swarm", process, lambda answer: None).send(update)

    def _check_attributes(self) -> None:
        """Check that all nodes of the converged cluster have the same attributes."""
        if not self.configuration:
            return
        query = QueryAttributes(request_id="swarm")
        known = {name: set(self.cluster.ask(name, "attrd", query, Attributes).attributes) for name in self.counted()}
        everything = set().union(*known.values())
        if lacks := {name: sorted(everything - some) for name, some in known.items() if some != everything}:
            raise Violation("synchrony", f"when idle, these attributes are not known to all: {lacks}")

    def _check_replicas(self) -> None:
        """Check that all nodes of the converged cluster have the same CIB (durable configuration)."""
        if "cib" not in self.world.nodes[self.counted()[0]].processes:
            return
        whole = {name: self.cluster.query(name).xml for name in self.counted()}
        if len(set(whole.values())) > 1:
            raise Violation(
                "durable configuration",
                f"when idle, the CIBs differ: {[(name, len(xml)) for name, xml in whole.items()]}",
            )

    def _check_writes(self) -> None:
        if not self.acknowledged:
            return
        for node in self.counted():
            answer = self.cluster.query(node)
            for name, value in self.acknowledged.items():
                if f'name="{name}" value="{value}"' not in answer.xml:
                    raise Violation(
                        "durable configuration", f"the acknowledged write of {name}={value} is gone on {node}"
                    )


def _is_work(action: etree._Element, cib: etree._Element) -> bool:
    """Return False for the cancellation of a monitor that has only a failure entry in the status.

    Like Pacemaker's, the scheduler emits that action in every run, so it is not missed work.
    """
    entry = f"status/node_state[@uname='{action.get('on_node')}']//lrm_rsc_op[@id='{action.get('operation_key')}']"
    return action.get("operation") != "cancel" or cib.find(entry) is not None
