# SPDX-License-Identifier: GPL-2.0-or-later
"""A fake of `ha.cib.io`: cib.xml, its journal, and the generations in shared memory.

Unsynced journal records survive the death of the worker, but not a power cut. A checkpoint replaces cib.xml and then
the journal, so a crash in between leaves the new document with the old journal. Not simulated: torn records, which the
real adapter drops by their checksums, and damaged files.
"""

from __future__ import annotations

import errno
import os
from collections.abc import Callable

from msgspec import Struct

from ha.cib.io.reader import MAX_STEPS_BY_DIFF
from ha.cib.model.acl import User
from ha.cib.model.store import AppendRecords, CheckpointCib, FindUser, KeepDropped, LoadCib, LoadedCib, PublishCib
from ha.cib.msg import CibCopy, CibGone, ReadCib
from ha.sim.agenda import MS, Ticket
from ha.sim.disk import Disk
from ha.sim.host import Host
from ha.sim.process import Process
from ha.sim.world import Service, World

STORE = "cib"
MEMORY = "cib"

KEPT_GENERATIONS = 4
"""How many generations stay in shared memory, as in production."""

PUBLISH_US = MS // 10
WRITE_US = MS // 20
"""The duration of a write to the page cache, without a sync."""


class CibStore(Struct):
    """The CIB files of one node. `cached` holds the journal records that are written but not synced."""

    disk: Disk
    xml: bytes = b""
    journal: list[bytes] = []
    cached: list[bytes] = []
    dropped: list[bytes] = []
    _in_flight: tuple[Ticket, tuple[bytes, ...]] | None = None

    def records(self) -> tuple[bytes, ...]:
        return (*self.journal, *self.cached)

    def begin(self, delay_us: int, records: tuple[bytes, ...], done: Callable[[], None]) -> None:
        """Start a write that calls `done` after `delay_us`. On a crash, a prefix of `records` is written."""

        def end() -> None:
            self._in_flight = None
            done()

        assert self._in_flight is None, "one write at a time"
        self._in_flight = (self.disk.begin(delay_us, end), records)

    def process_died(self) -> None:
        if self._in_flight is None:
            return
        ticket, records = self._in_flight
        self._in_flight = None
        ticket.cancel()
        if not (self.disk.fault or self.disk.hangs):
            self.cached += records[: self.disk.chance.randrange(len(records) + 1)]

    def power_lost(self) -> None:
        """Keep a random prefix of the unsynced records, which the kernel may have written back, and lose the rest."""
        if not self.disk.is_lazy:
            self.journal += self.cached[: self.disk.chance.randrange(len(self.cached) + 1)]
        self.cached.clear()

    def copy(self) -> CibStore:
        return CibStore(self.disk, self.xml, list(self.journal), dropped=list(self.dropped))

    def sync(self) -> None:
        self.journal += self.cached
        self.cached.clear()


class Segments(Struct):
    """The CIB in a node's shared memory: the newest generation and a few earlier ones."""

    newest: int = 0
    kept: dict[int, CibCopy] = {}
    diffs: dict[int, tuple[bytes, ...]] = {}
    requests: bytes = b""


def store(host: Host) -> CibStore:
    found = host.disk.stores.setdefault(STORE, CibStore(host.disk))
    assert isinstance(found, CibStore)
    return found


def segments(host: Host) -> Segments:
    found = host.memory.setdefault(MEMORY, Segments())
    assert isinstance(found, Segments)
    return found


def serve(world: World, process: Process, operation: str, request: object) -> None:
    match request:
        case LoadCib():
            _load(process, operation)
        case AppendRecords():
            _append(process, operation, request)
        case CheckpointCib():
            _checkpoint(process, operation, request)
        case PublishCib():
            _publish(process, operation, request)
        case KeepDropped() if error := _error_of(process.host.disk):
            process.finish(operation, error)
        case KeepDropped():
            store(process.host).dropped.append(request.xml)
            process.finish(operation, f"cib-dropped-{request.version}.xml")
        case FindUser(uid, _, wanted):
            process.finish(operation, User(wanted or str(uid), privileged=uid == 0))
        case ReadCib():
            _read(process, operation, request)
        case _:
            raise AssertionError(f"no request of the cib: {request!r}")


def _error_of(disk: Disk) -> OSError | None:
    return OSError(errno.ENOSPC, os.strerror(errno.ENOSPC)) if disk.full else disk.error()


def _load(process: Process, operation: str) -> None:
    found, shared = store(process.host), segments(process.host)
    copy = shared.kept.get(shared.newest)
    loaded = LoadedCib(
        xml=found.xml,
        records=found.records(),
        generation=shared.newest,
        published=copy.xml if copy is not None else b"",
        term=copy.term if copy is not None else 0,
        requests=shared.requests,
    )
    process.env.agenda.after(MS, lambda: process.finish(operation, loaded))


def _append(process: Process, operation: str, request: AppendRecords) -> None:
    found = store(process.host)
    delay_us = process.host.disk.sync_us() if request.durable else WRITE_US

    def done() -> None:
        if error := _error_of(process.host.disk):
            process.finish(operation, error)
            return
        found.cached += request.records
        if request.durable:
            found.sync()
        process.finish(operation, None)

    found.begin(delay_us, request.records, done)


def _checkpoint(process: Process, operation: str, request: CheckpointCib) -> None:
    found, disk = store(process.host), process.host.disk

    def document_replaced() -> None:
        if error := _error_of(disk):
            process.finish(operation, error)
            return
        found.xml = request.xml
        found.begin(disk.sync_us(), (), journal_replaced)

    def journal_replaced() -> None:
        if error := disk.error():
            process.finish(operation, error)
            return
        found.journal, found.cached = list(request.records), []
        process.finish(operation, None)

    found.begin(disk.sync_us(), (), document_replaced)


def _publish(process: Process, operation: str, request: PublishCib) -> None:
    def done() -> None:
        if not process.alive:
            return
        shared = segments(process.host)
        assert request.generation > shared.newest, "a generation is published once"
        shared.newest, shared.requests = request.generation, request.requests
        shared.kept[request.generation] = CibCopy(
            request.generation, request.version, b"".join(request.parts), request.term
        )
        shared.diffs[request.generation] = request.diffs
        shared.diffs.pop(request.generation - MAX_STEPS_BY_DIFF, None)
        for generation in [g for g in shared.kept if g <= request.generation - KEPT_GENERATIONS]:
            del shared.kept[generation]
        process.finish(operation, None)

    process.env.agenda.after(PUBLISH_US, done)


def _read(process: Process, operation: str, request: ReadCib) -> None:
    shared = segments(process.host)
    copy = shared.kept.get(request.generation or shared.newest)
    gone = CibGone("nothing is published yet" if not shared.newest else f"the newest is {shared.newest}")
    process.finish(operation, copy if copy is not None else gone)


REQUESTS: tuple[type, ...] = (LoadCib, AppendRecords, CheckpointCib, PublishCib, KeepDropped, FindUser, ReadCib)

SERVICES: dict[type, Service] = dict.fromkeys(REQUESTS, serve)
