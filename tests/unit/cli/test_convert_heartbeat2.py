# SPDX-License-Identifier: GPL-2.0-or-later
"""Conversion of Heartbeat 2 CIBs: whatever the DTD allows converts, and keeps its meaning or gets a remark."""

from __future__ import annotations

import random

import pytest
from lxml import etree

from ha.cib.language.attribute_sets import read_sets
from ha.cib.language.dates import parse_moment
from ha.cib.language.rules import RuleInput, evaluate
from ha.config.convert import older_cib

DUMMY = 'class="ocf" provider="heartbeat" type="Dummy"'
TWO = f'<primitive id="a" {DUMMY}/><primitive id="b" {DUMMY}/>'
SINCE_2020 = '<rule id="r"><date_expression id="d" operation="gt" start="2020-01-01"/></rule>'


def convert(resources="", constraints="", options=""):
    """Return the converted CIB, and its remarks as one text."""
    text = f"""<cib admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config>{options}</crm_config><nodes/>
        <resources>{resources}</resources><constraints>{constraints}</constraints></configuration><status/></cib>"""
    made = older_cib.convert(("old.xml", text.encode()))
    remarks = "\n".join(f"{r.weight}: {r.source}: {r.where}: {r.what}" for r in made.remarks)
    return etree.fromstring(made.files["cib.xml"]), remarks


def old_set(tag, rule="", score=0, **values):
    pairs = "".join(f'<nvpair id="p" name="{name}" value="{value}"/>' for name, value in values.items())
    return f'<{tag} id="s" score="{score}">{rule}<attributes>{pairs}</attributes></{tag}>'


def at(day):
    return RuleInput(parse_moment(day), lambda element: element)


def values(root, path, tag="meta_attributes", day="2024-06-03"):
    """Return what the scheduler reads from the sets of an element on that day."""
    found = {}
    read_sets(root.find(path), tag, at(day), found, "cib-bootstrap-options")
    return found


def test_fencing_is_off_unless_the_cib_enables_it():
    def fencing(options, day="2024-06-03"):
        return values(convert(options=options)[0], ".//crm_config", "cluster_property_set", day)["stonith-enabled"]

    assert fencing("") == "false"
    assert fencing(old_set("cluster_property_set", stonith_enabled="true")) == "true"
    assert fencing('<nvpair id="p" name="stonith_enabled" value="true"/>') == "true"
    by_rule = old_set("cluster_property_set", SINCE_2020, -5, stonith_enabled="true")
    assert (fencing(by_rule, "2019-01-01"), fencing(by_rule)) == ("false", "true")


def test_a_default_keeps_the_rule_of_its_set():
    options = old_set("cluster_property_set", SINCE_2020, 2, default_resource_stickiness="INFINITY")
    root, _ = convert(options=options + old_set("cluster_property_set", "", 1, default_resource_stickiness="5"))
    assert values(root, ".//rsc_defaults", day="2019-01-01") == {"resource-stickiness": "5"}
    assert values(root, ".//rsc_defaults") == {"resource-stickiness": "INFINITY"}


def test_an_option_among_the_parameters_keeps_its_rule():
    sets = old_set("instance_attributes", SINCE_2020, target_role="stopped", state="x")
    root, _ = convert(f'<primitive id="a" {DUMMY}>{sets}</primitive>')
    assert values(root, ".//primitive") == {"target-role": "Stopped"}
    assert values(root, ".//primitive", day="2019-01-01") == {}
    assert values(root, ".//primitive", "instance_attributes") == {"state": "x"}


def test_xml_attributes_beat_meta_attributes_and_those_beat_parameters():
    sets = old_set("instance_attributes", score=9, is_managed="true", priority="1")
    sets += old_set("meta_attributes", SINCE_2020, is_managed="true", priority="2")
    root, _ = convert(f'<group id="g" is_managed="false">{sets}{TWO}</group>')
    assert values(root, ".//group") == {"is-managed": "false", "priority": "2"}
    assert values(root, ".//group", day="2019-01-01") == {"is-managed": "false", "priority": "1"}


@pytest.mark.parametrize(("given", "unique"), [("", "true"), ('globally_unique="false"', "false")])
def test_a_clone_is_unique_by_default(given, unique):
    root, _ = convert(f'<clone id="c" {given}><primitive id="a" {DUMMY}/></clone>')
    assert values(root, ".//clone") == {"globally-unique": unique}


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ("", "start b start a"),
        ('to_action="promote"', "promote b start a"),
        ('type="before" action="promote" to_action="start"', "promote a start b"),
        ('action="stop"', "stop b stop a"),
    ],
)
def test_both_actions_of_an_order_are_written_out(given, expected):
    order = convert(TWO, f'<rsc_order id="o" from="a" to="b" {given}/>')[0].find(".//rsc_order")
    assert " ".join(order.get(name) for name in ("first-action", "first", "then-action", "then")) == expected


