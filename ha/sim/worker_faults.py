# SPDX-License-Identifier: GPL-2.0-or-later
"""The swarm's injectors for workers that fail halfway: they run, so rmd keeps the node, but they achieve nothing."""

from __future__ import annotations

from ha.rmd.model import Recovery
from ha.sim.agenda import MS
from ha.sim.cluster import Cluster
from ha.sim.faults import FaultContext, FaultInjector, heal_link
from ha.sim.node import Node

LASTS_MS = (5_000, 55_000)
"""Often longer than the peers wait for a watchdog, and shorter than apphbd tolerates a starved worker."""
CLUSTER_LAYER = ("heartbeat", "heartbeat", "ccm")
RESTART_LIMIT = Recovery()


def restart_again_and_again(context: FaultContext) -> None:
    """Kill one worker at intervals that stay below rmd's limit. Its node may be partitioned meanwhile."""
    node = context.node()
    _kill_repeatedly(context, node, context.chance.choice((*CLUSTER_LAYER, *sorted(set(node.processes) - {"rmd"}))))


def restart_cluster_layer_again_and_again(context: FaultContext) -> None:
    _kill_repeatedly(context, context.node(), context.chance.choice(CLUSTER_LAYER))


def _kill_repeatedly(context: FaultContext, node: Node, worker: str) -> None:
    chance, boot, agenda = context.chance, node.boot, context.cluster.world.agenda
    least_ms = RESTART_LIMIT.period_ms // RESTART_LIMIT.max_restarts
    interval_ms, lasts_ms = chance.randrange(least_ms + 50, least_ms + 900), chance.randrange(*LASTS_MS)

    def kill() -> None:
        since_us = agenda.now_us - RESTART_LIMIT.period_ms * MS
        recent = sum(at_us > since_us for at_us in node.supervisor.restarts.get(worker, ()))
        if node.boot == boot and not node.paused and worker in node.processes and recent < RESTART_LIMIT.max_restarts:
            context.cluster.kill(node.name, worker)

    for delay_ms in range(0, lasts_ms, interval_ms):
        context.at(delay_ms, kill)
    _maybe_isolate(context, node, lasts_ms)


def starve_worker(context: FaultContext) -> None:
    """Pause a worker that rmd does not replace, because it only waits for a processor. Its node may be partitioned."""
    node = context.node()
    process = node.processes.get(context.chance.choice((*CLUSTER_LAYER, *sorted(set(node.processes) - {"rmd"}))))
    if process is None or process.frozen:
        return
    lasts_ms = context.chance.randrange(*LASTS_MS)
    context.cluster.world.log(node.name, "operator", f"starve {process.name}")
    process.freeze()

    def thaw() -> None:
        if process.alive and process.frozen:
            context.cluster.thaw(node.name, process.name)

    context.at(lasts_ms, thaw)
    _maybe_isolate(context, node, lasts_ms)


def _maybe_isolate(context: FaultContext, node: Node, lasts_ms: int) -> None:
    if context.chance.random() < 0.5:
        return
    others = [name for name in context.cluster.world.nodes if name != node.name]

    def heal() -> None:
        for other in others:
            heal_link(context, node.name, other)

    context.later(0, LASTS_MS[0] // 2, lambda: context.cluster.isolate(node.name))
    context.at(lasts_ms, heal)


def reload_node(context: FaultContext) -> None:
    reload(context.cluster, context.node())


def reload(cluster: Cluster, node: Node) -> None:
    """Restart all workers of a node at once, as a reload or an upgrade does."""
    for process in list(node.processes.values()):
        if process.name != "rmd" and not (process.ending or process.frozen or node.paused):
            cluster.restart(node.name, process.name)


WITHOUT_FENCING: tuple[FaultInjector, ...] = (restart_cluster_layer_again_and_again, reload_node)
"""A partitioned node still stops its resources within the takeover grace."""

WITH_FENCING: tuple[FaultInjector, ...] = (restart_again_and_again, starve_worker, reload_node)
"""These need a fence device or watchdogs."""
