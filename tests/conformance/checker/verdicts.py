# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares a scheduler's output for one case with the recorded output, level by level."""

from __future__ import annotations

import dataclasses
import difflib
import re

from tests.conformance.checker.case_set import Case, CaseSet
from tests.conformance.checker.graphs import Graph, GraphError, graph_report, isomorphism

ASPECTS = ("summary", "exp", "scores", "dot")
LEVELS = ("ran", "status", "L1", "L2", "L3", "scores", "dot", "L4", "exact")
CUMULATIVE = ("ran", "L1", "L2", "L3", "L4")

SECTION = re.compile(
    r"^(Current cluster status|Transition Summary|"
    r"Executing Cluster Transition|Revised Cluster Status):\s*$"
)


def squeeze(lines) -> list[str]:
    """Lines without any white space, blank ones dropped (as diff -wB)."""
    return [s for s in ("".join(line.split()) for line in lines) if s]


def sections(text: str) -> dict[str, list[str]]:
    out: dict[str, list[str]] = {"": []}
    name = ""
    for line in text.splitlines():
        m = SECTION.match(line)
        if m:
            name = m.group(1)
            out.setdefault(name, [])
        else:
            out[name].append(line)
    return out


def norm_scores(text: str) -> list[str]:
    return squeeze(sorted(text.splitlines()))


def norm_dot(text: str) -> list[str]:
    lines = text.splitlines()
    if len(lines) < 2:
        return squeeze(lines)
    return squeeze([lines[0], *sorted(set(lines[1:-1])), lines[-1]])


def norm_graph_text(text: str) -> list[str]:
    text = re.sub(r'crm_feature_set="[^"]*"', "", text)
    return squeeze(re.sub(r'batch-limit="[0-9]*"', "", text).splitlines())


def udiff(want: list[str], got: list[str], what: str) -> list[str]:
    return list(difflib.unified_diff(want, got, f"expected {what}", f"actual {what}", lineterm="", n=1))


@dataclasses.dataclass
class Output:
    """What one engine produced for one case."""

    summary: str = ""
    graph: str = ""
    dot: str = ""
    scores: str = ""
    stderr: str = ""
    trouble: list[str] = dataclasses.field(default_factory=list)
    seconds: list[float] = dataclasses.field(default_factory=list)


@dataclasses.dataclass
class Verdict:
    case: Case
    levels: dict[str, bool | None]
    notes: list[str]
    seconds: list[float]

    def passed(self, level: str) -> bool:
        return self.levels.get(level) is True


def judge(case: Case, cases: CaseSet, out: Output, aspects: set[str]) -> Verdict:
    """Compare one engine's output with the recorded one."""
    lv: dict[str, bool | None] = dict.fromkeys(LEVELS)
    notes = list(out.trouble)
    lv["ran"] = not out.trouble
    textual = True

    if "summary" in aspects:
        want_text = cases.expected(case, "summary")
        want, got = sections(want_text), sections(out.summary)

        def same(name: str) -> bool:
            return name in got and squeeze(want.get(name, [])) == squeeze(got[name])

        lv["status"] = same("Current cluster status")
        lv["L1"] = all(same(n) for n in ("Transition Summary", "Revised Cluster Status") if n in want)
        whole = squeeze(want_text.splitlines()) == squeeze(out.summary.splitlines())
        textual &= whole
        if not whole:
            for name in {**want, **got}:
                notes += udiff(want.get(name, []), got.get(name, []), f"summary: {name or 'preamble'}")

    if "exp" in aspects:
        want_text = cases.expected(case, "exp")
        lv["L2"] = lv["L3"] = False
        if not out.graph.strip():
            notes.append("no graph produced")
        else:
            try:
                wg, gg = Graph(want_text), Graph(out.graph)
                lv["L2"] = wg.identities() == gg.identities()
                lv["L3"] = lv["L2"] and wg.attrs == gg.attrs and isomorphism(wg, gg) is not None
                if not lv["L3"]:
                    notes.append("graph (- expected, + actual, ~ differs):")
                    notes += graph_report(wg, gg)
            except GraphError as exc:
                notes.append(f"graph: {exc}")
        textual &= norm_graph_text(want_text) == norm_graph_text(out.graph)

    for aspect, norm in (("scores", norm_scores), ("dot", norm_dot)):
        if aspect in aspects:
            w = norm(cases.expected(case, aspect))
            g = norm(getattr(out, aspect))
            lv[aspect] = bool(getattr(out, aspect).strip() or not w) and w == g
            textual &= bool(lv[aspect])
            if not lv[aspect]:
                raw_w = sorted(set(cases.expected(case, aspect).splitlines()))
                raw_g = sorted(set(getattr(out, aspect).splitlines()))
                notes += udiff(raw_w, raw_g, aspect)
    if {"scores", "dot"} <= aspects:
        lv["L4"] = bool(lv["scores"] and lv["dot"])

    if aspects & {"exp", "dot", "scores"}:
        want_err = squeeze(cases.expected(case, "stderr").splitlines())
        if want_err != squeeze(out.stderr.splitlines()):
            textual = False
            notes += udiff(cases.expected(case, "stderr").splitlines(), out.stderr.splitlines(), "stderr")
    if set(ASPECTS) <= aspects:
        lv["exact"] = textual and bool(lv["ran"])
    return Verdict(case, lv, notes, out.seconds)
