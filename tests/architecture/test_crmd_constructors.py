# SPDX-License-Identifier: GPL-2.0-or-later
"""The parts of the crmd have short constructors, and each constructor shows which other parts its class uses."""

from __future__ import annotations

import ast

import pytest

from tests.architecture.test_source_files import REPOSITORY, functions

MAX_PARAMETERS = 7
RECORDS = {"LocalState", "SharedParts"}


def complaints(source: str) -> list[str]:
    """Return a line for each constructor that has too many parameters, or that keeps a whole record of parts."""
    found = []
    for constructor in (each for each in functions(ast.parse(source)) if each.name == "__init__"):
        parameters = [node for node in ast.walk(constructor.args) if isinstance(node, ast.arg) and node.arg != "self"]
        if len(parameters) > MAX_PARAMETERS:
            found.append(f"line {constructor.lineno}: {len(parameters)} parameters")
        records = {each.arg for each in parameters if each.annotation and ast.unparse(each.annotation) in RECORDS}
        for node in ast.walk(constructor):
            if isinstance(node, ast.Assign | ast.AnnAssign) and node.value is not None:
                values = node.value.elts if isinstance(node.value, ast.Tuple) else [node.value]
                found += [f"line {node.lineno}: keeps {name}" for name in map(ast.unparse, values) if name in records]
    return found


def test_constructors_are_short_and_keep_only_the_parts_that_they_use() -> None:
    paths = sorted(REPOSITORY.glob("ha/crm/core/**/*.py"))
    assert paths
    assert [f"{path}, {text}" for path in paths for text in complaints(path.read_text(encoding="utf-8"))] == []


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("def __init__(self, a, b, c, d, e, f, g): pass", []),
        ("def __init__(self, a, b, c, d, e, f, g, *, h): pass", ["line 1: 8 parameters"]),
        ("def __init__(self, shared: SharedParts): self._cib = shared.cib", []),
        ("def __init__(self, shared: SharedParts): self._count, self._shared = 0, shared", ["line 1: keeps shared"]),
    ],
)
def test_a_constructor_that_breaks_a_rule_is_found(source: str, expected: list[str]) -> None:
    assert complaints(source) == expected
