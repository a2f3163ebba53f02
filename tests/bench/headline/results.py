# SPDX-License-Identifier: GPL-2.0-or-later
"""The saved measurements: one JSON file for each section or case, so that it can be measured again on its own."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import msgspec

from tests.bench.headline.section import load_section


class Result(msgspec.Struct):
    machine: str
    """The machine and the software, as `machine.describe_machine` found them."""
    figures: Any


class Results:
    def __init__(self, folder: Path) -> None:
        self.folder = folder

    def save(self, name: str, result: Result) -> None:
        self.folder.mkdir(parents=True, exist_ok=True)
        unfinished = self.folder / f"{name}.new"
        unfinished.write_bytes(msgspec.json.format(msgspec.json.encode(result)))
        unfinished.replace(self.folder / f"{name}.json")

    def discard(self, name: str) -> None:
        """Remove a section's file before it runs again, so that a failure cannot pass for a result."""
        (self.folder / f"{name}.json").unlink(missing_ok=True)

    def load(self, name: str) -> Result | None:
        path = self.folder / f"{name}.json"
        return msgspec.json.decode(path.read_bytes(), type=Result) if path.exists() else None

    def load_whole(self, name: str) -> Result | None:
        """Return a section's result, or None unless all its cases are saved."""
        cases = {case: self.load(f"{name}.{case}") for case in load_section(name).cases}
        if not cases:
            return self.load(name)
        if None in cases.values():
            return None
        machines = " ".join(dict.fromkeys(each.machine for each in cases.values()))
        return Result(machines, {case: each.figures for case, each in cases.items()})
