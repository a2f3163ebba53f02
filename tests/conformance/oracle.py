# SPDX-License-Identifier: GPL-2.0-or-later
"""`python -m tests.conformance.oracle --seeds A..B`: compare an installed crm_simulate with ours on random clusters.

Debian's crm_simulate (2.1.5) is years older than the recorded cases. If its result differs from ours, the newest
release is run too (`--newer PROGRAM`). If that agrees with ours at every level, the difference is put down to age. A
digest of the result goes into newer.json, so that a rerun does not need the newest release and still notices a change
in ours.
"""

from __future__ import annotations

import argparse
import hashlib
import json
import re
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from lxml import etree

from tests.conformance import checker
from tests.conformance.cases import LEVELS, produce
from tests.conformance.reference import ASSERTION, EQUAL, UNFINISHED, compare

REFERENCE = Path("/usr/sbin/crm_simulate")
DIALECT = "pacemaker-2.1"
RECORD = Path(__file__).with_name("newer.json")
AGE = "decided otherwise by the old release, and as by us by the newest"
NOT_ASKED = "decided otherwise by the old release; the newest was not asked"
FAILS = "decided otherwise by the old release; in the newest an assertion fails"
UNEXPLAINED = "unexplained"


def seed_range(text: str) -> range:
    """`A..B`, both ends included. Raises ValueError."""
    first, dots, last = text.partition("..")
    return range(int(first), int(last if dots else first) + 1)


def parser() -> argparse.ArgumentParser:
    p = argparse.ArgumentParser(prog="python -m tests.conformance.oracle", description=__doc__)
    p.add_argument("--seeds", type=seed_range, required=True, metavar="A..B")
    p.add_argument("--simulate", type=Path, default=REFERENCE, metavar="PROGRAM", help="the old release")
    p.add_argument("--newer", type=Path, metavar="PROGRAM", help="the newest release, to be asked about differences")
    p.add_argument("--nodes", type=int, default=8, help="at most")
    p.add_argument("--resources", type=int, default=25, help="at most")
    p.add_argument("--features", default="all")
    p.add_argument("--steps", type=int, default=2, help="transitions that the old release plays first, at most")
    p.add_argument("--keep", type=Path, metavar="DIR", help="keep the cases there, and use those already there")
    p.add_argument("--notes", action="store_true", help="say what is unexplained")
    return p


def main(argv: Sequence[str] | None = None) -> int:
    options = parser().parse_args(argv)
    if not options.simulate.exists():
        print(f"skipped: {options.simulate} is not installed")
        return 0
    if options.keep is not None:
        return explain_all(options.keep, options)
    with tempfile.TemporaryDirectory(prefix="oracle-") as folder:
        return explain_all(Path(folder), options)


def explain_all(folder: Path, options: argparse.Namespace) -> int:
    if not (folder / "cases.json").exists():
        record(folder, options)
        speak_as_now(folder)
        name_nodes(folder)
    cases = checker.CaseSet(folder)
    agreed: dict[str, str] = json.loads(RECORD.read_text())
    counts: Counter[str] = Counter()
    for case in cases.cases:
        why, notes = explain(cases, case, options.newer, agreed)
        counts[why] += 1
        if why == UNEXPLAINED:
            print(case.name, *(notes if options.notes else ()), sep="\n    ", flush=True)
    if options.newer is not None:
        keep(agreed, {case.name for case in cases.cases})
    print(f"seeds {options.seeds.start}..{options.seeds.stop - 1}: {len(cases.cases)} cases")
    for why in (EQUAL, AGE, FAILS, NOT_ASKED, UNEXPLAINED):
        print(f"{counts[why]:6} {why}")
    return 1 if counts[UNEXPLAINED] else 0


def explain(cases: Any, case: Any, newer: Path | None, agreed: dict[str, str]) -> tuple[str, list[str]]:
    """Return why our result differs from the old release's, if it does, and the differences that remain unexplained."""
    out = produce(cases, case)
    verdict = checker.judge(case, cases, out, set(checker.ASPECTS))
    if all(verdict.passed(level) for level in LEVELS):
        return EQUAL, []
    found = digest(out)
    if newer is None and case.name not in agreed:
        return NOT_ASKED, []
    if newer is None:
        return (AGE, []) if agreed[case.name] == found else (UNEXPLAINED, verdict.notes)
    agreed.pop(case.name, None)
    became, notes = compare(newer, cases.path(case, "xml"), case.args)
    if became == ASSERTION:
        return FAILS, []
    if became not in (EQUAL, UNFINISHED):
        return UNEXPLAINED, [became, *notes]
    agreed[case.name] = found
    return AGE, []


def keep(agreed: dict[str, str], asked: set[str]) -> None:
    """Store the results of the checked cases, keeping those that other runs have stored meanwhile."""
    others = {name: found for name, found in json.loads(RECORD.read_text()).items() if name not in asked}
    found = {name: agreed[name] for name in asked & agreed.keys()}
    RECORD.write_text(json.dumps(others | found, indent=0, sort_keys=True) + "\n")


def digest(out: Any) -> str:
    """Return a digest of all compared output, ignoring the numbering."""
    graph = checker.Graph(out.graph)
    synapses = sorted(repr((s.value, sorted(reference for _, reference in s.triggers))) for s in graph.synapses)
    sections = checker.sections(out.summary)
    shown = [checker.squeeze(sections.get(name, [])) for name in ("Transition Summary", "Revised Cluster Status")]
    whole = (shown, graph.attrs, synapses, checker.norm_scores(out.scores), checker.norm_dot(out.dot))
    return hashlib.sha256(repr(whole).encode()).hexdigest()[:16]


def record(folder: Path, options: argparse.Namespace) -> None:
    """Record the old release's results. Clusters on which it fails or does not finish are skipped and counted."""
    seeds: range = options.seeds
    command = [
        sys.executable, "-m", "tests.conformance.generator", "record", "--simulate", str(options.simulate),
        "--seed", str(seeds.start), "--count", str(len(seeds)), "--nodes", str(options.nodes),
        "--resources", str(options.resources), "--features", options.features, "--evolve", str(options.steps),
        "--out", str(folder),
    ]  # fmt: skip
    told = subprocess.run(command, check=True, capture_output=True, text=True).stdout
    print("\n".join(line for line in told.splitlines() if not line.startswith("cases with")))


def speak_as_now(folder: Path) -> None:
    """Replace the old release's terms with the current ones in all recorded output."""
    for where, pattern, replacement in checker.DIALECTS[DIALECT]:
        for path in sorted((folder / where).iterdir()):
            path.write_text(re.sub(pattern, replacement, path.read_text(), flags=re.MULTILINE))


def name_nodes(folder: Path) -> None:
    """Add on_node to each operation in the inputs.

    An older crm_simulate injects operations without on_node, and assigns them to the node whose history contains them.
    The newest treats their node as unknown, which would change the order of the history.
    """
    for path in sorted((folder / "xml").iterdir()):
        cib = etree.parse(path)
        for operation in cib.iterfind("status/node_state//lrm_rsc_op"):
            if operation.get("on_node") is None:
                operation.set("on_node", str(next(operation.iterancestors("node_state")).get("uname")))
        cib.write(path)


if __name__ == "__main__":
    sys.exit(main())
