# SPDX-License-Identifier: GPL-2.0-or-later
"""A file or a call is refused for the mistakes that it adds, and not for those that the cluster has already."""

import json

import pytest
from lxml import etree

from ha.cib.model.document import Document
from ha.client import configuration, options, resources
from ha.client.errors import ClientError
from ha.config.form.export import EXPORTED_SECTIONS, export_data
from ha.config.validation import validator
from ha.root import Root
from tests.unit.form.samples import applied
from tests.unit.pe.small_cib import cib, primitive

VERSION = b'<cib admin_epoch="0" epoch="1" num_updates="0" '
TWO = "resources: {a: {agent: 'ocf:heartbeat:Dummy', %s}, b: {agent: 'ocf:heartbeat:Dummy'}}\n"
MISTAKES = {
    "both tags": TWO % "" + "tags: {ta: [a], tb: [b]}\nconstraints: [{colocation: {resource: ta, with: tb}}]\n",
    "cycle": TWO % "" + "constraints: [{order: {first: a, then: b}}, {order: {first: b, then: a}}]\n",
    "absolute path": "alerts: {log: {path: log.sh}}\n",
    "check-timeout": TWO % "meta: {check_timeout: 5}",
    "check-http": TWO % "meta: {check-http: 'yes'}",
    "detect-power-off": TWO % "meta: {detect-power-off: sometimes}",
    "fencing-reaction": "options: {fencing-reaction: suicide}\n",
    "fence-absent-peer": "options: {fence-absent-peers: 'true'}\n",
    "requires-link": TWO % "meta: {require-link: eth0}",
    "invalid format": "alerts: {chat: {webhook: 'http://127.0.0.1/', params: {format: slak}}}\n",
    "colour": TWO % "params: {colour: red}",
    "target-role": TWO % "meta: {target_role: Stopped}",
    "is-managed": TWO % "meta: {is-managed: sometimes}",
    "Missing": "resources: {a: {agent: 'ocf:heartbeat:Missing'}}\n",
    "n9": TWO % "" + "constraints: [{location: {resource: a, node: n9, score: 5}}]\n",
}
"""Each file by some words of its message."""


def initial_warnings(folder, text):
    (folder / "cluster.yaml").write_text(text)
    return "\n".join(configuration.read_initial(Root(str(folder)), folder / "cluster.yaml", ["n1"]).warnings)


def applied_warnings(folder, text):
    form = configuration.parse_form(text.encode(), "cluster.yaml")
    return "\n".join(configuration.compile_form(Root(str(folder)), form, Document.empty().root, nodes=["n1"]).warnings)


@pytest.mark.parametrize("words", MISTAKES)
def test_the_export_of_a_cluster_with_a_mistake_still_applies_to_it(short_path, words):
    cib = applied(MISTAKES[words])
    form = configuration.parse_form(json.dumps(export_data(cib)).encode(), "export.json")
    compiled = configuration.compile_form(Root(str(short_path)), form, cib, nodes=["n1"])
    assert words in "\n".join(compiled.warnings)
    assert etree.tostring(compiled.configuration) == etree.tostring(cib.find("configuration"))


@pytest.mark.parametrize("words", MISTAKES)
def test_only_a_whole_export_begins_a_cluster_with_any_mistake(short_path, words):
    text = MISTAKES[words]
    empty = (name for name in EXPORTED_SECTIONS if f"\n{name}:" not in f"\n{text}")
    export = text + "".join(f"{name}: {'[]' if name == 'constraints' else '{}'}\n" for name in empty)
    assert words in initial_warnings(short_path, export)
    for warnings, file in ((initial_warnings, text), (applied_warnings, export)):
        with pytest.raises(ClientError, match=words):
            warnings(short_path, file)


@pytest.fixture
def root(short_path, monkeypatch):
    (short_path / "cib.xml").write_bytes(cib(resources=primitive("a")).replace(b"<cib ", VERSION, 1))
    monkeypatch.setenv("CIB_file", str(short_path / "cib.xml"))
    # In a CIB file, every unknown name would be only a warning.
    monkeypatch.setattr(validator, "DEPENDS_ON_THE_CLUSTER", ())
    return Root(str(short_path))


@pytest.mark.parametrize(("name", "value"), [
    ("require-link", "eth0"), ("requires_link", "eth0"), ("requires-link", "true"), ("preflight_same", "/etc/hosts"),
    ("preflight-command", "/bin/true now"), ("check-status", "up"), ("check_timeout", "5"),
])  # fmt: skip
def test_a_call_refuses_a_misspelt_or_invalid_meta_attribute(root, name, value):
    with pytest.raises(ClientError, match=name):
        resources.set_values(root, "a", {}, meta={name: value, "check-http": "http://127.0.0.1/"})


def test_a_call_refuses_a_misspelt_role_and_an_invalid_option(root):
    with pytest.raises(ClientError, match="target-role"):
        resources.set_values(root, "a", {}, meta={"target_role": "Stopped"})
    with pytest.raises(ClientError, match="soon"):
        options.set_options(root, {"resource-drill-interval": "soon"})
