# SPDX-License-Identifier: GPL-2.0-or-later
"""A second parser of booleans, scores or durations is recognised by the literals that it needs."""

from __future__ import annotations

import ast
import re
from pathlib import Path

import pytest

import ha

PACKAGE = Path(ha.__file__).parent
LANGUAGE = PACKAGE / "cib" / "language"
OTHER_FORMATS = {
    "lib/directives.py": "the true words",
    "heartbeat/model/time.py": "a table of time units",
    "postgresql/settings.py": "the true words",
}
"""ha.cf and the stanzas have a syntax of their own, and their readers are in a layer below the CIB. PostgreSQL's
settings have their own too."""


def signs_of_a_parser(source):
    for node in ast.walk(ast.parse(source)):
        items = node.keys if isinstance(node, ast.Dict) else getattr(node, "elts", ())
        words = {item.value for item in items if isinstance(item, ast.Constant)}
        if {"true", "yes"} <= words or {"false", "no"} <= words:
            yield "the true words"
        if {"ms", "msec"} <= words or {"h", "hr"} <= words:
            yield "a table of time units"
        if {"INFINITY", "+INFINITY"} <= words:
            yield "the spellings of INFINITY"
        if isinstance(node, ast.Assign) and re.fullmatch(r"_?INFINITY = \d+", ast.unparse(node)):
            yield "the value of INFINITY"


@pytest.mark.parametrize("source", ['x in ("1", "yes", "true")', 'U = {"ms": 1, "msec": 1}', "INFINITY = 1_000_000"])
def test_a_parser_is_recognised(source):
    assert list(signs_of_a_parser(source))


def test_only_the_language_package_parses_values():
    sources = {
        str(path.relative_to(PACKAGE)): path.read_text() for path in PACKAGE.rglob("*.py") if path.parent != LANGUAGE
    }
    found = {
        (name, sign)
        for name, source in sources.items()
        if re.search(r'"(yes|no|msec|hr)"|INFINITY', source)
        for sign in signs_of_a_parser(source)
    }
    assert found <= set(OTHER_FORMATS.items()), "use ha.cib.language"
