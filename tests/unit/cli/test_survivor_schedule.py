# SPDX-License-Identifier: GPL-2.0-or-later
"""What the scheduler plans on a survivor, in states that a simulated split seldom reaches."""

from lxml import etree

from ha.pe.core.engine import schedule
from tests.unit.cli.survivor import survivor_cib


def test_a_restart_for_a_parameter_that_changed_just_before_the_split_is_completed():
    cib = etree.fromstring(survivor_cib())
    cib.find(".//lrm_resource[@id='kept']/lrm_rsc_op").set("op-digest", "0" * 32)
    graph = etree.fromstring(schedule(cib, 1).graph_xml)
    planned = graph.xpath("synapse/action_set/rsc_op[primitive/@id='kept']")
    assert {(each.get("operation"), each.get("on_node")) for each in planned} == {("stop", "n1"), ("start", "n1")}
    assert not graph.xpath("synapse/action_set/*[@on_node='n2']")
