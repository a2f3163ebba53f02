# SPDX-License-Identifier: GPL-2.0-or-later
"""The commands and faults of a run in rounds (`ha.sim.rounds`). One that justifies a restart records that cause.

Failures of agents and losses of nodes are not recorded here. The run observes them, because many have no effect.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from msgspec import Struct

from ha.crm.msg import Cleanup, FailResource
from ha.sim import corosync_faults, faults, targeted_faults
from ha.sim.administrators import LIVE, fail_during_failover, maintain_cluster, restart_on, unmanage_resource
from ha.sim.agents import Misbehaviour
from ha.sim.causes import Causes
from ha.sim.faults import FaultContext, FaultInjector, heal_link
from ha.sim.programs import Program
from ha.sim.remote import faults as remote_faults
from ha.sim.remote.hosts import remote_hosts

MAX_DELAY_MS = 500
"""Reports are held up for at most this long, which is half of the default deadtime."""

FAILURES = (("", 0), ("", 0), ("", 0), ("monitor", 1_000), ("monitor", 2_000), ("monitor", 0), ("start", 0))
"""The operations and intervals to which a cleanup may be limited."""


class Round(Struct):
    """What a command works with. `primitives` has the kind and the agent of every primitive, by id."""

    context: FaultContext
    causes: Causes
    primitives: dict[str, str]
    is_rough: bool
    """Nodes may fail in this round."""

    def resource(self) -> str:
        return self.context.chance.choice(self.context.resources)

    def machine(self) -> str:
        return self.context.chance.choice(list(self.context.cluster.world.computers))

    def merge_into(self, resource_id: str, words: str) -> None:
        self.context.cluster.world.log("operator", "operator", f"change {resource_id}: {words}")
        self.context.configure(f"primitive {resource_id} {self.primitives[resource_id]} {words}")

    def send(self, request: Cleanup | FailResource) -> None:
        """Send a request to the crmd of a random node, without waiting for the answer."""
        if (process := self.context.node().processes.get("crmd")) is not None:
            self.context.cluster.world.log(process.host.name, "operator", repr(request))
            Program("operator", process, lambda _: None).send(request)


Command = Callable[[Round], None]


def command(injector: FaultInjector) -> Command:
    """Return a command for an injector that records no cause."""
    return lambda round_: injector(round_.context)


# Commands that justify no restart ------------------------------------------------------------------------------------


def clean_up(round_: Round, resource_id: str | None = None) -> None:
    """Run `crm_resource --cleanup` or `--refresh`, with or without a resource, a node, an operation and an interval."""
    chance = round_.context.chance
    if resource_id is None:
        resource_id = chance.choice(("", "", *round_.primitives))
    operation, interval_ms = chance.choice(FAILURES)
    round_.send(Cleanup(
        request_id=round_.context.cluster.request_id(), resource_id=resource_id, only_failed=chance.random() < 0.4,
        node=chance.choice(("", "", round_.machine())), operation=operation, interval_ms=interval_ms,
    ))  # fmt: skip


def delay_reports(round_: Round) -> None:
    """Drop the packets to the DC for a moment, so that results are late."""
    context = round_.context
    healed_ms = context.chance.randrange(50, MAX_DELAY_MS)
    for dc in [node.name for node in context.cluster.powered() if "tengine" in node.processes]:
        for name in [name for name in context.cluster.world.nodes if name != dc]:
            context.cluster.cut(name, dc, both_ways=False)
            context.at(healed_ms, partial(heal_link, context, name, dc))


def overtake_results(round_: Round, resource_id: str | None = None) -> None:
    """Clean up while results are on their way to the DC, which may then be replaced."""
    context, chance = round_.context, round_.context.chance
    if chance.random() < 0.5:
        context.later(0, 120, partial(delay_reports, round_))
    context.later(0, 200, partial(clean_up, round_, resource_id))
    if chance.random() < 0.2:
        context.later(0, 300, partial(targeted_faults.kill_dc_worker, context))


def end_maintenance_and_clean_up(round_: Round) -> None:
    """Do what a maintenance script does at its end, when all monitors are about to begin again."""
    context = round_.context
    context.configure("property maintenance-mode=true")

    def end() -> None:
        context.configure("property maintenance-mode=false")
        overtake_results(round_)

    context.later(100, 6_000, end)


def change_timeout(round_: Round) -> None:
    """Change the timeout of a resource's monitors, which restarts only them."""
    timeout_s = round_.context.chance.randrange(15, 25)
    round_.context.configure(f"op_defaults timeout={timeout_s}s")


