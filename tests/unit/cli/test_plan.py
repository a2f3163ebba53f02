# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha plan` predicts the effect of a change, and rejects invalid plans."""

from __future__ import annotations

import gc
import sys
from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner

from ha.cli.ha.root_group import main
from ha.cli.render.plan import describe
from ha.client import nodes
from ha.client.changes import plan_between
from ha.client.plan import edits
from ha.client.plan.due_work import with_due_steps
from ha.client.plan.model import Plan, PlanError, Step, load
from ha.client.plan.prediction import predict
from ha.pe.io.collector import paused_collector
from ha.pe.model.cluster import Cluster
from ha.root import Root
from tests.unit.pe.small_cib import NOW, absent, cib, primitive, running

META = '<meta_attributes id="A-m"><nvpair id="A-m-target-role" name="target-role" value="{}"/></meta_attributes>'


def two_nodes(**changes: object) -> bytes:
    fields = {
        "resources": primitive("A") + primitive("B"),
        "history": [running("A", "n1"), absent("A", ["n2"]), running("B", "n2"), absent("B", ["n1"])],
        **changes,
    }
    return cib(**fields)  # type: ignore[arg-type]


def standby(text: bytes) -> bytes:
    pair = '<instance_attributes id="s"><nvpair id="s-1" name="standby" value="on"/></instance_attributes>'
    return text.replace(b'<node id="n1" uname="n1"/>', f'<node id="n1" uname="n1">{pair}</node>'.encode())


def steps(made: Plan) -> list[str]:
    return [f"{step.operation} {step.resource} {step.node}" for step in made.steps if not step.is_minor]


def test_the_moves_caused_by_standby_are_listed_in_order() -> None:
    made = plan_between(two_nodes(), standby(two_nodes()), NOW)
    assert steps(made) == ["stop A n1", "start A n2"]
    assert made.rests
    assert made.revision == "0.0.0"
    text = "\n".join(describe(made, everything=False))
    assert "Move       A" in text
    assert "1. stop         A" in text
    assert "plus checks and monitors: 1" in text


def test_a_prediction_frees_each_scheduler_run_without_a_full_collection() -> None:
    def clusters_and_full_collections() -> tuple[int, int]:
        return sum(isinstance(each, Cluster) for each in gc.get_objects()), gc.get_stats()[2]["collections"]

    with paused_collector():
        before = clusters_and_full_collections()
        assert predict(standby(two_nodes()), NOW).steps
        assert clusters_and_full_collections() == before


def test_a_resource_that_is_deleted_is_stopped_and_forgotten() -> None:
    after = two_nodes().replace(primitive("B").encode(), b"")
    made = plan_between(two_nodes(), after, NOW)
    assert steps(made) == ["stop B n2"]
    assert made.rests


def test_an_empty_change_is_reported_as_such() -> None:
    made = plan_between(two_nodes(), two_nodes().replace(b"<cib ", b'<cib epoch="7" '), NOW)
    assert made.patch == ""
    assert made.steps == ()
    assert "Nothing is changed" in next(describe(made, everything=False))


def test_a_change_that_the_cluster_would_reject_is_refused() -> None:
    location = b'<constraints><rsc_location id="l" rsc="ghost" node="n1" score="1"/></constraints>'
    with pytest.raises(PlanError, match=r"would refuse it: .*ghost"):
        plan_between(two_nodes(), two_nodes().replace(b"<constraints></constraints>", location), NOW)


def test_a_plan_cannot_write_the_status() -> None:
    with pytest.raises(PlanError, match="only the cluster itself writes"):
        plan_between(two_nodes(), two_nodes(history=[]), NOW)


@pytest.mark.usefixtures("isolated")
def test_a_command_works_on_a_copy_and_sees_no_other_cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CIB_shadow", "somebody-elses")
    script = "import os; assert 'CIB_shadow' not in os.environ; open(os.environ['CIB_file'], 'a').write('<!---->')"
    changed = edits.by_command(two_nodes(), [sys.executable, "-c", script])
    assert changed == two_nodes() + b"<!---->"


@pytest.mark.parametrize(
    ("command", "words"), [(["false"], "exit code 1"), (["/no/such/command"], "cannot be run: No such file")]
)
@pytest.mark.usefixtures("isolated")
def test_a_failing_command_gives_no_plan(command: list[str], words: str) -> None:
    with pytest.raises(PlanError, match=words):
        edits.by_command(two_nodes(), command)


