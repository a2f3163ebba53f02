# SPDX-License-Identifier: GPL-2.0-or-later
"""Recognises the kinds of pair, and checks the fence race of one without a tie-breaker or quorum device."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ha import node_config
from ha.cib.language.node_names import node_key
from ha.client.fence_state import history
from ha.client.fence_state.prediction import Fencer
from ha.client.problems import Problem, warning
from ha.client.source.cib_choice import chosen_file
from ha.corosync.io import conf
from ha.crm.model import two_nodes
from ha.crm.model.priorities import priorities
from ha.heartbeat.model.ha_cf import HaCf, HaCfError
from ha.lib.directives import ConfigError
from ha.pe.model.cluster import Cluster
from ha.root import Root
from ha.stonith.model.configuration import ConfigurationError
from ha.stonith.model.fence_race import MIN_SKEW_MS, automatic_lead_ms, delays_for
from ha.stonith.msg import FenceEvent


def is_pair(root: Root, cluster: Cluster) -> bool:
    """Return True for two equal nodes without a tie-breaker or quorum device."""
    if (settings := _settings_of_two(root, cluster)) is None:
        return False
    ha_cf, has_rule = settings
    return two_nodes.is_pair(_votes(ha_cf, cluster), has_two_node_rule=has_rule, has_tie_breaker=ha_cf.has_tie_breaker)


def is_pair_with_arbiter(root: Root, cluster: Cluster) -> bool:
    if (settings := _settings_of_two(root, cluster)) is None:
        return False
    ha_cf, _ = settings
    return ha_cf.has_tie_breaker and list(_votes(ha_cf, cluster).values()) == [1, 1]


def _settings_of_two(root: Root, cluster: Cluster) -> tuple[HaCf, bool] | None:
    """Return the settings of one of two nodes, and whether its cluster layer has the two-node rule.

    Return None also for a CIB file, and if the settings have a mistake, which other checks report.
    """
    if len(cluster_nodes(cluster)) != 2 or chosen_file() is not None:
        return None
    try:
        ha_cf = node_config.load(root)
        return ha_cf, ha_cf.cluster_layer != "corosync" or conf.load(root).two_node
    except (HaCfError, ConfigError):
        return None


def _votes(ha_cf: HaCf, cluster: Cluster) -> dict[str, int]:
    return {name: ha_cf.weights.get(name, 1) for name in (*ha_cf.nodes, *cluster_nodes(cluster))}


def race_findings(root: Root, ha_cf: HaCf | None, cluster: Cluster) -> Iterator[Problem]:
    """Yield the advice of `slow_fencing`, from the history that this node's stonithd has."""
    if ha_cf is None or not cluster.fencing_enabled or not is_pair(root, cluster):
        return
    try:
        yield from slow_fencing(cluster, history.ask(root, "ha"), ha_cf.deadtime_ms)
    except (history.HistoryError, ConfigurationError) as failure:
        text = f"the times of the fence devices were not checked: {failure}"
        yield warning("fence-race", [root.node_name()], text, "ha fencing status")


def slow_fencing(cluster: Cluster, events: Sequence[FenceEvent], deadtime_ms: int) -> Iterator[Problem]:
    """Yield a warning if a device has needed longer than the lead in a fence race covers."""
    nodes, fencer = cluster_nodes(cluster), Fencer(cluster.document.root, cluster.now)
    devices = {node: fencer.devices_for(node) for node in nodes}
    times = [
        (each.exec_ms - max(device.agent_delay_ms for device in used), each.device)
        for each in events
        if each.state == "success" and each.action != "on"
        if (used := [device for device in devices.get(each.target, ()) if device.id in each.device.split(",")])
    ]
    took_ms, slowest = max(times, default=(0, ""))
    fixed_ms = {node: delays_for(node, devices[node]).longest_ms for node in nodes}
    difference_ms = max(fixed_ms.values()) - min(fixed_ms.values())
    delay_ms = max(automatic_lead_ms(deadtime_ms), difference_ms, _priority_delay_ms(cluster))
    if took_ms + MIN_SKEW_MS <= delay_ms:
        return
    favoured = max((node for node in nodes if devices[node]), key=fixed_ms.__getitem__)
    device = devices[favoured][0]
    delay_s = -(-(device.delay_base_ms(favoured) + 2 * took_ms) // 1000)
    unset = " --unset pcmk_delay_max" if "pcmk_delay_max" in device.parameters else ""
    text = (
        f"{slowest} has needed {took_ms / 1000:.1f} s for a fencing, and one of two nodes waits only "
        f"{delay_ms / 1000:g} s for the other: after a network failure, they may fence each other"
    )
    command = f"ha resource set {device.id} pcmk_delay_base={favoured}:{delay_s}s{unset}"
    yield warning("fence-race", nodes, text, f"give the node that should survive a fixed delay: {command}")


def cluster_nodes(cluster: Cluster) -> list[str]:
    return sorted(node_key(node.name) for node in cluster.nodes if not node.is_remote_kind)


def _priority_delay_ms(cluster: Cluster) -> int:
    """Return priority-fencing-delay, or 0 if no resource has a priority, without which it has no effect."""
    has_priorities = any(priorities(each) for each in cluster.document.root.findall("configuration"))
    return cluster.options.priority_fencing_delay_ms if has_priorities else 0