def slow_down(round_: Round) -> None:
    """Make some calls of a resource's agent slow, but not so slow that they time out."""
    chance = round_.context.chance
    operation = chance.choice(("monitor", "monitor", "monitor", "start", "stop", "promote"))
    rule = Misbehaviour("slow", round_.resource(), operation, extra_ms=chance.randrange(100, 1_900), count=6)
    round_.context.cluster.misbehave(rule)


# Commands that justify restarts --------------------------------------------------------------------------------------


def change_parameter(round_: Round) -> None:
    resource_id = round_.resource()
    round_.causes.add_restart(resource_id)
    round_.merge_into(resource_id, f"params fake={round_.context.chance.randrange(1_000)}")


def report_failure(round_: Round) -> None:
    """Run `crm_resource --fail`."""
    resource_id, context = round_.resource(), round_.context
    round_.causes.add_relocation(resource_id)
    node = context.chance.choice(context.cluster.places().get(resource_id) or [round_.machine()])
    round_.send(FailResource(request_id=context.cluster.request_id(), resource_id=resource_id, node=node))


def migrate(round_: Round) -> None:
    round_.causes.add_relocation(LIVE)
    for node in round_.context.cluster.places().get(LIVE, ()):
        round_.context.configure(f"location ban-{LIVE} {LIVE} -inf: {node}")


def standby_node(round_: Round) -> None:
    name = round_.context.node().name
    round_.causes.add_nodes([name])
    round_.context.turn_on_for_a_while(name, "standby", 300, 9_000)


def restart_node(round_: Round) -> None:
    node = round_.context.node()
    round_.causes.add_nodes([node.name])
    restart_on(round_.context, node)


def on_remote_nodes(injector: FaultInjector) -> Command:
    def inject(round_: Round) -> None:
        round_.causes.add_nodes(host.name for host in remote_hosts(round_.context.cluster.world))
        injector(round_.context)

    return inject


def anywhere(injector: FaultInjector) -> Command:
    def inject(round_: Round) -> None:
        round_.causes.add_nodes(round_.context.cluster.world.nodes)
        injector(round_.context)

    return inject


HARMLESS: tuple[Command, ...] = (
    clean_up, clean_up, clean_up, overtake_results, end_maintenance_and_clean_up, end_maintenance_and_clean_up,
    change_timeout, slow_down, slow_down, delay_reports,
    *map(command, (maintain_cluster, faults.maintain_node, unmanage_resource, targeted_faults.kill_dc_worker)),
    *map(command, faults.WORKERS),
)  # fmt: skip
"""The commands and faults that must not disturb any resource."""

ON_RESOURCES: tuple[Command, ...] = (
    change_parameter, change_parameter, report_failure, migrate, command(faults.break_resource),
    command(faults.break_agent),
)  # fmt: skip

ON_NODES: tuple[Command, ...] = (
    standby_node, restart_node,
    *map(command, (faults.pull_the_plug, faults.isolate_node, faults.cut_link, faults.storm, fail_during_failover)),
)  # fmt: skip

WITH_FENCING: tuple[Command, ...] = (command(faults.pause_node), anywhere(faults.break_stop))

ON_COROSYNC: tuple[Command, ...] = tuple(map(anywhere, corosync_faults.DAEMONS))

HARMLESS_REMOTELY: tuple[Command, ...] = tuple(
    map(command, (remote_faults.hit_connection_worker, remote_faults.maintain_remote))
)

ON_REMOTE_NODES: tuple[Command, ...] = tuple(map(on_remote_nodes, (
    remote_faults.lose_connection_host, remote_faults.power_off_remote, remote_faults.kill_remoted,
    remote_faults.standby_remote, remote_faults.cut_off_remote,
)))  # fmt: skip
"""These need fencing."""
