# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares rehearsals with the simulator: `python -m tests.rehearsed_losses [FIRST LAST]`, by default seeds 0 to 199.

A seed gives a random cluster, which runs on the production cores until some resources have failed and it is idle. Its
CIB and its fencing status are rehearsed. Then the same nodes lose power, and the agents' own states are compared with
the prediction. In half of the clusters, agents and fence devices take nearly their whole timeouts.
"""

from __future__ import annotations

import random
import sys
import tempfile
from collections import Counter

from lxml import etree
from msgspec import Struct
from msgspec.structs import replace

from ha.attrd.msg import UpdateAttribute, Updated
from ha.cib.language.survivor import has_quorum
from ha.client.forecast.baseline import settle
from ha.client.forecast.settings import VoteQuorum, settings_of
from ha.client.rehearsal.cases import Fault, Stage
from ha.client.rehearsal.source import read_source
from ha.root import Root
from ha.sim import stack
from ha.sim.adapters import stonith
from ha.sim.agents import Misbehaviour
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.power import SwitchFault
from ha.sim.workers import Setup
from ha.sim.world import Watcher
from ha.stonith.model.execution import FenceMetadata
from ha.stonith.msg import DrillDevices, DrillsBegun, FencingStatus, GetFencingStatus

TIMEOUT_MS = 2_000
"""Of every resource operation, and of fencing."""
SLOW_MS = 1_700
WATCHDOG_MS = 5_000
MONITOR = "op monitor interval=5s"
SWITCH = "stonith:fence_switch"
RECOVERING = ("start", "promote")


class RandomCluster:
    """The configuration of one seed, the failures before the loss, and the nodes to lose."""

    def __init__(self, seed):
        self.rng = rng = random.Random(seed)
        self.nodes = [f"n{number + 1}" for number in range(rng.choice((2, 2, 3, 3, 3, 4)))]
        self.lost = sorted(rng.sample(self.nodes, 2 if len(self.nodes) > 2 and rng.random() < 0.2 else 1))
        self.is_slow = rng.random() < 0.5
        self.options, self.traits = {}, set()
        self.lines = [
            f"op_defaults timeout={TIMEOUT_MS}ms",
            f"rsc_defaults resource-stickiness={rng.choice((0, 1, 500))}",
        ]
        self.later, self.levels, self.primitives, self.promotable = [], [], [], []
        self._cluster_layer()
        self.has_fencing = rng.random() < 0.55
        if self.has_fencing:
            self._fencing()
        else:
            self._no_fencing()
        policy = self._draw(*["stop"] * 5, "freeze", "ignore", "demote", "suicide", prefix="no-quorum-policy=")
        self.lines.append(f"property no-quorum-policy={policy}")
        self._constraints([self._resource(f"r{number}") for number in range(rng.randint(2, 4))])
        self._management()
        self.failures = [(rng.choice(self.primitives), rng.choice(("monitor", "monitor", "start", "stop")))
                         for _ in range(rng.choice((0, 1, 1, 2)))]  # fmt: skip

    def _draw(self, *choices, prefix=""):
        choice = self.rng.choice(choices)
        if choice:
            self.traits.add(prefix + choice)
        return choice

    def _cluster_layer(self):
        self.traits.add(f"{len(self.nodes)} nodes")
        has_arbiter = len(self.nodes) % 2 == 0 and self._draw("", "", "tie-breaker")
        if self._draw("", "", "", "corosync"):
            self.options |= {"ground": "corosync", **({"qdevice": "yes"} if has_arbiter else {})}
        elif has_arbiter:
            self.options["tie_breaker"] = "register"

    def _no_fencing(self):
        grace = self._draw("auto", "auto", "3s", "0", prefix="takeover-grace=")
        self.lines.append(f"property stonith-enabled=false takeover-grace={grace}")

    def _fencing(self):
        victim, hosts = self.lost[0], ",".join(self.nodes)
        others = [node for node in self.nodes if node != victim]
        power = f"primitive power {SWITCH} params pcmk_host_list={hosts}"
        self.lines.append(
            f"property stonith-timeout={TIMEOUT_MS}ms stonith-action={self.rng.choice(('off', 'reboot'))}"
        )
        kinds = (
            *["one device"] * 5, "no host list", "delay", "two devices in a level", "watchdog", "no watchdog",
            "not named", "disabled", "banned", "incomplete level", "second level", "disarmed", "broken", "not started",
        )  # fmt: skip
        match self._draw(*kinds, prefix="fencing: "):
            case "no host list":
                power = f"primitive power {SWITCH}"
            case "delay":
                power += " pcmk_delay_base=3s"
            case "two devices in a level":
                self.lines.append(power.replace("power", "second"))
                self.levels = ["power,second"]
            case "watchdog" | "no watchdog" as kind:
                power = f"primitive power {SWITCH} params pcmk_host_list={','.join(others)}"
                self.lines.append("property stonith-watchdog-timeout=30s")
                self.options |= {"watchdog": str(WATCHDOG_MS)} if kind == "watchdog" else {}
            case "not named":
                power = f"primitive power {SWITCH} params pcmk_host_list={','.join(others)}"
            case "disabled":
                power += " meta target-role=Stopped"
            case "banned":
                self.lines += [f"location power-off-{node} power -inf: {node}" for node in others]
            case "incomplete level" | "second level" as kind:
                self.lines.append(f"{power.replace('power', 'second')} meta target-role=Stopped")
                self.levels = ["power,second", "power"][: 1 + (kind == "second level")]
            case "disarmed":
                self.later.append(f"property fencing-disarmed-until={2**39}")
            case "not started":
                self.lines.append("colocation power-with-idle inf: power idle")
                self.lines.append("primitive idle ocf:heartbeat:Dummy meta target-role=Stopped")
        self.lines.insert(0, power)

    def _primitive(self, name):
        on_fail = self._draw(*[""] * 4, "block", "block", "stop", "standby", prefix="on-fail=")
        threshold = " meta migration-threshold=1" * (self.rng.random() < 0.3)
        self.primitives.append(name)
        self.lines.append(
            f"primitive {name} ocf:heartbeat:Dummy{threshold} {MONITOR}" + f" on-fail={on_fail}" * bool(on_fail)
        )
        return name

    def _resource(self, name):
        kind = self._draw("primitive", "primitive", "primitive", "group", "group", "clone", "promotable")
        if kind == "primitive":
            self._primitive(name)
        elif kind == "group":
            self.lines.append(f"group {name} {self._primitive(f'{name}a')} {self._primitive(f'{name}b')}")
        elif kind == "clone":
            size, interleave = self.rng.randint(1, len(self.nodes)), self.rng.choice(("true", "false"))
            self.lines.append(
                f"clone {name} {self._primitive(f'{name}a')} meta clone-max={size} interleave={interleave}"
            )
        else:
            self.primitives.append(f"{name}a")
            self.promotable.append(f"{name}a")
            self.lines += [
                f"primitive {name}a ocf:pacemaker:Stateful {MONITOR} role=Promoted op monitor interval=6s",
                f"clone {name} {name}a meta promotable=true notify={self.rng.choice(('true', 'false'))}",
            ]
        return name, kind

    def _constraints(self, resources):
        rng = self.rng
        for position, (name, kind) in enumerate(resources):
            if rng.random() < 0.6:
                self.lines.append(f"location {name}-likes {name} 200: {self.lost[0]}")
            if rng.random() < 0.3:
                self.lines.append(f"location {name}-on {name} {rng.choice(('50', '-inf'))}: {rng.choice(self.nodes)}")
            if not position or kind not in ("primitive", "group"):
                continue
            other, other_kind = rng.choice(resources[:position])
            is_promotable = other_kind == "promotable"
            if score := self._draw("", "", "inf", "inf", "100", "-inf", prefix="colocation "):
                self.lines.append(
                    f"colocation {name}-with {score}: {name} {other}" + " with-rsc-role=Promoted" * is_promotable
                )
            if self._draw("", "order"):
                self.lines.append(
                    f"order {name}-after {other} {name}" + " first-action=promote then-action=start" * is_promotable
                )

    def _management(self):
        node = self.rng.choice((self.lost[0], self.rng.choice(self.nodes)))
        match self._draw(*[""] * 6, "unmanaged", "unmanaged", "node maintenance", "maintenance-mode", "standby"):
            case "unmanaged":
                self.unmanaged = self.rng.choice(self.primitives)
            case "node maintenance":
                self.later.append(f"node {node} maintenance=true")
            case "maintenance-mode":
                self.later.append("property maintenance-mode=true")
            case "standby":
                self.later.append(f"node {node} standby=on")

    def configuration(self):
        element = etree.fromstring(to_xml(self.lines))
        for index, devices in enumerate(self.levels, start=1):
            if index == 1:
                topology = etree.SubElement(element, "fencing-topology")
            values = {"id": f"level{index}", "index": str(index), "target": self.lost[0], "devices": devices}
            etree.SubElement(topology, "fencing-level", values)
        return etree.tostring(element, encoding="unicode")


class Recoveries(Watcher):
    """Records when each resource was last started or promoted."""

    def __init__(self, agenda):
        self._agenda, self._began_us = agenda, agenda.now_us
        self.after_ms = {}

    def agent_ended(self, node, call, outcome):
        if call.operation in RECOVERING:
            self.after_ms[call.resource_id] = (self._agenda.now_us - self._began_us) // 1000


def idle_cluster(plan, seed):
    """Return the simulated cluster once its resources have failed and it is idle again."""
    cluster = Cluster(stack.make_world(plan.nodes, plan.options, seed))
    cluster.start(plan.nodes)
    cluster.run_until_idle()
    for name in plan.promotable:
        for node in plan.nodes:
            score = str(plan.rng.choice((5, 10, 300 if node in plan.lost else 20)))
            cluster.ask(
                node,
                "attrd",
                UpdateAttribute(request_id=cluster.request_id(), name=f"master-{name}", value=score),
                Updated,
            )
    _configure(cluster, plan.configuration())
    for name, operation in plan.failures:
        _fail(cluster, plan, name, operation)
    if "unmanaged" in plan.traits:
        pair = '<nvpair id="is-managed" name="is-managed" value="false"/>'
        meta = f'<meta_attributes id="unmanaged">{pair}</meta_attributes>'
        write = cluster.merging(f'<primitive id="{plan.unmanaged}">{meta}</primitive>')
        assert cluster.write(plan.nodes[0], replace(write, scope="resources")).outcome == "committed"
    if plan.later:
        _configure(cluster, to_xml(plan.later, cluster.node_ids(plan.nodes[0])))
    if "fencing: broken" in plan.traits:
        cluster.break_switch(SwitchFault("fails"))
        cluster.ask(plan.nodes[0], "stonithd", DrillDevices(request_id=cluster.request_id()), DrillsBegun)
    cluster.run_until_idle()
    return cluster


def _configure(cluster, xml):
    written = cluster.configure("n1", xml)
    assert written.outcome == "committed", written.reason
    cluster.run_until_idle()


def _fail(cluster, plan, name, operation):
    """Let a resource die, if possible on a node that will be lost. Its next start or stop there may fail too."""
    nodes = cluster.places().get(name)
    if not nodes:
        return
    node = plan.lost[0] if plan.lost[0] in nodes else nodes[0]
    if operation == "start" or (operation == "stop" and not plan.has_fencing):
        cluster.misbehave(Misbehaviour("fails", name, operation, node, count=1))
        plan.traits.add(f"failed {operation}")
    plan.traits.add("failed resource")
    cluster.computer(node).agents.break_resource(name)
    cluster.world.run_for(6_500)
    cluster.run_until_idle()
    cluster.behave()


def rehearse(cluster, plan, planted):
    """Return the baseline and the case of the loss."""
    xml = cluster.query("n1").xml
    for old, new in planted.items():
        assert old in xml, f"the CIB has no {old}"
        xml = xml.replace(old, new)
    with tempfile.TemporaryDirectory() as folder:
        source = read_source(Root.choose(folder), xml.encode())
    nodes, corosync = tuple(plan.nodes), None
    if stack.is_on_corosync(plan.options):
        corosync = VoteQuorum(two_node=stack.corosync_settings(nodes, plan.options).two_node)
    ha_cf = stack.settings(Setup(node="n1", nodes=nodes, boot_id="", options=plan.options))
    settings = replace(
        settings_of(ha_cf, int(plan.options.get("watchdog", 0)), corosync, nodes),
        fencing=cluster.ask("n1", "stonithd", GetFencingStatus(request_id=cluster.request_id()), FencingStatus),
        fence_agents={stonith.AGENT: FenceMetadata(parameters=stonith.PARAMETERS, actions=stonith.ACTIONS)},
    )
    clock, now_us = cluster.node("n1").clock, cluster.world.agenda.now_us
    baseline = settle(source.cib, settings, (clock.wall_offset_ms(now_us) + clock.instant(now_us)) // 1000)
    return baseline, Stage(baseline).play(Fault(tuple(plan.lost)))


def lose(cluster, plan):
    """Cut the power of the nodes, and run until nothing happens any more. Return when resources were recovered."""
    world = cluster.world
    if plan.is_slow:
        for operation in ("start", "stop", "promote", "demote", "notify"):
            cluster.misbehave(Misbehaviour("slow", "", operation, extra_ms=SLOW_MS))
        cluster.break_switch(SwitchFault("slow", extra_ms=SLOW_MS))
    recoveries = Recoveries(world.agenda)
    world.watch(recoveries)
    for node in world.nodes.values():
        node.is_held_off = True  # a fenced survivor does not come back either
    for name in plan.lost:
        cluster.power_off(name)
    world.run_for(10_000)
    for _ in range(6):  # a DC that cannot fence never becomes idle
        world.run_for(10_000)
        if world.is_quiet(3_000) and not cluster.busy():
            break
    return recoveries.after_ms


def placements(cluster, names):
    """Return the nodes on which each primitive runs and is promoted, by the agents."""

    def nodes_with(name, *states):
        return tuple(node.name for node in cluster.powered() if node.agents.state(name) in states)

    return {name: (nodes_with(name, "started", "promoted"), nodes_with(name, "promoted")) for name in names}


class Comparison(Struct):
    differences: list[str]
    traits: set[str]
    share_of_bound: float
    """The largest measured time, as a part of its bound."""


def compare(seed, planted=None):
    """Rehearse and simulate the loss of one seed. `planted` replaces texts in the CIB, for the rehearsal alone."""
    plan = RandomCluster(seed)
    cluster = idle_cluster(plan, seed)
    baseline, case = rehearse(cluster, plan, planted or {})
    before = placements(cluster, plan.primitives)
    predicted = {each.resource: (each.nodes, each.promoted) for each in baseline.resources}
    differences = [f"before the loss, {text}" for text in _misplaced(predicted, before)]
    after_ms = lose(cluster, plan)
    after = placements(cluster, plan.primitives)
    predicted |= {each.resource: (each.after, each.promoted_after) for each in case.outcomes}
    differences += _misplaced(predicted, after)
    bounds = {each.resource: each.recovery.bound_ms for each in case.outcomes if each.recovery}
    differences += [
        f"{name} was recovered after {took_ms} ms, but its bound is {bounds.get(name)}"
        for name, took_ms in after_ms.items()
        if after[name][0] and took_ms > bounds.get(name, 0)
    ]
    is_down = any(before[name][role] and not after[name][role] for name in before for role in (0, 1))
    if is_down and not case.is_problem:
        differences.append("a resource stays down, but the case is no problem")
    differences += _fencing_and_quorum(cluster, plan, case)
    traits = plan.traits | {f"result: {each.result}" for each in case.outcomes if each.resource in before}
    traits |= {"problem" if case.is_problem else "no problem", *["unfenceable"] * bool(case.unfenceable)}
    shares = (took_ms / bounds[name] for name, took_ms in after_ms.items() if name in bounds)
    return Comparison(differences, traits, max(shares, default=0))


def _fencing_and_quorum(cluster, plan, case):
    """Yield the differences from what a survivor's stonithd and CIB report."""
    if not cluster.powered():
        return
    survivor = cluster.powered()[0].name
    status = cluster.ask(survivor, "stonithd", GetFencingStatus(request_id=cluster.request_id()), FencingStatus)
    fenced = {each.node for each in status.nodes if each.last_fence and each.last_fence.state == "success"}
    if fenced != set(case.fenced):
        yield f"{sorted(fenced)} were fenced, but {sorted(case.fenced)} were predicted"
    is_quorate = has_quorum(etree.fromstring(cluster.query(survivor).xml))
    if is_quorate != case.has_quorum:
        yield f"quorum is {'kept' if is_quorate else 'lost'}, against the prediction"
    has_tried = plan.has_fencing and (is_quorate or len(plan.nodes) == 2)
    if has_tried and not plan.traits & {"maintenance-mode", "node maintenance"}:
        unfenced = set(plan.lost) - fenced
        if unfenced != set(case.unfenceable):
            yield f"{sorted(unfenced)} could not be fenced, but {sorted(case.unfenceable)} were predicted"
        if unfenced and not case.is_problem:
            yield "a node cannot be fenced, but the case is no problem"


def _misplaced(predicted, actual):
    return [
        f"{name} runs on {places}, but {predicted[name]} was predicted"
        for name, places in actual.items()
        if places != predicted[name]
    ]


def main(first=0, last=199):
    traits, failed, closest = Counter(), 0, 0
    for seed in range(first, last + 1):
        result = compare(seed)
        traits.update(result.traits)
        failed += bool(result.differences)
        closest = max(closest, result.share_of_bound)
        for difference in result.differences:
            print(f"seed {seed}: {difference}", flush=True)
    print(", ".join(f"{trait} ({count})" for trait, count in sorted(traits.items())))
    print(f"{failed} of {last + 1 - first} clusters differ; the longest recovery took {closest:.0%} of its bound")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
