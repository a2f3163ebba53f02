# SPDX-License-Identifier: GPL-2.0-or-later
"""An option of a verb is never lost in the command that the verb passes on, or in another option's value."""

import json

import click
import pytest
from click.testing import CliRunner

from ha.cli.ha import command_line
from ha.cli.ha.root_group import main


def normalized(line):
    return " ".join(command_line.normalized(click.Context(main), line.split()))


@pytest.mark.parametrize(("line", "option"), [
    ("cluster roll patch --dry-run", "--dry-run"),
    ("cluster roll --reboot patch now --help", "--help"),
    ("cluster roll patch --abandon", "--abandon"),
    ("cluster roll patch --dry-run -- more", "--dry-run"),
    ("cluster roll --ready --dry-run", "--ready"),
    ("cluster roll --ready --help -- patch", "--ready"),
    ("supervisorctl restart crmd --help", "--help"),
    ("supervisorctl stop crmd --dry-run", "--dry-run"),
    ("supervisorctl stop crmd --root /other", "--root"),
    ("resource create web Dummy --group --dry-run", "--group"),
])  # fmt: skip
def test_an_option_that_would_not_count_is_refused(line, option):
    with pytest.raises(click.UsageError, match=f"^{option} (stands after|has no value)"):
        normalized(line)


@pytest.mark.parametrize("line", [
    "cluster roll -- patch --dry-run --help",
    "cluster roll --reboot apt-get --yes -y upgrade",
    "cluster roll --dry-run patch --reverse",
    "cluster roll --ready=--reboot",
    "supervisorctl tail -f lrmd",
    "plan --all crm_resource --cleanup",
    "plan -- pcs node standby --all",
    "apphb run backup --interval-ms 5 -- script --interval-ms 7",
])  # fmt: skip
def test_an_unambiguous_line_is_passed_on(line, capsys):
    assert (normalized(line), capsys.readouterr().err) == (line, "")


@pytest.mark.parametrize(("line", "program"), [
    ("plan pcs node standby --all", "pcs"),
    ("apphb run backup script --interval-ms 5", "script"),
])  # fmt: skip
def test_an_option_that_is_taken_from_the_command_gets_a_warning(line, program, capsys):
    assert normalized(line) == line
    assert f"to pass it to {program}" in capsys.readouterr().err


@pytest.mark.parametrize("option", ["--in-place", "--timeout=5min", "--reboot", "--primary-last"])
def test_another_option_is_passed_on_as_in_release_0_3_0_with_a_warning(option, capsys):
    assert normalized(f"cluster roll patch {option}") == f"cluster roll patch {option}"
    assert "is passed to patch" in capsys.readouterr().err


@pytest.mark.parametrize(("words", "dry_run"), [("--dry-run patch", True), ("-- patch --dry-run", False)])
def test_the_answer_says_whether_it_was_a_dry_run(words, dry_run, monkeypatch):
    monkeypatch.setattr(main.get_command(None, "cluster").get_command(None, "roll"), "callback", lambda **_: None)
    result = CliRunner().invoke(main, f"cluster roll --output-as json {words}".split())
    assert json.loads(result.stdout)["dry_run"] is dry_run
