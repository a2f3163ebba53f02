# SPDX-License-Identifier: GPL-2.0-or-later
"""The key `tolerate-timeouts`: its meta attribute, its export, and what is reported about it."""

import json

import pytest

from ha.config.convert.extensions import remark_on_meta_attributes
from ha.config.convert.model import Remarks
from ha.config.form.fields import Usage
from ha.config.form.resources import export_resources
from ha.config.validation.attributes import value_findings
from ha.config.validation.operations import operation_findings
from ha.config.validation.tree import Tree
from tests.unit.form.samples import applied, refusal, xml


def shop(settings):
    return f"resources: {{shop: {{agent: IPaddr2, {settings}}}}}\n"


def tolerances(cib):
    return [(op.get("role"), pair.get("value")) for op in cib.iter("op") for pair in op.iter("nvpair")]


def test_the_monitor_of_the_promoted_role_tolerates_as_many():
    cib = applied(shop("promotable: true, monitor: {interval: 10s, tolerate-timeouts: 2}"))
    assert tolerances(cib) == [(None, "2"), ("Promoted", "2")]
    assert tolerances(applied(shop("promotable: true, monitor: 10s"), cib)) == []


@pytest.mark.parametrize(("monitor", "keys"), [
    ("{tolerate-timeouts: 2}", {"tolerate-timeouts"}), ("{meta: {tolerate-timeouts: 0}}", {"tolerate-timeouts"}),
    ("{tolerate-timeouts: 2, meta: {OCF_CHECK_LEVEL: 10}}", {"tolerate-timeouts", "meta"}),
    ("{meta: {tolerate-timeouts: often}}", {"meta"}), ("{tolerate-timeouts: null}", set()),
])  # fmt: skip
def test_an_export_applies_without_a_change(monitor, keys):
    cib = applied(shop(f"monitor: {monitor}"))
    exported = export_resources(cib.find("configuration/resources"), Usage.of(cib[0]))
    assert exported["shop"]["operations"][0].keys() & {"tolerate-timeouts", "meta"} == keys
    assert xml(applied(json.dumps({"resources": exported}), cib)) == xml(cib)


@pytest.mark.parametrize(("value", "text"), [
    *((value, "expected a whole number from 0 to 999") for value in ("-1", "1.5", "true", "1000", "''", "10s", "'٢'")),
    ("[2]", "expected one value"), ("2, meta: {tolerate-timeouts: 1}", "an operation has either"),
])  # fmt: skip
def test_a_mistake_is_refused(value, text):
    assert text in refusal(shop(f"monitor: {{tolerate-timeouts: {value}}}"))


@pytest.mark.parametrize(("text", "words"), [
    (shop("operations: {start: {tolerate-timeouts: 1}}"), "only a recurring monitor"),
    (shop("monitor: {interval: 0, tolerate-timeouts: 1}"), "only a recurring monitor"),
    ("nodes: {far: {remote: {monitor: {tolerate-timeouts: 1}}}}", "ends the connection"),
    ("defaults: {operation: {tolerate-timeouts: often}}", "expected a whole number"),
])  # fmt: skip
def test_validation_names_a_value_without_effect(text, words):
    tree = Tree(applied(text)[0])
    (finding,) = (*operation_findings(tree), *value_findings(tree))
    assert words in finding.text


@pytest.mark.parametrize(("count", "named"), [(2, 1), (0, 0)])
def test_the_way_back_to_pacemaker_names_it(count, named):
    remarks = Remarks()
    remark_on_meta_attributes(applied(f"defaults: {{operation: {{tolerate-timeouts: {count}}}}}"), remarks)
    assert len(remarks.made) == named
