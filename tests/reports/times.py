# SPDX-License-Identifier: GPL-2.0-or-later
"""Prints the processor time of each suite, and the twenty most expensive tests, from the file of --append-times."""

from __future__ import annotations

import argparse
from collections import Counter
from collections.abc import Iterable

MOST_EXPENSIVE = 20
OWN_LINE_S = 3
"""A case that takes this long is listed alone. The other cases of a test function are added up."""


def summary(lines: Iterable[str], prefix: str = "") -> list[str]:
    """Return the report on the tests whose id begins with `prefix`. A suite is a folder in tests/."""
    suites_s, tests_s, suite_sizes, test_sizes = Counter(), Counter(), Counter(), Counter()
    for line in lines:
        text, _, test = line.split("\t", 2)
        if test.startswith(prefix):
            seconds, suite = float(text), "/".join(test.split("/")[:2])
            name = test if seconds >= OWN_LINE_S else test.partition("[")[0]
            suites_s[suite] += seconds
            suite_sizes[suite] += 1
            tests_s[name] += seconds
            test_sizes[name] += 1

    def row(seconds: float, name: str, size: int, unit: str) -> str:
        return f"{seconds:8.1f} s  {name}" + (f" ({size} {unit})" if size > 1 else "")

    return [
        "Processor time of each suite:",
        *(row(seconds, name, suite_sizes[name], "tests") for name, seconds in suites_s.most_common()),
        row(suites_s.total(), "all", suite_sizes.total(), "tests"),
        "The most expensive tests:",
        *(row(seconds, name, test_sizes[name], "cases") for name, seconds in tests_s.most_common(MOST_EXPENSIVE)),
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("file", type=argparse.FileType())
    parser.add_argument("prefix", nargs="?", default="", help="count only the tests below it, such as tests/unit")
    arguments = parser.parse_args()
    print(*summary(arguments.file.read().splitlines(), arguments.prefix), sep="\n")


if __name__ == "__main__":
    main()
