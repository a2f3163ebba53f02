# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha plan --file`, `ha apply` and `ha config history`, `diff`, `restore` and `edit`, on a CIB file."""

from __future__ import annotations

import json
import os
from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner
from lxml import etree

from ha.cib.io import history as history_files
from ha.cib.model.document import Document
from ha.cli.ha.root_group import main
from ha.client import changes, configuration
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan import deletion
from ha.client.plan.outcome import outcome_of, progress_of
from ha.client.source.file import CibFile
from ha.pe.view import view_of
from ha.root import Root
from ha.runner import secrets
from tests.unit.pe.small_cib import NOW, absent, cib, operation, primitive, running

A = "  A: {agent: 'ocf:heartbeat:Dummy', operations: []}\n"
B = A.replace("A", "B")
SECRET = "resources:\n  db: {agent: 'ocf:heartbeat:Dummy', params: {pin: {env: PIN}}}\n"


@pytest.fixture(autouse=True)
def file(short_path, monkeypatch):
    """The CIB file of a cluster in which A runs on n1."""
    path = short_path / "cluster.xml"
    resource = '<primitive id="A" class="ocf" provider="heartbeat" type="Dummy"/>'
    path.write_bytes(cib(resources=resource, history=[running("A", "n1"), absent("A", ["n2"])]))
    monkeypatch.setenv("CIB_file", str(path))
    monkeypatch.setenv("HA_ROOT", str(short_path / "node"))
    monkeypatch.setattr("tempfile.tempdir", str(short_path))
    monkeypatch.delenv("VISUAL", raising=False)
    monkeypatch.chdir(short_path)
    return path


def ha(*arguments, code=0):
    result = CliRunner().invoke(main, arguments, catch_exceptions=False)
    assert result.exit_code == code, result.output
    return result.output


def apply(text, *options, code=0):
    Path("f.yaml").write_text(text)
    return ha("apply", "f.yaml", *options, code=code)


def resources(file):
    return [each.get("id") for each in etree.parse(file).iterfind("configuration/resources/*")]


def change_status(file):
    written = CibFile(file, "test").write("modify", xml='<node_state id="n2" crm-debug-origin="test"/>')
    assert written.outcome == "committed"


def test_a_plan_shows_differences_and_actions_and_changes_nothing(file):
    before = file.read_bytes()
    Path("f.yaml").write_text(f"resources:\n{B}")
    plan = json.loads(ha("plan", "--file", "f.yaml", "--output-as", "json"))
    assert [(each["action"], each["name"]) for each in plan["differences"]] == [("add", "B"), ("delete", "A")]
    assert {("stop", "A"), ("start", "B")} <= {(each["operation"], each["resource"]) for each in plan["steps"]}
    assert "- resource A" in ha("apply", "--dry-run", "f.yaml")
    assert file.read_bytes() == before


def test_an_addition_needs_no_approval_and_a_second_apply_changes_nothing(file):
    apply(f"resources:\n{A}{B}")
    assert resources(file) == ["A", "B"]
    after = file.read_bytes()
    assert "Nothing to change" in apply(f"resources:\n{A}{B}")
    assert file.read_bytes() == after


@pytest.mark.parametrize(
    ("text", "harm"),
    [
        (f"resources:\n{B}", "deletes resource A"),
        ("constraints:\n  - location: {resource: A, node: n1, score: -INFINITY}\n", "stops A"),
    ],
)
def test_without_a_terminal_deleting_and_stopping_need_yes(file, text, harm):
    before = file.read_bytes()
    assert harm in apply(text, code=Exit.UNSAFE)
    assert file.read_bytes() == before
    apply(text, "--yes")
    assert file.read_bytes() != before


@pytest.mark.parametrize("text", ["", "\ufeff\r\n", "# nothing\n", "---\n", "{}", "<cib/>", '{"patch": 1}'])
def test_a_file_without_a_configuration_is_refused(file, text):
    before = file.read_bytes()
    assert "f.yaml" in apply(text, "--yes", code=Exit.DATA_ERROR)
    assert file.read_bytes() == before


def test_a_finding_gives_file_line_and_the_closest_valid_word():
    output = apply(f"resources:\n{A}  B:\n    agent: Dummy\n    meta:\n      target-rol: Stopped\n")
    assert "f.yaml:6" in output
    assert "'target-role'" in output


def test_a_saved_plan_survives_a_change_of_the_status_but_not_of_the_configuration(file):
    Path("f.yaml").write_text(f"resources:\n{B}")
    ha("plan", "--file", "f.yaml", "--save", "plan.json")
    change_status(file)
    ha("apply", "plan.json")
    assert resources(file) == ["B"]
    ha("apply", "plan.json", code=Exit.OLD)


