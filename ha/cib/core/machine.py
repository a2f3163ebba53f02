# SPDX-License-Identifier: GPL-2.0-or-later
"""The cib's state machine: loads the CIB at the start, and dispatches events to the parts of `ha.cib.core`."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from typing import Any

from ha.ccm.msg import MembershipEvent, ViewId, ViewUsed
from ha.cib.core.callers import Callers
from ha.cib.core.context import Caller, Context
from ha.cib.core.forks import save_newer
from ha.cib.core.journal import Journal
from ha.cib.core.member import Member
from ha.cib.core.peer_wait import PeerWait
from ha.cib.core.readers import Readers
from ha.cib.core.users import Request, Users
from ha.cib.core.writer import Phase, Writer
from ha.cib.model.acl import User
from ha.cib.model.document import Document
from ha.cib.model.loading import rebuild
from ha.cib.model.replica import Replica
from ha.cib.model.schema import Schema
from ha.cib.model.store import KeepDropped, LoadCib, LoadedCib, Promise
from ha.cib.msg import (
    Accepted,
    Ballot,
    CannotStore,
    Collect,
    Commit,
    Discarded,
    Entry,
    Fetch,
    Follow,
    Forward,
    Forwarded,
    GetStorage,
    Have,
    Lead,
    Outvoted,
    PeerFencing,
    Propose,
    Purge,
    Query,
    Storage,
    Subscribe,
    Version,
    Whole,
    Write,
)
from ha.cib.schema import load
from ha.ipc.log_limits import Trouble
from ha.lib.machine import (
    Client,
    Connected,
    Effect,
    Event,
    Finished,
    Fired,
    Instant,
    Local,
    Lost,
    Received,
    Remote,
    Started,
    Stopping,
    Wall,
)

MAX_EARLY = 4096
"""The most messages that are queued while the CIB is loaded from disk. Later ones are dropped, and their senders retry.
"""
LOAD_RETRY_MS = 1_000
DEFAULT_FOLDER = "/var/lib/heartbeat/crm"


class Cib:
    """The state machine of one node's cib. Its `version` and `digest` are those of the published CIB."""

    def __init__(self, node: str, schema: Schema, folder: str = DEFAULT_FOLDER) -> None:
        self._context = Context(node, folder)
        self._replica = Replica()
        self._journal = Journal(self._context, self._replica, self._on_journal_progress)
        self._readers = Readers(self._context, self._replica)
        self._member = Member(self._context, self._replica, self._journal, self._readers)
        self._peer_wait = PeerWait(self._context, self._replica)
        self._callers = Callers(self._context, self._replica, self._readers, self._peer_wait, self._write_locally)
        self._writer = Writer(
            self._context, self._replica, self._journal, self._readers, schema, self._callers, self._peer_wait
        )
        self._led_by: Ballot | None = None
        """The ballot of the last proposal received, which shows that its primary has started to accept writes."""
        self._users = Users(self._context, self._on_request)
        self._loading: Iterator[None] = iter(())
        self._is_loaded = False
        self._view_on_disk: ViewId | None = None
        """The view of the promise that this worker has loaded."""
        self._load_trouble = Trouble()
        self._early: deque[Received] = deque()
        self._peer_handlers: dict[type, Callable[[str, Any], None]] = {
            Collect: self._member.on_collect,
            Fetch: self._member.on_fetch,
            Propose: self._on_propose,
            Commit: self._member.on_commit,
            Whole: self._on_whole,
            Discarded: lambda node, message: save_newer(self._context, node, message),
            Have: self._writer.on_have,
            CannotStore: self._writer.on_cannot_store,
            Accepted: self._writer.on_accepted,
            Outvoted: lambda node, message: self._writer.on_outvoted(message),
            Forward: self._on_forward,
            Forwarded: lambda node, message: self._callers.on_outcome(message.written),
        }
        self._timers: dict[str, Callable[[], None]] = {
            "load-again": self._load,
            "load-on": self._continue_loading,
            "callers": self._callers.on_timer,
            "writer": self._writer.on_resend_timer,
            "commit": self._writer.on_commit_timer,
            "member": self._member.on_timer,
            "settle": self._journal.on_checkpoint_timer,
            "store-again": self._journal.on_retry_timer,
            "store-hangs": self._journal.on_hang_timer,
            "publish-again": self._readers.on_retry_timer,
        }

    @property
    def version(self) -> Version:
        return self._replica.published.version

    @property
    def digest(self) -> str:
        return self._replica.published.digest

    @property
    def phase(self) -> Phase:
        return self._writer.phase

    def step(self, event: Event, now: Instant) -> list[Effect]:
        self._context.begin(now)
        match event:
            case Started():
                self._load()
            case Wall(offset_ms):
                self._context.wall_offset_ms = offset_ms
            case Finished(operation, outcome):
                self._on_finished(operation, outcome)
            case Received():
                self._on_received(event)
            case Fired(timer):
                self._timers[timer]()
            case Lost(Client() as client):
                self._readers.forget(client)
                self._callers.forget(client)
                self._users.forget(client)
            case Lost(peer):
                self._readers.forget(peer)
            case Connected(Local("ccm")):
                self._context.report_synchronized()
            case Connected() | Stopping():
                pass  # a restarted crmd sends Lead or Follow by itself
        self._callers.review_held()
        return self._context.take()

    def _on_finished(self, operation: str, outcome: object) -> None:
        """Pass the outcome of an I/O operation to the part that started it."""
        kind = operation.partition(":")[0]
        if kind == "load" and isinstance(outcome, OSError):
            if self._load_trouble.goes_on(self._context.now):
                self._context.log(
                    "critical", f"cannot read the CIB: {outcome}; this node has no CIB until a retry succeeds"
                )
            self._context.arm_in("load-again", LOAD_RETRY_MS)
        elif kind == "load":
            assert isinstance(outcome, LoadedCib), f"no outcome of loading: {outcome!r}"
            self._loading = self._rebuild(outcome)
            self._continue_loading()
        elif kind == "store":
            self._journal.on_finished(operation, outcome)
        elif kind == "publish":
            self._readers.on_finished(operation, outcome)
        elif kind == "user":
            self._users.on_finished(operation, outcome)
        elif kind == "keep" and isinstance(outcome, OSError):
            self._context.log("error", f"cannot save a copy of the discarded CIB: {outcome}")
        elif kind == "keep":
            self._context.log("notice", f"saved the discarded CIB in {outcome}")
        else:
            raise AssertionError(f"{operation} was never begun")

    def _load(self) -> None:
        self._context.execute("load", LoadCib())

    def _continue_loading(self) -> None:
        """Run one step of rebuilding the replica. Between steps the event loop can send its heartbeat to apphbd."""
        if next(self._loading, "done") != "done":
            self._context.arm_in("load-on", 0)

    def _rebuild(self, loaded: LoadedCib) -> Iterator[None]:
        """Rebuild the replica from the loaded files, yielding between steps, and then handle the queued messages."""
        for note in loaded.notes:
            self._context.log("warning", note)
        rebuilt = yield from rebuild(self._replica, loaded)
        self._is_loaded = True
        self._view_on_disk = None if self._replica.promised is None else self._replica.promised.view
        self._readers.resume(loaded.generation, is_published=bool(loaded.published))
        is_taken_over = self._take_over_if_newer(loaded.offered)
        head = self._replica.head
        self._context.log("info", f"loaded CIB {head.version} ({sum(map(len, head.parts))} bytes)")
        self._context.log_if_too_new(head)
        if rebuilt.discarded is not None:
            self._context.log("error", f"discarding the journal's changes after CIB {head.version}: {rebuilt.fault}")
            self._context.save_discarded(rebuilt.discarded)
        if rebuilt.unfit:
            self._save_unfit(rebuilt.unfit)
        if is_taken_over:
            self._journal.request_checkpoint()
        elif not rebuilt.is_stored:
            self._context.log("warning", f"CIB {head.version} differs from the copy on disk; writing it now")
            self._journal.request_checkpoint()
        elif self._replica.promised is not None:
            # The previous worker may have died between a write and its fsync. Sync again before acknowledging anything.
            self._journal.add(Promise(ballot=self._replica.promised), durable=True)
        self._journal.flush()
        while self._early:
            self._on_received(self._early.popleft())

    def _take_over_if_newer(self, offered: bytes) -> bool:
        """Make Pacemaker's CIB the head if its configuration has a higher version, and return True then.

        The ballots stay. So a node that missed Pacemaker's changes does not outrank the nodes that have them.
        """
        if not offered:
            return False
        document, own = Document.from_bytes(offered), self._replica.head
        if document.version <= own.version:
            self._context.log("info", f"ignoring Pacemaker's CIB {document.version}: this node has {own.version}")
            return False
        self._context.log("notice", f"taking over Pacemaker's CIB {document.version}; this node had {own.version}")
        if own.version.admin_epoch or own.version.epoch:
            self._context.save_discarded(own)
        self._replica.reset(document)
        self._replica.begin()
        return True

    def _save_unfit(self, entries: tuple[Entry, ...]) -> None:
        """Save journal entries that do not apply to the loaded CIB in a file, as diffs, for an operator to inspect."""
        head, newest = self._replica.head.version, entries[-1].version
        text = f"the journal's changes up to {newest} do not apply to CIB {head}, which may lack them"
        self._context.log("warning", f"{text}; saving them in a file")
        changes = "\n".join(entry.diff or entry.whole for entry in entries)
        self._context.execute("keep:unfit", KeepDropped(newest, f"<changes>\n{changes}\n</changes>".encode()))

    def _on_journal_progress(self) -> None:
        self._member.send_due_answers()
        self._writer.on_journal_progress()

    # Messages --------------------------------------------------------------------------------------------------------

    def _on_received(self, event: Received) -> None:
        if not self._is_loaded:
            if len(self._early) < MAX_EARLY:
                self._early.append(event)
            return
        message = event.message
        match event.sender, message:
            case Remote(node, "cib"), _:
                self._on_peer_message(node, message)
            case (Local() | Client()) as caller, (Write() | Query() | Subscribe()):
                self._users.on_request(caller, message)
            case Local("crmd"), Lead():
                self._on_lead(message)
            case Local("crmd"), Follow():
                self._on_follow(message)
            case Local("crmd"), PeerFencing():
                self._peer_wait.on_report(message)
            case Local("ccm"), MembershipEvent():
                self._on_membership(message)
            case Local("heartbeat" | "rmd"), _:
                pass  # membership comes from ccm, and lost messages are resent by timers
            case Client() as client, GetStorage():
                failing = dict(self._context.failing_disks)
                if self._context.disk_error:
                    failing[self._context.node] = self._context.disk_error
                self._context.answer(client, Storage(request_id=message.request_id, failing=failing))
            case _, Purge():
                self._context.log("debug", "shared memory is cleaned up whenever the cib starts")
            case _:
                kind = type(message).__name__
                self._context.log("warning", f"ignoring unexpected message {kind} from {event.sender}")

    def _on_request(self, caller: Caller, request: Request, user: User) -> None:
        match request:
            case Write():
                self._callers.on_write(caller, request, user)
            case Query():
                self._readers.on_query(caller, request, user)
            case Subscribe():
                self._readers.on_subscribe(caller, user, request.but_status)

    def _on_peer_message(self, node: str, message: object) -> None:
        handler = self._peer_handlers.get(type(message))
        if handler is None:
            self._context.log("warning", f"ignoring unexpected message {type(message).__name__} from the cib of {node}")
        elif node != self._context.node:
            handler(node, message)
            self._writer.step_down_if_superseded()

    def _on_whole(self, node: str, message: Whole) -> None:
        """Dispatch a whole CIB: to the local primary if it answers that primary's Fetch, and to the follower side
        otherwise.
        """
        if message.ballot.writer == self._context.node:
            self._writer.on_whole(node, message)
        else:
            self._member.on_whole(node, message)

    def _on_propose(self, node: str, message: Propose) -> None:
        self._member.on_propose(node, message)
        if message.ballot != self._led_by:
            # The crmd may have named this primary before it was ready, so it may have ignored earlier writes.
            self._led_by = message.ballot
            self._callers.on_primary_changed()

    def _on_forward(self, node: str, message: Forward) -> None:
        """Apply a write from another node. If this node is not leading, the write is ignored and the sender retries."""
        self._writer.write(node, message)

    def _write_locally(self, forward: Forward) -> bool:
        """Give a write to this node's own CIB primary.

        Return False if this node is not the primary, or not ready yet.
        """
        return self._context.writer == self._context.node and self._writer.write(self._context.node, forward)

    def _on_lead(self, message: Lead) -> None:
        self._context.view, self._context.writer = message.view, self._context.node
        self._context.patience_ms = message.patience_ms
        self._writer.on_lead(message.view, message.members)

    def _on_follow(self, message: Follow) -> None:
        context = self._context
        changed = (context.view, context.writer) != (message.view, message.writer)
        if changed:
            context.failing_disks = {}
        context.view, context.writer, context.patience_ms = message.view, message.writer, message.patience_ms
        if self._writer.phase is not Phase.IDLE and message.writer != context.node:
            self._writer.become_idle()
        self._member.on_primary_named()
        if changed:
            self._callers.on_primary_changed()

    def _on_membership(self, message: MembershipEvent) -> None:
        self._context.membership, self._context.ccm_has_reported = message.view, True
        self._peer_wait.on_view(message.view)
        if message.view is not None and self._view_on_disk is not None and message.view.id < self._view_on_disk:
            self._context.send(Local("ccm"), ViewUsed(view=self._view_on_disk))
        if not self._context.writer:
            self._callers.on_primary_changed()


def build(*, node: str, folder: str = DEFAULT_FOLDER) -> Cib:
    """Return the state machine for the cib of `node`."""
    return Cib(node, load(), folder)
