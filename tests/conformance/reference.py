# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares the result of another crm_simulate with ours for one CIB, at every level.

Each program runs once, and its scores are separated from the rest of its output. If the other program's transition
stalls on an ordering cycle, it is compared with our graph before cycles are opened. Our final graph must then include
all actions that the other one completed.
"""

from __future__ import annotations

import os
import re
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from lxml import etree

from ha.pe.core.graph import writer as graph
from ha.pe.core.graph.completion import Synapse
from tests.conformance import checker
from tests.conformance.cases import LEVELS, call

TIMEOUT_S = 300
WORK = re.compile(r"  \* (?:Resource|Cluster) action:|  \* Fencing ")
EQUAL, UNFINISHED, DIFFERENT, REFUSED, ASSERTION = "equal", "equal but unfinished", "different", "refused", "assertion"
"""The results of a comparison. Two cannot be compared: `refused` (the other program rejected the CIB) and `assertion`
(an assertion failed in it).
"""
SCORE = re.compile(r"^(?:Assignment Scores:|  \* .* score (?:on .*|\(inactive\)): \S+)\n", re.MULTILINE)


@dataclass(slots=True)
class Answer:
    """The output of a crm_simulate for one CIB, under the names that the checker uses."""

    summary: str = ""
    scores: str = ""
    graph: str = ""
    dot: str = ""
    stderr: str = ""
    trouble: list[str] = field(default_factory=list)
    seconds: list[float] = field(default_factory=list)

    def expected(self, _case: Any, part: str) -> str:
        return str(getattr(self, "graph" if part == "exp" else part))


def compare(program: Path, cib: Path, args: list[str]) -> tuple[str, list[str]]:
    """Return the result of the comparison, and the differences or errors of our crm_simulate."""
    wanted = answer(program, cib, args)
    said = wanted.summary + wanted.stderr
    unfinished = "Transition failed" in said or "invalid transition" in said
    with rings_left_alone() if unfinished else nullcontext():
        ours = answer(None, cib, args)
    if any("exit status" not in trouble for trouble in ours.trouble):
        return DIFFERENT, ours.trouble
    if "assert" in said or (wanted.trouble and not unfinished):
        return ASSERTION if "assert" in said else REFUSED, []
    done = carried_out(wanted.summary)
    if unfinished:
        wanted.graph = without_loose_triggers(wanted.graph)
        wanted.summary, ours.summary = before_execution(wanted.summary), before_execution(ours.summary)
    verdict = checker.judge(checker.Case(cib.stem), wanted, ours, set(checker.ASPECTS))
    missed = [level for level in LEVELS if not verdict.passed(level)]
    if not missed and not unfinished:
        return EQUAL, []
    if not missed:
        less = done - carried_out(answer(None, cib, args).summary)
        return (DIFFERENT, ["completed, it does less", *sorted(less)]) if less else (UNFINISHED, [])
    return DIFFERENT, [f"misses {' '.join(missed)}{' (unfinished)' if unfinished else ''}", *verdict.notes]


def answer(program: Path | None, cib: Path, args: list[str]) -> Answer:
    """Run another program, or our crm_simulate in this process."""
    with tempfile.TemporaryDirectory(prefix="answer-") as folder:
        dot, written = Path(folder, "out.dot"), Path(folder, "out.exp")
        options = ["-x", str(cib.resolve()), "-S", "-s", "-D", str(dot), "-G", str(written), *args]
        found = Answer()
        if program is None:
            text, found.stderr = call(options, found)
        else:
            environment = {**os.environ, "LC_ALL": "C", "TZ": "UTC", "CIB_shadow_dir": folder}
            done = subprocess.run(
                [str(program.resolve()), *options], capture_output=True, text=True, env=environment, cwd=folder,
                stdin=subprocess.DEVNULL, check=False, timeout=TIMEOUT_S,
            )  # fmt: skip
            text, found.stderr = done.stdout, done.stderr
            if done.returncode:
                found.trouble.append(f"exit status {done.returncode}")
        found.scores = "".join(SCORE.findall(text))
        found.summary = SCORE.sub("", text)
        found.graph = written.read_text() if written.exists() else ""
        found.dot = dot.read_text() if dot.exists() else ""
        return found


def without_validation(cib: bytes, now_s: int) -> bytes:
    """Return `cib` with validation disabled, and with an execution date if it has none.

    Upgrading and validating takes the other program ten times as long as scheduling.
    """
    root = etree.fromstring(cib)
    root.set("validate-with", "none")
    if root.get("execution-date") is None:
        root.set("execution-date", str(now_s))
    return etree.tostring(root)


# Ordering cycles ------------------------------------------------------------------------------------------------------


@contextmanager
def rings_left_alone() -> Iterator[None]:
    """Make our scheduler write graphs with their ordering cycles intact, even if they cannot complete."""
    before = graph.completable
    graph.completable = as_ordered
    try:
        yield
    finally:
        graph.completable = before


def as_ordered(synapses: list[Synapse]) -> list[Synapse]:
    """Replace `completable`: keep the graph's cycles, and drop only inputs that are not in the graph."""
    ids = {synapse.action.id for synapse in synapses}
    for synapse in synapses:
        synapse.inputs = [relation for relation in synapse.inputs if relation.action.id in ids]
    return synapses


def without_loose_triggers(text: str) -> str:
    """Return the graph without triggers that refer to actions outside it."""
    root = etree.fromstring(text.encode())
    there = {action.get("id") for action in root.iterfind("synapse/action_set/*")}
    for trigger in root.findall("synapse/inputs/trigger"):
        if trigger[0].get("id") not in there:
            trigger.getparent().remove(trigger)  # type: ignore[union-attr]
    return etree.tostring(root, encoding="unicode")


def carried_out(summary: str) -> set[str]:
    """Return the simulated actions, except pseudo actions and notifications, which may announce what never runs."""
    executed = summary.partition("Executing Cluster Transition:")[2].partition("Revised Cluster Status:")[0]
    return {" ".join(line.split()) for line in executed.splitlines() if WORK.match(line) and "notify on" not in line}


def before_execution(summary: str) -> str:
    return re.split("Executing Cluster Transition:|.*Transition failed", summary, maxsplit=1)[0]
