# SPDX-License-Identifier: GPL-2.0-or-later
"""The swarm's basic fault injectors. Each injects one fault, and schedules its repair if it needs one.

The tuples at the end group them by what a cluster needs in order to survive them. No injector makes a stop or a fence
device report success falsely, because no cluster manager can prevent split brain after that.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from random import Random
from typing import Literal

from msgspec import Struct

from ha.ccm.msg import ChangeNodes
from ha.cib.msg import Answer, Query, Write
from ha.crm.msg import AddNode, RemoveNode
from ha.lib.machine import Local, Message, Received
from ha.sim.agenda import MS, SECOND
from ha.sim.agents import Misbehaviour
from ha.sim.cluster import Cluster
from ha.sim.computer import Computer
from ha.sim.configuration import node_ids, to_xml
from ha.sim.network import PING_ADDRESS
from ha.sim.node import Node
from ha.sim.power import SwitchFault
from ha.sim.process import Process
from ha.sim.programs import Program

MAX_CRASH_EFFECTS = 40
"""`crash_worker` makes a worker die within this many effects."""


class FaultContext(Struct):
    """The cluster and the helpers that a fault injector works with."""

    cluster: Cluster
    chance: Random
    resources: tuple[str, ...]
    undone_us: int = 0
    """The time by which all scheduled faults and repairs will have happened."""
    unmanaged: set[str] = set()
    """Resources that have been made unmanaged at some time in this run."""
    max_delay_ms: int | None = None
    """If set, `later` chooses no longer delay, so that faults are repaired sooner."""

    def node(self) -> Node:
        """Pick a random node, preferring those that run resources."""
        nodes = list(self.cluster.world.nodes.values())
        busy = [node for node in nodes if node.powered and any(map(node.agents.may_be_active, self.resources))]
        return self.chance.choice(busy if busy and self.chance.random() < 0.6 else nodes)

    def worker(self) -> Process | None:
        processes = [p for p in self.node().processes.values() if p.name != "rmd"]
        return self.chance.choice(processes) if processes else None

    def configure(self, words: str, at: Node | None = None) -> None:
        """Merge a crm shell line into the configuration, through the node `at` or a random one, without waiting."""
        process = (at or self.node()).processes.get("cib")
        if process is None:
            return

        def on_answer(message: Message | None) -> None:
            if isinstance(message, Answer) and not message.rc:
                program.send(
                    Write(
                        request_id=f"trouble-{self.cluster.request_id()}",
                        operation="modify",
                        scope="configuration",
                        xml=to_xml([words], node_ids(message.xml)),
                        allow_create=True,
                    )
                )

        program = Program("operator", process, on_answer)
        program.send(Query(request_id=f"trouble-{self.cluster.request_id()}", xpath="/cib/configuration/nodes"))

    def later(self, low_ms: int, high_ms: int, act: Callable[[], None]) -> None:
        """Schedule an action after a random delay in this range."""
        if self.max_delay_ms is not None and high_ms > self.max_delay_ms:
            low_ms, high_ms = low_ms * self.max_delay_ms // high_ms, self.max_delay_ms
        self.at(self.chance.randrange(low_ms, high_ms), act)

    def at(self, delay_ms: int, act: Callable[[], None]) -> None:
        at_us = self.cluster.world.agenda.now_us + delay_ms * MS
        self.undone_us = max(self.undone_us, at_us)
        self.cluster.world.agenda.at(at_us, act)

    def unplug(self, computer: Computer, low_ms: int = 100) -> None:
        """Cut a machine's power, and restore it after a random delay between `low_ms` and 20 s."""
        computer.power_off("pulled plug")
        self.later(low_ms, 20_000, computer.power_on)

    def pause(self, node: Node, low_ms: int, high_ms: int) -> None:
        """Pause a machine if it is running, and resume it after a random delay in this range."""
        if node.powered and not node.paused:
            node.pause()
            self.later(low_ms, high_ms, node.resume)

    def turn_on_for_a_while(self, node: str, attribute: str, low_ms: int, high_ms: int) -> None:
        """Turn a node attribute on, and off again after a random delay in this range. Either change may be lost."""
        self.configure(f"node {node} {attribute}=on")
        self.later(low_ms, high_ms, partial(self.configure, f"node {node} {attribute}=off"))


def kill_worker(context: FaultContext) -> None:
    process = context.worker()
    if process is not None:
        context.cluster.kill(process.host.name, process.name)


def crash_worker(context: FaultContext) -> None:
    process = context.worker()
    if process is not None:
        context.cluster.crash(process.host.name, process.name, context.chance.randrange(MAX_CRASH_EFFECTS))


