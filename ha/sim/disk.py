# SPDX-License-Identifier: GPL-2.0-or-later
"""A simulated disk: data becomes durable some time after it is written, or never if the power fails first.

As in production, a write is atomic: a power cut leaves either the old or the new data. Which of them is random, because
the data may have reached the disk before the write returned.
"""

from __future__ import annotations

from random import Random
from typing import Protocol

from msgspec import Struct

from ha.sim.agenda import MS, Agenda, Ticket

TYPICAL_SYNC_US = 2 * MS
SLOW_SYNC_US = 80 * MS


class Store(Protocol):
    """Files that a module's I/O adapter keeps on the disk, in addition to those of Persist."""

    def process_died(self) -> None: ...

    def power_lost(self) -> None: ...


class Writer(Protocol):
    """A process, as a writer of files."""

    name: str
    alive: bool

    def written(self) -> None:
        """Report that the data of `Disk.write` is durable."""


class Disk(Struct):
    """The disk of one node."""

    agenda: Agenda
    chance: Random
    is_lazy: bool = False
    """The page cache is never written back by itself, so a power cut loses all unsynced data."""
    slow_share: float = 0.0
    """The fraction of syncs that take up to SLOW_SYNC_US instead of TYPICAL_SYNC_US."""
    full: bool = False
    """Writes of the CIB fail. The small files of Persist and Keep can still be written."""
    files: dict[str, dict[str, bytes]] = {}
    stores: dict[str, Store] = {}
    """By the name of the worker that owns them."""
    _kept: dict[tuple[str, str], bytes] = {}
    """The newest data of each Keep, by worker and file name."""
    _in_flight: dict[Writer, tuple[str, bytes, Ticket]] = {}

    def persisted(self, module: str) -> dict[str, bytes]:
        return dict(self.files.get(module, {}))

    def write(self, process: Writer, name: str, data: bytes) -> None:
        assert process not in self._in_flight, f"{process!r} writes twice at once"
        assert name and "/" not in name, f"{process!r}: {name!r} is a path, not a name"
        ticket = self.agenda.after(self.sync_us(), lambda: self._synced(process))
        self._in_flight[process] = (name, data, ticket)

    def keep(self, process: Writer, name: str, data: bytes) -> None:
        """Write a file in the background. The write is lost if the process dies before it completes."""
        self._kept[process.name, name] = data

        def synced() -> None:
            if process.alive:
                self.files.setdefault(process.name, {})[name] = self._kept[process.name, name]

        self.agenda.after(self.sync_us(), synced)

    def sync_us(self) -> int:
        """Draw a random duration for one sync."""
        slow = self.chance.random() < self.slow_share
        return self.chance.randrange(MS // 5, SLOW_SYNC_US if slow else TYPICAL_SYNC_US)

    def _synced(self, process: Writer) -> None:
        name, data, _ = self._in_flight.pop(process)
        self.files.setdefault(process.name, {})[name] = data
        process.written()

    def interrupted(self, process: Writer) -> None:
        """Handle the death of a process: its write in flight reaches the disk or is lost, at random."""
        if process.name in self.stores:
            self.stores[process.name].process_died()
        entry = self._in_flight.pop(process, None)
        if entry is None:
            return
        name, data, ticket = entry
        ticket.cancel()
        if self.chance.random() < 0.5:
            self.files.setdefault(process.name, {})[name] = data

    def power_lost(self) -> None:
        for store in self.stores.values():
            store.power_lost()
