# SPDX-License-Identifier: GPL-2.0-or-later
"""docs/reference/problems.md lists exactly the codes that problems can have."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from typing import get_args

from ha.config.validation.finding import Kind
from tests.architecture.messages import REPOSITORY

MAKERS = {
    "ha.client.problems": {"error": 0, "warning": 0, "problem": 1},
    "ha.pe.explain.causes": {"Cause": 2},
    "ha.admin.adoption.model": {"blocker": 0, "difference": 0},
}
"""By module: the functions that take a code, and its position among their arguments."""


def literals(code: ast.expr) -> Iterator[str]:
    """Yield the codes that an argument names. One that passes on another record's code names none."""
    match code:
        case ast.Constant(str(value)):
            yield value
        case ast.IfExp(_, first, second) | ast.BoolOp(_, [first, second]):
            yield from (*literals(first), *literals(second))


def codes_in_source() -> Iterator[str]:
    for path in (REPOSITORY / "ha").rglob("*.py"):
        source, own = path.read_text(), ".".join(path.relative_to(REPOSITORY).with_suffix("").parts)
        modules = [module for module in MAKERS if module == own or f"from {module} import" in source]
        positions = {name: position for module in modules for name, position in MAKERS[module].items()}
        for call in ast.walk(ast.parse(source)) if positions else ():
            if isinstance(call, ast.Call) and isinstance(call.func, ast.Name) and call.func.id in positions:
                yield from literals(call.args[positions[call.func.id]])


def test_the_reference_lists_each_code_once() -> None:
    page = (REPOSITORY / "docs/reference/problems.md").read_text()
    listed = [code for cell in re.findall(r"(?m)^\| (`[^|]*)", page) for code in re.findall("`(.*?)`", cell)]
    assert sorted(listed) == sorted({*codes_in_source(), *get_args(Kind)})
    assert all(re.fullmatch("[a-z]+(-[a-z]+)*", code) for code in listed)