def freeze_worker(context: FaultContext) -> None:
    process = context.worker()
    if process is None or process.frozen:
        return
    node, name = process.host.name, process.name
    context.cluster.freeze(node, name)

    def thaw() -> None:
        if process.alive and process.frozen:
            context.cluster.thaw(node, name)

    context.later(1, 2_000, thaw)


def restart_worker(context: FaultContext) -> None:
    process = context.worker()
    if process is not None and not process.ending and not process.frozen and not process.host.paused:
        context.cluster.restart(process.host.name, process.name)


def pull_the_plug(context: FaultContext) -> None:
    context.unplug(context.node())


def pause_node(context: FaultContext) -> None:
    context.pause(context.node(), 10, 6_000)


def shut_down_node(context: FaultContext) -> None:
    node = context.node()
    if "crmd" not in node.processes or node.paused:
        return
    context.cluster.world.log(node.name, "operator", "shut down")
    context.cluster.shut_down(node.name)
    context.later(10_000, 30_000, partial(_switch_off_and_on, node))


def _switch_off_and_on(node: Node) -> None:
    node.power_off("the operator switches it off")
    node.power_on()


def start_stopped_workers(context: FaultContext, node: Node) -> None:
    if node.powered and not node.paused and not node.processes:
        context.cluster.start_workers(node.name)


def add_node(context: FaultContext) -> None:
    """Ask a random node to add a random node, which may be in the cluster already."""
    _ask_for_nodes(context, "add", context.chance.choice(list(context.cluster.world.nodes)))


def delete_node(context: FaultContext) -> None:
    """Delete a node from the cluster, usually after shutting it down. It boots again later, unaware of the deletion."""
    node = context.node()
    if context.chance.random() < 0.7:
        shut_down_node(context) if "crmd" in node.processes else pull_the_plug(context)
    context.later(10, 9_000, lambda: _ask_for_nodes(context, "delete", node.name))


def _ask_for_nodes(context: FaultContext, change: Literal["add", "delete"], name: str) -> None:
    """Request a change of the node list without waiting. If the node has no crmd, send the request directly to ccm."""
    number = context.cluster.request_id()
    entry_node = context.chance.choice(list(context.cluster.world.nodes.values()))
    context.cluster.world.log(entry_node.name, "operator", f"{change} node {name}")
    if "crmd" in entry_node.processes:
        request = AddNode if change == "add" else RemoveNode
        Program("operator", entry_node.processes["crmd"], lambda _: None).send(request(request_id=number, node=name))
    elif "ccm" in entry_node.processes:
        asked = ChangeNodes(request_id=number, node=name, change=change)
        entry_node.processes["ccm"].post(Received(Local("crmd"), asked))


def abort_shutdown(context: FaultContext) -> None:
    """Shut a node down, but stop its workers before its resources have stopped, which keep running unmonitored."""
    node = context.node()
    if "crmd" not in node.processes or node.paused:
        return
    for resource_id in context.resources:
        rule = Misbehaviour("slow", resource_id, "stop", node=node.name, extra_ms=5_000, count=1)
        context.cluster.misbehave(rule)
    context.cluster.world.log(node.name, "operator", "shut down")
    context.cluster.shut_down(node.name)

    def stop_workers() -> None:
        if node.powered and node.supervisor.wanted:
            context.cluster.world.log(node.name, "operator", "loses patience: the workers are ended")
            context.cluster.end_workers(node.name)

    context.later(10, 3_000, stop_workers)
    context.later(10_000, 30_000, partial(_switch_off_and_on, node))


def standby_node(context: FaultContext) -> None:
    """Put a node into standby for a while. Either of the two changes may be lost."""
    context.turn_on_for_a_while(context.node().name, "standby", 1_000, 15_000)


def maintain_node(context: FaultContext) -> None:
    """Put a node into maintenance for a while."""
    context.turn_on_for_a_while(context.node().name, "maintenance", 1_000, 15_000)


def prefer_elsewhere(context: FaultContext) -> None:
    if context.resources:
        resource_id = context.chance.choice(context.resources)
        node = context.chance.choice(list(context.cluster.world.nodes))
        context.configure(f"location wish-{resource_id} {resource_id} {context.chance.randrange(1, 1_000)}: {node}")


def slow_start(context: FaultContext) -> None:
    """Make two starts of a resource slow, but not so slow that they time out."""
    if context.resources:
        extra_ms = context.chance.randrange(500, 18_000)
        rule = Misbehaviour("slow", context.chance.choice(context.resources), "start", extra_ms=extra_ms, count=2)
        context.cluster.misbehave(rule)


def limit_batches(context: FaultContext) -> None:
    context.configure(f"property batch-limit={context.chance.choice((0, 1, 2))}")


def cut_link(context: FaultContext) -> None:
    names = list(context.cluster.world.nodes)
    if len(names) < 2:
        return
    one, other = context.chance.sample(names, 2)
    context.cluster.cut(one, other, both_ways=context.chance.random() < 0.5)
    context.later(100, 15_000, lambda: heal_link(context, one, other))


