# SPDX-License-Identifier: GPL-2.0-or-later
"""The cib's Machine: takes events apart and hands them to the part that is concerned."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from typing import Any

from ha.ccm.msg import MembershipEvent
from ha.cib.core.callers import Callers
from ha.cib.core.context import Caller, Context
from ha.cib.core.journal import Journal
from ha.cib.core.loading import rebuild
from ha.cib.core.member import Member
from ha.cib.core.readers import Readers
from ha.cib.core.replica import Replica
from ha.cib.core.users import Request, Users
from ha.cib.core.writer import Phase, Writer
from ha.cib.model.acl import User
from ha.cib.model.schema import Schema
from ha.cib.model.store import KeepDropped, LoadCib, LoadedCib, Promise
from ha.cib.msg import (
    Accepted,
    Ballot,
    CannotStore,
    Collect,
    Commit,
    Entry,
    Fetch,
    Follow,
    Forward,
    Forwarded,
    GetStorage,
    Have,
    Lead,
    Outvoted,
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
from ha.ipc.moderation import Trouble
from ha.machine import (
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
"""Messages kept while the CIB is loaded from disk. The oldest are kept: senders repeat what is not answered."""
LOAD_RETRY_MS = 1_000


class Cib:
    """See `ha.cib.core`. `version` and `digest` are those that readers may see."""

    def __init__(self, node: str, schema: Schema) -> None:
        self._context = Context(node)
        self._replica = Replica()
        self._journal = Journal(self._context, self._replica, self._stored)
        self._readers = Readers(self._context, self._replica)
        self._member = Member(self._context, self._replica, self._journal, self._readers)
        self._callers = Callers(self._context, self._readers, self._lead_here)
        self._writer = Writer(
            self._context, self._replica, self._journal, self._readers, schema,
            answer_locally=self._callers.forwarded, on_ready=self._callers.writer_changed,
        )  # fmt: skip
        self._led_by: Ballot | None = None
        """Whose writer is known to lead."""
        self._users = Users(self._context, self._asked)
        self._loading: Iterator[None] = iter(())
        self._is_loaded = False
        self._load_trouble = Trouble()
        self._early: deque[Received] = deque()
        self._from_cib: dict[type, Callable[[str, Any], None]] = {
            Collect: self._member.collect,
            Fetch: self._member.fetch,
            Propose: self._propose,
            Commit: self._member.commit,
            Whole: self._whole,
            Have: self._writer.on_have,
            CannotStore: self._writer.on_cannot_store,
            Accepted: self._writer.on_accepted,
            Outvoted: lambda node, message: self._writer.on_outvoted(message),
            Forward: self._forward,
            Forwarded: lambda node, message: self._callers.forwarded(message.written),
        }
        self._timers: dict[str, Callable[[], None]] = {
            "load-again": self._load,
            "load-on": self._load_on,
            "callers": self._callers.tick,
            "writer": self._writer.on_resend_timer,
            "commit": self._writer.on_commit_timer,
            "member": self._member.tick,
            "settle": self._journal.settle,
            "store-again": self._journal.again,
            "publish-again": self._readers.again,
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
                self._finished(operation, outcome)
            case Received():
                self._received(event)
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
                pass  # a new crmd says itself whom to follow; until then nothing changes
        return self._context.take()

    def _finished(self, operation: str, outcome: object) -> None:
        kind = operation.partition(":")[0]
        if kind == "load" and isinstance(outcome, OSError):
            if self._load_trouble.goes_on(self._context.now):
                self._context.log(
                    "critical", f"cannot read the CIB: {outcome}; this node has no CIB until a retry succeeds"
                )
            self._context.arm_in("load-again", LOAD_RETRY_MS)
        elif kind == "load":
            assert isinstance(outcome, LoadedCib), f"no outcome of loading: {outcome!r}"
            self._loading = self._loaded(outcome)
            self._load_on()
        elif kind == "store":
            self._journal.finished(operation, outcome)
        elif kind == "publish":
            self._readers.finished(operation, outcome)
        elif kind == "user":
            self._users.finished(operation, outcome)
        elif kind == "keep" and isinstance(outcome, OSError):
            self._context.log("error", f"cannot save a copy of the discarded CIB: {outcome}")
        elif kind == "keep":
            self._context.log("notice", f"saved the discarded CIB in {outcome}")
        else:
            raise AssertionError(f"{operation} was never begun")

    def _load(self) -> None:
        self._context.execute("load", LoadCib())

    def _load_on(self) -> None:
        """One piece more: between two of them the worker beats."""
        if next(self._loading, "done") != "done":
            self._context.arm_in("load-on", 0)

    def _loaded(self, loaded: LoadedCib) -> Iterator[None]:
        for note in loaded.notes:
            self._context.log("warning", note)
        rebuilt = yield from rebuild(self._replica, loaded)
        self._is_loaded = True
        self._readers.resume(loaded.generation, is_shown=bool(loaded.published))
        head = self._replica.head
        self._context.log("info", f"loaded CIB {head.version} ({sum(map(len, head.parts))} bytes)")
        self._context.log_if_too_new(head)
        if rebuilt.given_up is not None:
            self._context.log("error", f"discarding the journal's changes after CIB {head.version}: {rebuilt.fault}")
            self._context.save_discarded(rebuilt.given_up)
        if rebuilt.unfit:
            self._keep_unfit(rebuilt.unfit)
        if not rebuilt.is_stored:
            self._context.log("warning", f"CIB {head.version} differs from the copy on disk; writing it now")
            self._journal.request_checkpoint()
        elif self._replica.promised is not None:
            # The worker before may have died between a write and its sync: nothing is vouched for before another (P3).
            self._journal.add(Promise(ballot=self._replica.promised), durable=True)
        self._journal.flush()
        while self._early:
            self._received(self._early.popleft())

    def _keep_unfit(self, entries: tuple[Entry, ...]) -> None:
        """As the patches that they are: the document that they were made for is gone."""
        head, newest = self._replica.head.version, entries[-1].version
        text = f"the journal's changes up to {newest} do not apply to CIB {head}, which may lack them"
        self._context.log("warning", f"{text}; saving them in a file")
        changes = "\n".join(entry.diff or entry.whole for entry in entries)
        self._context.execute("keep:unfit", KeepDropped(newest, f"<changes>\n{changes}\n</changes>".encode()))

    def _stored(self) -> None:
        self._member.pay()
        self._writer.on_journal_progress()

    # Messages --------------------------------------------------------------------------------------------------------

    def _received(self, event: Received) -> None:
        if not self._is_loaded:
            if len(self._early) < MAX_EARLY:
                self._early.append(event)
            return
        message = event.message
        match event.sender, message:
            case Remote(node, "cib"), _:
                self._cib(node, message)
            case (Local() | Client()) as caller, (Write() | Query() | Subscribe()):
                self._users.ask(caller, message)
            case Local("crmd"), Lead():
                self._lead(message)
            case Local("crmd"), Follow():
                self._follow(message)
            case Local("ccm"), MembershipEvent():
                self._membership(message)
            case Local("heartbeat" | "rmd"), _:
                pass  # which nodes and peers are there is ccm's to say; a silent member is asked again by timer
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

    def _asked(self, caller: Caller, request: Request, user: User) -> None:
        match request:
            case Write():
                self._callers.ask(caller, request, user)
            case Query():
                self._readers.query(caller, request, user)
            case Subscribe():
                self._readers.subscribe(caller, user, request.but_status)

    def _cib(self, node: str, message: object) -> None:
        handler = self._from_cib.get(type(message))
        if handler is None:
            self._context.log("warning", f"ignoring unexpected message {type(message).__name__} from the cib of {node}")
        elif node != self._context.node:
            handler(node, message)
            self._writer.step_down_if_superseded()

    def _whole(self, node: str, message: Whole) -> None:
        """An answer to our Fetch has our own ballot; any other is a writer's order."""
        if message.ballot.writer == self._context.node:
            self._writer.on_whole(node, message)
        else:
            self._member.whole(node, message)

    def _propose(self, node: str, message: Propose) -> None:
        self._member.propose(node, message)
        if message.ballot != self._led_by:
            # The crmd may have named the writer before it led: what it was asked then it has not taken.
            self._led_by = message.ballot
            self._callers.writer_changed()

    def _forward(self, node: str, message: Forward) -> None:
        """A write that another node's cib was asked. If we do not lead (yet), it asks again when it hears who does."""
        self._writer.write(node, message)

    def _lead_here(self, forward: Forward) -> bool:
        return self._context.writer == self._context.node and self._writer.write(self._context.node, forward)

    def _lead(self, message: Lead) -> None:
        self._context.view, self._context.writer = message.view, self._context.node
        self._writer.on_lead(message.view, message.members)

    def _follow(self, message: Follow) -> None:
        context = self._context
        changed = (context.view, context.writer) != (message.view, message.writer)
        if changed:
            context.failing_disks = {}
        context.view, context.writer = message.view, message.writer
        if self._writer.phase is not Phase.IDLE and message.writer != context.node:
            self._writer.become_idle()
        self._member.writer_known()
        if changed:
            self._callers.writer_changed()

    def _membership(self, message: MembershipEvent) -> None:
        self._context.membership, self._context.ccm_has_reported = message.view, True
        if not self._context.writer:
            self._callers.writer_changed()


def build(*, node: str) -> Cib:
    """The machine of the node's cib."""
    return Cib(node, load())
