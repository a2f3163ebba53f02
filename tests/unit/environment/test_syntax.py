# SPDX-License-Identifier: GPL-2.0-or-later
"""Environment files are read as systemd reads them."""

from __future__ import annotations

import pytest

from ha.lib.environment.syntax import parse

CASES = [
    ("A=1\nB=2\nA=3", {"A": "3", "B": "2"}),
    ("  A \t= two words \t\n\n", {"A": "two words"}),
    ("A=\nB= \nC=''\nD=\"\"", {"A": "", "B": "", "C": "", "D": ""}),
    ("# A=1\n  ; B=2\nC=3#4;5", {"C": "3#4;5"}),
    ("# it's a comment\nA=1", {"A": "1"}),
    ("A=http://u:p%40=@proxy:3128/?a=b", {"A": "http://u:p%40=@proxy:3128/?a=b"}),
    ("A=' a \\n\n\"b\" # c '", {"A": ' a \\n\n"b" # c '}),
    ('A="a \\" \\\\ \\$ \\` \\n b\\\nc"', {"A": 'a " \\ $ ` \\n bc'}),
    ("A=\"a\" 'b' c", {"A": "abc"}),
    ('A=it\'s "so"\nB=1', {"A": 'it\'s "so"', "B": "1"}),
    ("A=a\\\n  b\\\\\\x\nB=1", {"A": "a  b\\x", "B": "1"}),
    ("A=a\\  \nB=\\ b", {"A": "a ", "B": " b"}),
    ("A=$HOME:${B}", {"A": "$HOME:${B}"}),
    ("A=größe", {"A": "größe"}),
    ("A=a\\", {"A": "a"}),
]


@pytest.mark.parametrize(("text", "variables"), CASES)
def test_a_valid_file(text: str, variables: dict[str, str]) -> None:
    parsed = parse(text, "file")
    assert ({each.name: each.value for each in parsed.assignments}, parsed.mistakes) == (variables, ())


@pytest.mark.parametrize(
    ("line", "value", "mistake"),
    [
        ("export A=secret", None, "without `export`"),
        ("secret", None, "expected NAME=VALUE"),
        ("my-secret=1", None, "a variable's name"),
        ("=secret", None, "a variable's name"),
        ("A=secret\udcff", None, "not UTF-8"),
        ("A=secret\0", None, "not UTF-8"),
        ("A=secret # why", "secret # why", "comment"),
        ("A='secret' # why", "secret# why", "comment"),
        ('A="secret\nB=1', "secret\nB=1\n", "closing quote"),
    ],
)
def test_a_mistake_is_named_by_its_line_and_without_the_value(line: str, value: str | None, mistake: str) -> None:
    parsed = parse(f"Z='two\nlines'\n\n{line}\n", "file")
    assert [each.value for each in parsed.assignments] == ["two\nlines", *([value] if value else [])]
    (text,) = parsed.mistakes
    assert text.startswith("file:4: ") and mistake in text and "secret" not in text


@pytest.mark.parametrize(
    ("text", "variables"),
    [
        *CASES,
        ("export A=b\n  export\tB='c d'\nexport=1\nexported=2", {"A": "b", "B": "c d", "export": "1", "exported": "2"}),
        ("A=b\nexport A B", {"A": "b"}),
        ("export A='$b' # $c\nexport B=\"\\$b\"", {"A": "$b", "B": "$b"}),
        ("A=ssh -p 2222\nexport B=ssh -o Port=22", {"A": "ssh -p 2222", "B": "ssh -o Port=22"}),
        ("A=ssh -p 2222  # it's the jump host \\\nB=1", {"A": "ssh -p 2222", "B": "1"}),
        ('A="ssh -p 2222"\t# why\nB= # none\nC=#1', {"A": "ssh -p 2222", "B": "", "C": "#1"}),
        ("A=ssh -i 'key # 2' # why\nB=a \\# b\nC=a\\ #b", {"A": "ssh -i 'key # 2'", "B": "a # b", "C": "a #b"}),
        ("A=ssh -p 2222\u00a0\u00a0# our port\nB='b'\u00a0 #\u00a0why", {"A": "ssh -p 2222", "B": "b"}),
        ("A=a\\  # why\nB='a\u00a0# b'", {"A": "a ", "B": "a\u00a0# b"}),
        ("PW=pa$$word\nA=$Abc$HOME\nB='$B'\nC=-e D=1", {"PW": "pa$$word", "A": "$Abc$HOME", "B": "$B", "C": "-e D=1"}),
        ("A=it's # why\nB=a\\\n b # gr\udcf6\udcdfe", {"A": "it's", "B": "a b"}),
    ],
)
def test_our_own_file_may_have_export_and_comments(text: str, variables: dict[str, str]) -> None:
    parsed = parse(text, "file", with_shell_forms=True)
    assert ({each.name: each.value for each in parsed.assignments}, parsed.mistakes) == (variables, ())


@pytest.mark.parametrize(
    ("line", "values", "mistake"),
    [
        ("export A=$secret", [], "nothing is expanded"),
        ('export A="a:${secret}"', [], "nothing is expanded"),
        ("export A=`secret`", [], "nothing is expanded"),
        ("export A=secret B=2", [], "several variables"),
        ("A=my #secret", ["my"], "quote the value"),
        ("A=my\u00a0#secret", ["my"], "quote the value"),
        ("A=my\u00a0secret # why", ["my\u00a0secret"], "no-break space"),
        ("PATH=$PATH:/secret", ["$PATH:/secret"], "nothing is expanded"),
        ('PATH="/secret:${PATH}"', ["/secret:${PATH}"], "nothing is expanded"),
        ("E=secret F=2", ["secret F=2"], "give each variable its own line"),
    ],
)
def test_a_doubtful_line_of_a_shell_is_named(line: str, values: list[str], mistake: str) -> None:
    parsed = parse(line, "file", with_shell_forms=True)
    assert [each.value for each in parsed.assignments] == values
    (text,) = parsed.mistakes
    assert mistake in text and "secret" not in text
