# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds the answer to `ha fencing status`: the devices that would fence each node, and what could prevent that."""

from __future__ import annotations

from collections.abc import Iterator

from ha.stonith.core.cluster import Cluster
from ha.stonith.core.device_tests import DeviceTests
from ha.stonith.core.history import FenceLog
from ha.stonith.core.registry import Registry
from ha.stonith.model.fence_devices import NO_REMOTE_SBD
from ha.stonith.model.plan import fencing_ends_machine, make_plan, sbd_devices_for
from ha.stonith.model.sbd import remedy, sbd_devices
from ha.stonith.model.watchdog_reliance import NEEDS_QUORUM, why_no_peer_relies
from ha.stonith.msg import DeviceDrill, Finding, NodeFencing

OVERDUE_INTERVALS = 2
"""A device test that is older than this many test intervals is reported as overdue."""


def node_fencing(registry: Registry, log: FenceLog, nodes: list[str]) -> list[NodeFencing]:
    """Return each node's fencing levels and its latest fencing event."""
    found = []
    for node in nodes:
        plan = make_plan(registry, node, "reboot")
        levels = [list(dict.fromkeys(device for device, _, _ in level)) for level in plan.levels]
        last = next((event for event in reversed(log.of(node)) if event.action != "on"), None)
        found.append(NodeFencing(node, levels, last, fencing_ends_machine(registry, node)))
    return found


def unchecked_slots(registry: Registry, members: tuple[str, ...]) -> dict[str, str]:
    """Return the members whose fencing through sbd would count without a known slot, each with the reason."""
    return {
        node: reason
        for node in sorted(members)
        if (reason := registry.sbd.why_slot_is_unknown(node))
        and any(not registry.objection(device.id, node, "reboot") for device in sbd_devices_for(registry, node))
    }


def findings(
    registry: Registry, device_tests: DeviceTests, cluster: Cluster, nodes: list[str], unix_s: int
) -> Iterator[Finding]:
    """Yield every problem that could prevent a fencing, the most serious first."""
    options, members = registry.configuration.options, cluster.members
    if not options.enabled:
        yield Finding("fencing is off", "set stonith-enabled=true once a device covers every node")
    if options.disarmed_at(unix_s):
        left_s = options.disarmed_until_s - unix_s
        yield Finding(
            f"fencing is DISARMED for another {left_s} s: a lost node's resources are started nowhere else",
            "ha fencing arm",
        )  # fmt: skip
    for node in members:
        yield from _lost_sbd_disks(registry, node)
    if not registry.configuration.devices and not options.watchdog_wait_ms:
        yield Finding("no fence device is configured", "pcs stonith create, or crm configure primitive ... stonith:")
        return
    for node in nodes:
        unused = why_no_peer_relies(registry.configuration, node, peers_have_quorum=cluster.has_quorum_without(node))
        yield from _node_findings(registry, node, members, unused)
        yield from _sbd_findings(registry, node)
        is_unarmed = node in members and not registry.watchdogs.wait_ms(node)
        # With sbd, that daemon has the watchdog.
        if is_unarmed and not unused and not sbd_devices_for(registry, node):
            yield _unarmed(node, registry.configuration.watchdog.id, has_quorum=cluster.quorate)
    results = device_tests.current_results()
    for device_id in registry.configuration.devices:
        yield from _device_findings(registry, results, members, device_id, unix_s)


def _unarmed(node: str, watchdog: str, *, has_quorum: bool) -> Finding:
    if not has_quorum:
        what, advice = f"{node} does not fence itself until it has quorum", "start the other nodes"
    else:
        what = f"{node} does not fence itself, though stonith-watchdog-timeout is set"
        advice = f"watchdog_device and watchdog_timeout_ms in apphbd.cf on {node}; its log says what is amiss"
    return Finding(what, advice, node=node, device=watchdog)


