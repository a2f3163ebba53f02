# SPDX-License-Identifier: GPL-2.0-or-later
"""Which fence devices know whether a machine has power (the meta attribute detect-power-off)."""

from __future__ import annotations

from ha.cib.language.values import is_true
from ha.stonith.model.device import FENCE_LEGACY, AgentCapabilities, Device
from ha.stonith.model.sbd import uses_sbd

NETWORK_AGENTS = frozenset({"fence_aws_vpc_net"})
NETWORK_OPTIONS = ("network-fencing", "network_fencing")
"""With these, fence_azure_arm only blocks the network. As for NETWORK_AGENTS, the metadata does not show that."""


def device_obstacle(device: Device, metadata: AgentCapabilities) -> str:
    """Return why the device is not asked whether a silent node is off, or "" if it may be."""
    if not device.detects_power_off:
        return f"{device.id} does not have detect-power-off=true"
    blocks_network = device.agent in NETWORK_AGENTS or any(map(is_true, map(device.parameters.get, NETWORK_OPTIONS)))
    if blocks_network or device.needs_unfencing(metadata) or uses_sbd(device):
        return f"{device.id} fences through storage or the network, and does not switch the power"
    is_plugin = device.agent == FENCE_LEGACY or device.is_plugin(metadata)
    if is_plugin or (metadata.known and "status" not in metadata.actions):
        return f"the agent of {device.id} cannot read the power status"
    return ""
