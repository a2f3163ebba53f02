# SPDX-License-Identifier: GPL-2.0-or-later
"""What the crmd reads of the configuration: options, the chain of stops, what is left running."""

from __future__ import annotations

import pytest
from lxml import etree

from ha.cib.language.option_sets import cluster_options
from ha.cib.model.stop_chain import longest_stop_chain_ms, stop_order
from ha.crm.model.configuration import read_configuration
from ha.pe.model.relevant_attributes import affects_scheduling
from ha.stonith.model.configuration import parse_configuration


def configuration(resources: str = "", constraints: str = "", options: str = "", rest: str = "") -> etree._Element:
    return etree.fromstring(
        f"<configuration><crm_config>{options}</crm_config><nodes/><resources>{resources}</resources>"
        f"<constraints>{constraints}</constraints>{rest}</configuration>"
    )


def option_set(name: str, score: str = "", **values: str) -> str:
    rank = f' score="{score}"' if score else ""
    pairs = "".join(f'<nvpair id="{name}-{k}" name="{k.replace("_", "-")}" value="{v}"/>' for k, v in values.items())
    return f'<cluster_property_set id="{name}"{rank}>{pairs}</cluster_property_set>'


def test_defaults_are_the_safe_ones() -> None:
    read = read_configuration(configuration())
    assert read.stonith_enabled and read.start_failure_is_fatal
    assert read.takeover_grace_ms is None and read.recheck_interval_ms == 900_000
    assert read.batch_limit == 0


def test_options_are_read_with_their_units() -> None:
    read = read_configuration(
        configuration(
            options=option_set(
                "cib-bootstrap-options",
                stonith_enabled="false",
                takeover_grace="1500ms",
                cluster_recheck_interval="2min",
                start_failure_is_fatal="no",
                batch_limit="30",
                shutdown_escalation="5min",
            )
        )
    )
    assert not read.stonith_enabled and not read.start_failure_is_fatal
    assert (read.takeover_grace_ms, read.recheck_interval_ms, read.batch_limit) == (1500, 120_000, 30)
    assert read.shutdown_escalation_ms == 300_000


def meta(name: str, value: str) -> str:
    return f'<meta_attributes id="m"><nvpair id="n" name="{name}" value="{value}"/></meta_attributes>'


@pytest.mark.parametrize("word", ["auto", "soon", "", "-5s"])
def test_a_grace_that_is_no_time_is_the_automatic_one(word: str) -> None:
    assert read_configuration(configuration(options=option_set("x", takeover_grace=word))).takeover_grace_ms is None


def test_the_bootstrap_set_wins_then_the_score_then_the_order() -> None:
    options = cluster_options(
        configuration(
            options=(
                option_set("a", "5", one="a", two="a", three="a")
                + option_set("b", "9", two="b", three="b")
                + option_set("cib-bootstrap-options", three="boot")
            )
        ),
        0,
    )
    assert options.others() == {"one": "a", "two": "b", "three": "boot"}


def test_options_mean_what_they_mean_to_the_scheduler() -> None:
    for options in (
        option_set("a", stonith_enabled="true", fencing_enabled="false"),
        option_set("a", stonith_enabled="true") + option_set("b", stonith_enabled="false"),
        option_set("a", "5", stonith_enabled="true") + option_set("b", "INFINITY", stonith_enabled="false"),
    ):
        assert not read_configuration(configuration(options=options)).stonith_enabled
        assert not parse_configuration(etree.tostring(configuration(options=options))).options.enabled
    frozen = read_configuration(configuration(options=option_set("a", no_quorum_policy="Freeze")))
    assert frozen.freezes and not frozen.stops_without_quorum


def primitive(name: str, stop: str = "", demote: str = "", template: str = "") -> str:
    ops = "".join(
        f'<op id="{name}-{task}" name="{task}" interval="0" timeout="{timeout}"/>'
        for task, timeout in (("stop", stop), ("demote", demote))
        if timeout
    )
    kind = f'template="{template}"' if template else 'class="ocf" provider="heartbeat" type="Dummy"'
    return f'<primitive id="{name}" {kind}><operations>{ops}</operations></primitive>'