@pytest.mark.parametrize(("when_saved", "when_applied", "code"), [("", "", Exit.OK), ("A", "AB", Exit.UNSAFE)])
def test_a_saved_plan_needs_yes_only_for_a_stop_that_it_did_not_show(file, when_saved, when_applied, code):
    def let_run(names):
        history = [running(name, "n1") if name in names else absent(name, ["n1"]) for name in "AB"]
        history += [absent(name, ["n2"]) for name in "AB"]
        file.write_bytes(cib(resources=primitive("A") + primitive("B"), history=history))

    let_run(when_saved)
    Path("f.yaml").write_text(f"resources:\n{A.replace('A', 'C')}")
    ha("plan", "--file", "f.yaml", "--save", "plan.json")
    let_run(when_applied)
    ha("apply", "plan.json", code=code)
    assert resources(file) == (["A", "B"] if code else ["C"])


def test_a_plan_of_the_first_release_needs_its_exact_revision(file):
    patch = (
        '<diff format="2"><version><source admin_epoch="0" epoch="0" num_updates="0"/><target admin_epoch="0" '
        'epoch="0" num_updates="0"/></version><change operation="delete" '
        "path=\"/cib/configuration/resources/primitive[@id='A']\"/></diff>"
    )
    plan = {"format": 1, "revision": "0.0.0", "patch": patch, "summary": [], "steps": [], "rests": True}
    Path("plan.json").write_text(json.dumps(plan, indent=1))
    before = file.read_bytes()
    change_status(file)
    ha("apply", "plan.json", code=Exit.OLD)
    file.write_bytes(before)
    ha("apply", "plan.json")
    assert resources(file) == []


@pytest.mark.parametrize("writer_is_old", [False, True])
def test_a_status_change_during_the_write_does_not_fail_it(file, monkeypatch, writer_is_old):
    plan = changes.plan_edit(Root.choose(), lambda cib: cib.find("configuration/resources").clear())
    write, attempts = CibFile.write, []

    def racing(self, operation, *, xml):
        if operation == "patch":
            attempts.append(xml)
            if len(attempts) == 1:
                change_status(file)
        return write(self, operation, xml=xml.replace("ignore-status", "unknown") if writer_is_old else xml)

    monkeypatch.setattr(CibFile, "write", racing)
    changes.write(Root.choose(), plan)
    assert (resources(file), len(attempts)) == ([], 2 if writer_is_old else 1)


def test_a_secret_is_stored_and_never_printed(file, monkeypatch):
    assert "f.yaml:2" in apply(SECRET, "--yes", code=Exit.NO_INPUT)
    monkeypatch.setenv("PIN", "tiger")
    shown = ha("plan", "--file", "f.yaml", "--save", "plan.json") + ha("apply", "plan.json") + ha("config", "export")
    assert secrets.read(Root.choose(), "db", "pin") == "tiger"
    assert "tiger" not in shown + Path("plan.json").read_text() + file.read_text()
    assert "Nothing to change" in apply(SECRET)
    monkeypatch.setenv("PIN", "lion")
    assert "~ secret db pin" in apply(SECRET)
    assert secrets.read(Root.choose(), "db", "pin") == "lion"


def test_a_refused_write_leaves_the_old_secret(monkeypatch):
    root = Root.choose()
    secrets.write(root, "db", "pin", "tiger")
    monkeypatch.setenv("PIN", "lion")
    plan = configuration.plan_form(root, configuration.parse_form(SECRET.encode(), "f")).plan
    Path(os.environ["CIB_file"]).write_bytes(cib(resources=primitive("other")))
    monkeypatch.setattr(
        changes, "configuration_digest", lambda _, digests=[plan.configuration]: digests and digests.pop()
    )
    with pytest.raises(ClientError) as refused:
        configuration.apply(root, plan)
    assert (refused.value.code, secrets.read(root, "db", "pin")) == (Exit.OLD, "tiger")


def test_history_diff_and_restore(file):
    apply(f"resources:\n{A}{B}")
    apply(f"resources:\n{B}nodes:\n  n2: {{attributes: {{standby: 'on'}}}}\n", "--yes")
    listed = json.loads(ha("config", "history", "--output-as", "json"))["configurations"]
    assert [(each["number"], each["program"], each["current"]) for each in listed] == [
        (0, "", False), (1, "ha", False), (2, "ha", True),
    ]  # fmt: skip
    assert "+resource B" in ha("config", "history")
    assert "+ resource B" in ha("config", "diff", "0", "1")
    assert "- resource A" in ha("config", "diff", "1")
    ha("config", "restore", "0", code=Exit.UNSAFE)
    ha("config", "restore", "0", "--yes")
    assert resources(file) == ["A"]
    assert 'name="standby"' in file.read_text()
    assert "+ resource B" in ha("config", "diff", "0", "1")
    ha("config", "diff", "9", code=Exit.NO_SUCH_OBJECT)
    ha("config", "restore", "x", code=Exit.USAGE)


