# SPDX-License-Identifier: GPL-2.0-or-later
"""The interface between the benchmark command and its sections."""

from __future__ import annotations

import importlib
import sys
import time
from collections.abc import Callable
from typing import Any, NamedTuple

STACKS = ("ours", "pacemaker")


class Row(NamedTuple):
    """One line of a section's table. A figure is a number in `unit`, a text, or None if there is none."""

    label: str
    ours: float | str | None
    pacemaker: float | str | None = None
    unit: str = ""


class Run:
    """One run of one section. With `quick`, it must use the smallest sizes that exercise all its code."""

    def __init__(self, name: str, quick: bool) -> None:
        self.quick = quick
        self._name = name
        self._began = time.monotonic()

    def progress(self, text: str) -> None:
        print(f"  {self._name}, {time.monotonic() - self._began:.0f} s: {text}", file=sys.stderr, flush=True)


class Section(NamedTuple):
    title: str
    measure: Callable[[Run], Any]
    """Returns the figures as a JSON value, which is saved."""
    describe: Callable[[Any], tuple[str, list[Row]]]
    """Turns saved figures into the method, as one paragraph, and the table."""
    needs_lab: bool = True


def load_section(name: str) -> Section:
    return importlib.import_module(f"tests.bench.headline.{name}").SECTION
