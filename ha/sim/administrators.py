# SPDX-License-Identifier: GPL-2.0-or-later
"""Fault injectors that act as administrators: each reconfigures or restarts something, and reverts that later.

A change or its reversal may be refused, or be lost with the worker that received it. The swarm therefore reverts all
changes once more at the end, with `revert_changes`.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from xml.sax.saxutils import quoteattr

from ha.cib.msg import Operation, Write
from ha.crm.msg import Cleanup
from ha.sim.agents import Misbehaviour
from ha.sim.faults import FaultContext, FaultInjector, isolate_node, kill_worker, pull_the_plug, start_stopped_workers
from ha.sim.node import Node
from ha.sim.programs import Program
from ha.stonith.msg import FenceNode

EXTRA = "extra"
"""The id of the resource that `add_resource` adds and deletes."""

LIVE = "vm"
"""The id of the resource that supports live migration."""

HAND_TIMEOUT_MS = 20_000

USUAL = {"is-managed": "true", "target-role": "Started", "migration-threshold": "0"}


def _write(context: FaultContext, operation: Operation, xpath: str, xml: str = "") -> None:
    """Send a CIB write through a random node, without waiting for the answer."""
    process = context.node().processes.get("cib")
    if process is not None:
        number = f"administrator-{context.cluster.request_id()}"
        context.cluster.world.log(process.host.name, "operator", f"{operation} {xpath} {xml}")
        write = Write(request_id=number, operation=operation, xpath=xpath, xml=xml, allow_create=True)
        Program("administrator", process, lambda _: None).send(write)


def meta_xml(resource_id: str, values: dict[str, str]) -> str:
    pairs = "".join(
        f'<nvpair id="{resource_id}-meta-attributes-{name}" name="{name}" value={quoteattr(value)}/>'
        for name, value in values.items()
    )
    attributes = f'<meta_attributes id="{resource_id}-meta-attributes">{pairs}</meta_attributes>'
    return f'<primitive id="{resource_id}">{attributes}</primitive>'


def _set_meta(context: FaultContext, resource_id: str, name: str, value: str) -> None:
    _write(context, "modify", f"//primitive[@id='{resource_id}']", meta_xml(resource_id, {name: value}))


def _for_a_while(context: FaultContext, name: str, value: str) -> None:
    if context.resources:
        set_meta_for_a_while(context, context.chance.choice(context.resources), name, value)


def set_meta_for_a_while(context: FaultContext, resource_id: str, name: str, value: str) -> None:
    _set_meta(context, resource_id, name, value)
    if name == "is-managed":
        context.unmanaged.add(resource_id)
    context.later(500, 15_000, lambda: _set_meta(context, resource_id, name, USUAL[name]))


def unmanage_resource(context: FaultContext) -> None:
    """Make a random resource unmanaged for a while, whatever the state of the nodes."""
    _for_a_while(context, "is-managed", "false")


def stop_resource(context: FaultContext) -> None:
    _for_a_while(context, "target-role", "Stopped")


def lower_threshold(context: FaultContext) -> None:
    _for_a_while(context, "migration-threshold", "1")


def maintain_cluster(context: FaultContext) -> None:
    context.configure("property maintenance-mode=true")
    context.later(500, 15_000, lambda: context.configure("property maintenance-mode=false"))


def ban_resource(context: FaultContext) -> None:
    """Ban a resource from a node for a while, like `crm_resource --ban` and `--clear`."""
    if context.resources:
        resource_id = context.chance.choice(context.resources)
        node = context.chance.choice(list(context.cluster.world.nodes))
        context.configure(f"location ban-{resource_id} {resource_id} -inf: {node}")
        context.later(500, 10_000, lambda: context.configure(f"location ban-{resource_id} {resource_id} 0: {node}"))


def add_resource(context: FaultContext) -> None:
    """Add a resource, and later delete it while it runs, possibly on an unreachable node."""
    context.configure(f"primitive {EXTRA} ocf:heartbeat:Dummy op monitor interval=10s")
    context.later(1_000, 15_000, lambda: _write(context, "delete", f"//primitive[@id='{EXTRA}']"))


def clean_up(context: FaultContext, candidates: tuple[str, ...] = ()) -> None:
    """Run `crm_resource --cleanup`, or `--refresh`, which erases the history and probes again.

    It applies to one of the candidates. By default these are each resource, and all at once.
    """
    process = context.node().processes.get("crmd")
    if process is not None:
        resource_id = context.chance.choice(candidates or ("", *context.resources))
        only_failed = context.chance.random() < 0.5
        context.cluster.world.log(process.host.name, "operator", f"clean up {resource_id}, only failed: {only_failed}")
        request = Cleanup(request_id=context.cluster.request_id(), resource_id=resource_id, only_failed=only_failed)
        Program("administrator", process, lambda _: None).send(request)


def fail_during_failover(context: FaultContext) -> None:
    """Power off a node, usually the DC, and kill workers on the other nodes during the failover."""
    cluster, chance = context.cluster, context.chance
    leaders = [node for node in cluster.powered() if "tengine" in node.processes]
    lost = chance.choice(leaders) if leaders and chance.random() < 0.8 else context.node()
    context.unplug(lost, 2_000)
    for _ in range(chance.randrange(1, 6)):
        context.later(900, 2_000, partial(kill_worker, context))


def fail_during_migration(context: FaultContext) -> None:
    """Trigger a live migration, and during it power off a node, partition one, or kill a worker."""
    chance = context.chance
    node = chance.choice(list(context.cluster.world.nodes))
    context.configure(f"location wish-{LIVE} {LIVE} {chance.randrange(1, 1_000)}: {node}")
    context.later(10, 300, lambda: chance.choice((pull_the_plug, isolate_node, kill_worker))(context))


def fence_by_hand(context: FaultContext) -> None:
    """Run `stonith_admin --reboot` against a random node, which may be healthy."""
    fence_host(context, lambda: context.node().name)


def fence_host(context: FaultContext, pick_target: Callable[[], str]) -> None:
    process = context.node().processes.get("stonithd")
    if process is not None:
        target = pick_target()
        context.cluster.world.log(process.host.name, "operator", f"fence {target}")
        request = FenceNode(
            request_id=context.cluster.request_id(), target=target, action="reboot", timeout_ms=HAND_TIMEOUT_MS
        )
        Program("administrator", process, lambda _: None).send(request)


def restart_on(context: FaultContext, node: Node) -> None:
    """Stop the cluster software on the node, and start it again later if it has stopped. The machine stays on."""
    if "crmd" not in node.processes or node.paused:
        return
    context.cluster.world.log(node.name, "operator", "shut down")
    context.cluster.shut_down(node.name)
    for _ in range(3):
        context.later(300, 15_000, partial(start_stopped_workers, context, node))


def restart_node(context: FaultContext) -> None:
    restart_on(context, context.node())


def restart_cluster(context: FaultContext) -> None:
    """Restart the cluster software on all nodes, stopping and starting them in random orders."""
    for node in context.cluster.world.nodes.values():
        context.later(0, 2_000, partial(restart_on, context, node))


def fail_during_probe(context: FaultContext) -> None:
    """Clean up resources with slow probes. During the probes, restart or partition a node, or kill a worker."""
    chance = context.chance
    for resource_id in context.resources:
        extra_ms, count = chance.randrange(500, 5_000), len(context.cluster.world.nodes)
        context.cluster.misbehave(Misbehaviour("slow", resource_id, "monitor", extra_ms=extra_ms, count=count))
    clean_up(context)
    context.later(0, 1_000, lambda: chance.choice((restart_node, isolate_node, kill_worker))(context))


RESTARTS: tuple[FaultInjector, ...] = (
    restart_node,
    restart_node,
    restart_cluster,
    fail_during_probe,
    fail_during_probe,
)

ADMINISTRATORS: tuple[FaultInjector, ...] = (
    unmanage_resource, unmanage_resource, stop_resource, lower_threshold, maintain_cluster, ban_resource, add_resource,
    add_resource, clean_up, clean_up, fail_during_failover, fail_during_failover,
)  # fmt: skip

WITH_FENCING: tuple[FaultInjector, ...] = (fence_by_hand,)


def revert_changes(resources: tuple[str, ...], write: Callable[[Operation, str, str], None]) -> None:
    """Revert every change that these injectors may have left in the configuration."""
    for resource_id in resources:
        write("modify", f"//primitive[@id='{resource_id}']", meta_xml(resource_id, USUAL))
    write("delete-all", "//rsc_location[starts-with(@id, 'ban-')]", "")
    write("delete-all", f"//primitive[@id='{EXTRA}']", "")
