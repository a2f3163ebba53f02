# SPDX-License-Identifier: GPL-2.0-or-later
"""Measures the headline figures beside other products, prints them as two pages, and writes those into docs/.

Progress goes to standard error. Each section's figures are saved, so a section that fails does not lose the others.
A section without saved figures keeps the text that its page has. With --quick, no page is written.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import time
from itertools import chain

from tests.bench.headline import SECTIONS
from tests.bench.headline.machine import describe_machine, find_peer
from tests.bench.headline.page import HEADLINE_PAGE, PARTS_PAGE, render_pages, row_cells
from tests.bench.headline.results import Result, Results
from tests.bench.headline.section import Run, jobs, load_section
from tests.bench.lab_stack import HOUSE, prepare

SECTION_LIMIT_S = 900
CLEANUP_LIMIT_S = 30
TIMED_OUT = (124, -9, 137)
"""The exit statuses of timeout(1) when it has ended the command."""


class Runner:
    """Runs each section or case in a process of its own, whose labs end with it."""

    def __init__(self, results: Results, quick: bool) -> None:
        self._results = results
        self._quick = quick
        self._began = time.monotonic()
        self.failed: list[str] = []

    def run(self, name: str) -> None:
        self._results.discard(name)
        self._progress(f"{name} begins")
        command = ["timeout", "--foreground", f"--kill-after={CLEANUP_LIMIT_S}", str(SECTION_LIMIT_S)]
        command += [sys.executable, "-m", __package__, "--measure", name, *["--quick"] * self._quick]
        with subprocess.Popen(command, cwd=HOUSE, stdin=subprocess.DEVNULL, stdout=sys.stderr) as process:
            try:
                status = process.wait()
            finally:
                process.terminate()
        if status != 0:
            self.failed.append(name)
            reason = f"it took more than {SECTION_LIMIT_S} s" if status in TIMED_OUT else f"exit status {status}"
            self._progress(f"{name} failed: {reason}")

    def _progress(self, text: str) -> None:
        minutes, seconds = divmod(round(time.monotonic() - self._began), 60)
        print(f"{minutes}:{seconds:02} {text}", file=sys.stderr, flush=True)


def measure_section(name: str, quick: bool, results: Results) -> None:
    section, run = load_section(name), Run(name, quick)
    if section.needs_lab and not prepare():
        sys.exit(1)
    results.save(name, Result(describe_machine(), section.measure(run)))
    for row in [] if section.cases else section.describe(results.load(name).figures)[1]:
        run.progress(f"{row.label}: {' | '.join(filter(None, row_cells(row)[1:]))}")


def selected_jobs(name: str) -> list[str]:
    if name.partition(".")[0] not in SECTIONS or not jobs(name):
        known = " ".join(job for section in SECTIONS for job in jobs(section))
        raise argparse.ArgumentTypeError(f"invalid name '{name}': expected one of these, or its beginning: {known}")
    return jobs(name)


def main() -> int:
    parser = argparse.ArgumentParser(prog=f"python -m {__package__}", description=__doc__)
    which = parser.add_mutually_exclusive_group()
    which.add_argument("--only", nargs="+", action="extend", type=selected_jobs, metavar="NAME",
                       help=f"these sections only, or cases as in clients.proxy: {' '.join(SECTIONS)}")  # fmt: skip
    which.add_argument("--render", action="store_true", help="measure nothing, and take all sections as saved")
    which.add_argument("--measure", help=argparse.SUPPRESS)
    parser.add_argument("--quick", action="store_true", help="tiny sizes, to test the benchmarks themselves")
    options = parser.parse_args()
    results = Results(HOUSE / "build" / ("benchmarks-quick" if options.quick else "benchmarks"))
    if options.measure:
        measure_section(options.measure, options.quick, results)
        return 0
    names = [] if options.render else list(dict.fromkeys(chain(*(options.only or map(jobs, SECTIONS)))))
    if names and not (find_peer("pacemakerd") and find_peer("corosync")):
        parser.error("the peer is missing: install Pacemaker and Corosync")
    if os.geteuid() != 0 and (in_lab := [name for name in names if load_section(name).needs_lab]):
        parser.error(f"these sections need root for the lab: {' '.join(in_lab)}")
    runner = Runner(results, options.quick)
    for name in names:
        runner.run(name)
    saved = {name: results.load_whole(name) for name in SECTIONS}
    published = [] if options.quick else [(HOUSE / path).read_text("utf-8") for path in (HEADLINE_PAGE, PARTS_PAGE)]
    pages = render_pages(saved, published)
    print(*pages.values(), sep="\n", end="")
    if missing := [name for name, result in saved.items() if result is None]:
        print(f"these sections have no saved figures, and are unchanged: {' '.join(missing)}", file=sys.stderr)
    if not options.quick:
        for path, text in pages.items():
            (HOUSE / path).write_text(text, encoding="utf-8")
    return 1 if runner.failed else 0


if __name__ == "__main__":
    sys.exit(main())
