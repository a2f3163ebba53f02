# SPDX-License-Identifier: GPL-2.0-or-later
"""Prints verdicts as tables and compares them with an earlier run."""

from __future__ import annotations

import re
import statistics
from collections import Counter, defaultdict

from tests.conformance.checker.verdicts import CUMULATIVE, LEVELS, Verdict

MARK = {True: "ok", False: "FAIL", None: "-"}


def print_case(v: Verdict, verbose: bool, limit: int, quiet_ok: bool) -> None:
    bad = any(x is False for x in v.levels.values())
    if bad or not quiet_ok:
        print(f"{v.case.name:46} " + " ".join(f"{MARK[v.levels[n]]:>6}" for n in LEVELS))
    if bad and verbose:
        for line in v.notes[:limit]:
            print("    " + line)
        if len(v.notes) > limit:
            print(f"    ... {len(v.notes) - limit} more lines (--max-diff)")


def percent(n: int, total: int) -> str:
    return f"{n:4d}/{total} ({100.0 * n / total:5.1f}%)" if total else "-"


def print_totals(verdicts: list[Verdict], by_group: bool) -> None:
    total = len(verdicts)
    print(f"\n{total} cases")
    print("  level    alone                with every lower level")
    for level in LEVELS:
        judged = [v for v in verdicts if v.levels[level] is not None]
        if not judged:
            continue
        line = f"  {level:8} {percent(sum(v.passed(level) for v in judged), len(judged))}"
        if level in CUMULATIVE:
            upto = list(CUMULATIVE[: CUMULATIVE.index(level) + 1])
            n = sum(all(v.levels[x] is not False for x in upto) for v in judged)
            line = f"{line:31}{percent(n, len(judged))}"
        print(line)
    trouble = Counter(re.split(r"[:]", v.notes[0])[0] for v in verdicts if not v.passed("ran"))
    for what, n in trouble.most_common():
        print(f"  did not run cleanly: {n} x {what}")
    times = sorted(t for v in verdicts for t in v.seconds)
    if times:
        p99 = times[min(len(times) - 1, int(0.99 * len(times)))]
        print(
            f"  {len(times)} runs: total {sum(times):.2f} s, median "
            f"{statistics.median(times) * 1e3:.1f} ms, p99 {p99 * 1e3:.1f} ms, "
            f"slowest {times[-1] * 1e3:.1f} ms (wall clock, under the given -j)"
        )
    if by_group:
        print(f"\n  {'group':34} cases " + " ".join(f"{n:>6}" for n in LEVELS))
        groups: dict[str, list[Verdict]] = defaultdict(list)
        for v in verdicts:
            groups[v.case.group].append(v)
        for name, vs in groups.items():
            print(f"  {name:34} {len(vs):5d} " + " ".join(f"{sum(v.passed(n) for v in vs):6d}" for n in LEVELS))


def to_json(verdicts: list[Verdict]) -> dict:
    return {v.case.name: {n: v.levels[n] for n in LEVELS} | {"seconds": v.seconds} for v in verdicts}


def print_changes(verdicts: list[Verdict], baseline: dict) -> int:
    worse = better = 0
    for v in verdicts:
        old = baseline.get(v.case.name)
        if not old:
            continue
        lost = [n for n in LEVELS if old.get(n) is True and v.levels[n] is False]
        won = [n for n in LEVELS if old.get(n) is False and v.levels[n] is True]
        if lost:
            worse += 1
            print(f"  worse  {v.case.name}: {' '.join(lost)}")
        if won:
            better += 1
    print(f"  against the baseline: {better} cases better, {worse} worse")
    return worse
