# SPDX-License-Identifier: GPL-2.0-or-later
"""A backup records where the node receives the cluster's packets, and a restore looks for the original there."""

from ipaddress import ip_address

import pytest

from ha.admin.backup import addresses
from ha.admin.node_copy.model import Endpoint
from ha.client.errors import ClientError
from ha.heartbeat.model.ha_cf_parser import parse
from ha.lib.network_interfaces import InterfaceEntry
from ha.root import Root


@pytest.mark.parametrize(
    ("line", "on_eth0", "expected"),
    [
        ("ucast eth0 192.0.2.2", "2001:db8::1 169.254.0.1 192.0.2.1 192.0.2.100", ["192.0.2.1"]),
        ("ucast eth0 192.0.2.2\nucast eth0 192.0.2.1", "192.0.2.100 192.0.2.1", ["192.0.2.1"]),
        ("ucast eth0 169.254.0.2", "169.254.0.1", ["169.254.0.1"]),
        ("ucast6 eth0 2001:db8::2", "192.0.2.1 fe80::1 2001:db8::1", ["2001:db8::1"]),
        ("mcast6 eth0 ff02::694 694 1 0", "2001:db8::100 2001:db8::1 fe80::1", ["2001:db8::1"]),
        ("ucast6 eth0 2001:db8::2", "fe80::1", []),
        ("ucast lo 127.0.0.2", "192.0.2.1", []),
    ],
)
def test_the_address_of_the_mediums_interface_is_recorded(tmp_path, monkeypatch, line, on_eth0, expected):
    others = [("lo", "127.0.0.1"), ("eth1", "198.51.100.1")]
    held = [*others, *(("eth0", address) for address in on_eth0.split())]
    entries = [InterfaceEntry("eth0", 0), *(InterfaceEntry(name, 0, ip_address(address)) for name, address in held)]
    monkeypatch.setattr(addresses, "interface_entries", lambda: entries)
    endpoints = addresses.own_endpoints(Root(str(tmp_path)), parse(f"node n1 n2\n{line}\n", "ha.cf"))
    assert [endpoint.address for endpoint in endpoints] == expected


def test_an_interface_that_is_down_is_named(monkeypatch):
    monkeypatch.setattr(addresses, "is_own_address", lambda address: True)
    monkeypatch.setattr(addresses, "interface_of", lambda address: "unused7")
    monkeypatch.setattr(addresses, "interface_entries", lambda: [InterfaceEntry("unused7", 0)])
    with pytest.raises(ClientError, match=r"192\.0\.2\.1, because the interface unused7 is down") as raised:
        addresses.sign_of_original(Endpoint("192.0.2.1", 694, True))
    assert raised.value.code == 74 and "ip link set unused7 up" in raised.value.remedy
