# SPDX-License-Identifier: GPL-2.0-or-later
"""Extract the texts that the product can show from its source files, without running them.

In Python, a text is a string literal, an f-string or a sum of those. Constants and local variables are filled in, with
one variant for each value that they can have. The only docstrings that count are those of click, which are help texts.
In any other file, each line is a text.

A part that is known only at run time becomes a placeholder, such as `‹node›`.
"""

from __future__ import annotations

import ast
import re
from collections import Counter, defaultdict
from collections.abc import Iterator
from functools import cache, cached_property
from itertools import islice, product
from pathlib import Path
from typing import NamedTuple

REPOSITORY = Path(__file__).parents[2]
FOLDERS = ("ha", "init", "resource.d", "supervisor.d", "docs/examples")
BINARY = (".pyc", ".so")
MAX_VARIANTS = 64
"""The most variants of one text. Each conditional part doubles their number."""

_FORMAT_FIELD = re.compile(r"\{\w*\}|%[sd]")
_VARIABLE = re.compile(r"\{\{.*?\}\}|\$\{.*?\}|\$\w+")
_CONSTANT = re.compile(r"(\{|\+ )(\w+\.)?[A-Z_]{3,}\b")
"""Matches the use of a constant in a text. The constant may be another module's."""

Scope = dict[str, list[ast.expr]]
"""The values that are assigned to each name."""


class Message(NamedTuple):
    """A text, and where it stands."""

    path: str
    line: int
    text: str
    receiver: str = ""
    """The function whose first argument the text is, or the constant whose value it is."""


def shipped_messages(wanted: re.Pattern[str]) -> Iterator[Message]:
    """Yield the texts of the files that we ship. To save time, skip files in which no text can match `wanted`."""
    for folder in FOLDERS:
        for path in sorted((REPOSITORY / folder).rglob("*")):
            if path.is_file() and path.suffix not in BINARY:
                source = path.read_text(errors="replace")
                if wanted.search(source) or _CONSTANT.search(source):
                    yield from messages_of(str(path.relative_to(REPOSITORY)), source)


def messages_of(path: str, source: str) -> Iterator[Message]:
    """Yield the texts of one file."""
    if path.endswith(".py") or re.match(r"#!.*python", source):
        yield from _Module(path, source).messages()
        return
    for number, line in enumerate(source.splitlines(), 1):
        line = line.replace("{{ _ha }}", "ha")  # the Ansible role has the command's path in a variable
        line = re.sub(r"\{\{[^}]* else '' \}\} ", "", line)  # optional arguments
        yield Message(path, number, _VARIABLE.sub(lambda found: _placeholder(found[0]), line))


def _placeholder(expression: str) -> str:
    return f"‹{re.sub(r'[^A-Za-z0-9]+', '_', expression).strip('_')}›"


@cache
def _imported(name: str) -> _Module | None:
    stem = name.replace(".", "/")
    paths = (path for path in (f"{stem}.py", f"{stem}/__init__.py") if (REPOSITORY / path).is_file())
    return next((_Module(path, (REPOSITORY / path).read_text()) for path in paths), None)


