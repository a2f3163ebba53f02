# SPDX-License-Identifier: GPL-2.0-or-later
"""A fence device on which a node depends is tested before its parameters change."""

import pytest
from lxml import etree

from ha.client import changes
from ha.client.outages.assessing import assess
from ha.client.outages.model import Assessment
from tests.unit.rehearsal.test_rehearsal import power

NO_ANSWER, UNIMPLEMENTED, WRONG_OUTLET = 1, 3, 6


def assessed(node, *, new, old=0, name="ip"):
    """Assess a new parameter of `power`. `new` and `old` are the exit codes of its tests, or one for each node."""

    def on_request(request):
        for each in getattr(request, "validations", ()):
            codes = new if name in each.parameters else old
            node.exit_codes["validate-all power"] = codes[request.node] if isinstance(codes, dict) else codes

    def edit(cib):
        values = cib.find(".//primitive[@id='power']/instance_attributes")
        etree.SubElement(values, "nvpair", id="added", name=name, value="5")

    node.on_request = on_request
    return assess(node.root, changes.plan_edit(node.root, edit), will_write=True)


@pytest.mark.parametrize(("new", "old"), [(NO_ANSWER, 0), (WRONG_OUTLET, 0), (NO_ANSWER, WRONG_OUTLET)])
def test_a_typo_in_the_only_device_is_refused(start, new, old):
    (harm,) = assessed(start(), new=new, old=old).harms
    assert (harm.code, harm.subjects) == ("node-unfenceable", ("n1", "n2", "n3"))
    assert "power fails its test with the new parameters: cannot validate-all" in harm.text


def test_good_parameters_cost_one_test(start):
    node = start()
    assert assessed(node, new=0) == Assessment() and node.calls == ["validate-all power n1"]


def test_one_failure_may_be_the_fault_of_its_node(start):
    assert assessed(start(), new={"n1": NO_ANSWER, "n2": 0}) == Assessment()


@pytest.mark.parametrize(("new", "old"), [(NO_ANSWER, NO_ANSWER), (WRONG_OUTLET, NO_ANSWER), (UNIMPLEMENTED, 0)])
def test_a_repair_and_a_node_of_the_last_release_refuse_nothing(start, new, old):
    found = assessed(start(), new=new, old=old)
    assert not found.harms and "could not confirm the new parameters of fence device power" in found.warnings[0]


def test_only_the_nodes_without_another_device_count(start):
    node = start(fencing={"devices": {"power": power(), "other": power("n1 n2")}})
    assert [each.subjects for each in assessed(node, new=NO_ANSWER).harms] == [("n3",)]


def test_a_spare_device_is_not_tested(start):
    node = start(fencing={"devices": {"power": power(), "other": power()}})
    assert assessed(node, new=NO_ANSWER) == Assessment() and node.calls == []


def test_nor_is_a_delay(start):
    node = start()
    assert assessed(node, new=NO_ANSWER, name="pcmk_delay_max") == Assessment() and node.calls == []