def _node_findings(registry: Registry, node: str, members: tuple[str, ...], unused: str) -> Iterator[Finding]:
    plan = make_plan(registry, node, "reboot")
    for name in plan.missing:
        yield Finding(f"the topology of {node} names {name}, which is not configured",
                      f"configure {name}, or take it out of the fencing-level", node=node, device=name)  # fmt: skip
    if not plan.levels:
        advice = "name it in pcmk_host_list or pcmk_host_map of one"
        if unused == NEEDS_QUORUM:
            advice += f"; or add a tie-breaker or a node: {NEEDS_QUORUM}"
        elif registry.armed() and node not in members and registry.watchdogs.has_withdrawn(node):
            advice += f"; or start {node}, whose watchdog does not count until it has joined"
        yield Finding(f"no fence device reaches {node}", advice, node=node)
    for level in plan.levels:
        for name in dict.fromkeys(device for device, _, _ in level):
            device = registry.device(name)
            if device is not None and (shared := registry.shared_outlet(device, node)):
                what = f"{name} cannot fence {node}: {shared}"
                yield Finding(what, shared.remedy(name), node=node, device=name, shared_outlet=True)
            others = [member for member in members if member != node]
            if device is not None and others and not any(device.may_run_on(member) for member in others):
                yield Finding(f"no other member may use {name} to fence {node}",
                              f"review the location constraints of {name}", node=node, device=name)  # fmt: skip


def _lost_sbd_disks(registry: Registry, node: str) -> Iterator[Finding]:
    """Yield a finding for each device whose disks sbd has lost on this member, or one for disks that no device uses."""
    if not registry.sbd.lacks_disks(node):
        return
    if registry.sbd.has_lease(node):
        consequence = f"{node} is reset if it stops, loses quorum or, with two_node, is left alone"
    else:
        consequence = f"{node} has no lease, and is about to be reset"
    lost = [device.id for device in sbd_devices(registry.configuration) if registry.sbd.has_lost(device, node)]
    for name in lost or [""]:
        what = f"sbd on {node} cannot read {f'the disk of {name}' if name else 'its disks'}: {consequence}"
        yield Finding(what, f"repair the disk or its path on {node}", node=node, device=name, sbd="running")


def _sbd_findings(registry: Registry, node: str) -> Iterator[Finding]:
    for device in sbd_devices_for(registry, node):
        state = registry.sbd.state(device, node)
        if mistake := registry.sbd.slot_mistake(device, node):
            what = f"{device.id} cannot fence {node}: {mistake.reason}"
            yield Finding(what, mistake.remedy, node=node, device=device.id, wrong_slot=True)
            if state == "unknown":
                continue
        if node in registry.configuration.remote_nodes:
            what, advice = f"{device.id} cannot fence {node}: {NO_REMOTE_SBD}", f"add another fence device for {node}"
            yield Finding(what, advice, node=node, device=device.id, sbd="unknown")
        elif state == "missing":
            starts = ", and no resources start there" if registry.configuration.options.enabled else ""
            what = f"no sbd daemon on {node} watches the disk of {device.id}: that device cannot fence {node}{starts}"
            yield Finding(what, remedy(device, node), node=node, device=device.id, sbd=state)
        elif state == "unknown":
            what = f"{device.id} cannot fence {node}, which has not reported that sbd runs there"
            advice = (
                f"start {node} with sbd; if it must be fenced first, switch it off, and run: ha fencing confirm {node}"
            )
            yield Finding(what, advice, node=node, device=device.id, sbd=state)


def _device_findings(
    registry: Registry, results: list[DeviceDrill], members: tuple[str, ...], device_id: str, unix_s: int
) -> Iterator[Finding]:
    """Yield the failed, missing and overdue tests of one device in its current definition."""
    options = registry.configuration.options
    device = registry.configuration.devices[device_id]
    known = [drill for drill in results if drill.device == device_id and device.may_run_on(drill.node)]
    for drill in known:
        yield from _failures(drill)
    if not options.enabled:
        return
    if not options.drill_interval_ms:
        yield Finding(f"{device_id} is never drilled", "set fencing-drill-interval", device=device_id)
        return
    missing = [m for m in members if device.may_run_on(m) and m not in {drill.node for drill in known}]
    if missing:
        yield Finding(f"{device_id} was not tried yet from {', '.join(missing)}",
                      f"wait for the drill, or: ha fencing drill {device_id}", device=device_id)  # fmt: skip
    limit_s = OVERDUE_INTERVALS * options.drill_interval_ms // 1_000
    old = [drill.node for drill in known if drill.node in members and unix_s - drill.at_s > limit_s]
    if old:
        yield Finding(f"{device_id} was last tried from {', '.join(old)} more than {limit_s} s ago",
                      f"ha fencing drill {device_id}", device=device_id)  # fmt: skip


def _failures(drill: DeviceDrill) -> Iterator[Finding]:
    for check in drill.checks:
        if not check.ok:
            what = f"{drill.device} from {drill.node}: {check.action} failed: {check.reason}"
            yield Finding(what, check.remedy, node=check.target, device=drill.device)
