# SPDX-License-Identifier: GPL-2.0-or-later
"""Constraints on tags and templates: those that the scheduler ignores are reported, and our commands write none."""

from __future__ import annotations

import pytest
from click.testing import CliRunner

from ha.cli.ha.root_group import main
from ha.config.cib_findings import examine
from ha.pe.core.engine import schedule
from ha.pe.model.document import lxml_tree

AGENT = 'class="ocf" provider="heartbeat" type="Dummy"'
CIB = f"""<cib validate-with="pacemaker-3.0" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config>
<cluster_property_set id="o"><nvpair id="f" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
<nodes/><resources><template id="used" {AGENT}/><template id="unused" {AGENT}/><primitive id="a" {AGENT}/>
<primitive id="b" {AGENT}/><primitive id="c" template="used"/></resources><constraints>{{}}</constraints>
<tags><tag id="ta"><obj_ref id="a"/></tag><tag id="tb"><obj_ref id="b"/></tag></tags></configuration><status/></cib>"""
IN_SETS = """<rsc_colocation id="x" score="INFINITY">
<resource_set id="s1" sequential="false"><resource_ref id="ta"/></resource_set>
<resource_set id="s2" sequential="false"><resource_ref id="tb"/></resource_set></rsc_colocation>"""


def colocation(dependent, primary):
    return f'<rsc_colocation id="x" rsc="{dependent}" with-rsc="{primary}" score="INFINITY"/>'


@pytest.mark.parametrize(
    ("constraint", "applies"),
    [
        (colocation("ta", "tb"), False),
        (colocation("used", "tb"), False),
        (colocation("ta", "b"), True),
        (colocation("a", "used"), True),
        (IN_SETS, True),
    ],
)
def test_a_colocation_applies_or_is_an_error(constraint, applies):
    data = CIB.format(constraint).encode()
    assert bool(schedule(lxml_tree(data), 0).cluster.colocations) == applies
    assert ["constraint x is ignored" in each for each in examine(data, 0).errors] == ([] if applies else [True])


def test_two_tags_may_be_ordered():
    assert examine(CIB.format('<rsc_order id="x" first="ta" then="tb"/>').encode(), 0).errors == []


@pytest.mark.parametrize(
    "constraint",
    [
        colocation("a", "unused"),
        '<rsc_order id="x" first="unused" then="a"/>',
        '<rsc_location id="x" rsc="unused" node="n1" score="1"/>',
        '<rsc_ticket id="x" rsc="unused" ticket="t"/>',
    ],
)
def test_a_constraint_on_an_unused_template_is_a_warning(constraint):
    found = examine(CIB.format(constraint).encode(), 0)
    assert not found.errors and "constraint x is ignored: no resource uses the template unused" in found.warnings


YAML = """resources: {a: {agent: "ocf:heartbeat:Dummy"}, b: {agent: "ocf:heartbeat:Dummy"}}
tags: {ta: [a], tb: [b]}
constraints: [{colocation: {resource: ta, with: tb}}]
"""


@pytest.mark.parametrize("words", ["constraint colocation ta tb", "apply --yes cluster.yaml"])
def test_a_colocation_of_two_tags_is_refused(short_path, monkeypatch, words):
    (short_path / "cib.xml").write_text(CIB.format(""))
    (short_path / "cluster.yaml").write_text(YAML)
    monkeypatch.chdir(short_path)
    monkeypatch.setenv("HA_ROOT", str(short_path))
    monkeypatch.setenv("CIB_file", str(short_path / "cib.xml"))
    done = CliRunner().invoke(main, words.split(), catch_exceptions=False)
    assert done.exit_code == 78 and "both tags or templates" in done.output
    assert (short_path / "cib.xml").read_text() == CIB.format("")
