# SPDX-License-Identifier: GPL-2.0-or-later
"""The swarm: random clusters under random faults, by seed.

Safety phase: troublemakers act, and no promise may break at any step. Then everything is healed, and the cluster must
converge: all nodes in one quorate view, one DC, every resource running exactly once, nothing left to do, and every
acknowledged write still there. A run is (seed, commit) and nothing else.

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
from ha.cib.msg import Operation, Write, Written
from ha.crm.model.status import GRACE, SHUTDOWN
from ha.machine import Message
from ha.pe.core.engine import schedule
from ha.sim import turmoil
from ha.sim.adapters.cib import segments
from ha.sim.administrators import EXTRA, as_it_was
from ha.sim.cluster import Cluster, NotIdle, OperatorError
from ha.sim.configuration import to_xml
from ha.sim.constraints import constraints_of
from ha.sim.disaster import lose_most, take_back
from ha.sim.faults import (
    FAULT_PAUSE_US,
    Trouble,
    calm_weather,
)
from ha.sim.plan import REPLICA, Plan, plan
from ha.sim.programs import Program
from ha.sim.promises import AgreedViews, NoRestarts, OneQuorum
from ha.sim.world import Violation, World
from ha.stonith.msg import ConfirmFenced, Fenced

SETTLE_LIMIT_MS = 240_000
"""A healthy cluster that does not settle in that time never will: a liveness failure. Two graces fit in."""

TAKEOVER_MS = 3_000
"""Enough to notice a loss, and to begin with what follows."""

NEW_LIFE = ("on", "start workers")
"""What the trace says of a node then."""

W = TypeVar("W")
MakeWorld = Callable[[list[str], dict[str, str], int], World]


class Result(Struct):
    """`failure` is empty when all went well; `promise` names the broken one, "liveness" or "invariant"."""

    seed: int
    plan: Plan
    fingerprint: str
    virtual_ms: int
    promise: str = ""
    failure: str = ""
    trace: list[str] = []

    @property
    def ok(self) -> bool:
        return not self.failure


class Swarm:
    """One seed's run. `configuration` is in the words of `ha.sim.configuration`."""

    def __init__(
        self, seed: int, make_world: MakeWorld, configuration: Callable[[Plan], list[str]], ground: str = "heartbeat"
    ) -> None:
        self.seed = seed
        self.plan = plan(seed, ground)
        names = [f"n{number}" for number in range(1, self.plan.nodes + self.plan.newcomers + 1)]
        self.world = make_world(names, self.plan.options, seed)
        self.cluster = Cluster(self.world)
        self.configuration = configuration(self.plan)
        self.resources = tuple(
            line.split()[1] for line in self.configuration if line.startswith("primitive ") and "stonith:" not in line
        )
        self.trouble = Trouble(self.cluster, self.world.chance("faults"), self.resources)
        self.acknowledged: dict[str, str] = {}
        self._marks = 0
        self._lost: list[str] = []
        self._casualty = ""
        self._is_one_leaving = False

    def run(self) -> Result:
        try:
            self._begin()
            self._trouble()
            if self.plan.exile:
                self._outwait_exile()
            self._heal()
            self._check_replicas()
            self._check_writes()
            self._check_attributes()
        except Violation as violation:
            return self._result(violation.promise, str(violation))
        except (NotIdle, OperatorError) as error:
            return self._result("liveness", str(error))
        except Exception as error:  # a worker that ends with a trace has broken an invariant, and the seed must be told
            told = "".join(traceback.format_exception(error)[-6:])
            return self._result("invariant", f"{type(error).__name__}: {error}\n{told}")
        return self._result("", "")

    def _result(self, promise: str, failure: str) -> Result:
        trace = [str(line) for line in self.world.trace] if failure else []
        now_ms = self.world.agenda.now_us // 1000
        return Result(self.seed, self.plan, self.world.fingerprint, now_ms, promise, failure, trace)

    # Phases ----------------------------------------------------------------------------------------------------------

    def _begin(self) -> None:
        chance = self.world.chance("begin")
        drifts = (*self.plan.drift_ppm, *(0 for _ in range(self.plan.newcomers)))
        for node, drift_ppm in zip(self.world.nodes.values(), drifts, strict=True):
            node.clock.drift_ppm = drift_ppm
            self.world.agenda.after(chance.randrange(1_000_000), node.power_on)
        self.world.run_for(2_000)
        self._settle(resources=False)
        for lines in filter(None, [self.configuration, *([line] for line in self.plan.variations)]):
            written = self.cluster.configure(self.counted()[0], to_xml(lines))
            assert written.outcome == "committed", f"the configuration is not accepted: {written.reason}"
        self._settle()

    def _trouble(self) -> None:
        chance = self.trouble.chance
        trouble = self.trouble
        watch = self._watcher(NoRestarts)
        watch.armed = self.plan.profile == "workers" and not (self.plan.newcomers or self.plan.operators)
        struck = chance.randrange(self.plan.faults) if self.plan.disaster else -1
        troublemakers, pause_us = self.plan.troublemakers, turmoil.PAUSE_US if self.plan.turmoil else FAULT_PAUSE_US
        if self.plan.profile == "gentle":
            troublemakers = turmoil.GENTLE
            self.world.watch(turmoil.GuestLives())
        elif self.plan.turmoil:
            troublemakers = turmoil.few_of(troublemakers, chance, promotions=self.plan.promotions)
        if self.plan.profile == "hasty":
            turmoil.slow_agents(trouble)
            troublemakers += turmoil.HASTY
        troublemakers += (self.plan.banisher,) * self.plan.exile + (turmoil.waver,) * self.plan.unconfirmed
        ambush = turmoil.Ambush(trouble, troublemakers, self.plan.faults if self.plan.turmoil else 0)
        self.world.watch(ambush, turmoil.NoSpinning(), *constraints_of(self.plan, trouble))
        if self.plan.casualty:
            trouble.later(0, self.plan.faults * 1_000, self._lose_for_good)
        for number in range(self.plan.faults):
            if number == struck:
                self._lost = lose_most(self.cluster, chance)
                self.acknowledged.clear()  # what only they had is lost
            chance.choice(troublemakers)(trouble)
            self._set_attribute(number)
            if chance.random() < 0.5:
                self._write_mark(chance)
            self.world.run_until_us(self.world.agenda.now_us + chance.randrange(*pause_us))
        ambush.left = 0

    def _outwait_exile(self) -> None:
        world = self.world
        self.plan.banisher(self.trouble)
        world.run_until_us(max(world.agenda.now_us, self.trouble.undone_us))
        world.run_for(TAKEOVER_MS)
        world.run_while(self._is_grace_running, SETTLE_LIMIT_MS, look_every_ms=TAKEOVER_MS)
        world.run_for(TAKEOVER_MS)
        world.network.exiles.clear()

    def _is_grace_running(self) -> bool:
        crmds = [node.processes["crmd"] for node in self.world.nodes.values() if "crmd" in node.processes]
        return any(timer.startswith("grace/") for crmd in crmds for timer in crmd.armed())

    def _lose_for_good(self) -> None:
        self._casualty = self.trouble.node().name
        self.world.nodes[self._casualty].is_held_off = True
        self.world.nodes[self._casualty].power_off("broken for good")

    def _confirm_casualty(self) -> None:
        request = ConfirmFenced(request_id=self.cluster.request_id(), target=self._casualty)
        self.cluster.ask(self.counted()[0], "stonithd", request, Fenced)

    def _is_casualty_awaited(self) -> bool:
        """Whether the status asks for an operator's word. Else the others have to go on by themselves."""
        state = self._node_state(self.counted()[0], self._casualty)
        return state is not None and state.get("awaited", "") not in ("", GRACE)

    def _may_watchdog_be_unknown(self) -> bool:
        """A node tells of it in each life, and may have been lost before anybody heard."""
        starts = [line for line in self.world.trace if line.source == self._casualty and line.text in NEW_LIFE]
        return bool(self.plan.watchdog_ms) and self.plan.watchdogs_fence and len(starts) > 1

    def _node_state(self, at: str, of: str) -> etree._Element | None:
        return etree.fromstring(self.cluster.query(at).xml.encode()).find(f"status/node_state[@uname='{of}']")

    def _heal(self) -> None:
        world = self.world
        world.log("operator", "operator", "heal everything")
        world.network.heal_all()
        world.network.silent_pings.clear()
        world.register.repair()
        calm_weather(self.cluster)
        self.cluster.behave()
        for node in world.nodes.values():
            node.disk.slow_share, node.disk.full = 0.0, False
            node.resume()
            for process in list(node.processes.values()):
                process.crash_after = None
                if process.frozen:
                    self.cluster.thaw(node.name, process.name)
        world.run_until_us(max(world.agenda.now_us, self.trouble.undone_us))
        self._switch_on()
        if self._may_watchdog_be_unknown():
            world.run_for(SETTLE_LIMIT_MS // 4)
            self._switch_on()
            world.run_while(lambda: bool(self._wrong(resources=False)), SETTLE_LIMIT_MS, look_every_ms=1_000)
            self._confirm_casualty()
        if self._lost:
            take_back(self.cluster, self._lost)
        if self.configuration:
            self._settle(resources=False)
            self._take_nodes_back()
        if self._casualty and self._is_casualty_awaited():
            self._confirm_casualty()
        self._settle()

    def _switch_on(self) -> None:
        """Nodes that are off, and those that were told to leave and have left."""
        for node in self.world.nodes.values():
            if node.powered and not node.supervisor.wanted:
                node.power_off("it had left the cluster")
            node.power_on()

    def _take_nodes_back(self) -> None:
        """No node stays in standby, or in maintenance."""
        first, *_ = counted = (*self.counted(), *filter(None, [self._casualty]))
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
            self._outwait_leaves()
            request = Write(
                request_id=self.cluster.request_id(), operation=operation, xpath=xpath, xml=xml, allow_create=True
            )
            written = self.cluster.write(node, request)
            assert written.outcome == "committed", f"{operation} of {xpath} is refused: {written.reason}"

        as_it_was(self.resources, write)
        self._settle(resources=False)
        self.cluster.clean_up("", node, only_failed=True)

    def _outwait_leaves(self) -> None:
        """A change may let a node go whose leave was blocked: that is not to happen in the middle of the next one."""
        if self._is_one_leaving:
            self._settle(resources=False)

    def _settle(self, *, resources: bool = True) -> None:
        """Until the cluster is as it should be, or it is clear that it will not be."""
        limit_us = self.world.agenda.now_us + SETTLE_LIMIT_MS * 1000
        while True:
            left_ms = max((limit_us - self.world.agenda.now_us) // 1000, 1)
            self.cluster.run_until_idle(left_ms)
            self._switch_on()
            wrong = self._wrong(resources) or self._left_undone()
            if not wrong:
                return
            if self.world.agenda.now_us >= limit_us:
                raise NotIdle("; ".join(wrong))
            self.world.run_for(1_000)

    # What must be so -------------------------------------------------------------------------------------------------

    def _wrong(self, resources: bool) -> list[str]:
        return [
            *self._wrong_membership(),
            *self._wrong_dc(),
            *(self._wrong_places() + self._unwatched() if resources else ()),
        ]

    def _left_undone(self) -> list[str]:
        """A DC that is idle has missed no news, and its status tells of no operation that has long ended."""
        dcs = [node for node in self.cluster.powered() if "pengine" in node.processes]
        if not dcs:
            return []
        shown, clock, now_us = segments(dcs[0].host), dcs[0].clock, self.world.agenda.now_us
        cib = shown.kept[shown.newest].xml
        graph = schedule(cib, (clock.instant(now_us) + clock.wall_offset_ms(now_us)) // 1000).graph_xml
        root = etree.fromstring(cib)
        due = [each for each in etree.fromstring(graph).iterfind("synapse/action_set/rsc_op") if _is_work(each, root)]
        tasks = {each.get("operation") for each in due}
        if b"fail-count-" in cib or (tasks & {"stop", "demote"} and tasks & {"start", "promote", "migrate_to"}):
            due = []  # the policy engine may have second thoughts on a place or a failure, as Pacemaker's has
        pending = root.iterfind(".//lrm_rsc_op[@op-status='-1']")
        return [
            f"{each.get('operation_key')} on {each.get('on_node')} is left undone"
            for each in (*due, *pending)
            if each.get("on_node") in self.counted()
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
            said = {name: self.cluster.state(name).dc for name in self.counted()}
        except OperatorError as error:
            return [str(error)]
        return [] if len(set(said.values())) == 1 and "" not in said.values() else [f"DCs: {said}"]

    def _wrong_places(self) -> list[str]:
        places = self.cluster.places()
        if REPLICA in places:  # of its instances the promoted one counts
            nodes = self.world.nodes
            places[REPLICA] = [name for name in places[REPLICA] if nodes[name].agents.may_be_promoted(REPLICA)]
        left_over = [f"{EXTRA} runs still on {node}" for node in places.get(EXTRA, ()) if not self._is_disowned(node)]
        homeless = set()
        if len(self.counted()) == 1:  # the others were deleted: what must be apart from something has no place
            homeless = {line.split()[3] for line in self.configuration if " -inf: " in line}
        return left_over + [
            f"{resource} is on {places.get(resource, [])}"
            for resource in self.resources
            if len(places.get(resource, [])) != (resource not in homeless)
        ]

    def _is_disowned(self, node: str) -> bool:
        """Deleted and refreshed, a resource is the cluster's no more: so one is taken out that is to run on."""
        state = self._node_state(node, node)
        entry = None if state is None else state.find(f".//lrm_resource[@id='{EXTRA}']")
        return entry is not None and len(entry) == 0

    def _unwatched(self) -> list[str]:
        """What runs has its recurring monitor. One that is just at work is seen with the next look."""
        return [
            f"{resource} is not monitored on {node.name}"
            for node in self.world.nodes.values()
            if (lrmd := node.processes.get("lrmd")) is not None
            for resource in self.resources
            if node.agents.may_be_active(resource)
            and not any(timer.startswith("recur ") and timer.endswith(f" {resource}") for timer in lrmd.armed())
        ]

    def counted(self) -> tuple[str, ...]:
        """The nodes that the cluster has now: those of the newest node list that anybody holds a view by."""
        if not self.plan.newcomers:
            return tuple(name for name in self.world.nodes if name != self._casualty)
        views = [view for view in self._watcher(OneQuorum).held.values() if view is not None]
        newest = max(views, key=lambda view: view.node_list, default=None)
        return tuple(self.world.nodes)[: self.plan.nodes] if newest is None else tuple(sorted(newest.votes))

    def _watcher(self, kind: type[W]) -> W:
        return next(watcher for watcher in self.world.watchers if isinstance(watcher, kind))

    # Writes ----------------------------------------------------------------------------------------------------------

    def _write_mark(self, chance: Random) -> None:
        """Somebody writes a property by way of some node, and remembers whether it was acknowledged."""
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

        def heard(message: Message | None) -> None:
            if isinstance(message, Written) and message.outcome == "committed":
                self.acknowledged[name] = value

        program = Program("swarm", process, heard)
        program.say(
            Write(request_id=f"swarm-{name}", operation="modify", scope="crm_config", xml=xml, allow_create=True)
        )

    def _set_attribute(self, number: int) -> None:
        """Somebody sets one while nobody knows of the fault yet: its multicast may reach only some of the members."""
        process = self.world.chance("attributes").choice(list(self.world.nodes.values())).processes.get("attrd")
        if process is not None:
            update = UpdateAttribute(request_id=f"swarm-{number}", name=f"mark-{number}", value="1", private=True)
            Program("swarm", process, lambda answer: None).say(update)

    def _check_attributes(self) -> None:
        """When all is at rest, every node knows the same attributes."""
        if not self.configuration:
            return
        query = QueryAttributes(request_id="swarm")
        known = {name: set(self.cluster.ask(name, "attrd", query, Attributes).attributes) for name in self.counted()}
        everything = set().union(*known.values())
        if lacks := {name: sorted(everything - some) for name, some in known.items() if some != everything}:
            raise Violation("synchrony", f"at rest these attributes are not known to all: {lacks}")

    def _check_replicas(self) -> None:
        """P3: when all is at rest, every node has the same CIB."""
        if "cib" not in self.world.nodes[self.counted()[0]].processes:
            return
        whole = {name: self.cluster.query(name).xml for name in self.counted()}
        if len(set(whole.values())) > 1:
            raise Violation("P3", f"at rest the CIBs differ: {[(name, len(xml)) for name, xml in whole.items()]}")

    def _check_writes(self) -> None:
        if not self.acknowledged:
            return
        for node in self.counted():
            answer = self.cluster.query(node)
            for name, value in self.acknowledged.items():
                if f'name="{name}" value="{value}"' not in answer.xml:
                    raise Violation("P3", f"the acknowledged write of {name}={value} is gone on {node}")


def _is_work(action: etree._Element, cib: etree._Element) -> bool:
    """A monitor of which only its failure is left is cancelled by every decision, as by Pacemaker's."""
    entry = f"status/node_state[@uname='{action.get('on_node')}']//lrm_rsc_op[@id='{action.get('operation_key')}']"
    return action.get("operation") != "cancel" or cib.find(entry) is not None
