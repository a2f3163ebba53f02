# SPDX-License-Identifier: GPL-2.0-or-later
"""The record of the release check: which tests have passed, and on which commit.

The check takes hours, so a later call skips what the record lists as passed, also on a later commit. The file has one
JSON object on each line. .ci/release calls this module as a program, and tests/reports/continuation.py adds the tests.
"""

from __future__ import annotations

import argparse
import json
import subprocess
import sys
import time
from collections import Counter
from dataclasses import asdict, dataclass
from itertools import pairwise
from pathlib import Path

BEGAN, PASSED, FAILED = "began", "passed", "failed"
WHOLE_PART = ""
"""In place of a test's name, for the beginning and the end of a part."""
EVERY_TEST = "all"


@dataclass(frozen=True)
class Entry:
    part: str
    test: str
    outcome: str
    commit: str
    time: float


def latest_results(entries: list[Entry]) -> list[Entry]:
    """Return the last result of each test, the newest first."""
    results: dict[str, Entry] = {}
    for entry in reversed(entries):
        if entry.test != WHOLE_PART:
            results.setdefault(entry.test, entry)
    return list(results.values())


def has_passed(entries: list[Entry]) -> bool:
    """Return True if the part's last call has passed, and no test has failed without passing later."""
    has_ended_well = bool(entries) and (entries[-1].test, entries[-1].outcome) == (WHOLE_PART, PASSED)
    return has_ended_well and all(entry.outcome == PASSED for entry in latest_results(entries))


def describe(part: str, entries: list[Entry]) -> str:
    """Return the state of a part. The commits are those of its tests, because a call may have run none of them."""
    if not entries:
        return f"{part} has not run"
    results = latest_results(entries)
    commits = Counter(entry.commit for entry in results if entry.outcome == PASSED)
    passes = ", ".join(f"{commit} ({count} {'test' if count == 1 else 'tests'})" for commit, count in commits.items())
    minutes = sum(later.time - earlier.time for earlier, later in pairwise(entries) if later.outcome != BEGAN) / 60
    failures = len(results) - commits.total()
    if has_passed(entries):
        return f"{part} passed in {minutes:.0f} min, on {passes or entries[-1].commit}"
    return f"{part} has NOT passed after {minutes:.0f} min: {commits.total()} passed, {failures} failed"


class Record:
    """The entries of one part."""

    def __init__(self, file: Path, part: str) -> None:
        self._file, self._part = file.absolute(), part
        self._commit = current_commit()

    def add(self, test: str, outcome: str) -> None:
        with self._file.open("a") as file:
            file.write(_line(Entry(self._part, test, outcome, self._commit, round(time.time(), 1))))

    def entries(self) -> list[Entry]:
        return [entry for entry in self._read() if entry.part == self._part]

    def passed_tests(self) -> list[str]:
        return [entry.test for entry in latest_results(self.entries()) if entry.outcome == PASSED]

    def forget(self, text: str) -> None:
        """Remove the tests that have `text` in their names, or for EVERY_TEST the whole part."""
        kept = [
            entry
            for entry in self._read()
            if entry.part != self._part or not (text == EVERY_TEST or text in entry.test)
        ]
        replacement = self._file.with_suffix(".new")
        replacement.write_text("".join(map(_line, kept)))
        replacement.replace(self._file)

    def _read(self) -> list[Entry]:
        entries = []
        for number, line in enumerate(self._file.read_bytes().splitlines() if self._file.exists() else [], 1):
            try:
                entries.append(Entry(**json.loads(line)))
            except (ValueError, TypeError) as error:
                sys.exit(f"release: line {number} of {self._file} is invalid ({error}): delete that line")
        return entries


def _line(entry: Entry) -> str:
    return json.dumps(asdict(entry)) + "\n"


def current_commit() -> str:
    """Return the short name of the checked-out commit, with `-dirty` if a tracked file has changed."""
    command = ["git", "describe", "--always", "--abbrev=8", "--dirty", "--exclude=*"]
    return subprocess.check_output(command, cwd=Path(__file__).parent, text=True).strip()


def run_once(record: Record, name: str, command: list[str]) -> int:
    """Run a program that counts as one test, unless it has passed. Return its exit status."""
    if name in record.passed_tests():
        return 0
    status = subprocess.run(command, check=False).returncode
    record.add(name, FAILED if status else PASSED)
    return status


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("file", type=Path)
    parser.add_argument("part")
    verbs = parser.add_subparsers(dest="verb", required=True)
    verbs.add_parser("begin").add_argument("--again", metavar="TEXT", help="first forget the tests with such names")
    end = verbs.add_parser("end", help="exit with 1 unless the part has now passed")
    end.add_argument("outcome", choices=(PASSED, FAILED))
    verbs.add_parser("describe")
    once = verbs.add_parser("once", help="run a program, unless it has passed under this name")
    once.add_argument("name")
    once.add_argument("command", nargs=argparse.REMAINDER)
    options = parser.parse_args()

    record = Record(options.file, options.part)
    if options.verb == "once":
        return run_once(record, options.name, options.command)
    if options.verb == "end":
        record.add(WHOLE_PART, options.outcome)
        return 0 if has_passed(record.entries()) else 1
    if options.verb == "describe":
        print(f"release: {describe(options.part, record.entries())}")
    else:
        if options.again:
            count = len(record.passed_tests())
            record.forget(options.again)
            forgotten = count - len(record.passed_tests())
            print(f"release: AGAIN matches {forgotten} of the {count} passed tests of {options.part}")
        record.add(WHOLE_PART, BEGAN)
    return 0


if __name__ == "__main__":
    sys.exit(main())
