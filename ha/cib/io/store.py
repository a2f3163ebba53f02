# SPDX-License-Identifier: GPL-2.0-or-later
"""The I/O adapter that executes the cib core's requests for disk and shared memory."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from ha.cib.io import history, pacemaker_folder
from ha.cib.io.copier import Copier
from ha.cib.io.files import CibFiles
from ha.cib.io.pacemaker_folder import PacemakerFolder
from ha.cib.io.private_files import PrivateFiles, acl_text, readers_of
from ha.cib.io.publisher import Publisher
from ha.cib.io.users import find_user
from ha.cib.model.document import Document
from ha.cib.model.store import AppendRecords, CheckpointCib, FindUser, KeepDropped, LoadCib, LoadedCib, PublishCib
from ha.cib.msg import Version
from ha.root import Root
from ha.shell.loop import Loop
from ha.shell.threads import Threads

LAST_WRITE_S = 0.3
"""How long a stopping worker waits for a write in flight. The journal stays consistent without that write."""
LAST_COPY_S = 0.5
"""How long a stopping worker waits for the copy in Pacemaker's folder."""
MAX_WAITING_CONFIGURATIONS = 8
"""While the disk hangs, further configurations are left out of the history."""


class StoreAdapter:
    """Executes the cib's I/O requests.

    Every write runs in a thread, because even one without a sync blocks on a frozen file system. Those without a sync
    have their own, so that they do not wait for the history. `pacemaker` is given on the corosync layer.
    """

    requests: tuple[type, ...] = (LoadCib, AppendRecords, CheckpointCib, PublishCib, KeepDropped, FindUser)

    def __init__(self, root: Root, pacemaker: PacemakerFolder | None = None) -> None:
        self._root = root
        self._pacemaker = pacemaker
        self._copier: Copier | None = None
        self._is_publishing_from_disk = False
        self._version_from_disk: Version | None = None
        self._files = CibFiles(root.cib_dir)
        self._publisher: Publisher | None = None
        self._epoch_in_history: tuple[int, int] | None = None
        self._waiting_configurations = 0
        self._is_history_failing = False
        self._private_files = PrivateFiles(root)
        self._acl_text = b""
        """The sections of the CIB by which the node's files were last closed or opened."""
        self._is_closing_failing = False

    def open(self, loop: Loop) -> None:
        self._loop = loop
        self._disk = Threads("cib-store", 1, loop.call_threadsafe)
        self._appender = Threads("cib-append", 1, loop.call_threadsafe)
        if self._pacemaker is not None:
            self._copier = Copier(self._pacemaker, loop)

    def execute(self, operation: str, request: object) -> None:
        finish = partial(self._loop.finish, operation)
        match request:
            case LoadCib():
                self._disk.run(self._load, partial(self._on_loaded, finish))
            case AppendRecords(records, True):
                self._disk.run(partial(self._files.append, records, True), finish)
            case AppendRecords(records, False):
                self._appender.run(partial(self._files.append, records, False), finish)
            case CheckpointCib():
                self._disk.run(partial(self._files.checkpoint, request), finish)
            case PublishCib():
                self._follow_acls(acl_text(request.parts))
                self._add_to_history(request)
                self._copy_for_pacemaker(request)
                finish(self._try_publish(request))
            case FindUser():
                self._loop.in_thread(operation, find_user, request)  # a directory service may be slow
            case KeepDropped(version, xml, kind):
                self._disk.run(partial(self._files.keep_dropped, version, xml, kind), finish)
            case _:
                raise AssertionError(f"{type(request).__name__} is not the store's")

    def _load(self) -> LoadedCib:
        self._root.run_dir.mkdir(parents=True, exist_ok=True)
        if self._publisher is None:
            self._publisher = Publisher(self._root)
        remarks = self._discard_if_destroyed(self._publisher)
        xml, records, notes = self._files.load()
        offered = b""
        try:
            if self._pacemaker is None:
                pacemaker_folder.forget(self._root)
            else:
                offered = self._pacemaker.offered_cib()
        except OSError as error:
            if not xml and not records:
                raise  # an empty CIB would hide the cluster's configuration
            remarks.append(f"{error}; using this node's own CIB")
        shown = self._publisher.last()
        self._is_publishing_from_disk = shown is None
        return LoadedCib(
            xml=xml, records=records, generation=self._publisher.generation, notes=(*remarks, *notes),
            published=shown.xml if shown is not None else b"", term=shown.term if shown is not None else 0,
            requests=self._publisher.last_requests() if shown is not None else b"", offered=offered,
        )  # fmt: skip

    def _on_loaded(self, finish: Callable[[object], None], outcome: object) -> None:
        """Apply the ACLs of a CIB that is in shared memory already. An earlier release may have published it."""
        if isinstance(outcome, LoadedCib) and outcome.published:
            self._follow_acls(outcome.published)
        finish(outcome)

    def _follow_acls(self, xml: bytes) -> None:
        if xml != self._acl_text:
            self._acl_text = xml
            self._disk.run(partial(self._private_files.apply, readers_of(xml)), self._on_acls_followed)

    def _on_acls_followed(self, outcome: object) -> None:
        if isinstance(outcome, OSError):
            self._acl_text = b""  # the next publication tries again
            if not self._is_closing_failing:
                self._loop.note(
                    "error", f"cannot apply enable-acl to this node's files, which users may still read: {outcome}"
                )
        self._is_closing_failing = isinstance(outcome, OSError)

    def _discard_if_destroyed(self, publisher: Publisher) -> list[str]:
        """Remove the CIB of a destroyed cluster from shared memory and from the disk. Return a warning if so."""
        if self._pacemaker is None or not self._pacemaker.was_destroyed():
            return []
        empty = Document.empty().snapshot()
        publisher.publish_next(lambda generation: PublishCib(generation, empty.version, empty.digest, empty.parts, ()))
        kept = self._pacemaker.set_own_cib_aside()
        return [f"the cluster was destroyed and set up again, so its old CIB is not used; it is saved in {kept}"]

    def _copy_for_pacemaker(self, request: PublishCib) -> None:
        """Copy a committed CIB. The one that is published right after loading may be older than Pacemaker's."""
        if self._is_publishing_from_disk:
            self._is_publishing_from_disk, self._version_from_disk = False, request.version
        if self._copier is not None and request.version != self._version_from_disk:
            self._copier.on_published(request)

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
        self._appender.close(LAST_WRITE_S)
        if self._copier is not None:
            self._copier.close(LAST_COPY_S)
        self._files.close()
        if self._publisher is not None:
            self._publisher.close()
