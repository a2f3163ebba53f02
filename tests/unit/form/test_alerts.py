# SPDX-License-Identifier: GPL-2.0-or-later
"""The keys `mail` and `webhook`."""

import jsonschema
import pytest

from ha.client.configuration import parse_form
from ha.client.plan.differences import differences
from ha.client.secrets.masked_cib import masked, merge_remote
from ha.config.convert.extensions import remark_on_agents
from ha.config.convert.model import Remarks
from ha.config.form.export import export_data
from ha.config.form.json_schema import json_schema
from ha.config.form.merging import merge
from ha.config.form.writing import export_text
from ha.config.validation.alerts import alert_findings
from ha.crm.model.alerts import read_alerts
from ha.lrm.model.alerts import SHIPPED_PATHS
from tests.unit.form.samples import applied, refusal, xml

ALERTS = {
    "team": {"mail": ["ops@example.org", "root"], "params": {"from": "ha@example.org"}},
    "pager": {"webhook": "https://chat.example.org/in/hush"},
    "slow": {"webhook": {"value": "https://hush.example.org", "meta": {"timeout": "1min"}}},
    "chat": {"webhook": "https://chat.example.org/hush", "format": "slack"},
    "duty": {"webhook": "lrm://", "format": "pagerduty", "params": {"routing_key": "lrm://"}},
    "own": {"path": "/etc/ha.d/resource.d/alerts/mail", "recipients": ["root"]},
    "by-pcs": {"path": SHIPPED_PATHS["mail"], "recipients": ["root"]},
    "broken": {"path": SHIPPED_PATHS["mail"], "select": ["nodes"], "recipients": ["-x"]},
}
CIB = applied(f"alerts: {ALERTS}")


def test_the_export_is_what_was_written_and_changes_nothing():
    assert export_data(CIB)["alerts"] == ALERTS
    assert xml(applied(export_text(CIB), CIB)) == xml(CIB)
    jsonschema.validate(export_data(CIB), json_schema())


def test_a_file_without_the_section_keeps_the_alerts():
    assert export_data(applied("resources: {}", CIB))["alerts"] == ALERTS


def test_a_masked_export_hides_the_addresses_and_keeps_them():
    text = export_text(masked(CIB, ()))
    assert "hush" not in text
    merged = merge_remote(parse_form(text.encode(), "request"), CIB, None, (), for_writing=True)
    assert merged.configuration.xpath(".//recipient/@value") == CIB.xpath(".//recipient/@value")


def test_no_event_is_selected_for_which_an_earlier_release_would_log_the_address():
    (pager,) = (each for each in read_alerts(CIB.find("configuration/alerts"), 0) if each.alert == "pager")
    assert (pager.kinds, pager.attributes) == ({"attribute"}, {"no-single-events"})


def test_only_the_shipped_agents_are_lost_under_pacemaker():
    remark_on_agents(applied("alerts: {a: {mail: root}, b: {path: /b}}"), remarks := Remarks())
    assert [(each.weight, each.what) for each in remarks.made] == [
        ("lost", "Pacemaker cannot run the alert agent mail")
    ]


def test_the_format_is_named_for_the_way_back_to_pacemaker():
    remark_on_agents(applied("alerts: {a: {webhook: 'https://a/b', format: ntfy}}"), remarks := Remarks())
    assert remarks.made[0].what.endswith("has no format ntfy")


def test_a_webhook_and_a_key_from_files_are_stored_secrets():
    text = "alerts: {duty: {webhook: {file: /url}, format: pagerduty, params: {routing_key: {env: KEY}}}}"
    merged = merge(parse_form(text.encode(), "file"), CIB)
    assert {(each.resource, each.parameter, each.file or each.env) for each in merged.secrets} == {
        ("duty", "webhook", "/url"), ("duty", "routing_key", "KEY"),
    }  # fmt: skip
    assert xml(merged.configuration.find("alerts/alert")) == xml(CIB.find(".//alert[@id='duty']"))


def test_a_plan_shows_the_agent_and_the_host():
    (pager,) = (each for each in differences(applied("alerts: {}"), CIB) if each.name == "pager")
    assert pager.details == ("agent: webhook", "recipient value: https://chat.example.org/******")


def test_an_unusable_recipient_and_a_selection_are_found():
    found = [(each.element, each.severity) for each in alert_findings(CIB.find("configuration"))]
    assert found == [("broken", "error"), ("broken", "warning")]


@pytest.mark.parametrize(("alert", "error"), [
    ("{mail: root, webhook: 'https://a/hush'}", "'webhook' cannot stand beside 'mail'"),
    ("{mail: root, path: /a}", "'path' cannot stand beside 'mail'"), ("{mail: }", "missing key"),
    ("{webhook: a.example/hush}", "invalid webhook address"), ("{mail: 'https://a/hush'}", "invalid mail address"),
    ("'https://a/hush'", "expected settings"), ("{webhook:https://a/hush}", "expected settings"),
    ("{mail: root, format: slack}", "only a webhook has a format"),
    ("{webhook: 'https://a/hush', format: 'https://a/hush'}", "invalid format"),
    ("{webhook: 'https://a/hush', format: ntfy, params: {format: slack}}", "also given in 'params'"),
    ("{webhook: [{file: /a}, {file: /b}]}", "only one stored webhook"), ("{mail: {file: /a}}", "unknown key"),
    ("'webhook:\u00a0https://a/hush'", "U+00A0"),
])  # fmt: skip
def test_mistakes_are_named_without_the_address(alert, error):
    text = refusal(f"alerts: {{a: {alert}}}")
    assert error in text
    assert "hush" not in text
