# SPDX-License-Identifier: GPL-2.0-or-later
"""Lets IPaddr2 find its address on an interface that is switched off.

Problem. Unless it has both nic and cidr_netmask, IPaddr2 takes them from the routes, and such an interface has none.
A stop then succeeds and leaves the address, and a probe misses it. When the interface returns, two nodes have it.

Rule. A stop or a probe gets the missing values from the interface that has the address. They are added when the agent
is called, so they change no digest and restart nothing.

Source: resource-agents 4.12 (IPaddr2 and findif.sh).
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from ha.lib.network_interfaces import IFF_UP, InterfaceEntry
from ha.lrm.msg import Resource

_NAMES_OF_IPADDR2 = ("IPaddr", "IPaddr2")
"""Some distributions install IPaddr as a link to IPaddr2. The original IPaddr needs no routes, and accepts the values.
"""


def depends_on_routes(resource: Resource, operation: str, interval_ms: int, parameters: Mapping[str, str]) -> bool:
    """Return True for a stop or a probe for which IPaddr2 needs a route to find its address."""
    if resource.agent_type not in _NAMES_OF_IPADDR2 or operation not in ("stop", "monitor") or interval_ms:
        return False
    return not (parameters.get("nic") and parameters.get("cidr_netmask"))


def with_interface(parameters: Mapping[str, str], entries: Iterable[InterfaceEntry]) -> dict[str, str]:
    """Add nic and cidr_netmask where they are missing, if the address is only on an interface that is switched off."""
    holders = [each for each in entries if each.address is not None and str(each.address) == parameters.get("ip")]
    if len(holders) != 1 or holders[0].flags & IFF_UP:
        return dict(parameters)
    return {
        **parameters,
        "nic": parameters.get("nic") or holders[0].name,
        "cidr_netmask": parameters.get("cidr_netmask") or str(holders[0].prefix_length),
    }
