# SPDX-License-Identifier: GPL-2.0-or-later
"""Check any crm_simulate command against a set of scheduler cases."""

from __future__ import annotations

import argparse
import concurrent.futures
import json
import os
import shlex
import shutil
import sys
from pathlib import Path

from tests.conformance.checker.case_set import DIALECTS, PARTS, CaseSet, select
from tests.conformance.checker.reports import print_case, print_changes, print_totals, to_json
from tests.conformance.checker.runner import Runner
from tests.conformance.checker.self_test import self_test
from tests.conformance.checker.verdicts import ASPECTS, CUMULATIVE, LEVELS


def parse_args(argv: list[str] | None) -> argparse.Namespace:
    p = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    p.add_argument("cases", type=Path, help="a folder of cases or a checkout of Pacemaker")
    p.add_argument("--simulate", metavar="CMD", help="command line of the engine, e.g. crm_simulate")
    p.add_argument(
        "-k",
        dest="names",
        action="append",
        default=[],
        metavar="PATTERN",
        help="only cases whose name contains this, or matches it as a glob (repeatable)",
    )
    p.add_argument(
        "-g",
        "--group",
        dest="groups",
        action="append",
        default=[],
        metavar="GLOB",
        help="only cases of these groups (repeatable)",
    )
    p.add_argument("-j", "--jobs", type=int, default=os.cpu_count() or 1)
    p.add_argument("--aspects", default=",".join(ASPECTS), help="comma-separated subset of " + ",".join(ASPECTS))
    p.add_argument(
        "--level", default="L4", choices=list(LEVELS), help="level every case must reach for exit status 0 (default L4)"
    )
    p.add_argument(
        "--timeout", type=float, default=120.0, metavar="SECONDS", help="for each run of the command (default 120)"
    )
    p.add_argument("--dialect", choices=sorted(DIALECTS), help="accept the vocabulary of an older release")
    p.add_argument("-v", "--verbose", action="store_true", help="show the differences")
    p.add_argument("--max-diff", type=int, default=60, metavar="LINES")
    p.add_argument("--failing", action="store_true", help="list only cases that fail somewhere")
    p.add_argument("--by-group", action="store_true", help="totals for each group as well")
    p.add_argument("--json", type=Path, metavar="FILE", help="write the verdicts here")
    p.add_argument(
        "--baseline",
        type=Path,
        metavar="FILE",
        help="verdicts of an earlier run (--json); exit 1 if any case is worse, else 0",
    )
    p.add_argument("--list", action="store_true", help="list the cases and stop")
    p.add_argument("--extract", type=Path, metavar="DIR", help="unpack the data there and stop")
    p.add_argument(
        "--self-test", action="store_true", help="test this checker on the recorded outputs and mutations of them"
    )
    p.add_argument("--seed", type=int, default=1, help="for --self-test")
    return p.parse_args(argv)


def resolve_command(text: str) -> list[str]:
    """Split, and make relative program and script paths independent of cwd."""
    words = shlex.split(text)
    if not words:
        raise SystemExit("--simulate is empty")
    if shutil.which(words[0]) is None:
        raise SystemExit(f"cannot find the command {words[0]!r}")
    return [
        os.path.abspath(w)
        if os.sep in w and not w.startswith("-") and os.path.exists(w)
        else os.path.abspath(w)
        if i and w.endswith(".py") and os.path.exists(w)
        else w
        for i, w in enumerate(words)
    ]


def main(argv: list[str] | None = None) -> int:
    args = parse_args(argv)
    aspects = {a for a in args.aspects.split(",") if a}
    if not aspects or aspects - set(ASPECTS):
        raise SystemExit(f"--aspects takes some of {','.join(ASPECTS)}")
    cases = CaseSet(args.cases)
    try:
        if args.extract:
            args.extract.mkdir(parents=True, exist_ok=True)
            for part in PARTS:
                if (cases.data / part).is_dir():
                    shutil.copytree(cases.data / part, args.extract / part, dirs_exist_ok=True)
            return 0
        chosen = select(cases.cases, args.names, args.groups)
        if not chosen:
            raise SystemExit("no case matches")
        if args.list:
            for c in chosen:
                print(f"{c.name:46} {c.group:30} {' '.join(c.args):24} {c.description}")
            return 0
        if args.self_test:
            return self_test(cases, chosen, args.seed)
        if not args.simulate:
            raise SystemExit("--simulate is needed")
        runner = Runner(resolve_command(args.simulate), cases, aspects, args.timeout, args.dialect)
        print(f"{'case':46} " + " ".join(f"{n:>6}" for n in LEVELS))
        verdicts = []
        with concurrent.futures.ThreadPoolExecutor(max(1, args.jobs)) as pool:
            for v in pool.map(runner.run, chosen):
                print_case(v, args.verbose, args.max_diff, args.failing)
                sys.stdout.flush()
                verdicts.append(v)
        print_totals(verdicts, args.by_group)
        if args.json:
            args.json.write_text(json.dumps(to_json(verdicts), indent=0) + "\n", encoding="utf-8")
        if args.baseline:
            return 1 if print_changes(verdicts, json.loads(args.baseline.read_text())) else 0
        upto = [*CUMULATIVE[: CUMULATIVE.index(args.level) + 1]] if args.level in CUMULATIVE else ["ran", args.level]
        return 0 if all(v.levels[n] is not False for v in verdicts for n in upto) else 1
    finally:
        cases.close()


if __name__ == "__main__":
    sys.exit(main())