def test_a_symmetrical_colocation_becomes_two():
    root, _ = convert(TWO, '<rsc_colocation id="c" from="a" to="b" to_role="master" score="5.0" symmetrical="yes"/>')
    assert [dict(each.attrib) for each in root.iter("rsc_colocation")] == [
        {"id": "c", "rsc": "a", "with-rsc": "b", "with-rsc-role": "Master", "score": "5"},
        {"id": "c-2", "with-rsc": "a", "rsc": "b", "rsc-role": "Master", "score": "5"},
    ]


def test_references_follow_repaired_ids():
    resources = f'<group id="web site"><primitive id="192.0.2.1" {DUMMY}/></group><primitive id="数据" {DUMMY}/>'
    root, remarks = convert(resources, '<rsc_order id="数据" from="web site:192.0.2.1" to="数据"/>')
    assert [each.get("id") for each in root.iter("group", "primitive")] == ["web.site", "_192.0.2.1", "数据"]
    assert (root.find(".//rsc_order").get("first"), root.find(".//rsc_order").get("then")) == ("数据", "_192.0.2.1")
    assert "changed: old.xml:2: primitive 192.0.2.1: the id is not a valid XML name: renamed to _192.0.2.1" in remarks


@pytest.mark.parametrize(
    ("rules", "passes"),
    [
        (f'<rule id="r" boolean_op="or"/>{SINCE_2020}', True),
        ('<rule id="r" boolean_op="or"/>', False),
        ('<rule id="r"/>', True),
        ('<rule id="r"><expression id="e" attribute="load" operation="gt" value="9"/></rule>', False),
        ('<rule id="r"><expression id="e" attribute="load" operation="gt" value="9" type="number"/></rule>', True),
        ('<rule id="r"><expression id="e" attribute="load" operation="defined" value=""/></rule>', True),
        ('<rule id="r"><date_expression id="d" operation="date_spec" end="2020-01-01"><date_spec id="s" weekdays="1"/>'
         "</date_expression></rule>", False),
    ],
)  # fmt: skip
def test_a_converted_rule_passes_at_the_same_times(rules, passes):
    root, _ = convert(f'<primitive id="a" {DUMMY}>{old_set("instance_attributes", rules, state="x")}</primitive>')
    monday = at("2024-06-03")
    monday.node_attributes = {"load": "10"}
    (rule,) = root.findall(".//instance_attributes/rule")
    assert evaluate(rule, monday) == passes


def test_times_of_an_operation():
    op = f'<op id="o" name="start" start_delay="2 Seconds">{old_set("instance_attributes", timeout="90s")}</op>'
    root, _ = convert(f'<primitive id="a" {DUMMY}><operations>{op}</operations></primitive>')
    assert dict(root.find(".//op").attrib) == {"id": "o", "name": "start", "start-delay": "2s", "interval": "0"}
    assert values(root, ".//op") == {"timeout": "90s"}


@pytest.mark.parametrize(
    ("constraint", "remark"),
    [
        ('<rsc_order id="x" from="a" to="gone"/>', "changed: old.xml:2: rsc_order x: removed: resource 'gone'"),
        ('<rsc_order id="x" from="a" to="empty"/>', "changed: old.xml:2: rsc_order x: removed: resource 'empty'"),
        (
            '<rsc_order id="x" from="a" to="b" action="monitor"/>',
            "lost: old.xml:2: rsc_order x: removed: the action 'monitor'",
        ),
        (
            '<rsc_location id="x" rsc="m:1" node="n" score="1"/>',
            "lost: old.xml:2: rsc_location x: removed: m:1 is a single",
        ),
        (
            '<rsc_location id="x" rsc="a" node="n"/>',
            "changed: old.xml:2: rsc_location x: removed: the constraint has neither",
        ),
    ],
)
def test_a_constraint_that_is_left_out_gets_a_remark(constraint, remark):
    root, remarks = convert(f'{TWO}<group id="empty"/><clone id="c"><primitive id="m" {DUMMY}/></clone>', constraint)
    assert len(root.find(".//constraints")) == 0
    assert remark in remarks


TEXT = (
    "a",
    "b",
    "a:0",
    "a:b",
    "1",
    "",
    "x y",
    "é²",
    "-INFINITY",
    "1.5",
    "10 s",
    "master",
    "stop",
    "9" * 30,
    "#default",
)
FLAG = ("true", "yes", "1", "false", "no", "0")
OPTION = ("target_role", "clone_max", "priority", "stonith_enabled", "default_resource_stickiness", "timeout",
          "resource_failure_stickiness", "default-resource-failure-stickiness", "ip", "a b")  # fmt: skip
ID = {"id": TEXT}
RESOURCE = ID | {"description?": TEXT, "is_managed?": TEXT, "restart_type?": ("ignore", "restart"),
                 "multiple_active?": ("stop_only", "block"), "resource_stickiness?": TEXT}  # fmt: skip