def flap_link(context: FaultContext) -> None:
    """Cut and restore a link several times, at intervals close to the failure detection time."""
    names = list(context.cluster.world.nodes)
    one, other = context.chance.sample(names, 2)
    both_ways = context.chance.random() < 0.5
    at_ms = 0
    for _ in range(context.chance.randrange(2, 6)):
        context.at(at_ms, lambda: context.cluster.cut(one, other, both_ways=both_ways))
        at_ms += context.chance.randrange(50, 3_000)
        context.at(at_ms, lambda: heal_link(context, one, other))
        at_ms += context.chance.randrange(50, 2_000)


def isolate_node(context: FaultContext) -> None:
    node = context.node()
    for other in context.cluster.world.nodes:
        if other != node.name:
            context.cluster.cut(node.name, other)
            context.later(100, 15_000, lambda other=other: heal_link(context, node.name, other))  # type: ignore[misc]


def heal_link(context: FaultContext, one: str, other: str) -> None:
    context.cluster.world.log("network", "operator", f"heal {one} <-> {other}")
    context.cluster.world.network.heal(one, other)
    context.cluster.world.network.heal(other, one)


def storm(context: FaultContext) -> None:
    """Inject packet loss, duplication, reordering and jitter for some seconds."""
    quality = context.cluster.world.network.quality
    quality.loss = context.chance.choice((0.0, 0.02, 0.1, 0.3))
    quality.duplication = context.chance.choice((0.0, 0.1))
    quality.reordering = context.chance.choice((0.0, 0.1))
    quality.jitter_us = context.chance.choice((0, 1_000, 20_000))
    context.later(200, 8_000, partial(restore_link_quality, context.cluster))


def restore_link_quality(cluster: Cluster) -> None:
    quality = cluster.world.network.quality
    quality.loss = quality.duplication = quality.reordering = 0.0
    quality.jitter_us = 0


def slow_disk(context: FaultContext) -> None:
    disk = context.node().disk
    disk.slow_share = 0.5

    def quick() -> None:
        disk.slow_share = 0.0

    context.later(500, 10_000, quick)


def fill_disk(context: FaultContext) -> None:
    """Make CIB writes fail on one node for a while. No change may be acknowledged unless it is durable."""
    node = context.node()
    context.cluster.fill_disk(node.name, full=True)
    context.later(300, 8_000, lambda: context.cluster.fill_disk(node.name, full=False))


def step_clock(context: FaultContext) -> None:
    context.node().set_clock(context.chance.randrange(-3_600_000, 3_600_000))


def break_resource(context: FaultContext) -> None:
    if not context.resources:
        return
    resource_id = context.chance.choice(context.resources)
    for node in context.cluster.powered():
        if node.agents.state(resource_id) == "started":
            node.agents.break_resource(resource_id)


def break_agent(context: FaultContext) -> None:
    """Make one start or monitor fail, hang or take long. Failed stops need fencing, and are left to `break_stop`."""
    if not context.resources:
        return
    kind = context.chance.choice(("fails", "hangs", "slow"))
    operation = context.chance.choice(("start", "monitor"))
    resource_id = context.chance.choice(context.resources)
    context.cluster.misbehave(Misbehaviour(kind, resource_id, operation, extra_ms=3_000, count=1))  # type: ignore[arg-type]


def break_stop(context: FaultContext) -> None:
    if not context.resources:
        return
    kind = context.chance.choice(("fails", "hangs"))
    rule = Misbehaviour(kind, context.chance.choice(context.resources), "stop", count=1)  # type: ignore[arg-type]
    context.cluster.misbehave(rule)


def slow_stop(context: FaultContext) -> None:
    """Make two stops of a resource slow, but not so slow that they time out. The takeover grace must cover them."""
    if context.resources:
        extra_ms = context.chance.randrange(500, 15_000)
        rule = Misbehaviour("slow", context.chance.choice(context.resources), "stop", extra_ms=extra_ms, count=2)
        context.cluster.misbehave(rule)


def isolate_slow_node(context: FaultContext) -> None:
    """Partition a node from all others, and make the next stop of every resource slow."""
    for resource_id in context.resources:
        extra_ms = context.chance.randrange(500, 15_000)
        context.cluster.misbehave(Misbehaviour("slow", resource_id, "stop", extra_ms=extra_ms, count=1))
    isolate_node(context)


STUCK_MS = 30_000


