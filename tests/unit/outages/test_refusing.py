# SPDX-License-Identifier: GPL-2.0-or-later
"""Every way to write refuses an outage, and only `force` goes on. `web` can run only on n1."""

import json

import pytest
from click.testing import CliRunner

from ha.cli.ha.node import node as node_verbs
from ha.cli.ha.plan import apply, plan
from ha.client import changes, configuration, nodes, resources
from ha.client.exit_codes import Exit
from ha.client.outages.model import OutageRefused
from ha.client.proposals import commit
from tests.unit.rehearsal.test_rehearsal import ONLY_ON_N1

WRITES = {
    "commit": lambda root, proposal, **given: commit(root, proposal, wait=False, **given),
    "reviewed": lambda root, proposal, **given: commit(root, proposal, wait=False, reviewed=True, **given),
    "write": lambda root, proposal, **given: changes.write(root, proposal.plan, **given),
    "apply": lambda root, proposal, **given: configuration.apply(root, proposal.plan, **given),
}


@pytest.fixture
def node(start):
    return start(constraints=ONLY_ON_N1)


@pytest.mark.parametrize("write", WRITES.values(), ids=WRITES)
def test_a_write_is_refused_unless_it_is_forced(node, write):
    before, proposal = node.configuration, nodes.standby(node.root, ["n1"])
    with pytest.raises(OutageRefused) as refused:
        write(node.root, proposal)
    assert (refused.value.code, node.configuration) == (Exit.UNSAFE, before)
    assert [each.subjects for each in refused.value.harms] == [("web",)] and "--force" in refused.value.remedy
    write(node.root, proposal, force=True)
    assert node.configuration != before


def test_nothing_that_belongs_to_a_refused_change_is_done(node):
    with pytest.raises(OutageRefused):
        commit(node.root, nodes.standby(node.root, ["n1"]), before=pytest.fail, action=pytest.fail)


def test_a_plan_that_is_made_again_is_assessed_again(start):
    root = start().root

    def ban_elsewhere():
        for name in ("n2", "n3"):
            commit(root, resources.ban(root, "web", name))

    with pytest.raises(OutageRefused):
        commit(root, nodes.standby(root, ["n1"]), before=ban_elsewhere)


def test_a_cib_file_runs_no_service(node, tmp_path, monkeypatch):
    (file := tmp_path / "cib.xml").write_bytes(node.cib)
    monkeypatch.setenv("CIB_file", str(file))
    commit(node.root, nodes.standby(node.root, ["n1"]))
    assert b"standby" in file.read_bytes()


def run(node, command, *words):
    return CliRunner().invoke(command, [*map(str, words), "--root", node.root.prefix])


def test_a_verb_and_its_dry_run(node):
    before = node.configuration
    dry = run(node, node_verbs, "standby", "n1", "--dry-run")
    assert dry.exit_code == 0 and "would be refused without --force: web would stop and stay down" in dry.stderr
    refused = run(node, node_verbs, "standby", "n1")
    assert (refused.exit_code, refused.stdout, node.configuration) == (Exit.UNSAFE, "", before)
    forced = run(node, node_verbs, "standby", "n1", "--force")
    assert forced.exit_code == 0 and "web stopped on n1" in forced.stdout


@pytest.fixture
def file(tmp_path):
    (path := tmp_path / "standby.yaml").write_text("options: {symmetric-cluster: false}\nconstraints: []\n")
    return path


def test_yes_does_not_apply_it(node, file):
    before = node.configuration
    assert isinstance(run(node, apply, "--yes", file).exception, OutageRefused) and node.configuration == before
    assert run(node, apply, "--yes", "--force", file).exit_code == 0 and "stop web n1" in node.calls


def test_a_plan_says_so_and_saving_it_does_not_approve_it(node, file, tmp_path):
    shown = run(node, plan, "--file", file, "--save", tmp_path / "plan.json", "--output-as", "json")
    assert ("service-down", ["web"]) in [(x["code"], x["subjects"]) for x in json.loads(shown.stdout)["refusals"]]
    assert isinstance(run(node, apply, tmp_path / "plan.json").exception, OutageRefused)
