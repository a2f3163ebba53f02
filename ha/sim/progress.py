# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks that one member cannot hold up a recovery.

Problem. A cluster that waits for ever breaks no other guarantee, and converges as soon as the swarm heals the fault.

Rule. One member of a converged cluster gets a fault that stays, and then a resource crashes. It must run again within
the time that docs/internals/cluster-layer.md states, and no other node may lose its power.
"""

from __future__ import annotations

from lxml import etree

from ha.cib.model.patience import patience_ms
from ha.crm.msg import Cleanup
from ha.sim import path_faults
from ha.sim.faults import FaultContext
from ha.sim.monitoring import monitor_intervals
from ha.sim.node import Node
from ha.sim.programs import Program
from ha.sim.world import Violation

GUARANTEE = "progress"
RECOVERY_MS = 5_000
"""Enough to find a shorter packet size, to wait for attrd, and to stop and start the resources."""
PATIENCES = 3
"""The longest case is that of two nodes: the DC gives way, and the other node then waits twice before it fences."""


def hold_up_a_recovery(context: FaultContext, *, deadtime_ms: int, fencing_ms: int | None) -> None:
    """Run the check on the first resource, and leave the fault to be repaired. Raises Violation.

    `fencing_ms` is the longest time that a fencing takes, or None if fencing is disabled.
    """
    cluster, resource = context.cluster, context.resources[0]
    world, home = cluster.world, cluster.node(cluster.places()[resource][0])
    dc = cluster.node(cluster.state(home.name).dc)
    cib = etree.fromstring(cluster.query(home.name).xml.encode())
    limit_ms = max(monitor_intervals(cib, resource)) + RECOVERY_MS
    boots = {node.name: node.boot for node in cluster.powered()}
    if world.options.get("ground", "heartbeat") == "heartbeat" and context.chance.random() < 0.4:
        path_faults.drop_long_packets_until_healed(context)
        fault = "a path that drops long packets"
    else:
        victim, worker = _stall_a_worker(context, dc, home, has_fencing=fencing_ms is not None)
        del boots[victim.name]
        limit_ms += PATIENCES * (patience_ms(deadtime_ms) + 2_000) + 3 * deadtime_ms + (fencing_ms or 0)
        fault = f"the stalled {worker} of {victim.name}"
    home.agents.break_resource(resource)
    is_recovered = world.run_while(
        lambda: all(node.agents.state(resource) != "started" for node in cluster.powered()), limit_ms, poll_ms=100
    )
    if not is_recovered:
        raise Violation(GUARANTEE, f"{fault} has held up the recovery of {resource} for {limit_ms} ms")
    for name, boot in boots.items():
        if not world.nodes[name].host.is_up_since(boot):
            raise Violation(GUARANTEE, f"the healthy node {name} was fenced because of {fault}")


def _stall_a_worker(context: FaultContext, dc: Node, home: Node, *, has_fencing: bool) -> tuple[Node, str]:
    """Pause a worker that rmd does not replace, and return its node and its name.

    Left out are the stalls that nothing but their end can resolve: the crmd of the DC or of the resource's node, and
    a cib of two nodes without fencing.
    """
    nodes = context.cluster.powered()
    choices = [(dc, "pengine"), (dc, "tengine"), (dc, "attrd"), (home, "attrd")]
    choices += [(node, "crmd") for node in nodes if node not in (dc, home)] * 2
    choices += [(node, "cib") for node in nodes if has_fencing or len(nodes) > 2] * 2
    victim, worker = context.chance.choice(choices)
    context.cluster.world.log(victim.name, "operator", f"starve {worker}")
    victim.processes[worker].freeze()
    if worker == "crmd":  # a refresh gives it an action to answer
        refresh = Cleanup(request_id=context.cluster.request_id(), resource_id=context.resources[-1], only_failed=False)
        Program("operator", dc.processes["crmd"], lambda _: None).send(refresh)
    return victim, worker
