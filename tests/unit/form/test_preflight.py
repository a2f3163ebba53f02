# SPDX-License-Identifier: GPL-2.0-or-later
"""The key `preflight`: its meta attributes, its export, and what is reported about it."""

import json

import pytest

from ha.config.convert import way_back
from ha.config.form.fields import Usage
from ha.config.form.resources import export_resources
from ha.config.validation.preflight import preflight_findings
from ha.config.validation.tree import Tree
from ha.root import Root
from tests.unit.form.samples import applied, refusal, xml

BOTH = "preflight: {command: config, same: [/etc/nginx, '/etc/my app']}"
CHECK = "check: {tcp: 'a:1'}"


def shop(settings):
    return f"resources: {{shop: {{agent: IPaddr2, {settings}}}}}\n"


def test_a_preflight_shares_the_set_of_a_check_and_is_removed_with_its_key():
    cib = applied(shop(f"{CHECK}, {BOTH}"))
    (meta,) = cib.iter("meta_attributes")
    assert {pair.get("name"): pair.get("value") for pair in meta} == {
        "check-tcp": "a:1", "preflight-command": "config", "preflight-same": "/etc/nginx '/etc/my app'",
    }  # fmt: skip
    assert "preflight" not in xml(applied(shop("preflight: null"), cib))


@pytest.mark.parametrize(("settings", "keys"), [
    (BOTH, {"preflight"}), ("preflight: {same: /etc/a}", {"preflight"}), (f"{BOTH}, clone: true", {"preflight"}),
    ("preflight: {command: a, timeout: 1min, same: []}", {"preflight"}), (f"{CHECK}, {BOTH}", {"preflight"}),
    (f"{BOTH}, meta: {{priority: 1}}", {"preflight", "meta"}), ("meta: {preflight-same: /a /b}", {"preflight"}),
    (f"{CHECK}, {BOTH}, meta: [{{score: 1, values: {{priority: 1}}}}]", {"meta"}),
    ("meta: {preflight-same: '/a  /b'}", {"meta"}), ("meta: {preflight-command: a b}", {"meta"}),
])  # fmt: skip
def test_an_export_applies_without_a_change(settings, keys):
    cib = applied(shop(settings))
    exported = export_resources(cib.find("configuration/resources"), Usage.of(cib[0]))
    assert exported["shop"].keys() & {"preflight", "meta"} == keys
    assert xml(applied(json.dumps({"resources": exported}), cib)) == xml(cib) == xml(applied(shop(settings), cib))


@pytest.mark.parametrize(("preflight", "text"), [
    ("{}", "needs command or same"), ("{same: /a, timeout: 2s}", "needs command for"), ("config", "expected 'key: "),
    ("{comand: a}", "unknown key 'comand'"), ("{command: [a]}", "expected one value"),
    ("{same: [[/a]]}", "expected one value"), ("{command: a}, meta: {preflight-same: /a}", "either 'preflight' or"),
    *((f"{{command: '{name}'}}", "invalid preflight-command") for name in ("/bin/true", "../a", "a b", "")),
    *((f"{{same: ['{path}']}}", "invalid preflight-same") for path in ("etc", "/", "/a/../b", "/a/*", "/a,/b", "")),
    *((f"{{command: a, timeout: {time}}}", "invalid preflight-timeout") for time in ("0", "soon", "1h")),
])  # fmt: skip
def test_a_mistake_is_refused(preflight, text):
    assert text in refusal(shop(f"preflight: {preflight}"))


@pytest.mark.parametrize(("resources", "found"), [
    (f"{{a: {{agent: IPaddr2, {BOTH}}}}}", []),
    ("""{a: {agent: IPaddr2, meta: {preflight-same: "'/a"}}}""", [("error", "value")]),
    ("{g: {meta: {preflight-command: x}, group: [a: {agent: IPaddr2}]}}", [("warning", "no-effect")]),
    (f"{{a: {{agent: 'stonith:fence_x', {BOTH}}}}}", [("warning", "no-effect")]),
])  # fmt: skip
def test_validation(resources, found):
    tree = Tree(applied(f"resources: {resources}")[0])
    assert [(each.severity, each.kind) for each in preflight_findings(tree)] == found


def test_the_way_back_to_pacemaker_names_the_preflight_and_the_option(short_path):
    cib = applied(shop(BOTH) + "options: {resource-drill-interval: 1h}")
    remarks = str(way_back.examine(Root(str(short_path)), xml(cib).encode()).remarks)
    assert all(name in remarks for name in ("preflight-command", "preflight-same", "resource-drill-interval"))


def test_a_file_without_the_option_leaves_the_drill_on():
    assert "resource-drill-interval" in xml(applied("options: {}", applied("options: {resource-drill-interval: 1h}")))
