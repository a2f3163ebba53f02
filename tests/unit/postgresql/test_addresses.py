# SPDX-License-Identifier: GPL-2.0-or-later
"""A server must listen on the floating address that follows it."""

from xml.etree import ElementTree

import pytest

from ha.postgresql.cluster import colocated_addresses
from ha.postgresql.health import listens_everywhere, warnings_of_addresses


def address(name, ip):
    return f"""<primitive id="{name}" type="IPaddr2">
    <instance_attributes><nvpair name="ip" value="{ip}"/></instance_attributes></primitive>"""


def test_only_the_addresses_that_follow_the_database_count():
    configuration = f"""<configuration><resources>
    <clone id="db-clone"><primitive id="db" type="PostgreSQL"/></clone>
    {address("a", "192.0.2.200")}<group id="g">{address("b", "192.0.2.201")}</group>{address("web", "192.0.2.9")}
    </resources><constraints>
    <rsc_colocation rsc="a" with-rsc="db-clone"/><rsc_colocation rsc="g" with-rsc="db-clone"/>
    <rsc_colocation rsc="web" with-rsc="other"/>
    </constraints></configuration>"""
    assert colocated_addresses(ElementTree.fromstring(configuration), "db") == {"192.0.2.200", "192.0.2.201"}


@pytest.mark.parametrize(
    ("listen_addresses", "is_reported"),
    [("localhost, 192.0.2.3", True), ("n3,::1", True), ("localhost,192.0.2.200", False), ("db.example.org", False)],
)
def test_a_list_without_the_floating_address_is_reported(listen_addresses, is_reported):
    assert not listens_everywhere(listen_addresses)
    warnings = list(warnings_of_addresses(listen_addresses, "n3", ["192.0.2.200"]))
    assert ["at 192.0.2.200" in each for each in warnings] == ([True] if is_reported else [])
