# SPDX-License-Identifier: GPL-2.0-or-later
"""A simulated disk: data becomes durable some time after it is written, or never if the power fails first.

As in production, a write is atomic: a power cut leaves either the old or the new data. Which of them is random, because
the data may have reached the disk before the write returned.

A disk can refuse writes, hang or be slow. Such a fault lasts through a reboot, until `repair`.
"""

from __future__ import annotations

import errno
import os
from collections.abc import Callable
from functools import partial
from random import Random
from typing import Literal, Protocol

from msgspec import Struct

from ha.sim.agenda import MS, Agenda, Ticket

TYPICAL_SYNC_US = 2 * MS
SLOW_SYNC_US = 80 * MS


class Store(Protocol):
    """Files that a module's I/O adapter keeps on the disk, in addition to those of Persist."""

    def process_died(self) -> None: ...

    def power_lost(self) -> None: ...

    def copy(self) -> Store:
        """Return a store with what is on stable storage now."""


class Writer(Protocol):
    """A process, as a writer of files."""

    name: str

    def written(self, error: OSError | None) -> None:
        """Report the end of `Disk.write`."""


class Snapshot(Struct, frozen=True):
    """The contents of a disk. The default is an empty disk."""

    files: dict[str, dict[str, bytes]] = {}
    stores: dict[str, Store] = {}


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
    fault: Literal["", "read-only", "no space"] = ""
    """Every write fails. Without space, a pair file that exists can still be written."""
    hangs: bool = False
    """No write ends."""
    delay_us: int = 0
    """Added to every sync."""
    troubled_at_us: int = -1
    """When a write last met one of `fault` and `hangs`, or -1 if none has since the last repair."""
    repairs: int = 0
    files: dict[str, dict[str, bytes]] = {}
    stores: dict[str, Store] = {}
    """By the name of the worker that owns them."""
    _in_flight: dict[Writer, tuple[str, bytes, bool, Ticket]] = {}
    _hanging: list[Ticket] = []

    @property
    def is_faulty(self) -> bool:
        return bool(self.full or self.fault or self.hangs or self.delay_us)

    def persisted(self, module: str) -> dict[str, bytes]:
        return dict(self.files.get(module, {}))

    def write(self, process: Writer, name: str, data: bytes, *, plain: bool) -> None:
        assert process not in self._in_flight, f"{process!r} writes twice at once"
        assert name and "/" not in name, f"{process!r}: {name!r} is a path, not a name"
        self._in_flight[process] = (name, data, plain, self.begin(self.sync_us(), lambda: self._synced(process)))

    def begin(self, duration_us: int, done: Callable[[], None]) -> Ticket:
        """Start any write. `done` is called after its duration or, if the disk hangs then, when that ends."""
        ticket = Ticket(done)
        self.agenda.after(duration_us, lambda: self._end(ticket))
        return ticket

    def _end(self, ticket: Ticket) -> None:
        if self.hangs:
            self._hanging.append(ticket)
            self.troubled_at_us = self.troubled_at_us if ticket.action is None else self.agenda.now_us
        elif ticket.action is not None:
            ticket.action()

    def sync_us(self) -> int:
        """Draw a random duration for one sync."""
        slow = self.chance.random() < self.slow_share
        return self.delay_us + self.chance.randrange(MS // 5, SLOW_SYNC_US if slow else TYPICAL_SYNC_US)

    def error(self, *, needs_space: bool = True) -> OSError | None:
        """Return the error with which a write fails now, if any."""
        if not self.fault or (self.fault == "no space" and not needs_space):
            return None
        self.troubled_at_us = self.agenda.now_us
        number = errno.EROFS if self.fault == "read-only" else errno.ENOSPC
        return OSError(number, os.strerror(number))

    def _synced(self, process: Writer) -> None:
        name, data, plain, _ = self._in_flight.pop(process)
        process.written(self._store(process.name, name, data, plain))

    def _store(self, worker: str, name: str, data: bytes, plain: bool) -> OSError | None:
        error = self.error(needs_space=plain or name not in self.files.get(worker, {}))
        if error is None:
            self.files.setdefault(worker, {})[name] = data
        return error

    def interrupted(self, process: Writer) -> None:
        """Handle the death of a process: its write in flight reaches the disk or is lost, at random."""
        if process.name in self.stores:
            self.stores[process.name].process_died()
        entry = self._in_flight.pop(process, None)
        if entry is None:
            return
        name, data, plain, ticket = entry
        ticket.cancel()
        if self.chance.random() < 0.5 and not self.hangs:
            self._store(process.name, name, data, plain)

    def power_lost(self) -> None:
        for store in self.stores.values():
            store.power_lost()

    def repair(self) -> None:
        """End every fault. The writes that hang complete at once."""
        self.slow_share, self.full, self.fault, self.hangs, self.delay_us = 0.0, False, "", False, 0
        self.repairs += 1
        hanging, self._hanging, self.troubled_at_us = self._hanging, [], -1
        for ticket in hanging:
            self.agenda.after(0, partial(self._end, ticket))

    def snapshot(self) -> Snapshot:
        files = {worker: dict(named) for worker, named in self.files.items()}
        return Snapshot(files, {worker: store.copy() for worker, store in self.stores.items()})

    def restore(self, snapshot: Snapshot) -> None:
        """Replace the contents while the node is off. The snapshot is used up."""
        assert not self._in_flight, "the node is on"
        self.files, self.stores = snapshot.files, snapshot.stores
