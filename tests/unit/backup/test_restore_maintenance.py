# SPDX-License-Identifier: GPL-2.0-or-later
"""The maintenance mode of a restored cluster."""

import pytest
from lxml import etree

from ha.client.source import restore_maintenance
from ha.pe.core.engine import decide_on
from ha.pe.view import view_of
from tests.unit.backup.machines import cib

OFF = '<nvpair id="off" name="maintenance-mode" value="false"/>'
RULE = '<rule id="r" score="INFINITY"><date_expression id="d" operation="gt" start="{}-01-01"/></rule>'
RESOURCES = """<primitive id="power" class="stonith" type="fence_apc"/>
<primitive id="web" class="ocf" provider="test" type="told"><meta_attributes id="meta">
<nvpair id="a" name="is-managed" value="true"/><nvpair id="b" name="maintenance" value="false"/>
</meta_attributes></primitive>"""
WITHOUT_N3 = "".join(
    f'<node_state id="{name}" uname="{name}" in_ccm="true" crmd="online" join="member" expected="member"/>'
    for name in ("n1", "n2")
)


def options(content, attributes='id="cib-bootstrap-options"'):
    return f"<cluster_property_set {attributes}>{content}</cluster_property_set>"


def tasks(tree):
    cluster = view_of(etree.tostring(tree), 1_800_000_000)
    planned = {synapse.action for synapse in decide_on(cluster).synapses}
    return {action.task for action in cluster.actions if action.id in planned}


@pytest.mark.parametrize("given", [
    "", options(OFF), options(OFF, 'id="own" score="INFINITY"'), options(RULE.format(2000) + OFF),
    options(RULE.format(2100) + OFF),
])  # fmt: skip
def test_the_hold_prevents_starts_and_start_up_fencing_and_leaves_no_trace(given):
    tree = etree.fromstring(cib(given, RESOURCES, WITHOUT_N3))
    held = restore_maintenance.added(tree, "abc")
    assert {"start", "stonith"} <= tasks(tree)
    assert tasks(held) == {"monitor"}
    assert (restore_maintenance.backup_id_in(held), restore_maintenance.backup_id_in(tree)) == ("abc", "")
    assert etree.tostring(restore_maintenance.removed(held)) == etree.tostring(tree)


def test_a_maintenance_that_the_operator_has_set_is_no_hold():
    held = restore_maintenance.added(etree.fromstring(cib()), "abc")
    held.find(".//nvpair").set("value", "true")
    assert not restore_maintenance.backup_id_in(held) and etree.tostring(
        restore_maintenance.removed(held)
    ) == etree.tostring(held)
