# SPDX-License-Identifier: GPL-2.0-or-later
"""People who reconfigure a cluster while it is in trouble: each does one thing, and takes it back after a while.

Whether anybody hears them is chance: what they write may be refused, or lost with the worker that was told. So the
swarm takes everything back once more at the end (`as_it_was`).
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from xml.sax.saxutils import quoteattr

from ha.cib.msg import Operation, Write
from ha.crm.msg import Cleanup
from ha.sim.agents import Misbehaviour
from ha.sim.faults import Trouble, Troublemaker, isolate_node, kill_worker, pull_the_plug
from ha.sim.node import Node
from ha.sim.programs import Program
from ha.stonith.msg import FenceNode

EXTRA = "extra"
"""A resource that comes and goes."""

LIVE = "vm"
"""A resource that can be moved live."""

HAND_TIMEOUT_MS = 20_000

USUAL = {"is-managed": "true", "target-role": "Started", "migration-threshold": "0"}


def _write(trouble: Trouble, operation: Operation, xpath: str, xml: str = "") -> None:
    """By way of some node, without waiting for what it says."""
    process = trouble.node().processes.get("cib")
    if process is not None:
        number = f"administrator-{trouble.cluster.request_id()}"
        trouble.cluster.world.log(process.host.name, "operator", f"{operation} {xpath} {xml}")
        write = Write(request_id=number, operation=operation, xpath=xpath, xml=xml, allow_create=True)
        Program("administrator", process, lambda _: None).say(write)


def meta_xml(resource_id: str, values: dict[str, str]) -> str:
    pairs = "".join(
        f'<nvpair id="{resource_id}-meta-attributes-{name}" name="{name}" value={quoteattr(value)}/>'
        for name, value in values.items()
    )
    attributes = f'<meta_attributes id="{resource_id}-meta-attributes">{pairs}</meta_attributes>'
    return f'<primitive id="{resource_id}">{attributes}</primitive>'


def _set_meta(trouble: Trouble, resource_id: str, name: str, value: str) -> None:
    _write(trouble, "modify", f"//primitive[@id='{resource_id}']", meta_xml(resource_id, {name: value}))


def _for_a_while(trouble: Trouble, name: str, value: str) -> None:
    if trouble.resources:
        resource_id = trouble.chance.choice(trouble.resources)
        _set_meta(trouble, resource_id, name, value)
        if name == "is-managed":
            trouble.unmanaged.add(resource_id)
        trouble.later(500, 15_000, lambda: _set_meta(trouble, resource_id, name, USUAL[name]))


def unmanage_resource(trouble: Trouble) -> None:
    """`crm resource unmanage`, and `manage` later: wherever it runs, and whoever is away then."""
    _for_a_while(trouble, "is-managed", "false")


def stop_resource(trouble: Trouble) -> None:
    _for_a_while(trouble, "target-role", "Stopped")


def lower_threshold(trouble: Trouble) -> None:
    _for_a_while(trouble, "migration-threshold", "1")


def maintain_cluster(trouble: Trouble) -> None:
    trouble.tell("property maintenance-mode=true")
    trouble.later(500, 15_000, lambda: trouble.tell("property maintenance-mode=false"))


def ban_resource(trouble: Trouble) -> None:
    """`crm_resource --ban`, and `--clear` later."""
    if trouble.resources:
        resource_id = trouble.chance.choice(trouble.resources)
        node = trouble.chance.choice(list(trouble.cluster.world.nodes))
        trouble.tell(f"location ban-{resource_id} {resource_id} -inf: {node}")
        trouble.later(500, 10_000, lambda: trouble.tell(f"location ban-{resource_id} {resource_id} 0: {node}"))


def add_resource(trouble: Trouble) -> None:
    """A new resource, and it is deleted again while it runs, perhaps on a node that is away."""
    trouble.tell(f"primitive {EXTRA} ocf:heartbeat:Dummy op monitor interval=10s")
    trouble.later(1_000, 15_000, lambda: _write(trouble, "delete", f"//primitive[@id='{EXTRA}']"))


def clean_up(trouble: Trouble) -> None:
    """`crm_resource --cleanup`, or `--refresh`, which forgets where things run and probes again."""
    process = trouble.node().processes.get("crmd")
    if process is not None:
        resource_id = trouble.chance.choice(("", *trouble.resources))
        only_failed = trouble.chance.random() < 0.5
        trouble.cluster.world.log(process.host.name, "operator", f"clean up {resource_id}, only failed: {only_failed}")
        request = Cleanup(request_id=trouble.cluster.request_id(), resource_id=resource_id, only_failed=only_failed)
        Program("administrator", process, lambda _: None).say(request)


def strike_at_takeover(trouble: Trouble) -> None:
    """The DC is lost, or any other node, and workers of the others die while they take over."""
    cluster, chance = trouble.cluster, trouble.chance
    leaders = [node for node in cluster.powered() if "tengine" in node.processes]
    lost = chance.choice(leaders) if leaders and chance.random() < 0.8 else trouble.node()
    lost.power_off("pulled plug")
    trouble.later(2_000, 20_000, lost.power_on)

    def kill_one() -> None:
        process = trouble.worker()
        if process is not None:
            cluster.kill(process.host.name, process.name)

    for _ in range(chance.randrange(1, 6)):
        trouble.later(900, 2_000, kill_one)


def strike_at_migration(trouble: Trouble) -> None:
    """Something moves live, and on its way a node is lost, cut off, or one of its workers dies."""
    chance = trouble.chance
    node = chance.choice(list(trouble.cluster.world.nodes))
    trouble.tell(f"location wish-{LIVE} {LIVE} {chance.randrange(1, 1_000)}: {node}")
    trouble.later(10, 300, lambda: chance.choice((pull_the_plug, isolate_node, kill_worker))(trouble))


def fence_by_hand(trouble: Trouble) -> None:
    """`stonith_admin --reboot`, of a node that is well perhaps."""
    process = trouble.node().processes.get("stonithd")
    if process is not None:
        target = trouble.node().name
        trouble.cluster.world.log(process.host.name, "operator", f"fence {target}")
        request = FenceNode(
            request_id=trouble.cluster.request_id(), target=target, action="reboot", timeout_ms=HAND_TIMEOUT_MS
        )
        Program("administrator", process, lambda _: None).say(request)


def _restart(trouble: Trouble, node: Node) -> None:
    """`systemctl stop`, and `start` later, if it has stopped by then: the machine stays on."""
    if "crmd" not in node.processes or node.paused:
        return
    trouble.cluster.world.log(node.name, "operator", "shut down")
    trouble.cluster.shut_down(node.name)

    def start() -> None:
        if node.powered and not node.paused and not node.processes:
            trouble.cluster.start_workers(node.name)

    for _ in range(3):
        trouble.later(300, 15_000, start)


def restart_node(trouble: Trouble) -> None:
    _restart(trouble, trouble.node())


def restart_cluster(trouble: Trouble) -> None:
    """All nodes, in any order, and they come back in another."""
    for node in trouble.cluster.world.nodes.values():
        trouble.later(0, 2_000, partial(_restart, trouble, node))


def strike_at_probe(trouble: Trouble) -> None:
    """While the probes after a refresh take their time nobody knows what runs; just then a node goes."""
    chance = trouble.chance
    for resource_id in trouble.resources:
        extra_ms, count = chance.randrange(500, 5_000), len(trouble.cluster.world.nodes)
        trouble.cluster.misbehave(Misbehaviour("slow", resource_id, "monitor", extra_ms=extra_ms, count=count))
    clean_up(trouble)
    trouble.later(0, 1_000, lambda: chance.choice((restart_node, isolate_node, kill_worker))(trouble))


MECHANICS: tuple[Troublemaker, ...] = (restart_node, restart_node, restart_cluster, strike_at_probe, strike_at_probe)

ADMINISTRATORS: tuple[Troublemaker, ...] = (
    unmanage_resource, unmanage_resource, stop_resource, lower_threshold, maintain_cluster, ban_resource, add_resource,
    add_resource, clean_up, clean_up, strike_at_takeover, strike_at_takeover,
)  # fmt: skip

WITH_FENCING: tuple[Troublemaker, ...] = (fence_by_hand,)


def as_it_was(resources: tuple[str, ...], write: Callable[[Operation, str, str], None]) -> None:
    """Everything that they may have left behind is taken back."""
    for resource_id in resources:
        write("modify", f"//primitive[@id='{resource_id}']", meta_xml(resource_id, USUAL))
    write("delete-all", "//rsc_location[starts-with(@id, 'ban-')]", "")
    write("delete-all", f"//primitive[@id='{EXTRA}']", "")
