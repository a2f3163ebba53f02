# SPDX-License-Identifier: GPL-2.0-or-later
"""What all parts of one simulation share: virtual time, random numbers, the trace and the fingerprint.

Every user of random numbers has its own stream, derived from the seed and a name. A change in one part therefore does
not change the numbers that the other parts draw.
"""

from __future__ import annotations

from random import Random

from msgspec import Struct

from ha.lib.crypto import checksum
from ha.sim.agenda import MS, Agenda

QUIET_LEVELS: frozenset[str] = frozenset({"debug", "info"})
"""Log levels that scenario traces omit, and that do not count as activity."""


class TraceLine(Struct, frozen=True):
    """One line of the simulation's trace."""

    at_us: int
    source: str
    kind: str
    """A log level, or the kind of external event: agent, fence, power, crash, supervision, operator."""
    text: str

    def __str__(self) -> str:
        return f"{self.at_us // MS / 1000:9.3f} {self.source:<12} {self.kind:<8} {self.text}"


class Environment:
    def __init__(self, seed: int) -> None:
        self.seed = seed
        self.agenda = Agenda()
        self.trace: list[TraceLine] = []
        self.last_activity_us = 0
        """The time of the last trace line that is not of a quiet level."""
        self._chances: dict[str, Random] = {}
        self._digest = checksum.new()
        self.digest = self._digest.update
        """Adds bytes to the fingerprint of the run."""
        self._serial = 0

    def chance(self, name: str) -> Random:
        """Return the random stream of this name. It is the same on every machine and under every PYTHONHASHSEED."""
        if name not in self._chances:
            self._chances[name] = Random(f"{self.seed}/{name}")
        return self._chances[name]

    def next_serial(self) -> int:
        self._serial += 1
        return self._serial

    @property
    def fingerprint(self) -> str:
        """A hash of everything that has happened so far. Equal hashes show that two runs were identical."""
        return self._digest.digest().hex()

    def log(self, source: str, kind: str, text: str) -> None:
        """Append a line to the trace, at the current virtual time."""
        line = TraceLine(self.agenda.now_us, source, kind, text)
        self.digest(f"{line.at_us} {source} {kind} {text}\n".encode())
        if kind not in QUIET_LEVELS:
            self.last_activity_us = self.agenda.now_us
        self.trace.append(line)