class _Module:
    def __init__(self, path: str, source: str) -> None:
        self._path, self._source = path, source
        self._tree = ast.parse(source, path)
        self._constants = _assignments(self._tree.body)
        self._imports = {
            alias.asname or alias.name: (node.module or "", alias.name)
            for node in self._tree.body
            if isinstance(node, ast.ImportFrom)
            for alias in node.names
        }

    def messages(self) -> Iterator[Message]:
        pending: list[tuple[ast.AST, _Function | None, str]] = [(self._tree, None, "")]
        while pending:
            node, function, receiver = pending.pop()
            children = list(ast.iter_child_nodes(node))
            receivers: dict[ast.AST, str] = {}
            match node:
                case ast.FunctionDef() | ast.AsyncFunctionDef():
                    function = _Function(node, function)
                    if any(map(_is_click_command, node.decorator_list)):
                        yield Message(self._path, node.body[0].lineno, _help_text(node))
                case ast.Expr(ast.Constant()):
                    continue
                case ast.Assign([ast.Name(name)], value) if _is_text(value):
                    if function is None and self._is_fragment(name):
                        continue
                    receivers[value] = "" if function else name
                case ast.Call(called, [first, *_]) if _is_text(first):
                    receivers[first] = ast.unparse(called) if isinstance(called, ast.Name | ast.Attribute) else ""
                case ast.expr() if _is_text(node):
                    for text in dict.fromkeys(self._variants(node, function)):
                        yield Message(self._path, node.lineno, text, receiver)
                    children = list(_computed_parts(node))
            pending += [(child, function, receivers.get(child, "")) for child in reversed(children)]

    def _is_fragment(self, name: str) -> bool:
        """Return True if this module uses the constant only inside of other texts. Those are checked instead."""
        uses = Counter(re.findall(rf"(\{{?){name}\b", self._source))
        return uses["{"] > 0 and uses[""] == 1

    def _variants(self, node: ast.expr, function: _Function | None, open_names: tuple[str, ...] = ()) -> list[str]:
        """Return the values that an expression can have. `open_names` are the variables that are being filled in."""

        def of(*parts: ast.expr, name: str = "") -> list[list[str]]:
            return [self._variants(part, function, (*open_names, name)) for part in parts]

        match node:
            case ast.Constant(str(text)):
                return [_FORMAT_FIELD.sub(lambda found: _placeholder(found[0]), text)]
            case ast.JoinedStr(parts):
                return _joined(of(*parts))
            case ast.BinOp(left, ast.Add(), right) if _is_text(node):
                return _joined(of(left, right))
            case ast.FormattedValue(value):
                return of(value)[0]
            case ast.IfExp(_, first, second):
                return [text for texts in of(first, second) for text in texts]
            case ast.Name(name) if function is not None and (values := function.values_of(name)):
                if name not in open_names and any(map(_is_text, values)):
                    return [text for texts in of(*values, name=name) for text in texts]
            case ast.Name(name) if found := self._constant(name):
                return found
            case ast.Attribute(ast.Name(owner), name) if owner in self._imports:
                if (module := _imported(".".join(self._imports[owner]))) and (found := module._constant(name)):
                    return found
        return [_placeholder(getattr(node, "id", getattr(node, "attr", "value")))]

    def _constant(self, name: str) -> list[str]:
        if name in self._imports:
            source, original = self._imports[name]
            return module._constant(original) if (module := _imported(source)) else []
        values = filter(_is_text, self._constants.get(name, ()))
        return [text for value in values for text in self._variants(value, None)]


class _Function:
    def __init__(self, node: ast.AST, outer: _Function | None) -> None:
        self._node, self._outer = node, outer

    def values_of(self, name: str) -> list[ast.expr]:
        """Return all that is assigned to a variable of this function, or of one around it."""
        return self._scope.get(name) or (self._outer.values_of(name) if self._outer else [])

    @cached_property
    def _scope(self) -> Scope:
        return _assignments(list(ast.walk(self._node)))


def _is_click_command(decorator: ast.expr) -> bool:
    called = decorator.func if isinstance(decorator, ast.Call) else decorator
    return isinstance(called, ast.Attribute) and called.attr in ("command", "group")


def _help_text(command: ast.FunctionDef | ast.AsyncFunctionDef) -> str:
    """Return the docstring with each paragraph on one line, except those that click does not wrap."""
    paragraphs = (ast.get_docstring(command) or "").split("\n\n")
    return "\n".join(each if "\b" in each else each.replace("\n", " ") for each in paragraphs)


def _is_text(node: ast.AST) -> bool:
    match node:
        case ast.Constant(str()) | ast.JoinedStr():
            return True
        case ast.BinOp(first, ast.Add(), second) | ast.IfExp(_, first, second):
            return _is_text(first) or _is_text(second)
    return False


def _computed_parts(node: ast.expr) -> Iterator[ast.expr]:
    """Yield the parts of a text that become placeholders. They may contain texts, as the arguments of a call do."""
    if not _is_text(node) and not isinstance(node, ast.FormattedValue):
        yield node
        return
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.expr):
            yield from _computed_parts(child)


def _joined(parts: list[list[str]]) -> list[str]:
    return ["".join(each) for each in islice(product(*map(dict.fromkeys, parts)), MAX_VARIANTS)]


def _assignments(nodes: list[ast.stmt] | list[ast.AST]) -> Scope:
    found: Scope = defaultdict(list)
    for node in nodes:
        match node:
            case ast.Assign([ast.Name(name)], value) | ast.AnnAssign(ast.Name(name), _, ast.expr() as value):
                found[name].append(value)
    return dict(found)
