# SPDX-License-Identifier: GPL-2.0-or-later
"""The adapter that serves what the cib's core asks of disk and shared memory."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from ha.cib.io.files import CibFiles
from ha.cib.io.publisher import Publisher
from ha.cib.io.users import find_user
from ha.cib.model.store import AppendRecords, CheckpointCib, FindUser, KeepDropped, LoadCib, LoadedCib, PublishCib
from ha.root import Root
from ha.shell.threads import Threads

if TYPE_CHECKING:
    from ha.shell import Loop


LAST_WRITE_S = 0.3
"""How long a stopping worker waits for the write under way; the journal is whole without it."""


class StoreAdapter:
    """What must be synced goes to a thread of its own: it waits in fdatasync, never the loop that beats."""

    requests: tuple[type, ...] = (LoadCib, AppendRecords, CheckpointCib, PublishCib, KeepDropped, FindUser)

    def __init__(self, root: Root) -> None:
        self._root = root
        self._files = CibFiles(root.cib_dir)
        self._publisher: Publisher | None = None

    def open(self, loop: Loop) -> None:
        self._loop = loop
        self._disk = Threads("cib-store", 1, loop.call_threadsafe)

    def execute(self, operation: str, request: object) -> None:
        finish = partial(self._loop.finish, operation)
        match request:
            case LoadCib():
                self._disk.run(self._load, finish)
            case AppendRecords(records, True):
                self._disk.run(partial(self._files.append, records, True), finish)
            case AppendRecords(records, False):
                finish(self._try_append(records))
            case CheckpointCib():
                self._disk.run(partial(self._files.checkpoint, request), finish)
            case PublishCib():
                finish(self._try_publish(request))
            case FindUser():
                self._loop.in_thread(operation, find_user, request)  # a directory service may be slow
            case KeepDropped(version, xml):
                self._disk.run(partial(self._files.keep_dropped, version, xml), finish)
            case _:
                raise AssertionError(f"{type(request).__name__} is not the store's")

    def _load(self) -> LoadedCib:
        self._root.run_dir.mkdir(parents=True, exist_ok=True)
        xml, records, notes = self._files.load()
        self._publisher = Publisher(self._root)
        shown = self._publisher.last()
        return LoadedCib(
            xml=xml, records=records, generation=self._publisher.generation, notes=notes,
            published=shown.xml if shown is not None else b"", term=shown.term if shown is not None else 0,
            requests=self._publisher.last_requests() if shown is not None else b"",
        )  # fmt: skip

    def _try_append(self, records: tuple[bytes, ...]) -> OSError | None:
        try:
            self._files.append(records, durable=False)
        except OSError as error:
            return error
        return None

    def _try_publish(self, request: PublishCib) -> OSError | None:
        assert self._publisher is not None, "loading comes first"
        try:
            self._publisher.publish(request)
        except OSError as error:
            return error
        return None

    def close(self) -> None:
        self._disk.close(LAST_WRITE_S)
        self._files.close()
        if self._publisher is not None:
            self._publisher.close()
