# SPDX-License-Identifier: GPL-2.0-or-later
"""A new resource is validated before it is written. By default, the agent of `new` rejects its parameters."""

import pytest
from lxml import etree

from ha.client import changes
from ha.client.outages import new_resources
from ha.client.outages.assessing import assess
from ha.client.outages.model import Assessment, OutageRefused
from ha.drill.model import Outcome
from tests.unit.pe.small_cib import primitive

NEW = primitive("new")


@pytest.fixture
def node(start):
    started = start()
    started.exit_codes["validate-all new"] = 6
    return started


def plan_of(node, *resources, constraint="", deleted=""):
    def edit(cib):
        for each in cib.xpath(f"configuration//*[@id='{deleted}' or @rsc='{deleted}']"):
            each.getparent().remove(each)
        cib.find("configuration/resources").extend(map(etree.fromstring, resources))
        cib.find("configuration/constraints").extend(map(etree.fromstring, filter(None, [constraint])))

    return changes.plan_edit(node.root, edit)


def assessed(node, *resources, **more):
    return assess(node.root, plan_of(node, *resources, **more), will_write=True)


def test_parameters_that_every_node_rejects_are_not_written(node):
    before = node.configuration
    with pytest.raises(OutageRefused, match="resource new: its agent rejects the parameters on"):
        changes.write(node.root, plan_of(node, NEW))
    assert node.configuration == before and sorted(node.calls) == [f"validate-all new n{x}" for x in (1, 2, 3)]


def test_valid_parameters_cost_one_call(node):
    node.exit_codes.clear()
    assert assessed(node, f'<clone id="all">{NEW}</clone>') == Assessment() and len(node.calls) == 1


def test_the_agent_learns_that_it_is_promotable(node):
    calls = []
    node.on_request = lambda request: calls.extend(getattr(request, "validations", ()))
    meta = '<meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/></meta_attributes>'
    assessed(node, f'<clone id="all">{meta}{NEW}</clone>')
    assert calls[0].meta["CRM_meta_master_max"] == calls[0].meta["CRM_meta_clone_node_max"] == "1"


@pytest.mark.parametrize("agent", ["nginx", "pgsqlms"])
def test_an_agent_that_would_reject_correct_parameters_is_not_asked(node, agent):
    assert assessed(node, NEW.replace("Dummy", agent).replace("pacemaker", "heartbeat")) == Assessment()


def test_one_node_that_accepts_them_is_enough(node):
    node.exit_codes = {f"validate-all new {name}": 5 for name in ("n1", "n2")}
    found = assessed(node, NEW, constraint='<rsc_location id="l" rsc="new" node="n1" score="100"/>')
    assert not found.harms and "rejects the parameters on n1, n2" in found.warnings[0]


def test_a_predecessor_that_runs_already_is_no_excuse(node):
    assert assessed(node, NEW, constraint='<rsc_order id="o" first="web" then="new"/>').harms


def test_one_that_has_to_start_first_is(node):
    found = assessed(node, f'<group id="g">{primitive("first")}{NEW}</group>')
    assert not found.harms and found.warnings[0].endswith("That may end when first has started")


def test_an_agent_is_not_called_before_its_file_system_is_mounted(node):
    mount = primitive("fs").replace("Dummy", "Filesystem")
    assert assessed(node, f'<group id="g">{mount}{NEW}</group>') == Assessment()
    assert [call.split()[1] for call in node.calls] == ["fs"]


def test_a_disabled_resource_may_be_written_before_its_software_is_there(node):
    found = assessed(node, primitive("new", meta={"target-role": "Stopped"}))
    assert not found.harms and "rejects the parameters" in found.warnings[0]


def test_a_renamed_resource_is_not_new(node):
    renamed = etree.fromstring(node.cib).find(".//primitive[@id='web']")
    assert assessed(node, etree.tostring(renamed).replace(b'"web', b'"new'), deleted="web") == Assessment()


@pytest.mark.parametrize(
    ("sealed", "is_refused"),
    [
        (Outcome("passed"), False),
        (Outcome("failed", refused_writes=1), False),
        (Outcome("failed", code=4), False),
        (Outcome("failed"), True),
    ],
)
def test_a_dry_run_leaves_the_sandbox_only_to_confirm_a_failure(node, monkeypatch, sealed, is_refused):
    monkeypatch.setattr(new_resources, "sealed_outcomes", lambda _, calls: [sealed] * len(calls))
    found = assess(node.root, plan_of(node, NEW))
    assert (bool(found.harms), bool(node.calls), found.warnings) == (is_refused, is_refused, ())