@pytest.mark.parametrize(
    ("resources", "constraints", "expected_ms"),
    [
        ("", "", 0),
        (primitive("A"), "", 20_000),
        (primitive("A", "5s") + primitive("B", "7s"), "", 7_000),
        (primitive("A", "5s") + primitive("B", "7s"), '<rsc_order id="o" first="A" then="B"/>', 12_000),
        (primitive("A", "5s") + primitive("B", "7s"), '<rsc_order id="o" first="A" then="B" kind="Serialize"/>', 7_000),
        (f'<group id="g">{primitive("A", "5s")}{primitive("B", "7s")}</group>', "", 12_000),
        (
            f'<clone id="c">{primitive("A", "5s")}</clone>' + primitive("B", "7s"),
            '<rsc_order id="o" first="B" then="c"/>',
            12_000,
        ),
        (
            f'<clone id="c"><meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/></meta_attributes>'
            f"{primitive('A', '5s', '9s')}</clone>",
            "",
            14_000,
        ),
        (
            f'<master id="c"><meta_attributes id="m"><nvpair id="n" name="notify" value="true"/></meta_attributes>'
            f"{primitive('A', '5s', '9s')}</master>",
            "",
            94_000,
        ),
        (
            primitive("A", "1s") + primitive("B", "2s") + primitive("C", "4s"),
            '<rsc_order id="o"><resource_set id="s"><resource_ref id="A"/><resource_ref id="B"/></resource_set>'
            '<resource_set id="t"><resource_ref id="C"/></resource_set></rsc_order>',
            7_000,
        ),
        (
            primitive("A", "1s") + primitive("B", "2s"),
            '<rsc_order id="o" first="A" then="B"/><rsc_order id="p" first="B" then="A"/>',
            3_000,
        ),
        (
            '<template id="t" class="ocf" type="Dummy"><operations><op id="to" name="stop" interval="0" timeout="3s"/>'
            "</operations></template>" + primitive("A", template="t"),
            "",
            3_000,
        ),
        (
            f'<group id="g">{primitive("A", "5s")}</group>' + primitive("B", "7s"),
            '<rsc_order id="o" first="A" then="B"/>',
            12_000,
        ),
    ],
)
def test_the_longest_chain_of_stops(resources: str, constraints: str, expected_ms: int) -> None:
    assert longest_stop_chain_ms(configuration(resources, constraints)) == expected_ms


TAG = '<tags><tag id="both"><obj_ref id="A"/><obj_ref id="B"/></tag></tags>'
THREE = primitive("A", "1s") + primitive("B", "2s") + primitive("C", "4s")
STOP_300 = '<op id="long" name="stop" interval="0" timeout="300s" role="Promoted"/>'


@pytest.mark.parametrize(
    ("resources", "constraints", "expected_ms"),
    [
        (THREE, '<rsc_order id="o" first="both" then="C"/>', 6_000),
        (THREE, '<rsc_order id="o"><resource_set id="s"><resource_ref id="both"/><resource_ref id="C"/></resource_set>'
                "</rsc_order>", 7_000),
        (THREE, '<rsc_colocation id="c"><resource_set id="s"><resource_ref id="A"/><resource_ref id="C"/>'
                '</resource_set></rsc_colocation><rsc_order id="o"><resource_set id-ref="s"/></rsc_order>', 5_000),
        (THREE, '<rsc_order id="o" first="A" then="B"/><rsc_order id="p" first="A" first-action="stop" then="C"/>',
         7_000),
        (THREE + '<template id="t"/>' + primitive("D", "8s", template="t"), '<rsc_order id="o" first="t" then="C"/>',
         12_000),
        (f'<group id="g"><primitive id="A"><operations id="ops">{STOP_300}</operations></primitive>'
         '<primitive id="B"><operations id-ref="ops"/></primitive></group>', "", 600_000),
        (primitive("A", "1s").replace("</operations>", f"{STOP_300}</operations>"), "", 300_000),
    ],
    ids=["tag", "tag in a set", "set by reference", "order of stops", "template", "shared operations", "roles"],
)  # fmt: skip
def test_the_chain_of_stops_in_other_words(resources: str, constraints: str, expected_ms: int) -> None:
    assert read_configuration(configuration(resources, constraints, rest=TAG)).stop_chain_ms == expected_ms


