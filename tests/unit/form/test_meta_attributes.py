# SPDX-License-Identifier: GPL-2.0-or-later
"""Every part that handles meta attributes follows their table. test_attributes_page.py does the same for the manual."""

import json
import subprocess
import sys

import pytest
from lxml import etree

from ha.cib.language.meta_attribute import Topic
from ha.cib.language.meta_attributes import ALL_META, LIMITS, RESOURCE_META, SENT_TO_LRMD
from ha.config.agents import Agent, Catalog
from ha.config.convert import pacemaker, way_back
from ha.config.form.export import export_data
from ha.config.form.json_schema import json_schema
from ha.config.validation.tree import Tree
from ha.config.validation.validator import validate
from ha.mgmtd.forms import pair_fields
from ha.root import Root
from tests.unit.form.samples import applied
from tests.unit.form.test_classic_mistakes import AnyAgent
from tests.unit.pe import small_cib


def names(condition):
    return [name for name, row in RESOURCE_META.items() if condition(row)]


def with_meta(name, value):
    return applied(f"resources: {{a: {{agent: IPaddr2, meta: {{{name}: '{value}'}}}}}}")


def errors(name, value):
    return [each for each in validate(with_meta(name, value)[0], Catalog(AnyAgent())) if each.severity == "error"]


def test_every_default_is_valid():
    for row in (each for each in ALL_META if each.default):
        assert row.type.valid is None or row.type.valid.accepts(row.default), row.name
        assert not row.type.words or row.default in row.type.words, row.name


@pytest.mark.parametrize("name", names(lambda row: row.type.valid or row.type.words or row.name in LIMITS))
def test_an_invalid_value_is_refused(name):
    [finding] = errors(name, "a lot")
    assert (finding.kind, finding.key) == ("value", name)


def test_every_name_is_suggested_for_its_misspelling():
    for name in RESOURCE_META:
        assert [each.suggestion for each in errors(name.upper(), "1")] == [name]


@pytest.mark.parametrize("name", names(lambda row: row.is_yaml_key))
def test_a_key_of_its_own_is_read_exported_and_in_the_schema(name):
    cib = applied(f"resources: {{a: {{agent: IPaddr2, {name}: x}}}}")
    assert cib.xpath(f"//meta_attributes/nvpair[@name='{name}']/@value") == ["x"]
    assert export_data(cib)["resources"]["a"][name] == "x"
    assert f'"{name}":' in json.dumps(json_schema())


def test_the_console_has_one_field_for_each_offered_attribute():
    check = pair_fields.check_section(Agent("systemd", "", "nginx"))
    sections = [check, pair_fields.preflight_section(), pair_fields.clone_section()]
    sections.append(pair_fields.meta_section(Tree(etree.Element("configuration"))))
    labels = [field.label for section in sections for field in section.fields]
    offered = names(lambda row: row.is_offered and row.topic not in (Topic.GROUP, Topic.INTERNAL))
    assert sorted(labels) == sorted(offered)
    assert "memory-max" in labels


@pytest.mark.parametrize("name", names(lambda row: row.loss))
@pytest.mark.parametrize(("value", "count"), [("1", 1), ("", 0)])
def test_both_ways_to_pacemaker_name_what_it_lacks(short_path, name, value, count):
    cib = with_meta(name, value)
    text = etree.tostring(cib)
    for result in (pacemaker.convert(("cib.xml", text)), way_back.examine(Root(str(short_path)), text)):
        assert sum(each.what.startswith(name) for each in result.remarks) == count


@pytest.mark.parametrize("name", SENT_TO_LRMD)
def test_a_start_carries_what_lrmd_needs(name):
    cib = small_cib.cib(resources=small_cib.primitive("a", meta={name: "x"}))
    graph = etree.fromstring(small_cib.schedule(cib, small_cib.NOW).graph_xml)
    assert graph.xpath(f"//rsc_op[@operation_key='a_start_0']/attributes/@CRM_meta_{name.replace('-', '_')}") == ["x"]


@pytest.mark.parametrize(("module", "unwanted"), [
    ("ha.cib.language.meta_attributes", ("lxml", "ha.lib", "ha.cib.model")),
    ("ha.client.resources", ("ruamel.yaml", "ha.config.convert")),
])  # fmt: skip
def test_the_table_and_the_validation_of_a_change_load_nothing_heavy(module, unwanted):
    loaded = subprocess.check_output([sys.executable, "-c", f"import sys, {module}; print(*sys.modules)"], text=True)
    assert [name for name in loaded.split() if name.startswith(unwanted)] == []
