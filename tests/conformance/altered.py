# SPDX-License-Identifier: GPL-2.0-or-later
"""`python -m tests.conformance.altered --simulate PROGRAM --seeds A..B`: Pacemaker's cases with something changed.

Each seed takes one of the cases and makes one to three changes, as operators and faults do (`alterations`). A
crm_simulate of the release that the cases were made with and ours decide, and must agree at every level. `--cib FILE`
compares single files instead, such as those that `--save` kept.
"""

from __future__ import annotations

import argparse
import random
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path

from lxml import etree

from tests.conformance import checker
from tests.conformance.alterations import altered
from tests.conformance.cases import CASES
from tests.conformance.oracle import seed_range
from tests.conformance.reference import compare, without_validation

PROGRESS_EVERY = 250


def parser() -> argparse.ArgumentParser:
    p = argparse.ArgumentParser(prog="python -m tests.conformance.altered", description=__doc__)
    p.add_argument("--simulate", type=Path, required=True, metavar="PROGRAM", help="the reference")
    p.add_argument("--seeds", type=seed_range, default=range(0), metavar="A..B")
    p.add_argument("--cib", type=Path, nargs="+", default=[], metavar="FILE", help="compare these")
    p.add_argument("--cases", type=Path, default=CASES / "scheduler", metavar="DIR")
    p.add_argument("--save", type=Path, metavar="DIR", help="keep what differs there")
    p.add_argument("--notes", type=int, default=12, metavar="LINES", help="of each difference, at most")
    return p


def main(argv: Sequence[str] | None = None) -> int:
    options = parser().parse_args(argv)
    counts: Counter[str] = Counter()
    different = 0
    with tempfile.TemporaryDirectory(prefix="altered-") as folder:
        for name, path, args in given(options.cib) or made(options, Path(folder)):
            became, notes = compare(options.simulate, path, args)
            counts[became] += 1
            if notes:
                different += 1
                print(name, *notes[: options.notes], sep="\n    ", flush=True)
                if options.save is not None:
                    options.save.mkdir(parents=True, exist_ok=True)
                    (options.save / path.name).write_bytes(path.read_bytes())
            if counts.total() % PROGRESS_EVERY == 0:
                print(f"{counts.total()}: {dict(counts)}", flush=True)
    print(f"{counts.total()} altered cases: {dict(counts)}")
    return 1 if different else 0


def given(files: list[Path]) -> list[tuple[str, Path, list[str]]]:
    return [(str(path), path, []) for path in files]


def made(options: argparse.Namespace, folder: Path) -> Iterator[tuple[str, Path, list[str]]]:
    """Yield (name, file, extra options) for each seed's CIB. Requesting the next one removes the file."""
    cases = checker.CaseSet(options.cases)
    try:
        for seed in options.seeds:
            chance = random.Random(seed)
            case = chance.choice(cases.cases)
            upgraded = folder / f"{case.name}.upgraded"
            if not upgraded.exists():
                upgrade(options.simulate, cases.path(case, "xml"), upgraded)
            cib, changes = altered(upgraded.read_bytes(), chance)
            path = folder / f"{seed}.xml"
            path.write_bytes(cib)
            yield f"{seed} ({case.name}): {'; '.join(changes)}", path, case.args
            path.unlink()
    finally:
        cases.close()


def upgrade(program: Path, old: Path, new: Path) -> None:
    """Upgrade the CIB to the newest schema, and add an execution date if it has none."""
    command = [program.resolve(), "-x", old.resolve(), "-Q", "-I", new.resolve()]
    subprocess.run(command, check=True, capture_output=True)
    cib = new.read_bytes()
    changes = [int(op.get("last-rc-change") or 0) for op in etree.fromstring(cib).iter("lrm_rsc_op")]
    new.write_bytes(without_validation(cib, max((*changes, 1_000_000_000)) + 60))


if __name__ == "__main__":
    sys.exit(main())
