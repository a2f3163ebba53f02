# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha apply` and the configuration's history on a running cluster."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import pytest

from ha.client.exit_codes import Exit
from ha.playground import layout
from ha.runner import secrets
from tests.real.support import cluster, forked_ha

pytestmark = pytest.mark.heavy


def test_a_group_is_applied_deleted_and_restored() -> None:
    with forked_ha.running(2) as c:
        file, secret = c.folder / "cluster.yaml", c.folder / "secret"

        def apply(text, *options):
            file.write_text(text)
            return c.run("n1", "ha", "apply", str(file), *options, check=False)

        secret.write_text(f"{c.agent_log}\r\n")
        recorder = f"{{agent: 'ocf:test:recorder', params: {{log: {{file: {secret}}}, state: {c.folder}}}}}"
        applied = apply(f"resources:\n  g:\n    group:\n      a: {recorder}\n      b: {recorder}\n")
        assert applied.returncode == 0, applied.stderr
        assert f"started b on {c.where('b')[0]}" in applied.stdout
        assert secrets.read(c.layout.root("n2"), "a", "log") == str(c.agent_log)

        assert apply("options: {maintenance-mode: true}\nresources: {}\n", "--yes").returncode == Exit.UNSAFE
        assert apply("options: {stop-orphan-resources: false}\nresources: {}\n", "--yes").returncode == 0
        assert [event.resource for event in c.events() if event.action == "stop"] == ["b", "a"]
        assert c.where("a") == c.where("b") == []
        assert "recorder" not in c.run("n1", "cibadmin", "-Q", "-o", "resources").stdout

        history = json.loads(c.run("n2", "ha", "config", "history", "--output-as", "json").stdout)["configurations"]
        added = next(each for each in history if any(d["name"] == "g" for d in each["differences"] or ()))
        assert (added["node"], added["program"]) == ("n1", "ha")
        c.run("n2", "ha", "config", "restore", str(added["number"]), "--yes")
        assert c.where("a") == c.where("b") != []


def test_a_playground_starts_from_yaml_that_names_its_node() -> None:
    with cluster.folder_for_nodes() as folder:
        file = folder / "cluster.yaml"
        file.write_text("nodes: {n1: {attributes: {rack: a}}}\noptions: {stonith-action: reboot}\n")
        ha = Path(sys.executable).with_name("ha")
        subprocess.run([ha, "playground", "up", "--nodes", "1", "--dir", folder / "p", "--cib", file], check=True)
        cib = cluster.TestCluster(layout.load(folder / "p"), folder).run("n1", "cibadmin", "-Q").stdout
    assert (cib.count("<node "), cib.count('name="rack"'), cib.count('name="stonith-action"')) == (1, 1, 1)
    assert 'value="reboot"' in cib
    assert "power-switch" in cib


def test_a_file_is_prepared_without_ssh_and_before_its_node_is_added() -> None:
    with forked_ha.running(2) as c:
        file, secret = c.folder / "cluster.yaml", c.folder / "secret"
        secret.write_text("hunter22\n")
        file.write_text(
            f"resources: {{a: {{agent: 'ocf:test:recorder', params: {{log: {{file: {secret}}}, state: {c.folder}}}}}}}"
            "\nconstraints: [location: {resource: a, node: n3}]\n"
        )

        def apply(*options):
            done = c.run("n1", "ha", "apply", "--output-as", "json", str(file), *options, check=False)
            assert "hunter22" not in done.stdout + done.stderr
            return json.loads(done.stdout)

        def planned_kinds():
            return {each["kind"] for each in apply("--dry-run", "--new-node", "N3")["plan"]["differences"]}

        assert apply("--dry-run")["error"]["code"] == Exit.CONFIGURATION
        assert "needs --dry-run" in apply("--new-node", "n3")["error"]["text"]
        assert not apply("--secrets-only", "--dry-run")["changed"]
        assert planned_kinds() == {"resource", "location constraint", "secret"}
        assert [apply("--secrets-only")["changed"] for _ in range(2)] == [True, False]
        assert [secrets.all_secrets(c.layout.root(name)) for name in ("n1", "n2")] == [[("a", "log", "hunter22")], []]
        assert planned_kinds() == {"resource", "location constraint"}
