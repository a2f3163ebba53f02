# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads a set of scheduler cases: a folder, an archive or a checkout of Pacemaker."""

from __future__ import annotations

import ast
import dataclasses
import fnmatch
import json
import re
import sys
import tarfile
import tempfile
from pathlib import Path

PARTS = {"xml": "xml", "exp": "exp", "dot": "dot", "scores": "scores", "summary": "summary", "stderr": "stderr"}


# Rules that rewrite the output of an older release in the terms of the current one.
DIALECTS: dict[str, list[tuple[str, str, str]]] = {
    # (aspect, regular expression, replacement)
    "pacemaker-2.1": [
        ("exp", r'(<transition_graph [^>]*)stonith-timeout="', r'\1fencing-timeout="'),
        ("exp", r'transition_id="0"', 'transition_id="1"'),
        ("scores", r"^pcmk__(clone|group|bundle)_allocate:", r"pcmk__\1_assign:"),
        ("scores", r"^pcmk__native_allocate:", "pcmk__primitive_assign:"),
    ],
}


@dataclasses.dataclass
class Case:
    name: str
    description: str = ""
    group: str = ""
    args: list[str] = dataclasses.field(default_factory=list)


class CaseSet:
    """The cases of a folder or of a checkout of Pacemaker.

    A folder has an optional cases.json, and the subfolders of PARTS, either plain or inside cases.tar.xz.
    """

    def __init__(self, folder: Path):
        self.folder = folder
        self._tmp: tempfile.TemporaryDirectory | None = None
        archive = folder / "cases.tar.xz"
        self._renames: list[tuple[str, str, str]] = []
        if checkout := checkout_cases(folder):
            self.data = checkout
            self.cases = [case for case in listed_cases(checkout) if self.path(case, "xml").is_file()]
            self._renames = DIALECTS["pacemaker-2.1"]
            return
        if (folder / "xml").is_dir():
            self.data = folder
        elif archive.is_file():
            self._tmp = tempfile.TemporaryDirectory(prefix="cases-")
            self.data = Path(self._tmp.name)
            extract(archive, self.data)
        else:
            raise SystemExit(f"{folder}: neither xml/ nor cases.tar.xz here")
        index = folder / "cases.json"
        if index.is_file():
            raw = json.loads(index.read_text(encoding="utf-8"))
            self.cases = [
                Case(c["name"], c.get("description", ""), c.get("group", ""), list(c.get("args", [])))
                for c in raw["cases"]
            ]
        else:
            print(f"note: {folder} has no cases.json: no extra arguments are known", file=sys.stderr)
            self.cases = [Case(p.stem) for p in sorted((self.data / "xml").glob("*.xml"))]

    def path(self, case: Case, part: str) -> Path:
        return self.data / part / f"{case.name}.{PARTS[part]}"

    def expected(self, case: Case, part: str) -> str:
        try:
            text = self.path(case, part).read_text(encoding="utf-8")
        except FileNotFoundError:
            return ""
        for aspect, pattern, replacement in self._renames:
            if aspect == part:
                text = re.sub(pattern, replacement, text, flags=re.MULTILINE)
        return text

    def close(self) -> None:
        if self._tmp is not None:
            self._tmp.cleanup()


def checkout_cases(folder: Path) -> Path | None:
    """Return cts/scheduler if `folder` is a checkout of Pacemaker 2.1 or newer, its cts, or that folder itself."""
    for data in (folder / "cts" / "scheduler", folder / "scheduler", folder.resolve()):
        if (data / "xml").is_dir() and (data.parent / "cts-scheduler.in").is_file():
            return data
    return None


def listed_cases(data: Path) -> list[Case]:
    """Return the cases that a checkout's cts-scheduler.in lists. The script is parsed, never run.

    An entry is `[name, description, arguments]` in Pacemaker 2.1, and a call with the same operands in later releases.
    The arguments are optional.
    """
    script = ast.parse((data.parent / "cts-scheduler.in").read_text(encoding="utf-8"))
    cases = []
    for statement in script.body:
        match statement:
            case ast.Assign(targets=[ast.Name(id="TESTS")], value=ast.List(elts=groups)):
                for number, group in enumerate(groups):
                    cases += filter(None, (_case_of(node, f"{number:02}") for node in ast.walk(group)))
    return cases


def _case_of(node: ast.AST, group: str) -> Case | None:
    match node:
        case ast.List(elts=operands):
            pass
        case ast.Call(args=positional, keywords=keywords):
            operands = [*positional, *(keyword.value for keyword in keywords)]
        case _:
            return None
    match operands:
        case [ast.Constant(value=str(name)), ast.Constant(value=str(description)), *rest] if not name.startswith("-"):
            arguments = [ast.literal_eval(operand) for operand in rest if isinstance(operand, ast.List)]
            return Case(name, description, group, arguments[0] if arguments else [])
    return None


def extract(archive: Path, dest: Path) -> None:
    with tarfile.open(archive, "r:xz") as tar:
        if hasattr(tarfile, "data_filter"):
            tar.extractall(dest, filter="data")
        else:  # 3.11 before 3.11.4
            for member in tar:
                clean = Path(member.name)
                if not member.isfile() or clean.is_absolute() or ".." in clean.parts:
                    raise SystemExit(f"{archive}: unexpected member {member.name}")
                tar.extract(member, dest, set_attrs=False)


def select(cases: list[Case], patterns: list[str], groups: list[str]) -> list[Case]:
    def wanted(case: Case) -> bool:
        by_name = not patterns or any(
            fnmatch.fnmatchcase(case.name, p) or (not set(p) & set("*?[") and p in case.name) for p in patterns
        )
        by_group = not groups or any(fnmatch.fnmatchcase(case.group, g) for g in groups)
        return by_name and by_group

    return [c for c in cases if wanted(c)]
