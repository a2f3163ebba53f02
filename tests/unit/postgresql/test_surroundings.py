# SPDX-License-Identifier: GPL-2.0-or-later
"""The server's environment, and the options of the agent's own sessions."""

import pytest

from ha.lib.errors import Error
from ha.postgresql import surroundings
from ha.postgresql.server import Server, session_options
from ha.postgresql.surroundings import oom_protection, parse_surroundings, without_quoted_line

OOM = {"PG_OOM_ADJUST_FILE": "/proc/self/oom_score_adj"}


@pytest.mark.parametrize(
    ("output", "environment", "options"),
    [
        ("", OOM, []),
        ("\0C.UTF-8", OOM | {"LANG": "C.UTF-8"}, []),
        (
            "-c  -s\0C\0LANG\0de_DE\0EMPTY\0\0URL\0a=b c",
            OOM | {"LANG": "de_DE", "EMPTY": "", "URL": "a=b c"},
            ["-c", "-s"],
        ),
    ],
)
def test_the_server_gets_debians_variables_and_no_others(output, environment, options):
    assert parse_surroundings(output) == (environment, options)


def test_an_invalid_line_is_named_but_not_shown():
    error = without_quoted_line(Error("Error: invalid line 7 in /etc/environment: export KEY=a: b"))
    assert str(error) == "invalid line 7 in /etc/environment"


def test_only_the_started_server_is_protected_from_the_oom_killer(tmp_path, monkeypatch):
    file = tmp_path / "oom_score_adj"
    file.write_text("0\n")
    monkeypatch.setattr(surroundings, "OOM_SCORE_FILE", str(file))
    with oom_protection():
        assert file.read_text() == "-900"
    assert file.read_text() == "0\n"


def test_a_refused_oom_score_is_a_notice_and_no_error(tmp_path, monkeypatch, capsys):
    def refuse(file, text):
        if int(text) < 0:
            raise PermissionError("Permission denied")

    file = tmp_path / "oom_score_adj"
    file.write_text("0\n")
    monkeypatch.setattr(surroundings, "OOM_SCORE_FILE", str(file))
    monkeypatch.setattr(type(file), "write_text", refuse)
    with oom_protection():
        assert capsys.readouterr() == ("the server is not protected from the OOM killer: Permission denied\n", "")


@pytest.mark.parametrize(("version", "is_set"), [(15, False), (16, False), (17, True), (19, True)])
def test_the_agents_sessions_override_only_the_timeouts_that_a_version_has(version, is_set):
    assert ("transaction_timeout=0" in session_options(version)) == is_set
    assert "statement_timeout=0" in session_options(version)


def test_a_version_that_cannot_work_is_named():
    server = Server.__new__(Server)
    server.version = 14
    with pytest.raises(Error, match="14 is not supported; upgrade it to 15"):
        server.check_version()