def test_what_is_unmanaged_by_a_reference_or_tied_to_it_by_a_tag_is_left_running() -> None:
    resources = (
        '<primitive id="A"/><primitive id="B"/><primitive id="C"><meta_attributes id-ref="m"/></primitive>'
        '<template id="t"><meta_attributes id="m"><nvpair id="n" name="is-managed" value="false"/></meta_attributes>'
        '</template><primitive id="D"/>'
    )
    found = read_configuration(configuration(resources, '<rsc_order id="o" first="both" then="C"/>', rest=TAG))
    assert found.left_running == {"A", "B", "C"}


RULE = '<rule id="r"><date_expression id="d" operation="lt" end="2001-01-01"/></rule>'


@pytest.mark.parametrize(
    ("own", "default", "left"),
    [("true", "false", ""), (f"true{RULE}", "false", "A"), ("#default", "false", "A"), ("default", "false", ""),
     ("disabled", "true", "A")],
)  # fmt: skip
def test_is_managed_is_read_as_the_scheduler_may_read_it(own: str, default: str, left: str) -> None:
    def meta(words: str) -> str:
        value, bracket, rule = words.partition("<")
        return f'<meta_attributes>{bracket}{rule}<nvpair name="is-managed" value="{value}"/></meta_attributes>'

    found = configuration(
        f'<primitive id="A">{meta(own)}</primitive>', rest=f"<rsc_defaults>{meta(default)}</rsc_defaults>"
    )
    assert read_configuration(found).left_running == set(left)


@pytest.mark.parametrize(("rule", "may_be"), [(RULE, (True, "freeze")), ("", (False, "stop"))])
def test_a_set_with_a_rule_hides_no_other_from_a_pledge(rule: str, may_be: tuple[bool, str]) -> None:
    pairs = '<nvpair name="maintenance-mode" value="{}"/><nvpair name="no-quorum-policy" value="{}"/>'.format
    sets = (
        f'<cluster_property_set score="2">{rule}{pairs("false", "stop")}</cluster_property_set>'
        f'<cluster_property_set score="1">{pairs("true", "Freeze")}</cluster_property_set>'
    )
    found = read_configuration(etree.fromstring(f"<configuration><crm_config>{sets}</crm_config></configuration>"))
    assert (found.may_manage_nothing, found.mildest_policy) == may_be


def test_a_node_is_in_maintenance_by_a_reference() -> None:
    nodes = (
        '<node uname="n1"><instance_attributes id="s"><nvpair name="maintenance" value="on"/></instance_attributes>'
        '</node><node uname="n2"><instance_attributes id-ref="s"/></node><node uname="n3"/>'
    )
    found = read_configuration(etree.fromstring(f"<configuration><nodes>{nodes}</nodes></configuration>"))
    assert found.in_maintenance == {"n1", "n2"}


def test_op_defaults_count_for_stops_without_a_timeout() -> None:
    defaults = (
        '<op_defaults><meta_attributes id="d"><nvpair id="t" name="timeout" value="90s"/></meta_attributes>'
        "</op_defaults>"
    )
    assert longest_stop_chain_ms(configuration(primitive("A"), rest=defaults)) == 90_000


@pytest.mark.parametrize(
    ("constraint", "asked"),
    [
        ('<rsc_location id="l"><rule id="r"><expression id="e" attribute="#feature-set"/></rule></rsc_location>', True),
        ('<rsc_colocation id="c" node-attribute="#feature-set"/>', True),
        ('<rsc_location id="l"><rule id="r"><expression id="e" attribute="pingd"/></rule></rsc_location>', False),
    ],
)
def test_a_constraint_may_ask_for_feature_sets(constraint: str, asked: bool) -> None:
    asks_for = read_configuration(configuration(constraints=constraint)).referenced_attributes
    assert affects_scheduling("#feature-set", asks_for) == asked


