# SPDX-License-Identifier: GPL-2.0-or-later
"""docs/reference/problems.md lists exactly the codes of problems, and of what was not checked."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from typing import get_args

from ha.client.forecast import record
from ha.client.status import drills
from ha.config.validation.finding import Kind
from ha.drill import model as drill_job
from tests.architecture.messages import REPOSITORY

MAKERS = re.compile(r"from ha\.(client\.problems|admin\.adoption\.model) import")
POSITIONS = {"error": 0, "warning": 0, "problem": 1, "blocker": 0, "difference": 0, "concern": 0}
"""The functions that take a code, with its position among their arguments."""
CAUSES = REPOSITORY / "ha/pe/explain/causes.py"
"""A rehearsal reports the scheduler's causes as problems."""


def literals(code: ast.expr) -> Iterator[str]:
    """Yield the codes that an argument names. One that passes on another record's code names none."""
    match code:
        case ast.Constant(str(value)):
            yield value
        case ast.IfExp(_, first, second) | ast.BoolOp(_, [first, second]):
            yield from (*literals(first), *literals(second))


def codes_in_source() -> Iterator[str]:
    for path in (REPOSITORY / "ha").rglob("*.py"):
        source = path.read_text()
        positions = {"Cause": 2} if path == CAUSES else POSITIONS if MAKERS.search(source) else {}
        for node in ast.walk(ast.parse(source)) if positions else ():
            match node:
                case ast.Call(ast.Name(name), arguments) if positions.get(name, len(arguments)) < len(arguments):
                    yield from literals(arguments[positions[name]])
                case ast.Assign([ast.Name("code" | "CODE")], value):
                    yield from literals(value)


def unchecked_codes_in_source() -> Iterator[str]:
    for path in (REPOSITORY / "ha").rglob("*.py"):
        source = path.read_text()
        for node in ast.walk(ast.parse(source)) if "not_checked(" in source else ():
            match node:
                case ast.Call(ast.Name("not_checked"), [code, *_]):
                    yield from literals(code)


def codes_in(text: str) -> list[str]:
    return sorted(code for cell in re.findall(r"(?m)^\| (`[^|]*)", text) for code in re.findall("`(.*?)`", cell))


def test_the_reference_lists_each_code_once() -> None:
    page = (REPOSITORY / "docs/reference/problems.md").read_text()
    problems, unchecked = map(codes_in, page.split("## What was not checked"))
    assert problems == sorted({*codes_in_source(), *get_args(Kind), *record.CODES})
    assert unchecked == sorted({*unchecked_codes_in_source(), *drills.UNCHECKED_CODES, *drill_job.UNCHECKED_CODES})
    assert set(problems) & set(unchecked) == set()
    assert all(re.fullmatch("[a-z]+(-[a-z]+)*", code) for code in (*problems, *unchecked))
