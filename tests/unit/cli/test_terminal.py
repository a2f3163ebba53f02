# SPDX-License-Identifier: GPL-2.0-or-later
"""Tables on a terminal and in a pipe."""

import sys

from ha.cli.render import terminal

ROWS = [("[red]a\x1b[2J", terminal.Styled("word " * 20, "bad"))]


def test_a_pipe_gets_one_plain_line_for_each_row(capsys):
    terminal.table(("ID", "TEXT"), ROWS)
    assert capsys.readouterr().out.splitlines()[1:] == ["[red]a\\x1b[2J  " + "word " * 19 + "word"]


def test_a_terminal_gets_all_the_text_within_its_width(capsys, monkeypatch):
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    for name, value in (("COLUMNS", "40"), ("LINES", "20"), ("NO_COLOR", "1"), ("TERM", "dumb")):
        monkeypatch.setenv(name, value)
    terminal.table(("ID", "TEXT"), ROWS)
    out = capsys.readouterr().out
    assert max(map(len, out.splitlines())) <= 40
    assert out.count("word") == 20 and "[red]a\\x1b[2J" in out
