# SPDX-License-Identifier: GPL-2.0-or-later
"""The files in recorded/. Each has the facts of one part of the script with one release."""

from __future__ import annotations

from pathlib import Path

from tests.real.promise import facts
from tests.real.promise.facts import Facts

FOLDER = Path(__file__).with_name("recorded")
INDENT = "  "


def store(release: str, part: str, found: Facts) -> None:
    """Write each call on a line, and its facts indented below it."""
    lines = (f"{name}\n" + "".join(f"{INDENT}{fact}\n" for fact in sorted(each)) for name, each in found.items())
    (FOLDER / f"{release}-{part}.txt").write_text("".join(lines))


def load(release: str, part: str) -> Facts:
    found: Facts = {}
    for line in (FOLDER / f"{release}-{part}.txt").read_text().splitlines():
        if line.startswith(INDENT):
            found[next(reversed(found))].add(line.removeprefix(INDENT))
        else:
            found[line] = set()
    return found


def differences(recorded: Facts, found: Facts) -> list[tuple[str, str]]:
    """Return each call with a recorded fact that no longer holds. A call that the script has lost has no facts."""
    return [(name, fact) for name, each in recorded.items() for fact in facts.missing(each, found.get(name, set()))]
