# SPDX-License-Identifier: GPL-2.0-or-later
"""The export covers the whole CIB language, and applying it changes nothing."""

import copy
import json

import pytest
from click.testing import CliRunner
from ruamel.yaml import YAML

from ha.cib.model.document import Document
from ha.cib.model.schema_faults import RNG
from ha.cib.schema import grammar, load
from ha.cib.schema.attribute_types import attribute_types
from ha.cli.ha.config_export import export, schema
from ha.config.form.export import export_data, resource_data
from ha.config.form.merging import merge
from ha.config.form.mistakes import FormError
from ha.config.form.reading import read_form
from ha.config.form.tree import form_of
from ha.config.form.writing import export_text
from tests.unit.form.samples import EVERYTHING, applied, as_written, cib_of, xml
from tests.unit.form.test_reading import read

CIB = as_written(EVERYTHING)
STATUS_TAGS = {"cib", *(element.get("name") for element in grammar("status.rng").iter(f"{RNG}element"))}


def test_the_sample_has_every_element_of_the_grammar():
    assert load().check(Document(CIB)) is None
    tags = {element.get("name") for element in grammar("cib.rng").iter(f"{RNG}element")}
    assert tags - STATUS_TAGS - {element.tag for element in CIB.iter()} == set()


def test_the_export_spells_everything_as_the_sample_does():
    assert read(export_text(CIB).encode()) == read(EVERYTHING.encode())


def test_every_attribute_of_the_grammar_is_exported():
    for tag, name in attribute_types():
        if tag not in STATUS_TAGS and name not in ("id", "boolean-op"):
            cib = copy.deepcopy(CIB)
            next(cib.iter(tag)).set(name, "marker")
            assert "marker" in json.dumps(export_data(cib)), (tag, name)


FOREIGN = """
<resources><!-- a comment -->
  <clone id="c"><primitive type="pg" id="db" provider="acme" class="ocf">
    <operations id="unused"><op interval="0" id="o1" name="start"/>
      <op id="o2" name="monitor" interval="0"/></operations>
    <meta_attributes id="empty"/>
    <instance_attributes id="s1"><nvpair value="1" name="a" id="p1"/><!-- why --></instance_attributes>
    <instance_attributes id="s2"><nvpair value="" name="a" id="p2"/></instance_attributes>
  </primitive><meta_attributes id="m"><nvpair id="n" name="notify" value="1"/>
    <nvpair id="p" name="promotable" value="true"/>
  </meta_attributes></clone>
  <primitive id="bare" class="ocf" provider="heartbeat" type="IPaddr2"><operations/></primitive>
</resources>
<crm_config><cluster_property_set id="other">
  <nvpair id="v" name="dc-version" value="1"/></cluster_property_set></crm_config>
<constraints>
  <rsc_location id="location-bare" rsc="bare">
    <rule id="r" score="1" boolean-op="and"><expression id="e" attribute="a" operation="defined"/></rule></rsc_location>
  <rsc_location id="location-bare-2" rsc="bare">
    <rule id="r2" score="1">
    <date_expression id="d" operation="date_spec"><date_spec hours="1"/></date_expression></rule>
  </rsc_location>
</constraints>"""


@pytest.mark.parametrize("cib", [CIB, cib_of(), cib_of(FOREIGN)], ids=["everything", "empty", "written by other tools"])
def test_applying_the_export_changes_nothing(cib):
    assert xml(applied(export_text(cib), cib)) == xml(cib)
    assert export_data(as_written(export_text(cib))) == export_data(cib)


def test_the_export_of_a_simple_cluster_is_what_a_person_would_write():
    cib = applied("""
        options: {stonith-enabled: off, dc-version: 1.0}
        resources:
          vip: {agent: IPaddr2, params: {ip: 192.0.2.100, cidr_netmask: 24}}
        constraints:
          - location: {resource: vip, node: alpha}
    """)
    assert export_text(cib) == (
        'options:\n  stonith-enabled: "off"\ndefaults: {}\nnodes: {}\nfencing: {}\n'
        "resources:\n  vip:\n    agent: ocf:heartbeat:IPaddr2\n    params: {ip: 192.0.2.100, cidr_netmask: 24}\n"
        "    operations:\n      - {name: monitor, interval: 10s, timeout: 20s}\n"
        "      - {name: start, timeout: 60s}\n      - {name: stop, timeout: 20s}\n"
        "constraints:\n  - location: {resource: vip, node: alpha, score: INFINITY}\ntags: {}\nalerts: {}\nacls: {}\n"
    )


def test_one_resource_is_exported_with_its_clone():
    assert resource_data(CIB, "db") == resource_data(CIB, "db-clone") == {"db": export_data(CIB)["resources"]["db"]}


@pytest.mark.parametrize(
    "sections",
    [
        '<resources><primitive id="a" class="lsb" type="a" colour="red"/></resources>',
        '<resources><primitive id="a" class="lsb" type="a"/><primitive id="a" class="lsb" type="b"/></resources>',
        "<constraints><other/></constraints>",
        "<other/>",
    ],
)
def test_what_yaml_cannot_hold_is_refused_and_not_dropped(sections):
    with pytest.raises(FormError, match="cannot write <"):
        export_data(cib_of(sections))


def test_the_commands_print_yaml_json_and_a_schema_that_fits(short_path):
    jsonschema = pytest.importorskip("jsonschema")
    (short_path / "cib.xml").write_text(xml(CIB), encoding="utf-8")
    runner = CliRunner(env={"CIB_file": str(short_path / "cib.xml"), "HA_ROOT": str(short_path)})
    text, as_json = runner.invoke(export).stdout, runner.invoke(export, ["--output-as", "json"]).stdout
    for form in (read_form(text.encode(), "-"), read_form(as_json.encode(), "-"), form_of(json.loads(as_json))):
        assert xml(merge(form, CIB).configuration) == xml(CIB[0])

    printed = json.loads(runner.invoke(schema).stdout)
    jsonschema.Draft202012Validator.check_schema(printed)
    validator = jsonschema.Draft202012Validator(printed)
    validator.validate(json.loads(as_json))
    validator.validate(YAML(typ="safe").load(text))
    for right, wrong in (("agent:", "agnet:"), ("with-role: Promoted", "with-role: Boss"), ("replicas:", "copies:")):
        assert not validator.is_valid(YAML(typ="safe").load(text.replace(right, wrong)))
