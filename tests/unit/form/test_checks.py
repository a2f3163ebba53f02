# SPDX-License-Identifier: GPL-2.0-or-later
"""The key `check`: its meta attributes, its export, and what is reported about it."""

import json

import pytest

from ha.cib.language.checks import Check, for_operation, of_operation
from ha.client.check.examination import cib_findings
from ha.config.form.fields import Usage
from ha.config.form.json_schema import json_schema
from ha.config.form.resources import export_resources
from ha.config.validation.checks import check_findings
from ha.config.validation.tree import Tree
from ha.pe.view import view_of
from ha.root import Root
from tests.unit.form.samples import applied, cib_of, refusal, xml

TCP = "check: {tcp: '127.0.0.1:80'}"
AS_META = "meta: {check-tcp: '127.0.0.1:80'}"


def shop(settings):
    return f"resources: {{shop: {{agent: IPaddr2, {settings}}}}}\n"


def http(settings):
    return f"check: {{http: 'http://a/', {settings}}}"


def on_one_node(text):
    return xml(applied(text, cib_of('<nodes><node id="1" uname="n1"/></nodes>'))).encode()


def test_a_check_is_stored_beside_the_other_meta_attributes_and_removed_with_its_key():
    cib = applied(shop("meta: {priority: 1}, check: {http: 'http://[::1]/', tcp: null, timeout: 2s, failures: 4}"))
    (meta,) = cib.iter("meta_attributes")
    assert {pair.get("name"): pair.get("value") for pair in meta} == {
        "priority": "1", "check-http": "http://[::1]/", "check-timeout": "2s", "check-failures": "4",
    }  # fmt: skip
    assert "check" not in xml(applied(shop("check: null"), cib))


@pytest.mark.parametrize(("settings", "keys"), [
    (TCP, {"check"}), (AS_META, {"check"}), (f"{TCP}, clone: true", {"check"}),
    (f"{TCP}, is-template: true", {"check"}), (f"{TCP}, meta: {{priority: 1}}", {"check", "meta"}),
    (f"{TCP}, meta: [{{score: 1, values: {{priority: 1}}}}]", {"meta"}),
    ("meta: {check-http: 'yes'}", {"meta"}), ("meta: {check-timeout: 2s}", {"meta"}),
    (http("host: 'shop.example.org:8443', status: [401, 200]"), {"check"}), (http("status: 204"), {"check"}),
    ("meta: {check-http: 'http://a/', check-status: '200 401'}", {"check"}),
])  # fmt: skip
def test_an_export_applies_without_a_change(settings, keys):
    cib = applied(shop(settings))
    exported = export_resources(cib.find("configuration/resources"), Usage.of(cib[0]))
    assert exported["shop"].keys() & {"check", "meta"} == keys
    assert xml(applied(json.dumps({"resources": exported}), cib)) == xml(cib) == xml(applied(shop(settings), cib))


@pytest.mark.parametrize(("check", "text"), [
    ("{}", "needs one of"), ("{timeout: 2s}", "needs one of"), ("ready", "expected 'key: value' pairs"),
    ("{command: a, tcp: 'a:1'}", "either tcp or command"), ("{htp: x}", "unknown key 'htp'"),
    ("{command: [a, b]}", "expected one value"), (f"{{command: a}}, {AS_META}", "either 'check' or"),
    *((f"{{http: '{url}'}}", "invalid check-http") for url in (
        "", "a/b", "file:///a", "http://", "http://a:x", "http://a:65536", "http://a/b c", "http://[::1", "http://a..b",
        "htp://me:hunter2@a", "htp://a/health/Kx7hunter2Qm2Vb9", "a/health/Kx7hunter2Qm2Vb9",
    )),
    *((f"{{tcp: '{place}'}}", "invalid check-tcp") for place in ("a", "80", ":80", "a:0", "::1:80", "a:1/", "b@a:1")),
    *((f"{{command: '{name}'}}", "invalid check-command") for name in ("/bin/true", "../a", "..", "a b", "a;b", "-a")),
    *((f"{{command: a, timeout: {time}}}", "invalid check-timeout") for time in ("0", "-1s", "soon", "2h")),
    *((f"{{command: a, failures: {count}}}", "invalid check-failures") for count in ("0", "-1", "1.5", "true")),
    *((f'{{http: "http://a/", host: "{name}"}}', "invalid check-host") for name in (
        "", "a b", "a\\r\\nX-Admin: 1", "a\\n", "http://a", "a/b", "a..b", ".a", "a:", "a:0", "a:65536", "me:hunter2@a",
        "bücher.example", "a" * 64, "a." * 127 + "a",
    )),
    *((f"{{http: 'http://a/', status: {statuses}}}", "invalid check-status") for statuses in (
        "[]", "ok", "103", "600", "2xx", "200-299", "[200, true]", "2000", "'٢٠٠'",
    )),
    ("{http: 'http://a/', status: [[200]]}", "expected one value"),
    ("{tcp: 'a:1', host: a}", "check-host belongs to an HTTP check"), ("{command: a, status: 200}", "an HTTP check"),
])  # fmt: skip
def test_a_mistake_is_refused(check, text):
    message = refusal(shop(f"check: {check}"))
    assert text in message and "hunter2" not in message


