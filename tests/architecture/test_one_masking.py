# SPDX-License-Identifier: GPL-2.0-or-later
"""A second masking is recognised by the literals that it needs: a mask, or a list of names that are secret."""

import ast
import re
from pathlib import Path

import pytest

import ha

PACKAGE = Path(ha.__file__).parent
SECRET_WORD = re.compile(r"pass(?:wd|word|phrase)?|pwd|secret|token|credentials?|community|api_?key", re.IGNORECASE)
FORMATS = {
    ("crm/model/history.py", "a list of secret names"),
    ("pe/core/configuration/digests.py", "a list of secret names"),
}
"""Pacemaker defines which parameters op-secure-digest leaves out. These lists hide nothing from a reader."""


def is_secret_word(word):
    return isinstance(word, str) and SECRET_WORD.fullmatch(word) is not None


def signs_of_masking(source):
    for node in ast.walk(ast.parse(source)):
        text = node.value if isinstance(node, ast.Constant) and isinstance(node.value, str) else ""
        if re.fullmatch(r"\*{3,}|[<(\[](masked|redacted)[>)\]]", text, re.IGNORECASE):
            yield "a mask"
        items = [item.value for item in getattr(node, "elts", ()) if isinstance(item, ast.Constant)]
        words = text.split() if len(text.split()) <= 4 else []
        alternatives = re.findall(r"\w+", text) if re.search(r"\w[\W]*\|\W*\w", text) and " " not in text else []
        if any(len(set(filter(is_secret_word, each))) > 1 for each in (items, words, alternatives)):
            yield "a list of secret names"


@pytest.mark.parametrize("source", [
    'text.replace(value, "******")', 'shown = "<redacted>"', 'NAMES = re.compile(r"passw(or)?d|secret|token")',
    'name in ("passwd", "password")', '"passwd password".split()',
])  # fmt: skip
def test_a_masking_is_recognised(source):
    assert list(signs_of_masking(source))


def test_only_the_masking_package_decides_what_is_secret():
    sources = {
        str(path.relative_to(PACKAGE)): path.read_text()
        for path in PACKAGE.rglob("*.py")
        if path.parent != PACKAGE / "lib/masking"
    }
    found = {
        (name, sign)
        for name, source in sources.items()
        if re.search(r"\*\*\*|masked|redacted|passw|pwd|secret|token|credential", source, re.IGNORECASE)
        for sign in signs_of_masking(source)
    }
    assert found == FORMATS, "use ha.lib.masking"
