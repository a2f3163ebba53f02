# SPDX-License-Identifier: GPL-2.0-or-later
"""Clients must not demand the parameters that stonithd supplies."""

from lxml import etree

from ha.stonith.model.agent_metadata import for_configuration


def test_only_the_supplied_parameters_become_optional():
    names = ("action", "plug", "port", "ip", "plug_separator")
    parameters = "".join(f'<parameter name="{name}" required="1">é</parameter>' for name in names)
    root = etree.fromstring(for_configuration(f'<?xml version="1.0" ?><resource-agent>{parameters}</resource-agent>'))
    assert root.xpath("parameter[@required='1']/@name") == ["ip", "plug_separator"]
    assert root.xpath("parameter/text()") == ["é"] * len(names)


def test_malformed_metadata_is_left_to_its_reader():
    assert for_configuration("<resource-agent") == "<resource-agent"
