# SPDX-License-Identifier: GPL-2.0-or-later
"""With --output-as json, standard output of every `ha` command is one JSON document."""

import json
import os
import shlex
import signal
import subprocess
import sys
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from ha.cli.ha.conventions import Duration
from ha.cli.ha.root_group import main
from tests.unit.cli.test_verbs import CHANGES, file  # noqa: F401 (a fixture)

HA = str(Path(sys.executable).with_name("ha"))
JSON = ["--output-as", "json"]
NOT_RUN = {
    "playground up", "playground demo", "playground exec", "web serve", "cluster start", "apphb beat", "apphb run",
    "commands setup", "commands keep-attributes", "commands resume-attributes",
}  # fmt: skip
"""The verbs that start processes, take over signals, or call the Pacemaker of the machine."""


def verbs(command=main, path=()):
    if not isinstance(command, click.Group):
        return {" ".join(path): command}
    inner = ((name, command.get_command(None, name)) for name in command.list_commands(None))
    return {line: verb for name, each in inner for line, verb in verbs(each, (*path, name)).items()}


VERBS = verbs()


def required_words(verb):
    words = []
    for each in verb.params:
        if each.required:
            is_number = isinstance(each.type, click.types.IntParamType | Duration)
            value = each.type.choices[0] if isinstance(each.type, click.Choice) else "1" if is_number else "a"
            words += [*(each.opts[:1] if isinstance(each, click.Option) else ()), value]
    return words


def answer(line, code=None):
    result = CliRunner().invoke(main, [*shlex.split(line), *JSON], catch_exceptions=False)
    document = json.loads(result.stdout)
    assert code in (None, result.exit_code), result.output
    if "error" in document:
        assert list(document["error"]) == ["code", "text", "remedy"]
        assert document["error"]["code"] == result.exit_code != 0
        assert document["error"]["text"].split("\n")[0] in result.output
        assert document["error"]["remedy"]
    return document


