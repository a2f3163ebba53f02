# SPDX-License-Identifier: GPL-2.0-or-later
"""A YAML file or a call that an earlier release has written or accepted gets at most a warning."""

import pytest

from ha.cib.model.document import Document
from ha.client import configuration, options, resources
from ha.client.errors import ClientError
from ha.config.form.export import EXPORTED_SECTIONS
from ha.config.validation import validator
from ha.root import Root
from tests.unit.pe.small_cib import cib, primitive

VERSION = b'<cib admin_epoch="0" epoch="1" num_updates="0" '
TWO = "resources: {a: {agent: 'ocf:heartbeat:Dummy', %s}, b: {agent: 'ocf:heartbeat:Dummy'}}\n"
ACCEPTED_BY_0_2_0 = {
    "both tags": TWO % "" + "tags: {ta: [a], tb: [b]}\nconstraints: [{colocation: {resource: ta, with: tb}}]\n",
    "cycle": TWO % "" + "constraints: [{order: {first: a, then: b}}, {order: {first: b, then: a}}]\n",
    "absolute path": "alerts: {log: {path: log.sh}}\n",
    "check-timeout": TWO % "meta: {check_timeout: 5}",
    "check-http": TWO % "meta: {check-http: 'yes'}",
    "detect-power-off": TWO % "meta: {detect-power-off: sometimes}",
    "fencing-reaction": "options: {fencing-reaction: suicide}\n",
    "fence-absent-peer": "options: {fence-absent-peers: 'true'}\n",
}
"""Each file by some words of its warning."""
ALWAYS_REFUSED = {
    "colour": TWO % "params: {colour: red}",
    "target-role": TWO % "meta: {target_role: Stopped}",
    "is-managed": TWO % "meta: {is-managed: sometimes}",
    "Missing": "resources: {a: {agent: 'ocf:heartbeat:Missing'}}\n",
    "n9": TWO % "" + "constraints: [{location: {resource: a, node: n9, score: 5}}]\n",
}


def initial_warnings(folder, text):
    (folder / "cluster.yaml").write_text(text)
    return "\n".join(configuration.read_initial(Root(str(folder)), folder / "cluster.yaml", ["n1"]).warnings)


def applied_warnings(folder, text):
    form = configuration.parse_form(text.encode(), "cluster.yaml")
    return "\n".join(configuration.compile_form(Root(str(folder)), form, Document.empty().root, nodes=["n1"]).warnings)


@pytest.mark.parametrize("warnings", [initial_warnings, applied_warnings])
@pytest.mark.parametrize("words", ACCEPTED_BY_0_2_0)
def test_a_later_rule_only_warns(short_path, warnings, words):
    assert words in warnings(short_path, ACCEPTED_BY_0_2_0[words])


@pytest.mark.parametrize("words", ALWAYS_REFUSED)
def test_only_a_whole_export_begins_a_cluster_with_any_mistake(short_path, words):
    text = ALWAYS_REFUSED[words]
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
def test_a_meta_attribute_that_was_merely_unknown_gets_a_warning_in_a_call(root, name, value):
    proposal = resources.set_values(root, "a", {}, meta={name: value, "check-http": "http://127.0.0.1/"})
    assert any(name in each for each in proposal.warnings)


def test_what_a_call_has_always_refused_is_still_refused(root):
    with pytest.raises(ClientError, match="target-role"):
        resources.set_values(root, "a", {}, meta={"target_role": "Stopped"})
    with pytest.raises(ClientError, match="soon"):
        options.set_options(root, {"resource-drill-interval": "soon"})
