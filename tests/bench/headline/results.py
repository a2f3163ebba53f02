# SPDX-License-Identifier: GPL-2.0-or-later
"""The saved measurements: one JSON file for each section, so that a section can be measured again on its own."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import msgspec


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
