# SPDX-License-Identifier: GPL-2.0-or-later
"""The swarm's injectors for disks that refuse writes, hang, are slow, or lose their contents.

Any number of disks may fail at once. A disk loses its contents only if the other nodes have everything that it had,
because no protocol can keep a change whose last copies are gone.
"""

from __future__ import annotations

from ha.ccm.model import state as ccm_state
from ha.corosync.core.membership import state as corosync_state
from ha.sim.adapters.cib import segments
from ha.sim.agenda import MS
from ha.sim.disk import Snapshot
from ha.sim.faults import FaultContext, FaultInjector
from ha.sim.node import Node
from ha.sim.worker_files import recorded_faults, unsaved

LONGEST_FAULT_MS = 40_000
"""Longer than a reboot and than a watchdog's timeout."""
OFF_MS = 8_000
"""How long a node is off before its disk is replaced. The others have formed a new view by then."""


def make_disk_read_only(context: FaultContext) -> None:
    node = context.node()
    node.disk.fault = "read-only"
    _repair_later(context, node, "is read-only")


def exhaust_disk(context: FaultContext) -> None:
    node = context.node()
    node.disk.fault = "no space"
    _repair_later(context, node, "has no space")


def exhaust_all_disks(context: FaultContext) -> None:
    for node in context.cluster.world.nodes.values():
        node.disk.fault = "no space"
        _repair_later(context, node, "has no space")


def stall_disk(context: FaultContext) -> None:
    node = context.node()
    node.disk.hangs = True
    _repair_later(context, node, "hangs")


def delay_disk(context: FaultContext) -> None:
    node, delay_ms = context.node(), context.chance.randrange(50, 1_500)
    node.disk.delay_us = delay_ms * MS
    _repair_later(context, node, f"takes {delay_ms} ms for a sync")


def _repair_later(context: FaultContext, node: Node, what: str) -> None:
    log = context.cluster.world.log
    log(node.name, "operator", f"the disk {what}")

    def repair() -> None:
        log(node.name, "operator", "the disk is repaired")
        node.disk.repair()

    context.later(300, LONGEST_FAULT_MS, repair)


def wipe_disk(context: FaultContext) -> None:
    """Switch a node off, and boot it with an empty disk."""
    _replace_disk(context, context.node(), Snapshot(), "wiped")


def restore_snapshot(context: FaultContext) -> None:
    """Take a snapshot of a node's disk. Later, switch the node off, and boot it from that snapshot.

    The snapshot is taken while all nodes are members. In one of a node that ran alone, that node may start alone again.
    """
    node = context.node()
    if _have_same_configuration(list(context.cluster.world.nodes.values())):
        snapshot = node.disk.snapshot()
        context.later(1_000, 20_000, lambda: _replace_disk(context, node, snapshot, "restored from a snapshot"))


def _replace_disk(context: FaultContext, node: Node, contents: Snapshot, what: str) -> None:
    world = context.cluster.world
    if node.is_held_off or not _have_same_configuration(list(world.nodes.values())):
        return
    context.cluster.power_off(node.name)
    others = [each for each in world.nodes.values() if each is not node]

    def boot() -> None:
        if others and _have_same_configuration(others):
            world.log(node.name, "operator", f"the disk is {what}")
            node.disk.restore(contents)
        context.cluster.start([node.name])

    context.at(OFF_MS, boot)


def _have_same_configuration(nodes: list[Node]) -> bool:
    """Return True if these nodes are the members of one view, by the node list of ha.cf, with all of it on disk."""
    if not all(node.powered and _is_saved(node) and segments(node.host).kept for node in nodes):
        return False
    versions = {segments(node.host).kept[segments(node.host).newest].version for node in nodes}
    names = {node.name for node in nodes}
    return len(versions) == 1 and all(_members(node) == names for node in nodes)


def _is_saved(node: Node) -> bool:
    return not (node.disk.is_faulty or recorded_faults(node.host) or unsaved(node.host, "ccm"))


def _members(node: Node) -> set[str]:
    """Return the members of the view with quorum on the node's disk, or none if the node list was ever changed."""
    files = node.disk.persisted("ccm")
    state = ccm_state.load(files)
    view = corosync_state.load(files).view if ccm_state.COROSYNC_STATE_NAME in files else state.view
    return set(view.names()) if view is not None and view.quorate and not (state.nodes or state.change) else set()


FAILING_DISKS: tuple[FaultInjector, ...] = (
    make_disk_read_only, make_disk_read_only, exhaust_disk, exhaust_all_disks, stall_disk, stall_disk, delay_disk,
)  # fmt: skip
"""Faults that must stop no service by themselves."""

LOST_DISKS: tuple[FaultInjector, ...] = (wipe_disk, restore_snapshot)
"""Faults that include a power cut."""
