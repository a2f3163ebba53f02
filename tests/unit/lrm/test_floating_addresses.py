# SPDX-License-Identifier: GPL-2.0-or-later
"""The stop and the probe of IPaddr2 are told of an interface that is switched off."""

from __future__ import annotations

from ipaddress import ip_address

import pytest

from ha.lib.network_interfaces import IFF_UP, InterfaceEntry
from ha.lrm.io.floating_addresses import depends_on_routes, with_interface
from ha.lrm.msg import Resource

ADDRESS = {"ip": "192.0.2.100"}
OFF = InterfaceEntry("eth1", 0, ip_address("192.0.2.100"), 24)
ON = OFF._replace(name="eth2", flags=IFF_UP)


@pytest.mark.parametrize(
    ("agent", "operation", "interval_ms", "parameters", "expected"),
    [
        ("IPaddr2", "stop", 0, {"nic": "eth1"}, True),
        ("IPaddr2", "monitor", 0, {"cidr_netmask": "24"}, True),
        ("IPaddr2", "stop", 0, {"nic": "eth1", "cidr_netmask": "24"}, False),
        ("IPaddr2", "monitor", 10_000, {}, False),
        ("IPaddr2", "start", 0, {}, False),
        ("IPaddr", "stop", 0, {}, True),
        ("Address", "stop", 0, {}, False),
    ],
)
def test_only_stops_and_probes_are_helped(agent, operation, interval_ms, parameters, expected):
    resource = Resource("vip", "ocf", agent, "heartbeat")
    assert depends_on_routes(resource, operation, interval_ms, ADDRESS | parameters) is expected


@pytest.mark.parametrize("given", [{}, {"nic": "eth0:1"}, {"cidr_netmask": "255.255.0.0"}])
def test_missing_values_come_from_the_interface(given):
    entries = [InterfaceEntry("eth1", 0), OFF._replace(address=ip_address("192.0.2.1")), OFF]
    assert with_interface(ADDRESS | given, entries) == {**ADDRESS, "nic": "eth1", "cidr_netmask": "24", **given}


@pytest.mark.parametrize("entries", [[], [ON], [OFF, ON]], ids=["absent", "switched on", "on two interfaces"])
def test_otherwise_the_agent_chooses(entries):
    assert with_interface(ADDRESS, entries) == ADDRESS