@pytest.mark.parametrize(
    ("resources", "rest", "expected"),
    [
        ('<primitive id="a"/>', "", set()),
        (f'<primitive id="a">{meta("is-managed", "false")}</primitive><primitive id="b"/>', "", {"a"}),
        (f'<primitive id="a">{meta("maintenance", "true")}</primitive>', "", {"a"}),
        (f'<group id="g">{meta("is-managed", "false")}<primitive id="a"/><primitive id="b"/></group>', "", {"a", "b"}),
        (
            f'<template id="t">{meta("is-managed", "false")}</template><primitive id="a" template="t"/>'
            f'<primitive id="b" template="t">{meta("is-managed", "true")}</primitive>',
            "",
            {"a"},
        ),
        (
            '<template id="t"><meta_attributes id="s" score="9"><nvpair id="p" name="is-managed" value="false"/>'
            f'</meta_attributes></template><primitive id="a" template="t">{meta("is-managed", "true")}</primitive>',
            "",
            {"a"},
        ),
        (
            f'<primitive id="a"/><primitive id="b">{meta("is-managed", "true")}</primitive>',
            f"<rsc_defaults>{meta('is-managed', 'false')}</rsc_defaults>",
            {"a"},
        ),
        (
            f'<primitive id="a">{meta("is-managed", "false")}</primitive><primitive id="b"/><primitive id="c"/>'
            '<primitive id="d"/>',
            '<constraints><rsc_colocation id="1" rsc="c" with-rsc="b"/><rsc_order id="2" first="b" then="a"/>'
            "</constraints>",
            {"a", "b", "c"},
        ),
    ],
    ids=["all managed", "one is not", "maintenance", "group", "template", "score", "default", "what hangs together"],
)
def test_what_a_node_leaves_running(resources: str, rest: str, expected: set[str]) -> None:
    configuration = etree.fromstring(f"<configuration><resources>{resources}</resources>{rest}</configuration>")
    assert read_configuration(configuration).left_running == expected


IGNORED = '<operations><op id="i" name="stop" interval="0" on-fail="ignore"/></operations>'


@pytest.mark.parametrize(
    ("own", "template", "task", "blocks"),
    [
        ("", "", "stop", True),
        ("", "", "monitor", False),
        (IGNORED, "", "stop", False),
        ("", IGNORED, "stop", False),
        ('<operations><op id="o" name="stop" interval="0"/></operations>', IGNORED, "stop", True),
        (IGNORED.replace("/>", ' enabled="false"/>'), "", "stop", True),
        ('<operations><op id="o" name="migrate" interval="0" on-fail="block"/></operations>', "", "migrate_to", True),
    ],
)
def test_which_failures_block_without_fencing(own: str, template: str, task: str, blocks: bool) -> None:
    configuration = etree.fromstring(
        '<configuration><crm_config><cluster_property_set id="c"><nvpair id="f" name="stonith-enabled" value="false"/>'
        f'</cluster_property_set></crm_config><resources><template id="t">{template}</template>'
        f'<primitive id="a" template="t">{own}</primitive></resources></configuration>'
    )
    assert read_configuration(configuration).blocked_by([("a", task)]) == ({"a"} if blocks else set())


@pytest.mark.parametrize(("count", "expected_ms"), [(3, 1_000), (5, 2_000)])
def test_an_ordered_clone_stops_on_one_cut_off_node_after_another(count: int, expected_ms: int) -> None:
    ordered = '<meta_attributes id="m"><nvpair id="o" name="ordered" value="true"/></meta_attributes>'
    found = configuration(f'<clone id="c">{ordered}{primitive("A", "1s")}</clone>')
    found[1].extend(etree.Element("node", id=str(number), uname=f"n{number}") for number in range(count))
    assert read_configuration(found).stop_chain_ms == expected_ms


def test_the_order_of_stops_follows_groups_and_constraints_and_has_no_circle() -> None:
    resources = f'<group id="g">{primitive("A")}{primitive("B")}</group>{primitive("C", "7s")}{primitive("D")}'
    orders = '<rsc_order id="o" first="g" then="C"/><rsc_order id="within" first="A" then="B"/>'
    found = stop_order(b"<cib>%s</cib>" % etree.tostring(configuration(resources, orders)))
    assert found.waits_for == {"g": ["A"], "A": ["B"], "B": ["o", "within"], "o": ["C"], "within": [], "C": [], "D": []}
    assert found.timeouts_ms["C"]["stop"] == 7_000