def isolate_stuck_node(context: FaultContext) -> None:
    """Partition a node whose stops hang, so that its watchdog must reset it. After STUCK_MS the operator resets it."""
    node = context.node()
    boot = node.boot
    stuck = Misbehaviour("hangs", "", "stop", node=node.name)
    context.cluster.misbehave(stuck)
    for other in context.cluster.world.nodes:
        if other != node.name:
            context.cluster.cut(node.name, other)
            context.at(STUCK_MS, lambda other=other: heal_link(context, node.name, other))  # type: ignore[misc]

    def free() -> None:
        stuck.count = 0
        if node.powered and node.boot == boot:
            node.power_cycle("the operator resets it")

    context.at(STUCK_MS - 1, free)


def freeze_host(context: FaultContext) -> None:
    """Freeze a whole machine, usually beyond its watchdog timeout. The watchdog keeps running."""
    context.pause(context.node(), 5_000, 40_000)


def break_switch(context: FaultContext) -> None:
    kind = context.chance.choice(("fails", "hangs", "slow"))
    fault = SwitchFault(kind, extra_ms=5_000, count=context.chance.randrange(1, 3))  # type: ignore[arg-type]
    context.cluster.break_switch(fault)


def break_register(context: FaultContext) -> None:
    """Make the tie-breaker dead, slow, unreachable or lossy, and partition the cluster so that it is needed."""
    world = context.cluster.world
    register, chance = world.register, context.chance
    match chance.choice(("dead", "slow", "unreachable", "mute", "well")):
        case "dead":
            register.is_dead = True
        case "slow":
            register.delay_us = chance.randrange(5_000, 3_000_000)
        case "unreachable":
            register.unreachable = {name for name in world.nodes if chance.random() < 0.5}
        case "mute":
            register.lost_answers = 0.5
    world.log("register", "operator", f"is now {register!r}"[:200])
    context.later(500, 15_000, register.repair)
    split(context)


def silence_ping(context: FaultContext) -> None:
    """Make the ping node silent or unreachable for a while, and partition the cluster so that it is needed."""
    network = context.cluster.world.network
    if context.chance.random() < 0.5:
        network.silent_pings.add(PING_ADDRESS)
        context.later(500, 15_000, lambda: network.silent_pings.discard(PING_ADDRESS))
    else:
        name = context.node().name
        network.cut(name, PING_ADDRESS)
        context.later(500, 15_000, lambda: network.heal(name, PING_ADDRESS))
    split(context)


def split(context: FaultContext) -> None:
    """Partition the cluster into two halves for a while."""
    names = list(context.cluster.world.nodes)
    half = set(context.chance.sample(names, len(names) // 2))
    links = [(one, other) for one in names for other in names if one in half and other not in half]
    for one, other in links:
        context.cluster.cut(one, other)
    healed_ms = context.chance.randrange(500, 15_000)
    for one, other in links:
        context.at(healed_ms, partial(heal_link, context, one, other))


FaultInjector = Callable[[FaultContext], None]

WORKERS: tuple[FaultInjector, ...] = (kill_worker, crash_worker, freeze_worker, restart_worker)
"""Faults of single workers. They must not restart any resource (worker recovery)."""

NETWORK: tuple[FaultInjector, ...] = (cut_link, flap_link, isolate_node, storm, step_clock, slow_disk, fill_disk)

TIE_BREAKERS: dict[str, tuple[FaultInjector, ...]] = {
    "": (),
    "register": (break_register,) * 4,
    "ping": (silence_ping,) * 4,
}
"""The faults for each kind of tie-breaker."""

HARMLESS: tuple[FaultInjector, ...] = (
    *WORKERS, *NETWORK, pull_the_plug, shut_down_node, standby_node, break_resource, break_agent, slow_stop,
    isolate_slow_node,
)  # fmt: skip
"""Faults under which the takeover grace prevents multiple active instances, even without fencing."""

OPERATORS: tuple[FaultInjector, ...] = (
    maintain_node, prefer_elsewhere, prefer_elsewhere, slow_start, slow_start, limit_batches, isolate_node,
)  # fmt: skip
"""Configuration changes that operators make during faults."""

EVERYTHING: tuple[FaultInjector, ...] = (
    *HARMLESS, pause_node, pause_node, break_stop, break_switch, abort_shutdown,
)  # fmt: skip
"""The faults for clusters with fencing."""

SELF_FENCING: tuple[FaultInjector, ...] = (
    *WORKERS, *NETWORK, pull_the_plug, shut_down_node, standby_node, break_resource, isolate_stuck_node,
    isolate_stuck_node, freeze_host, pause_node,
)  # fmt: skip
"""Faults that watchdogs cover without a fence device. A failed stop on a member is not among them: it needs stonithd.
"""

NODE_CHANGES: tuple[FaultInjector, ...] = (add_node, delete_node) * 5
"""Repeated, so that these are chosen nearly as often as all other faults together."""

FAULT_PAUSE_US = (20 * MS, 4 * SECOND)
"""The range of pauses between faults: short enough for faults to overlap, long enough for some recoveries to finish."""
