# SPDX-License-Identifier: GPL-2.0-or-later
"""What one action of the agent passes on to the next. No guarantee depends on it, because /run can be full."""

from __future__ import annotations

import json
import sys
from pathlib import Path

from ha.postgresql.clock import Clock

Value = int | bool | None


class Memory:
    def __init__(self, file: Path, clock: Clock) -> None:
        self._file, self._clock = file, clock
        self.has_failed = False
        """True once a value could not be stored. The next action will take it for a new one again."""
        self._entries: dict[str, tuple[Value, float]] = {}
        try:
            self._entries = json.loads(file.read_text()) if file.exists() else {}
        except ValueError:
            print(f"ignoring {file}, which is incomplete", file=sys.stderr)

    def get(self, name: str) -> Value:
        return self._entries.get(name, (None, 0))[0]

    def record(self, name: str, value: Value) -> float:
        """Store a value, and return for how many seconds it has been the same. That is 0 for a new one."""
        if name in self._entries and self.get(name) == value:
            return self._clock.now() - self._entries[name][1]
        self._entries[name] = (value, self._clock.now())
        try:
            self._file.write_text(json.dumps(self._entries))
        except OSError as error:
            self.has_failed = True
            print(f"cannot write {self._file}: {error}", file=sys.stderr)
        return 0

    def clear(self) -> None:
        self._entries = {}
        self._file.unlink(missing_ok=True)
