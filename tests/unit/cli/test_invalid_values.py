# SPDX-License-Identifier: GPL-2.0-or-later
"""An invalid value is reported, wherever it is in the CIB."""

from __future__ import annotations

import pytest
from lxml import etree

from ha.cib.language.invalid_values import invalid_values
from ha.cli.compat import crm_verify
from tests.unit.pe.small_cib import cib, primitive


def pair(tag, name):
    return f'<{tag} id="s"><nvpair id="p" name="{name}" value="VALUE"/></{tag}>'


def meta(name, holder="primitive"):
    return f'<{holder} id="x">{pair("meta_attributes", name)}</{holder}>'


def parameter(name, holder='primitive class="stonith"'):
    return f'<{holder} id="x">{pair("instance_attributes", name)}</{holder.split()[0]}>'


def found(xml, value):
    text = f"<cib><configuration><section>{xml.replace('VALUE', value)}</section></configuration></cib>"
    return [each.value for each in invalid_values(etree.fromstring(text))]


CASES = [
    (pair("cluster_property_set", "stonith-enabled"), "Off", "flase"),
    (pair("cluster_property_set", "batch-limit"), "30", "3O"),
    (pair("cluster_property_set", "cluster-recheck-interval"), "PT5M", "P5"),
    (pair("cluster_property_set", "takeover-grace"), "auto", "automatic"),
    (pair("cluster_property_set", "stonith-watchdog-timeout"), "-1", "twice"),
    (pair("cluster_property_set", "enable-acl"), "1", "enabled"),
    (meta("resource-stickiness"), "-INFINITY", "inf"),
    (meta("resource-stickiness", "rsc_defaults"), "1000", "1,000"),
    (meta("priority", "group"), "1.0", "1.000"),
    (meta("migration-threshold", "template"), "#default", ""),
    (meta("is-managed"), "default", "ture"),
    (meta("failure-timeout"), "24 hours", "1d"),
    (meta("failure-timeout"), "1min", "1month"),
    (meta("clone-max", "clone"), "2", "two"),
    (meta("timeout", "op_defaults"), "1.5min", "-5s"),
    (meta("start-delay", "op"), "8s", "1m30s"),
    (meta("timeout", "alert"), "30s", "soon"),
    (parameter("pcmk_delay_base"), "n1:5s;n2:0", "n1:5s;n2:x"),
    (parameter("pcmk_reboot_retries"), "3", "many"),
    (parameter("standby", "node"), "on", "of"),
    (parameter("#health-disk", "node"), "red", "orange"),
    ('<template id="t" class="stonith"/>' + parameter("pcmk_delay_max", 'primitive template="t"'), "5", "5x"),
    ('<rule id="r" score-attribute="pingd"/>' + parameter("pingd", "node"), "100", "high"),
    (f'<node id="1">{pair("utilization", "memory")}</node>', "4096", "4G"),
    ('<op id="o" timeout="VALUE"/>', "PT5M", "5 mn"),
    ('<op id="o" interval-origin="VALUE"/>', "02:00", "2 am"),
    ('<rsc_colocation id="c" influence="VALUE"/>', "no", "nope"),
    ('<date_expression id="d" end="VALUE"/>', "2030-01-31 18:00 +01:00", "2030-01-31 6:00 pm"),
    ('<date_spec id="d" weekdays="VALUE"/>', "1-5", "1,3"),
    ('<duration id="d" hours="VALUE"/>', "2", "1.5"),
    ('<expression id="e" type="integer" value="VALUE"/>', "10", "ten"),
]


@pytest.mark.parametrize(("xml", "valid", "invalid"), CASES)
def test_only_the_invalid_value_is_reported(xml, valid, invalid):
    assert found(xml, valid) == []
    assert found(xml, invalid) == [invalid]


def test_the_parameters_of_an_agent_are_free_text():
    assert found(parameter("timeout", 'primitive class="ocf"'), "never") == []


def test_a_transient_attribute_is_checked():
    attributes = f"<transient_attributes>{pair('instance_attributes', 'standby')}</transient_attributes>"
    (invalid,) = invalid_values(
        etree.fromstring(f'<cib><status><node_state uname="n1">{attributes}</node_state></status></cib>')
    )
    assert str(invalid) == "invalid standby 'VALUE' in the status of node n1: expected true or false"


def test_crm_verify_reports_the_value_its_place_and_what_is_expected(capsys):
    text = cib(resources=primitive("web", meta={"resource-stickiness": "1,000"})).decode()
    assert crm_verify.main(["-X", text.replace("<cib ", '<cib admin_epoch="0" epoch="1" num_updates="0" ', 1)]) == 78
    message = "invalid resource-stickiness '1,000' in primitive web: expected an integer, INFINITY or -INFINITY"
    assert f"error: {message}" in capsys.readouterr().err.splitlines()
