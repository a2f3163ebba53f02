# SPDX-License-Identifier: GPL-2.0-or-later
"""The swarm's fault injectors for remote nodes, guest nodes and their connections."""

from __future__ import annotations

from functools import partial

from ha.sim.administrators import clean_up, fence_host, set_meta_for_a_while
from ha.sim.faults import MAX_CRASH_EFFECTS, WORKERS, FaultContext, FaultInjector, heal_link, isolate_node, slow_start
from ha.sim.node import Node
from ha.sim.remote.hosts import Guest, RemoteHost, remote_hosts

CONNECTION_WORKERS = ("connectd", "connectd", "lrmd", "crmd")


def _host(context: FaultContext) -> RemoteHost:
    return context.chance.choice(remote_hosts(context.cluster.world))


def _plain_host(context: FaultContext) -> RemoteHost:
    """Pick a remote host that is not a guest."""
    return context.chance.choice([host for host in remote_hosts(context.cluster.world) if not isinstance(host, Guest)])


def _connection_host(context: FaultContext) -> Node:
    """Pick a node that has a connection, or any node if the chosen remote host has none."""
    names = _host(context).connection_hosts()
    return context.cluster.node(names[0]) if names else context.node()


def hit_connection_worker(context: FaultContext) -> None:
    """Kill, crash or freeze a worker that takes part in the operations on a remote node."""
    cluster, chance = context.cluster, context.chance
    node, name = _connection_host(context), chance.choice(CONNECTION_WORKERS)
    if name not in node.processes:
        return
    match chance.choice(("kill", "crash", "freeze")):
        case "kill":
            cluster.kill(node.name, name)
        case "crash":
            cluster.crash(node.name, name, chance.randrange(MAX_CRASH_EFFECTS))
        case "freeze":
            cluster.freeze(node.name, name)


def move_connection(context: FaultContext) -> None:
    """Make a connection migrate. That of a guest follows its resource."""
    host = _host(context)
    resource_id = host.resource_id if isinstance(host, Guest) else host.name
    node = context.chance.choice(list(context.cluster.world.nodes))
    context.configure(f"location wish-{resource_id} {resource_id} 1000: {node}")


def hit_during_move(context: FaultContext) -> None:
    move_connection(context)
    context.later(5, 60, partial(hit_connection_worker, context))


def lose_connection_host(context: FaultContext) -> None:
    context.unplug(_connection_host(context))


def lose_during_move(context: FaultContext) -> None:
    move_connection(context)
    context.later(5, 60, partial(context.chance.choice((lose_connection_host, isolate_node)), context))


def move_to_remote(context: FaultContext) -> None:
    resource_id = context.chance.choice(context.resources)
    context.configure(
        f"location wish-{resource_id} {resource_id} {context.chance.randrange(1_000)}: {_host(context).name}"
    )


def standby_remote(context: FaultContext) -> None:
    context.turn_on_for_a_while(f"{_host(context).name}:remote", "standby", 100, 15_000)


def maintain_remote(context: FaultContext) -> None:
    context.turn_on_for_a_while(f"{_host(context).name}:remote", "maintenance", 100, 15_000)


def disable_connection(context: FaultContext) -> None:
    set_meta_for_a_while(context, _plain_host(context).name, "target-role", "Stopped")


def refresh_connection(context: FaultContext) -> None:
    clean_up(context, (_plain_host(context).name,))


def break_remote_resource(context: FaultContext) -> None:
    agents = _host(context).agents
    if running := [name for name in context.resources if agents.state(name) in ("started", "promoted")]:
        agents.break_resource(context.chance.choice(running))


def power_off_remote(context: FaultContext) -> None:
    context.unplug(_host(context))


def stop_remoted(context: FaultContext) -> None:
    _signal(context, "stop", "start")


def kill_remoted(context: FaultContext) -> None:
    _signal(context, "kill", "start")


def freeze_remoted(context: FaultContext) -> None:
    _signal(context, "freeze", "thaw")


def _signal(context: FaultContext, fault: str, repair: str) -> None:
    host = _host(context)
    host.signal(fault)
    context.later(10, context.chance.choice((3_000, 30_000)), partial(host.signal, repair))


def pause_remote(context: FaultContext) -> None:
    host = _host(context)
    if host.powered:
        host.pause()
        context.later(10, 30_000, host.resume)


def cut_off_remote(context: FaultContext) -> None:
    """Partition a remote host from its connection host, and from a random subset of the other nodes."""
    host, chance = _host(context), context.chance
    share, healed_ms = chance.choice((0.0, 0.5, 1.0)), chance.randrange(100, 40_000)
    for name in context.cluster.world.nodes:
        if name in host.connection_hosts() or chance.random() < share:
            context.cluster.cut(*chance.sample((name, host.name), 2), both_ways=chance.random() < 0.7)
            context.at(healed_ms, partial(heal_link, context, name, host.name))


def isolate_connection_host(context: FaultContext) -> None:
    """Partition a connection host from all other machines, remote hosts included."""
    node, healed_ms = _connection_host(context), context.chance.randrange(100, 30_000)
    for name in context.cluster.world.computers:
        if name != node.name:
            context.cluster.cut(node.name, name)
            context.at(healed_ms, partial(heal_link, context, node.name, name))


def fence_remote(context: FaultContext) -> None:
    fence_host(context, lambda: _plain_host(context).name)


UNNOTICED: tuple[FaultInjector, ...] = (
    *WORKERS, hit_connection_worker, hit_connection_worker, hit_connection_worker, move_connection, hit_during_move,
)  # fmt: skip
"""Faults that must not start, stop, promote or demote any resource, except connections."""

HARMLESS: tuple[FaultInjector, ...] = (
    hit_connection_worker, hit_connection_worker, move_connection, hit_during_move, lose_connection_host,
    lose_during_move, move_to_remote, move_to_remote, standby_remote, disable_connection, refresh_connection,
    break_remote_resource, power_off_remote, slow_start, clean_up,
)  # fmt: skip
"""Faults that never make a running remote host unreachable."""

WITHOUT_FENCING = tuple(injector for injector in HARMLESS if injector is not disable_connection)
"""A connection that is disabled while its host is lost leaves resources running. Only fencing covers that."""

EVERYTHING: tuple[FaultInjector, ...] = (
    *HARMLESS, maintain_remote, stop_remoted, kill_remoted, freeze_remoted, pause_remote, cut_off_remote,
    cut_off_remote, isolate_connection_host, fence_remote,
)  # fmt: skip
"""The faults for clusters with fencing."""
