# SPDX-License-Identifier: GPL-2.0-or-later
"""The adapter that serves ha.corosync.model.api with the local corosync.

Every call that waits for corosync runs in one thread of the adapter's own, in order. A frozen corosync therefore holds
up neither the loop nor the worker's durable writes, and a connection is closed before the next is opened.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from ha.corosync.io.connection import Connection
from ha.corosync.io.libraries import ENDED, NOT_RUNNING, NotRunning
from ha.corosync.io.memos import MemoFile
from ha.corosync.model.api import (
    Accepted,
    AnswerShutdown,
    Attached,
    Callback,
    CancelWaitForAll,
    Connect,
    Disconnected,
    GroupChanged,
    LeaveMemo,
    Listen,
    Process,
    ReadLinks,
    ReadVotes,
    SendPieces,
    SettingsChanged,
    Unavailable,
)
from ha.corosync.model.settings import Settings
from ha.shell.loop import Loop
from ha.shell.threads import Threads

CLOSE_TIMEOUT_S = 0.3
"""How long an exiting worker waits for corosync to read its last messages."""


class Corosync:
    requests: tuple[type, ...] = (
        Connect,
        Listen,
        SendPieces,
        ReadVotes,
        ReadLinks,
        CancelWaitForAll,
        AnswerShutdown,
        LeaveMemo,
    )

    def __init__(self, warnings: tuple[str, ...] = ()) -> None:
        """`warnings` about the configuration go to the loop's log, which keeps them until logd runs."""
        self._warnings = warnings
        self._attachment: Attachment | None = None

    def open(self, loop: Loop) -> None:
        self._loop = loop
        self._thread = Threads(f"{loop.worker}-corosync", 1, loop.call_threadsafe)
        self._memo_file = MemoFile(loop)
        for warning in self._warnings:
            loop.note("warning", warning)

    def execute(self, operation: str, request: object) -> None:
        finish = partial(self._finish, operation)
        attachment = self._attachment
        if isinstance(request, Connect):
            assert attachment is None or not attachment.is_open, "already connected to corosync"
            connect = partial(Connection, self._loop.root, self._loop.node, request)
            self._thread.run(connect, partial(self._on_connected, operation))
        elif isinstance(request, LeaveMemo):
            self._memo_file.write(request.memo)
            finish(None)
        elif attachment is None or not attachment.is_open:
            finish(_outcome_without_corosync(request))
        else:
            attachment.serve(request, finish)

    def close(self) -> None:
        if self._attachment is not None and self._attachment.is_open:
            self._attachment.close()
        self._thread.close(CLOSE_TIMEOUT_S)

    def _on_connected(self, operation: str, outcome: object) -> None:
        if isinstance(outcome, Connection):
            self._attachment = Attachment(self._loop, self._thread, outcome)
            outcome = Attached(outcome.process, outcome.first_settings, self._memo_file.read())
        self._finish(operation, outcome)

    def _finish(self, operation: str, outcome: object) -> None:
        self._loop.finish(operation, Unavailable(str(outcome)) if isinstance(outcome, OSError) else outcome)


def _outcome_without_corosync(request: object) -> object:
    """Return the outcome of a request that the core has made before it received Disconnected."""
    match request:
        case Listen():
            return (Disconnected(ENDED),)
        case SendPieces():
            return Accepted(0)
        case AnswerShutdown():
            return None
    return Unavailable(NOT_RUNNING)


class Attachment:
    """Serves the requests on one connection. It reads callbacks only for a Listen, so corosync keeps the backlog.

    When a process joins from a node that the node list does not name, the callbacks are held back until the settings
    have been read again. So the core knows the node's name before it learns of the process.
    """

    def __init__(self, loop: Loop, thread: Threads, connection: Connection) -> None:
        self.is_open = True
        self._loop = loop
        self._thread = thread
        self._connection = connection
        self._settings = connection.first_settings
        self._is_reading_settings = False
        self._members: tuple[Process, ...] = ()
        self._needs_names = False
        """The callbacks are held back for a reading of the settings that has not begun yet."""
        self._is_reading_names = False
        self._listener: Callable[[object], None] | None = None
        self._callbacks: list[Callback] = []

    def serve(self, request: object, finish: Callable[[object], None]) -> None:
        connection = self._connection
        match request:
            case Listen():
                assert self._listener is None, "a Listen is already pending"
                self._listener = finish
                self._loop.watch(connection.fileno(), self._on_readable)
                self._deliver()
            case SendPieces(pieces):
                refused = (count for count, piece in enumerate(pieces) if not connection.send(piece))
                finish(Accepted(next(refused, len(pieces))))
            case ReadVotes():
                self._thread.run(connection.read_votes, finish)
            case ReadLinks():
                self._thread.run(partial(connection.read_links, self._settings), finish)
            case CancelWaitForAll():
                self._thread.run(connection.cancel_wait_for_all, finish)
            case AnswerShutdown(allow):
                self._thread.run(partial(connection.answer_shutdown, allow), finish)
            case _:
                raise AssertionError(f"not a request to corosync: {request!r}")

    def close(self) -> None:
        self.is_open = False
        self._loop.unwatch(self._connection.fileno())
        self._thread.run(self._connection.close, self._on_closed)

    def _on_closed(self, outcome: object) -> None:
        assert outcome is None, outcome

    @property
    def _is_holding_back(self) -> bool:
        return self.is_open and (self._needs_names or self._is_reading_names)

    def _on_readable(self) -> None:
        if self._listener is None or self._is_holding_back:
            self._loop.unwatch(self._connection.fileno())
            return
        received = self._connection.receive()
        self._callbacks += received
        if self._callbacks and isinstance(self._callbacks[-1], Disconnected):
            self.close()
        else:
            self._follow_members(received)
            self._read_changed_settings()
        self._deliver()

    def _follow_members(self, callbacks: list[Callback]) -> None:
        for change in (each for each in callbacks if isinstance(each, GroupChanged)):
            unnamed = {node.node_id for node in self._settings.nodes if node.naming != "listed"}
            joined = {*change.members} - {*self._members, self._connection.process}
            self._needs_names |= any(process.node_id in unnamed for process in joined)
            self._members = change.members

    def _deliver(self) -> None:
        if self._listener is not None and self._callbacks and not self._is_holding_back:
            finish, self._listener = self._listener, None
            finish(tuple(self._callbacks))
            self._callbacks.clear()

    def _read_changed_settings(self) -> None:
        inbox = self._connection.inbox
        if (inbox.has_changed_keys or self._needs_names) and not self._is_reading_settings:
            inbox.has_changed_keys, self._is_reading_settings = False, True
            self._is_reading_names, self._needs_names = self._needs_names, False
            self._thread.run(self._connection.read_settings, self._on_settings)

    def _on_settings(self, outcome: object) -> None:
        was_holding_back = self._is_holding_back
        self._is_reading_settings = self._is_reading_names = False
        if not self.is_open:
            return
        if isinstance(outcome, Settings) and outcome != self._settings:
            self._settings = outcome
            others = [each for each in self._callbacks if not isinstance(each, SettingsChanged)]
            changed = SettingsChanged(outcome)
            self._callbacks = [changed, *others] if was_holding_back else [*self._callbacks, changed]
        elif not isinstance(outcome, Settings | NotRunning):  # Disconnected reports the latter
            self._loop.note("error", f"keeping the previous settings after corosync's reload: {outcome}")
        self._read_changed_settings()
        if self._listener is not None:
            self._loop.watch(self._connection.fileno(), self._on_readable)
        self._deliver()