def test_history_reads_the_backups_of_the_first_release(short_path, monkeypatch):
    for name, epoch, resource in (("cib-99.raw", 4, "A"), ("cib-0.raw", 7, "B"), ("cib.xml", 8, "C")):
        xml = cib(resources=primitive(resource)).replace(b"<cib ", b'<cib epoch="%d" ' % epoch)
        (short_path / name).write_bytes(xml)
    (short_path / "cib-1.raw").write_bytes(b'<cib epoch="5"><configur')
    monkeypatch.setenv("CIB_file", str(short_path / "cib.xml"))
    assert [line.split()[0] for line in ha("config", "history").splitlines()] == ["N", "4", "7", "8"]
    assert "damaged" in ha("config", "diff", "5", code=Exit.DATA_ERROR)
    ha("config", "restore", "4", "--yes")
    assert resources(short_path / "cib.xml") == ["A"]


def test_history_keeps_the_newest_and_drops_superseded_epochs(short_path, monkeypatch):
    monkeypatch.setattr(history_files, "MAX_CONFIGURATIONS", 3)
    for epoch, expected in ((8, [8]), (9, [8, 9]), (10, [8, 9, 10]), (11, [9, 10, 11]), (10, [9, 10])):
        snapshot = Document.from_bytes(cib().replace(b"<cib ", b'<cib epoch="%d" ' % epoch)).snapshot()
        history_files.keep(short_path, snapshot.version, snapshot.parts)
        assert sorted(number for _, number in history_files.stored(short_path)) == expected
    assert len(etree.parse(short_path / "0.10.xml").find("status")) == 0


def test_a_valid_edit_is_applied_and_an_invalid_one_is_saved(file, short_path, monkeypatch):
    monkeypatch.setenv("EDITOR", "true")
    assert "Nothing to change" in ha("config", "edit")
    monkeypatch.setenv("EDITOR", "sed -i 's/^  A:/  Z:/'")
    ha("config", "edit", "--yes")
    assert (resources(file), list(short_path.glob("ha-config-*"))) == (["Z"], [])
    monkeypatch.setenv("EDITOR", "sed -i s/agent:/agnet:/")
    output = ha("config", "edit", "--yes", code=Exit.DATA_ERROR)
    (kept,) = short_path.glob("ha-config-*")
    assert f"ha apply {kept}" in output
    assert "agnet:" in kept.read_text()


def test_deleted_members_of_a_surviving_group_stop_in_order_and_alone():
    def cluster(*members):
        group = f'<group id="g">{"".join(map(primitive, members))}</group>'
        history = [each for name in "ABC" for each in (running(name, "n1"), absent(name, ["n2"]))]
        return etree.fromstring(cib(resources=group, history=history, options={"stop-orphan-resources": "false"}))

    before, after = cluster("A", "B", "C"), cluster("C")
    assert deletion.deleted_but_running(before, after, NOW) == {"A": ["n1"], "B": ["n1"]}
    kept = deletion.keep_disabled(before, after, {"A", "B"})
    plan = changes.plan_between(etree.tostring(before), etree.tostring(after), NOW)
    assert [(step.operation, step.resource) for step in plan.steps if not step.is_minor] == [
        ("stop", "B"),
        ("stop", "A"),
    ]
    deletion.remove(after, kept)
    assert etree.tostring(after) == etree.tostring(cluster("C"))


def test_the_outcome_lists_failures_and_stopped_resources():
    ban = '<rsc_location id="l" rsc="C" score="-INFINITY" node="n1"/>'
    settings = {"nodes": ["n1"], "resources": "".join(map(primitive, "ABC")), "constraints": ban}
    plan = changes.plan_between(cib(nodes=["n1"]), cib(**settings), NOW)
    plan = msgspec.structs.replace(plan, made_at=0)
    failed = {"n1": {"B": operation("B", "start", "n1", rc=1, more='exit-reason="no disk"')}}
    after = cib(**settings, history=[running("A", "n1"), failed, absent("C", ["n1"])])
    outcome = outcome_of(plan, view_of(after, NOW), 0)
    assert (outcome.running, outcome.stopped) == ({"A": ("n1",)}, ("C",))
    assert [failure.text for failure in outcome.failures] == ["start of B failed on n1: no disk"]
    progress = progress_of(plan, etree.fromstring(after))
    assert ([step.resource for step in progress.done], progress.total) == (["A"], 2)


def test_a_degraded_resource_is_a_note_of_the_outcome_and_no_failure():
    settings = {"nodes": ["n1"], "resources": primitive("A")}
    plan = msgspec.structs.replace(changes.plan_between(cib(nodes=["n1"]), cib(**settings), NOW), made_at=0)
    degraded = {"n1": {"A": operation("A", "start", "n1", rc=190, more='exit-reason="slow"')}}
    outcome = outcome_of(plan, view_of(cib(**settings, history=[degraded]), NOW), 0)
    assert (outcome.failures, outcome.notes) == ((), ("A is degraded on n1: slow",))


def test_applying_the_export_changes_nothing_in_a_cib_that_begins_with_a_comment(file):
    file.write_bytes(file.read_bytes().replace(b"<configuration>", b"<!-- note --><configuration>"))
    before = file.read_bytes()
    assert b"note" in before
    Path("export.yaml").write_text(CliRunner().invoke(main, ["config", "export"]).stdout)
    ha("apply", "export.yaml")
    assert file.read_bytes() == before
