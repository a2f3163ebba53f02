# SPDX-License-Identifier: GPL-2.0-or-later
"""The interface between the benchmark command and its sections."""

from __future__ import annotations

import importlib
import sys
import time
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

STACKS = ("ours", "pacemaker")


class Row(NamedTuple):
    """One line of a section's table. A figure is a number in `unit`, a text, or None if there is none."""

    label: str
    ours: float | str | None
    pacemaker: float | str | None = None
    unit: str = ""
    rival: tuple[str, float | str | None] | None = None
    """The name and the figure of a further product. All rows of a table name the same one, or none."""


class Run:
    """One run of one section. With `quick`, it must use the smallest sizes that exercise all its code."""

    def __init__(self, name: str, quick: bool) -> None:
        self.quick = quick
        self.case = name.partition(".")[2]
        """The one of the section's `cases` to measure."""
        self._name = name
        self._began = time.monotonic()

    def progress(self, text: str) -> None:
        print(f"  {self._name}, {time.monotonic() - self._began:.0f} s: {text}", file=sys.stderr, flush=True)


class Section(NamedTuple):
    title: str
    measure: Callable[[Run], Any]
    """Returns the figures as a JSON value, which is saved."""
    describe: Callable[[Any], Sequence[str | list[Row]]]
    """Turns saved figures into paragraphs and tables. The first paragraph begins the method."""
    needs_lab: bool = True
    cases: tuple[str, ...] = ()
    """Parts that are measured and saved one by one. `describe` then receives their figures by these names."""


def load_section(name: str) -> Section:
    """Return the section of this name, or the one of this job."""
    return importlib.import_module(f"tests.bench.headline.{name.partition('.')[0]}").SECTION


def jobs(name: str) -> list[str]:
    """Return the measurements that a name selects: a section, or those of its cases whose names begin with it."""
    section = name.partition(".")[0]
    every = [f"{section}.{case}" for case in load_section(section).cases] or [section]
    return [job for job in every if f"{job}.".startswith(f"{name}.")]