def test_an_editor_sees_a_readable_copy(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("VISUAL", "sed -i s/Dummy/Other/")
    changed = edits.by_editor(two_nodes())
    assert b'type="Other"' in changed
    assert changed.count(b"\n") > 20


def test_a_saved_plan_survives_a_round_trip(tmp_path: Path) -> None:
    made = plan_between(two_nodes(), standby(two_nodes()), NOW)
    made.save(tmp_path / "plan")
    assert load(tmp_path / "plan") == made


@pytest.mark.parametrize("exists", [False, True])
def test_only_its_owner_can_read_a_saved_plan(tmp_path: Path, exists: bool) -> None:
    if exists:
        (tmp_path / "plan").write_text("x" * 100_000)
        (tmp_path / "plan").chmod(0o644)
    plan_between(two_nodes(), standby(two_nodes()), NOW).save(tmp_path / "plan")
    assert (tmp_path / "plan").stat().st_mode & 0o777 == 0o600
    assert load(tmp_path / "plan").patch


@pytest.mark.parametrize("text", [b"", b"{}", b"[1]", b"\xff", b'{"format": 2}', b'{"format": 1, "steps": [{"x": 1}]}'])
def test_a_file_that_is_not_a_plan_is_refused(tmp_path: Path, text: bytes) -> None:
    (tmp_path / "plan").write_bytes(text)
    with pytest.raises(PlanError, match="is not a plan"):
        load(tmp_path / "plan")


def test_a_stale_copy_gives_no_plan() -> None:
    """The patch would revert the changes made since the copy was taken."""
    live = two_nodes().replace(b"<cib ", b'<cib epoch="6" ')
    with pytest.raises(PlanError, match="take back") as refused:
        plan_between(live, standby(two_nodes()).replace(b"<cib ", b'<cib epoch="5" '), NOW)
    assert refused.value.code == 103


def test_a_corrupted_plan_is_refused(tmp_path: Path) -> None:
    made = plan_between(two_nodes(), standby(two_nodes()), NOW)
    good = msgspec.json.encode(made)
    for cut in range(0, len(good) - 1, 7):
        (tmp_path / "plan").write_bytes(good[:cut])
        with pytest.raises(PlanError):
            load(tmp_path / "plan")


def test_the_commands_on_a_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file, edited, saved = tmp_path / "cib.xml", tmp_path / "edited.xml", tmp_path / "plan.json"
    file.write_bytes(two_nodes())
    edited.write_bytes(standby(two_nodes()))
    monkeypatch.setenv("CIB_file", str(file))
    run = CliRunner().invoke
    result = run(main, ["plan", "--cib", str(edited), "--save", str(saved)])
    assert result.exit_code == 0, result.output
    assert f"To apply it, run: ha apply {saved}" in result.output
    assert load(saved).steps[0] == Step(transition=1, operation="stop", resource="A", node="n1")
    assert file.read_bytes() == two_nodes()
    assert run(main, ["plan"]).exit_code == 2
    assert run(main, ["plan", "--edit", "true"]).exit_code == 2
    assert run(main, ["plan", "--cib", str(tmp_path / "none")]).exit_code == 66
    assert run(main, ["apply", str(tmp_path / "none")]).exit_code == 66


@pytest.mark.usefixtures("isolated")
def test_a_tool_does_not_report_its_change_as_a_fact(tmp_path, monkeypatch, capfd) -> None:
    (tmp_path / "cib.xml").write_bytes(standby(two_nodes()))
    monkeypatch.setenv("CIB_file", str(tmp_path / "cib.xml"))
    script = "crm_attribute --node n1 --name standby --delete; echo Deleting >&2; echo 'Warning: mind this' >&2"
    result = CliRunner().invoke(main, ["plan", "--", "sh", "-c", script])
    assert result.stdout.startswith("Planned for")
    assert "mind this" in result.stderr
    assert "Delet" not in result.output + "".join(capfd.readouterr())
    assert "the reason" in CliRunner().invoke(main, ["plan", "--", "sh", "-c", "printf 'the %s' reason; false"]).stderr


def test_the_refusal_of_a_file_with_one_new_resource_names_what_it_would_delete(tmp_path, monkeypatch) -> None:
    order = '<rsc_order id="order" first="A" then="B"/>'
    (tmp_path / "cib.xml").write_bytes(cib(resources=primitive("A") + primitive("B"), constraints=order))
    (tmp_path / "new.yaml").write_text("resources:\n  new: {agent: Dummy}\n")
    monkeypatch.setenv("CIB_file", str(tmp_path / "cib.xml"))
    result = CliRunner().invoke(main, ["apply", str(tmp_path / "new.yaml")])
    assert result.exit_code != 0
    assert "would delete A, B" in result.stderr and "ha apply --merge FILE" in result.stderr


def test_a_merged_file_keeps_the_other_resources_also_as_a_saved_plan(tmp_path, monkeypatch) -> None:
    (tmp_path / "cib.xml").write_bytes(cib(resources=primitive("A")))
    (tmp_path / "new.yaml").write_text("resources: {new: {agent: Dummy}}\n")
    monkeypatch.setenv("CIB_file", str(tmp_path / "cib.xml"))
    monkeypatch.chdir(tmp_path)

    def run(line: str, code: int = 0) -> str:
        result = CliRunner().invoke(main, line.split())
        assert result.exit_code == code, result.output
        return result.output

    assert "add --merge" in run("apply new.yaml", 107)
    assert run("plan --merge new.yaml") == run("plan --merge --file new.yaml")
    assert "--merge needs a YAML file" in run("plan --merge --edit", 2)
    run("plan --merge --file new.yaml --save saved.json")
    assert "cannot be merged" in run("apply --merge saved.json", 64)
    assert "only YAML can be merged" in run("apply --merge cib.xml", 65)
    run("apply saved.json")
    assert run("apply --merge new.yaml") == "Nothing to change.\n"
    assert run("resource show A").startswith("A:")
    (tmp_path / "new.yaml").write_text("resources: {new: {group: [member: {agent: Dummy}]}}\n")
    assert "add --merge" not in run("apply --merge new.yaml", 107)


def test_the_json_of_apply_has_the_plan_and_says_whether_it_was_written(tmp_path, monkeypatch) -> None:
    (tmp_path / "cib.xml").write_bytes(cib(resources=primitive("A")))
    (tmp_path / "new.yaml").write_text("defaults: {resource: {resource-stickiness: 5}}\n")
    monkeypatch.setenv("CIB_file", str(tmp_path / "cib.xml"))
    command = ["apply", str(tmp_path / "new.yaml"), "--output-as", "json"]
    answers = [msgspec.json.decode(CliRunner().invoke(main, command + more).stdout) for more in (["--dry-run"], [], [])]
    found = [(each["changed"], bool(each["plan"]["differences"])) for each in answers]
    assert found == [(False, True), (True, True), (False, False)]


def _moving(**meta: dict[str, str]) -> bytes:
    """Return a cluster that is about to move A off n1, as during a roll."""
    return standby(two_nodes(resources="".join(primitive(name, meta=meta.get(name)) for name in "AB")))


def _caused(made: Plan) -> list[str]:
    return steps(msgspec.structs.replace(made, steps=tuple(step for step in made.steps if not step.is_due)))


def test_the_work_of_a_busy_cluster_is_not_listed_as_caused_by_the_change() -> None:
    harmless = plan_between(_moving(), _moving(B={"priority": "1"}), NOW)
    assert steps(harmless) == ["stop A n1", "start A n2"] and _caused(harmless) == []
    own, _, due = "\n".join(describe(harmless)).partition("with or without the change")
    assert "The change causes no action." in own and "1. stop         A" in due

    stopping = plan_between(_moving(), _moving(B={"target-role": "Stopped"}), NOW)
    own, _, due = "\n".join(describe(stopping)).partition("with or without the change")
    assert _caused(stopping) == ["stop B n2"] and "1. stop         B" in own and "stop         B" not in due


def test_a_due_stop_is_the_changes_own_if_the_resource_then_stays_down() -> None:
    assert _caused(plan_between(_moving(), _moving(A={"target-role": "Stopped"}), NOW)) == ["stop A n1"]


def test_a_due_stop_stays_due_if_the_change_only_gives_the_move_another_destination() -> None:
    made = plan_between(_moving(), _moving(B={"priority": "1"}), NOW)
    due = [msgspec.structs.replace(step, node="n3") if step.operation == "start" else step for step in made.steps]
    assert _caused(with_due_steps(made, due)) == ["start A n2"]


def test_the_moves_that_follow_from_a_transient_value_are_the_changes_own(
    short_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    must = '<rsc_location id="must" rsc="B" node="n1" score="INFINITY"/>'
    history = [running("B", "n2"), absent("B", ["n1"])]
    text = two_nodes(resources=primitive("B"), constraints=must, history=history, transient={"n1": {"standby": "on"}})
    (short_path / "cib.xml").write_bytes(text)
    monkeypatch.setenv("CIB_file", str(short_path / "cib.xml"))
    assert _caused(nodes.online(Root.choose(short_path), ["n1"]).plan) == ["stop B n2", "start B n1"]