@pytest.fixture(autouse=True)
def _nothing_outside(tmp_path, short_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HA_ROOT", str(short_path))
    monkeypatch.setenv("HA_PLAYGROUND", str(short_path / "playground"))
    monkeypatch.setenv("VISUAL", "true")


@pytest.mark.parametrize("line", sorted(VERBS.keys() - {"plan"}))
def test_every_verb_answers_a_usage_error(line):
    assert "error" in answer(f"{line} --no-such-option")


@pytest.mark.heavy
@pytest.mark.parametrize("has_cib", [False, True])
@pytest.mark.parametrize("line", sorted(VERBS.keys() - NOT_RUN))
def test_every_verb_answers_without_a_node_and_on_a_file(line, has_cib, request):
    if has_cib:
        request.getfixturevalue("file")
    dry_run = ["--dry-run"] if line in ("commands switch", "commands restore") else []
    document = answer(shlex.join([*line.split(), *required_words(VERBS[line]), *dry_run]))
    assert "exit code" not in document.get("error", {}).get("text", ""), "the error was not recorded"


@pytest.mark.parametrize("line", ["nosuch", "resource nosuch", "resource", "", "--nosuch", "resource show"])
def test_an_incomplete_or_unknown_command_is_an_error(line):
    assert list(answer(line, 2)) == ["error"]


@pytest.mark.usefixtures("file")
def test_an_error_has_the_same_text_on_standard_error():
    text = "node 'n11' is not configured; did you mean 'n1'?"
    assert list(answer("resource ban a n11", 105)) == ["error"]
    done = subprocess.run([HA, *JSON, "resource", "ban", "a", "n11"], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (105, f"ha resource: {text}\n")
    assert json.loads(done.stdout)["error"]["text"] == text


@pytest.mark.usefixtures("file")
@pytest.mark.parametrize(("line", "remedy"), [
    ("resource ban a n11", "did you mean 'n1'?"),
    ("resource move b", "name the node to move it to"),
    ("resource enable a", "Use: ha resource start NAME"),
    ("node add r1 --remote --votes 2", "leave out --votes"),
    ("option set no-quorum-policy=freez", "did you mean 'freeze'?"),
    ("apply misspelt.yaml", "did you mean 'resources'?\ndid you mean 'options'?"),
    ("apply unknown.yaml", "did you mean 'a'?"),
    ("config convert corosync corosync.conf", "add one, because ha.cf must list the nodes"),
    (f"metrics --root /{'x' * 80}", "choose a shorter one"),
    (f"report --root /{'x' * 80}", "choose a shorter one"),
    (f"apphb status --root /{'x' * 80}", "choose a shorter one"),
    ("playground status", "begin with 'ha playground up'"),
    ("web token create ci", "Choose from: viewer, operator, admin"),
    ("resource ban a --promoted", "see ha resource ban --help"),
    ("resource show 'a; run: reboot'", "see ha resource show --help"),
    ("log levels", "if this node is stopped, start it: ha cluster start"),
])  # fmt: skip
def test_the_remedy_comes_from_where_the_error_is_raised_and_never_from_its_text(line, remedy):
    Path("misspelt.yaml").write_text("resourcs: {}\noptons: {}\n")
    Path("unknown.yaml").write_text("constraints:\n  - location: {resource: aa, node: n1, score: 1}\n")
    Path("corosync.conf").write_text("totem {\nversion: 2\n}\n")
    result = CliRunner().invoke(main, [*shlex.split(line), *JSON], catch_exceptions=False)
    assert json.loads(result.stdout)["error"]["remedy"] == remedy


def test_the_suggestion_for_a_misspelt_option_is_the_remedy():
    remedy = answer("resource stop a --dry-ru", 2)["error"]["remedy"]
    assert "--dry-run" in remedy and "--dry-ru " not in remedy and "--help" not in remedy


@pytest.mark.usefixtures("file")
@pytest.mark.parametrize("line", CHANGES)
def test_a_change_reports_its_plan_and_whether_it_was_made(line):
    planned, made = answer(f"{line} --dry-run", 0), answer(line, 0)
    assert (planned["dry_run"], planned["changed"], made["dry_run"], made["changed"]) == (True, False, False, True)
    assert planned["plan"] == made["plan"]
    assert made["plan"]["differences"] or made["plan"]["transient"]
    assert made["messages"]
    assert made["outcome"] is None


@pytest.mark.usefixtures("file")
def test_a_change_that_was_made_before_is_not_reported_as_one():
    assert [answer("resource stop a", 0)["changed"] for _ in range(2)] == [True, False]


@pytest.mark.usefixtures("file")
def test_warnings_are_in_the_document():
    (warning,) = answer("resource stop a --no-wait --timeout 5s", 0)["warnings"]
    assert warning == "--timeout has no effect with --no-wait"


@pytest.mark.usefixtures("file")
def test_a_refused_confirmation_is_an_error():
    Path("empty.yaml").write_text("resources: {}\n")
    error = answer("apply empty.yaml", 107)["error"]
    assert "--yes" in error["remedy"]


def run(*words, **environment):
    done = subprocess.run([HA, *words], capture_output=True, env=os.environ | environment, check=False)
    document = json.loads(done.stdout)
    assert document["error"]["code"] == done.returncode
    return document["error"]


def test_the_fast_path_of_status_answers_errors():
    assert run("status", *JSON)["code"] == 102
    assert "too long" in run("status", *JSON, HA_ROOT="/tmp/" + "x" * 200)["text"]


@pytest.mark.heavy
@pytest.mark.usefixtures("file")
def test_bytes_that_are_not_text_leave_the_document_valid():
    assert "not valid UTF-8" in run("resource", "show", b"\xff", *JSON)["text"]
    assert run("apply", b"\xff.yaml", *JSON)["code"] == 66


@pytest.mark.usefixtures("file")
def test_neither_a_child_process_nor_ctrl_c_corrupts_the_document(tmp_path):
    (editor := tmp_path / "editor").write_text("#!/bin/sh\necho noise\nkill -INT $(cat pid)\n")
    editor.chmod(0o755)
    command = ["sh", "-c", f"echo $$ >pid; exec {HA} config edit --output-as json"]
    done = subprocess.run(
        command, capture_output=True, text=True, env=os.environ | {"VISUAL": str(editor)}, check=False,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),
    )  # fmt: skip
    error = json.loads(done.stdout)["error"]
    assert (error["code"], done.returncode) == (1, 1)
    assert error["text"].startswith("interrupted")
    assert "noise" in done.stderr


@pytest.mark.usefixtures("file")
def test_a_stream_has_one_document_per_line_and_none_at_its_end():
    with subprocess.Popen(
        [HA, "status", "--watch", *JSON], stdout=subprocess.PIPE,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509 (no threads)
    ) as watching:  # fmt: skip
        first = watching.stdout.readline()
        watching.send_signal(signal.SIGINT)
        rest = watching.stdout.readlines()
    assert watching.returncode == 0
    assert all("nodes" in json.loads(line) for line in (first, *rest))
