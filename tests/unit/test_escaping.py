# SPDX-License-Identifier: GPL-2.0-or-later
"""Control characters are escaped, and ordinary text in any script is not."""

import pytest

from ha.lib.escaping import printable, printable_lines


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("a\nb\r\tc", r"a\nb\r\tc"),
        ("\x00\x1b[2J\x7f", r"\x00\x1b[2J\x7f"),
        ("\x85\x9b", r"\x85\x9b"),
        ("\u2028\u2029", r"\u2028\u2029"),
        ("\u202e\u2066\u200f", r"\u202e\u2066\u200f"),
        ("\udcff", r"\udcff"),
    ],
)
def test_control_characters_are_escaped_once(text, shown):
    assert printable(text) == shown
    assert printable(shown) == shown


@pytest.mark.parametrize("text", ["größer", "数据\u3000库", "10\u00a0km", "می\u200cرود", "C:\\new", ""])
def test_ordinary_text_is_unchanged(text):
    assert printable(text) == text


def test_text_of_several_lines_keeps_its_layout():
    assert printable_lines("a\tb\r\nc\x1b\rd\n") == "a\tb\nc\\x1b\\rd\n"
