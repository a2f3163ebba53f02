# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks every source file for the rules that no linter enforces: size, licence line, no stubs, no sleeps in tests."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

REPOSITORY = Path(__file__).resolve().parents[2]
MAX_FILE_LINES = 700
MAX_FUNCTION_LINES = 70
GENERIC_NAMES = {"util", "utils", "helper", "helpers", "common", "misc"}
UNFINISHED = re.compile(r"\b(TODO|FIXME|XXX|HACK)\b|raise NotImplementedError")
SLEEP_OR_MOCK = re.compile(r"\btime\.sleep\(|mock\.patch|MagicMock")


def sources() -> list[Path]:
    return sorted([*REPOSITORY.glob("ha/**/*.py"), *REPOSITORY.glob("tests/**/*.py")])


def statements(tree: ast.AST) -> Iterator[ast.AST]:
    """Yield all statements and except clauses. Unlike `ast.walk`, skip the expressions, which are most of a tree."""
    for field in ("body", "handlers", "orelse", "finalbody", "cases"):
        for node in getattr(tree, field, ()):
            yield node
            yield from statements(node)


def functions(tree: ast.AST) -> Iterator[ast.FunctionDef | ast.AsyncFunctionDef]:
    for node in statements(tree):
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            yield node


def lines_with(pattern: re.Pattern[str], text: str) -> list[tuple[int, str]]:
    """Return the number and the text of each line that matches."""
    lines = text.splitlines() if pattern.search(text) else []
    return [(number, line) for number, line in enumerate(lines, 1) if pattern.search(line)]


@pytest.mark.parametrize("top", ["ha", "tests"])
def test_every_source_file_keeps_the_rules(top: str) -> None:
    paths = [path.relative_to(REPOSITORY) for path in sorted((REPOSITORY / top).rglob("*.py"))]
    assert paths
    complaints = [f"{path}: {complaint}" for path in paths for complaint in complaints_about(REPOSITORY / path)]
    assert not complaints, "\n".join(complaints)


def complaints_about(path: Path) -> list[str]:
    text = path.read_text(encoding="utf-8")
    lines = text.splitlines()
    complaints = []
    if not lines or lines[0] != "# SPDX-License-Identifier: GPL-2.0-or-later":
        complaints.append("the first line is not the licence's SPDX line")
    if len(lines) > MAX_FILE_LINES:
        complaints.append(f"{len(lines)} lines: split the file by responsibility")
    if GENERIC_NAMES & {path.stem, *(part for part in path.parts)}:
        complaints.append("the file or its folder has a generic name such as util: name it after its subject")
    tree = ast.parse(text, path)
    for function in functions(tree):
        length = (function.end_lineno or function.lineno) - function.lineno + 1
        if length > MAX_FUNCTION_LINES:
            complaints.append(f"{function.name} has {length} lines")
    for handler in statements(tree):
        if isinstance(handler, ast.ExceptHandler) and swallows_everything(handler):
            complaints.append(f"line {handler.lineno}: a broad except that swallows")
    if path != Path(__file__):
        complaints += [f"line {n}: {line.strip()}" for n, line in lines_with(UNFINISHED, text)]
        # The lab and the twin runner are exempt: they measure real time, and let other cluster stacks settle.
        is_exempt = any(path.is_relative_to(REPOSITORY / "tests" / folder) for folder in ("lab", "twins"))
        if path.is_relative_to(REPOSITORY / "tests") and not is_exempt:
            complaints += [f"line {n}: a test that sleeps or mocks" for n, _ in lines_with(SLEEP_OR_MOCK, text)]
    return complaints


def swallows_everything(handler: ast.ExceptHandler) -> bool:
    broad = handler.type is None or (
        isinstance(handler.type, ast.Name) and handler.type.id in ("Exception", "BaseException")
    )
    return broad and all(isinstance(node, ast.Pass | ast.Continue) for node in handler.body)


def test_no_function_or_except_clause_is_skipped() -> None:
    nested = "try: pass\n    except A: pass\n    else:\n        def f(): pass\n    finally:\n        class C: pass"
    tree = ast.parse(f"match a:\n  case 1:\n    {nested}")
    assert set(statements(tree)) >= {node for node in ast.walk(tree) if isinstance(node, ast.stmt | ast.ExceptHandler)}


def test_every_worker_declares_its_messages_in_msg_py() -> None:
    for module in ("heartbeat", "ccm", "cib", "attrd", "lrm", "stonith", "crm", "pe", "te", "logd", "apphbd", "rmd"):
        assert (REPOSITORY / "ha" / module / "msg.py").is_file(), module


def test_no_source_file_has_an_absolute_path_into_this_checkout_or_a_home_directory() -> None:
    local_path = re.compile(rf"(?<![\w}}])({re.escape(str(REPOSITORY))}/(ha|tests|docs|build|\.venv)\b|/home/\w+/)")
    assert [path for path in sources() if local_path.search(path.read_text(encoding="utf-8"))] == []
