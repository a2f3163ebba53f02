# SPDX-License-Identifier: GPL-2.0-or-later
"""The I/O adapter that executes the cib core's requests for disk and shared memory."""

from __future__ import annotations

from functools import partial

from ha.cib.io import history
from ha.cib.io.files import CibFiles
from ha.cib.io.publisher import Publisher
from ha.cib.io.users import find_user
from ha.cib.model.store import AppendRecords, CheckpointCib, FindUser, KeepDropped, LoadCib, LoadedCib, PublishCib
from ha.root import Root
from ha.shell import Loop
from ha.shell.threads import Threads

LAST_WRITE_S = 0.3
"""How long a stopping worker waits for a write in flight. The journal stays consistent without that write."""
MAX_WAITING_CONFIGURATIONS = 8
"""While the disk hangs, further configurations are left out of the history."""


class StoreAdapter:
    """Executes the cib's I/O requests.

    Synced writes run in a thread, so that a slow disk cannot block the event loop.
    """

    requests: tuple[type, ...] = (LoadCib, AppendRecords, CheckpointCib, PublishCib, KeepDropped, FindUser)

    def __init__(self, root: Root) -> None:
        self._root = root
        self._files = CibFiles(root.cib_dir)
        self._publisher: Publisher | None = None
        self._epoch_in_history: tuple[int, int] | None = None
        self._waiting_configurations = 0
        self._is_history_failing = False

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
                self._add_to_history(request)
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

    def _add_to_history(self, request: PublishCib) -> None:
        epoch = (request.version.admin_epoch, request.version.epoch)
        if epoch != self._epoch_in_history and self._waiting_configurations < MAX_WAITING_CONFIGURATIONS:
            self._epoch_in_history = epoch
            self._waiting_configurations += 1
            keep = partial(history.keep, self._root.cib_dir / history.FOLDER, request.version, request.parts)
            self._disk.run(keep, self._on_added_to_history)

    def _on_added_to_history(self, outcome: object) -> None:
        self._waiting_configurations -= 1
        if isinstance(outcome, OSError) and not self._is_history_failing:
            self._loop.note("warning", f"cannot add the configuration to 'ha config history': {outcome}")
        self._is_history_failing = isinstance(outcome, OSError)

    def close(self) -> None:
        self._disk.close(LAST_WRITE_S)
        self._files.close()
        if self._publisher is not None:
            self._publisher.close()