CLONE = (RESOURCE | dict.fromkeys(("notify?", "globally_unique?", "ordered?", "interleave?"), FLAG),
         "meta_attributes|instance_attributes|primitive|group*")  # fmt: skip
SET = (ID | {"score?": TEXT}, "rule* attributes")
CALENDAR = ID | dict.fromkeys(("hours?", "monthdays?", "weekdays?", "yeardays?", "months?", "weeks?", "years?"), TEXT)
PAIR = ID | {"from": TEXT, "to": TEXT, "symmetrical?": FLAG}
GRAMMAR = {
    "cib": (dict.fromkeys(("admin_epoch", "epoch", "num_updates", "remote_access_port?", "crm-debug-origin?"), TEXT),
            "configuration status"),
    "configuration": ({}, "crm_config nodes resources constraints"),
    "status": ({}, ""),
    "crm_config": ({}, "cluster_property_set*"),
    "nodes": ({}, "node*"),
    "node": (ID | {"uname": TEXT, "description?": TEXT, "type": ("normal", "member", "ping")}, "instance_attributes*"),
    "resources": ({}, "primitive|group|clone|master_slave* primitive*"),
    "primitive": (RESOURCE | {"class": ("ocf", "lsb", "heartbeat", "stonith"), "type": TEXT, "provider?": TEXT},
                  "operations|meta_attributes|instance_attributes*"),
    "operations": ({}, "op*"),
    "op": (ID | dict.fromkeys(("description?", "interval?", "timeout?", "start_delay?"), TEXT)
           | {"name": ("start", "monitor", "x y"), "disabled?": FLAG, "role?": ("Master", "Started"),
              "prereq?": ("nothing", "fencing"), "on_fail?": ("ignore", "fence")},
           "meta_attributes|instance_attributes*"),
    "group": (RESOURCE | {"ordered?": FLAG, "collocated?": FLAG}, "meta_attributes|instance_attributes|primitive*"),
    "clone": CLONE, "master_slave": CLONE,
    "cluster_property_set": SET, "instance_attributes": SET, "meta_attributes": SET,
    "attributes": ({}, "nvpair*"),
    "nvpair": (ID | {"name": OPTION, "value?": TEXT}, ""),
    "constraints": ({}, "rsc_order* rsc_colocation* rsc_location*"),
    "rsc_order": (PAIR | {"action?": TEXT, "to_action?": TEXT, "type?": ("before", "after"), "score?": TEXT},
                  "lifetime?"),
    "rsc_colocation": (PAIR | dict.fromkeys(("from_role?", "to_role?", "node_attribute?", "score"), TEXT), "lifetime?"),
    "rsc_location": (ID | dict.fromkeys(("description?", "rsc", "node?", "score?"), TEXT), "lifetime? rule*"),
    "lifetime": (ID, "rule rule?"),
    "rule": (ID | {"role?": TEXT, "score?": TEXT, "score_attribute?": TEXT, "boolean_op?": ("or", "and")},
             "expression|date_expression|rule*"),
    "expression": (ID | {"attribute": TEXT, "operation": ("lt", "eq", "ne", "defined"), "value?": TEXT,
                         "type?": ("number", "string", "version")}, ""),
    "date_expression": (ID | {"operation?": ("in_range", "date_spec", "gt", "lt"), "start?": TEXT, "end?": TEXT},
                        "date_spec? duration?"),
    "date_spec": (CALENDAR | {"weekyears?": TEXT, "moon?": TEXT}, ""),
    "duration": (CALENDAR, ""),
}  # fmt: skip
"""What Heartbeat 2 accepted: each element's attributes with sample values, and its children. ? and * as in a DTD."""


def generate(tag, chance):
    attributes, content = GRAMMAR[tag]
    element = etree.Element(tag)
    for name, samples in attributes.items():
        if not name.endswith("?") or chance.random() < 0.5:
            element.set(name.rstrip("?"), chance.choice(samples))
    for part in content.split():
        least, most = {"*": (0, 3), "?": (0, 1)}.get(part[-1], (1, 1))
        for _ in range(chance.randint(least, most)):
            element.append(generate(chance.choice(part.rstrip("*?").split("|")), chance))
    return element


@pytest.mark.heavy
def test_any_cib_of_the_dtd_converts_and_then_needs_no_further_change():
    for seed in range(60):
        made = older_cib.convert(("old.xml", etree.tostring(generate("cib", random.Random(seed)))))
        again = older_cib.convert(("new.xml", made.files["cib.xml"].encode()))
        assert again.files["cib.xml"].split("\n")[1:] == made.files["cib.xml"].split("\n")[1:], seed


def test_a_clone_of_an_init_script_stays_anonymous():
    root, _ = convert('<clone id="c"><primitive id="a" class="lsb" type="x"/></clone>')
    assert values(root, ".//clone") == {}
