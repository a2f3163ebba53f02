# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares the interfaces and addresses of a standby with those of the reference. Pure functions."""

from __future__ import annotations

from collections.abc import Iterable
from ipaddress import IPv4Address, IPv4Interface, IPv6Address, IPv6Interface, ip_address, ip_interface

from ha.client.drill.supplies import Supplies
from ha.drill.model import NodeFacts

MAX_NETWORKS = 4


def addresses_of(node: NodeFacts) -> list[IPv4Interface | IPv6Interface]:
    return [ip_interface(each) for interface in node.interfaces.values() for each in interface.addresses]


def shared_networks(here: NodeFacts, there: NodeFacts) -> list[tuple[str, str]]:
    """Return the first address of each node in each network that both are on.

    An address that both have belongs to a private network on each, such as a bridge for containers.
    """
    own, theirs = addresses_of(here), addresses_of(there)
    private = {each.network for each in own if each in theirs}
    pairs: dict[object, tuple[str, str]] = {}
    for first in own:
        second = next((each for each in theirs if each.network == first.network), None)
        if second is not None and first.network not in private:
            pairs.setdefault(first.network, (str(first.ip), str(second.ip)))
    return list(pairs.values())[:MAX_NETWORKS]


def may_be_supplied(values: Iterable[str], supplies: Supplies, here: NodeFacts, there: NodeFacts) -> bool:
    """Return True if a predecessor may create the interface or the network that these parameter values need."""
    values = list(values)
    named = [address for each in values if (address := _address_in(each)) is not None]
    own_networks = {each.network for each in addresses_of(here)}
    floating = set(map(_address_in, supplies.addresses))
    for name, interface in there.interfaces.items():
        addresses = [each for each in map(ip_interface, interface.addresses) if each.network not in own_networks]
        needed = [each for each in addresses if any(address in each.network for address in named)]
        # A predecessor's address puts the node on a network, as it does for a router's gateway.
        if any(each.ip in floating for each in needed):
            return True
        # A service can create a tunnel or a bridge, but no network card.
        is_ready = name in here.interfaces and not needed
        if supplies.creators and interface.is_software and (needed or name in values) and not is_ready:
            return True
    return False


def _address_in(value: str) -> IPv4Address | IPv6Address | None:
    try:
        return ip_address(value.partition("/")[0])
    except ValueError:
        return None
