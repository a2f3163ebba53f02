# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the scheduler cases, and runs our crm_simulate on them in this process."""

from __future__ import annotations

import contextlib
import io
import os
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, TypeVar

from ha.cli.compat.crm_simulate import main as crm_simulate
from tests.conformance import checker
from tests.conformance.checker.case_set import checkout_cases

CASES = Path(os.environ.get("HA_CASES") or Path(__file__).with_name("data"))
"""The folder with the recorded sets `scheduler` and `random`. They are not in the repository."""
NO_CASES = "the recorded scheduler cases are not here: set HA_CASES to their folder"
RATCHET = Path(__file__).with_name("ratchet.json")
LEVELS = ("L1", "L2", "L3", "L4")
T = TypeVar("T")


def case_folders(folder: Path) -> list[Path]:
    """Return `folder` if it holds cases or is a checkout of Pacemaker, or else its subfolders that hold cases."""
    if checkout_cases(folder) or any((folder / name).exists() for name in ("cases.json", "cases.tar.xz", "xml")):
        return [folder]
    return [sub for sub in sorted(folder.iterdir()) if sub.is_dir() and (sub / "cases.json").exists()]


def part_of(items: Sequence[T], part: str) -> Sequence[T]:
    """Select part `K/N` of a long run: every N-th item, for the K-th of N parts. `1` selects all."""
    number, _, parts = part.partition("/")
    return items[int(number) - 1 :: int(parts or 1)]


def verdicts(folder: Path, names: frozenset[str] | None = None) -> Iterator[Any]:
    """Check each case of a folder, or only the named ones, in the folder's order."""
    cases = checker.CaseSet(folder)
    try:
        for case in cases.cases:
            if names is None or case.name in names:
                yield checker.judge(case, cases, produce(cases, case), set(checker.ASPECTS))
    finally:
        cases.close()


def produce(cases: Any, case: Any) -> Any:
    """Return the output of our crm_simulate for one case, from the same two runs that the checker makes."""
    out = checker.Output()
    xml = str(cases.path(case, "xml"))
    with tempfile.TemporaryDirectory(prefix="simulate-") as folder:
        dot, graph = Path(folder, "out.dot"), Path(folder, "out.exp")
        out.summary, _ = call(["-x", xml, "-S", *case.args], out, merge=True)
        options = ["-x", xml, "-D", str(dot), "-G", str(graph), "-sSQ", *case.args]
        out.scores, out.stderr = call(options, out)
        out.graph = graph.read_text() if graph.exists() else ""
        out.dot = dot.read_text() if dot.exists() else ""
    return out


def call(options: list[str], out: Any, *, merge: bool = False) -> tuple[str, str]:
    """Run our crm_simulate and return stdout and stderr, with `merge` both in stdout. Add errors to `out.trouble`."""
    told, warned = io.StringIO(), io.StringIO()
    try:
        with contextlib.redirect_stdout(told), contextlib.redirect_stderr(told if merge else warned):
            code = crm_simulate(options)
    except Exception as error:
        out.trouble.append(f"{type(error).__name__}: {error}")
        return "", ""
    if code:
        out.trouble.append(f"exit status {code}: {(warned.getvalue() or told.getvalue()).strip()[-200:]}")
    return told.getvalue(), warned.getvalue()
