# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the outlets that a device's pcmk_host_map, or its fixed plug, gives to more than one node.

Problem. The fencing of one such node switches off the other, which may be healthy. The map does not show which of the
two is really on that outlet, so the fencing may also leave its target running.

Rule. The device fences neither of them. stonithd, the predictions and the validation all ask here.
"""

from __future__ import annotations

from collections.abc import Collection
from itertools import combinations

from msgspec import Struct

from ha.stonith.model.device import PORT, AgentCapabilities, Device, split_outlets


class SharedOutlet(Struct, frozen=True):
    nodes: tuple[str, str]
    outlet: str
    parameter: str = "pcmk_host_map"

    def remedy(self, device_id: str) -> str:
        fixed = "" if self.parameter == "pcmk_host_map" else f"remove {self.parameter}, and "
        return fixed + map_remedy(device_id)

    def __str__(self) -> str:
        return f"{self.parameter} gives {' and '.join(self.nodes)} the outlet {self.outlet}"


def shared_outlets(device: Device, nodes: Collection[str]) -> list[SharedOutlet]:
    """Return each pair of `nodes` that has an outlet in common. Any other name in the map may be a node's alias.

    A node that the device may fence and that the map lacks is on the outlet with its own name.
    """
    host_map = device.host_map
    if not host_map or device.refuses_outlet:
        return []
    is_listed = device.host_check(AgentCapabilities()) == "static-list"
    users: dict[str, set[str]] = {}
    for node in device.host_list.intersection(nodes) if is_listed else nodes:
        for outlet in split_outlets(host_map.get(node, node)):
            users.setdefault(outlet, set()).add(node)
    return [SharedOutlet(pair, outlet) for outlet in sorted(users) for pair in combinations(sorted(users[outlet]), 2)]


def shared_plug(device: Device, metadata: AgentCapabilities, nodes: Collection[str]) -> list[SharedOutlet]:
    """Return each pair of `nodes` that the device lists, if a fixed plug overrides the outlet of every target.

    `port` counts only for an agent that has both names, because any other may take it for a TCP port.
    """
    names = PORT if "plug" in metadata.parameters else ("plug",)
    parameter = next((name for name in names if device.parameters.get(name, "").lower() not in ("", "dynamic")), "")
    if not parameter or device.host_argument(metadata) not in PORT or device.host_check(metadata) != "static-list":
        return []
    pairs = combinations(sorted(device.host_list.intersection(nodes)), 2)
    return [SharedOutlet(pair, device.parameters[parameter], parameter) for pair in pairs]


def map_remedy(device_id: str) -> str:
    return f"give each node an outlet of its own in pcmk_host_map of {device_id}"