def test_the_schema_wants_one_kind_of_check():
    validator = pytest.importorskip("jsonschema").Draft202012Validator(json_schema())
    checks = [{"tcp": "a:1", "http": None, "failures": 2}, None, {}, {"tcp": "a:1", "command": "a"}, {"url": "a"}]
    valid = [validator.is_valid({"resources": {"shop": {"agent": "a", "check": each}}}) for each in checks]
    assert valid == [True, True, False, False, False]


@pytest.mark.parametrize(("text", "severity", "words"), [
    (shop("meta: {check-tcp: a}"), "error", "invalid check-tcp 'a'"),
    (shop("meta: {check-timeout: often}"), "warning", "it has no check"),
    (shop(f"{TCP}, monitor: false"), "warning", "no recurring monitor"),
    (shop("check: {command: a, timeout: 30s}"), "warning", "monitor's timeout"),
    (shop("clone: {check-command: a}"), "warning", "not inherited"),
    ("defaults: {resource: {check-command: a}}", "warning", "not inherited"),
    (f"resources: {{g: {{{AS_META}, group: [a: {{agent: IPaddr2}}]}}}}", "warning", "not inherited"),
    (f"fencing: {{devices: {{f: {{agent: fence_a, {TCP}}}}}}}", "warning", "fence devices"),
    (f"resources: {{b: {{bundle: {{podman: {{image: i}}, resource: {{a: {{agent: IPaddr2, {TCP}}}}}}}}}}}", "warning",
     "inside a bundle"),
])  # fmt: skip
def test_validation_names_a_check_that_would_not_work(text, severity, words):
    (finding,) = check_findings(Tree(applied(text)[0]))
    assert finding.severity == severity and words in finding.text


@pytest.fixture
def reported(short_path):
    """Return a function that gives the findings of `ha config check` about the checks of a YAML text."""
    root = Root.choose(short_path)
    root.config_dir.mkdir(parents=True)
    (root.config_dir / "nodeinfo").write_text("n1\n")

    def findings(text):
        data = on_one_node(text)
        found = cib_findings(root, data, view_of(data, 0))
        return [f"{each.weight}: {each.what.replace(root.prefix, '')}" for each in found if "check" in each.what]

    return findings


def ban(node):
    return f"constraints: [location: {{resource: shop, node: {node}, score: -INFINITY}}]"


def test_an_invalid_value_is_one_error(reported):
    assert reported(shop(TCP)) == []
    (found,) = reported(shop("clone: true, meta: {check-command: /bin/true}"))
    assert found.startswith("error: resource shop runs without its check: invalid check-command '/bin/true'")


def test_a_missing_command_is_an_error_where_the_resource_may_run(reported):
    text = shop("check: {command: ready}")
    assert reported(text) == [
        "error: the check of shop fails on this node: /etc/ha.d/check.d/ready: No such file or directory"
    ]
    assert reported(text + ban("n1")) == []


@pytest.mark.parametrize("text", [
    shop(TCP) + "nodes: {far: {remote: {address: 192.0.2.1}}}\n",
    f"resources: {{shop: {{agent: IPaddr2, {TCP}}}, vm: {{agent: IPaddr2, {TCP}, meta: {{remote-node: far}}}}}}\n",
])  # fmt: skip
def test_a_remote_or_guest_node_is_named_unless_the_resource_is_banned(reported, text):
    assert reported(text) == [
        "warning: the check of shop does not run on remote and guest nodes, and shop may run on far"
    ]
    assert reported(text + ban("far")) == []


def test_a_check_with_a_host_and_statuses_reaches_its_operation():
    meta = for_operation({"check-http": "http://a/", "check-host": "b", "check-status": "401, 200"})
    assert "ha_check" not in meta and of_operation(meta) == Check("http", "http://a/", host="b", statuses=(200, 401))
