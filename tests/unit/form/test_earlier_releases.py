# SPDX-License-Identifier: GPL-2.0-or-later
"""A YAML file that an earlier release has written or accepted gets at most a warning."""

import pytest

from ha.cib.model.document import Document
from ha.client import configuration
from ha.client.errors import ClientError
from ha.config.form.export import EXPORTED_SECTIONS
from ha.root import Root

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
