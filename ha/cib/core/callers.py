# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes that were requested on this node: forwards them to the CIB primary, and answers their callers.

A write is resent when the primary changes or does not answer. The primary recognises retries by their request_id. After
WRITE_TIMEOUT_MS the caller gets the outcome "unknown" if the write was ever forwarded, and a refusal otherwise.

A write that waits for the fencing of the peer (`peer_wait`) is *held*: it is sent nowhere, so it delays no other
request. Held writes are sent again in the order of their arrival.
"""

from __future__ import annotations

from collections.abc import Callable

import msgspec
from msgspec.structs import replace

from ha.ccm.msg import ViewId
from ha.cib.core.context import Caller, Context
from ha.cib.core.peer_wait import PeerWait
from ha.cib.core.readers import Readers
from ha.cib.language.limits import MAX_DOCUMENT_BYTES
from ha.cib.language.refusal import Rc
from ha.cib.model.acl import User
from ha.cib.model.replica import Replica
from ha.cib.model.survivor_writes import PreparedChange, may_wait
from ha.cib.model.ticket_writes import may_concern_tickets
from ha.cib.msg import Forward, StillWaiting, Write, Written
from ha.lib.machine import Client, Instant, Local

WRITE_TIMEOUT_MS = 20_000
RESEND_MS = 1_000
"""An unanswered write is resent after this time, which doubles with each resend."""
MAX_WAITING = 4096
MAX_HELD = 100
"""Half of the connections that programs may have, so that the others can still read and withdraw tickets."""
MAX_HELD_CHARACTERS = MAX_DOCUMENT_BYTES
MAX_HOLD_MS = 3_600_000
"""Ends a wait for attempts that never have a result, as under a crmd that keeps restarting."""
PROGRESS_MS = 5_000
MAX_REQUEST_ID_LENGTH = 256
_EARLIER_TERM = (None, "")
"""Stands for a primary that received the request before its caller got "unknown" and retried."""


class _PendingWrite(msgspec.Struct):
    forward: Forward
    callers: dict[Caller, None]
    deadline: Instant
    reported_at: Instant
    """When the callers last got StillWaiting."""
    sent_at: Instant = -1
    resend_ms: int = RESEND_MS
    sent_to: dict[tuple[ViewId | None, str], None] = {}
    """The view and node of each CIB primary that the write was sent to, and that may have applied it."""
    change: PreparedChange | None = None
    """Takes the place of a held write that names a version."""

    @property
    def request_id(self) -> str:
        return self.forward.write.request_id

    @property
    def size(self) -> int:
        return max(len(self.forward.write.xml), len(self.change.patch.xml) if self.change is not None else 0)


class Callers:
    """Holds this node's unanswered writes.

    `write_locally` gives a write to this node's own CIB primary, and returns False if this node is not leading.
    """

    def __init__(
        self, context: Context, replica: Replica, readers: Readers, peer_wait: PeerWait,
        write_locally: Callable[[Forward], bool],
    ) -> None:  # fmt: skip
        self._context = context
        self._replica = replica
        self._readers = readers
        self._peer_wait = peer_wait
        self._write_locally = write_locally
        self._waiting: dict[str, _PendingWrite] = {}
        self._held: dict[str, _PendingWrite] = {}
        """Those of the waiting writes that are held."""
        self._unknown_outcomes: dict[str, None] = {}
        """The ids of the most recent requests that were answered with "unknown"."""

    def on_write(self, caller: Caller, write: Write, user: User) -> None:
        """Accept a write from a local worker or program, and forward it with the rights of `user`."""
        refusal = self._refusal(write)
        if refusal is not None:
            self._context.answer(caller, refusal)
            return
        known = self._waiting.get(write.request_id)
        if known is not None:
            known.callers[caller] = None
            return
        program = caller.program if isinstance(caller, Client) else caller.module
        origin = write.origin if isinstance(caller, Local) else ""
        write = replace(write, origin=origin or self._context.node, user=user.name)
        is_module = isinstance(caller, Local) and user.privileged
        forward = Forward(
            write=write, program=program, module=is_module, groups=user.groups, privileged=user.privileged
        )
        waiting = _PendingWrite(forward, {caller: None}, self._deadline(forward), self._context.now)
        if not self._waiting:
            self._context.arm_in("callers", RESEND_MS)
        if write.request_id in self._unknown_outcomes:
            waiting.sent_to[_EARLIER_TERM] = None
        self._waiting[write.request_id] = waiting
        self._route(waiting)

    def _deadline(self, forward: Forward) -> Instant:
        """Return when to give up a write. One of two nodes first waits until it would have noticed its peer's loss."""
        context = self._context
        waits_longer = context.patience_ms > WRITE_TIMEOUT_MS and not forward.module and self._peer_wait.is_fenced_pair
        return context.now + (context.patience_ms if waits_longer else WRITE_TIMEOUT_MS)

    def _refusal(self, write: Write) -> Written | None:
        """Return the refusal for a write with an invalid id or one that overfills the queue, and None for any other."""
        reason, rc = "", Rc.OK
        if not write.request_id or len(write.request_id) > MAX_REQUEST_ID_LENGTH:
            rc, reason = Rc.USAGE, f"invalid request_id: expected 1 to {MAX_REQUEST_ID_LENGTH} characters"
        elif len(self._waiting) >= MAX_WAITING and write.request_id not in self._waiting:
            rc, reason = Rc.TRY_AGAIN, f"{MAX_WAITING} writes are waiting on this node"
        if rc == Rc.OK:
            return None
        return Written(request_id=write.request_id, outcome="refused", rc=rc, reason=reason)

    def _route(self, waiting: _PendingWrite) -> None:
        """Send a write to the CIB primary. Without a primary, keep it if one is expected, and fail it otherwise.

        A write of a ticket always waits for the next primary, because it may be a revocation, which is not repeated.
        """
        context = self._context
        if waiting.request_id in self._held or waiting.request_id not in self._waiting:
            return
        term = (context.view, context.writer)
        if self._would_overtake(waiting):
            self.hold(waiting.request_id, is_applied=term in waiting.sent_to)
        elif context.writer not in ("", context.node) and not context.is_survivor:
            waiting.sent_at, waiting.sent_to[term] = context.now, None
            context.send_to_cib(context.writer, waiting.forward)
        elif context.writer and self._offer_to_local_primary(waiting):
            waiting.sent_at = context.now
        elif not (self._is_primary_expected() or may_concern_tickets(waiting.forward.write)):
            self._finish(waiting, self._failure(waiting))

    def _would_overtake(self, waiting: _PendingWrite) -> bool:
        """Return True if quorum is back, and a program's change could be applied before the held ones."""
        view, forward = self._context.membership, waiting.forward
        return bool(self._held) and view is not None and view.quorate and not forward.module and may_wait(forward.write)

    def _offer_to_local_primary(self, waiting: _PendingWrite) -> bool:
        """Give a write to this node's own CIB primary, and return True if it took it. The outcome may arrive within
        this call.
        """
        term = (self._context.view, self._context.writer)
        is_new = term not in waiting.sent_to
        waiting.sent_to[term] = None
        is_taken = self._write_locally(waiting.forward)
        if is_new and not is_taken:
            del waiting.sent_to[term]
        return is_taken

    def _is_primary_expected(self) -> bool:
        """Return True if a CIB primary may soon be ready: one has been named, the view has quorum or is a
        survivor's, or ccm has not reported yet.
        """
        context = self._context
        if context.writer or context.is_survivor or not context.ccm_has_reported:
            return True
        return context.membership is not None and context.membership.quorate

    def _failure(self, waiting: _PendingWrite) -> Written:
        """Return the answer to a write that no CIB primary has answered: "unknown" if it was ever sent, else
        a refusal.
        """
        request_id = waiting.request_id
        if waiting.sent_to:
            reason = "the CIB primary was lost before it answered"
            return Written(request_id=request_id, outcome="unknown", rc=Rc.TIMEOUT, reason=reason)
        membership = self._context.membership
        if not self._context.ccm_has_reported:
            reason = "the cluster membership is not known yet"
        elif membership is None:
            reason = "this node is not a cluster member"
        else:
            expects_dc = membership.quorate or membership.is_survivor
            reason = "no DC was elected in time" if expects_dc else "this partition has no quorum"
        return Written(
            request_id=request_id, outcome="refused", rc=Rc.QUORUM, reason=f"cannot change the CIB now: {reason}"
        )

    @property
    def holds_writes(self) -> bool:
        return bool(self._held)

    def hold(self, request_id: str, *, change: PreparedChange | None = None, is_applied: bool = False) -> None:
        """Let a write wait for quorum, or fail it if none is expected. `is_applied`: the current primary has it."""
        waiting, context = self._waiting[request_id], self._context
        if not is_applied:
            waiting.sent_to.pop((context.view, context.writer), None)
        waiting.change, waiting.deadline = change, context.now + MAX_HOLD_MS
        if failure := self._peer_wait.failure or self._make_room(waiting):
            self._fail_held(waiting, failure)
            return
        if not self._held:
            context.log("notice", "changes of the configuration wait until the peer is fenced or back")
        self._held[request_id] = waiting
        self._report_progress(waiting)

    def _make_room(self, new: _PendingWrite) -> str:
        """Drop the oldest held writes whose callers have gone, until `new` fits. Return why it does not, or ""."""
        while self._held:
            size = new.size + sum(each.size for each in self._held.values())
            if len(self._held) < MAX_HELD and size <= MAX_HELD_CHARACTERS:
                break
            abandoned = next((each for each in self._held.values() if not each.callers), None)
            if abandoned is None:
                return "too many changes are waiting for the fencing of the peer"
            self._fail_held(abandoned, "its caller has gone")
        return ""

    def _fail_held(self, waiting: _PendingWrite, failure: str) -> None:
        if waiting.sent_to:
            reason = f"the peer may have received the change before it was lost, and {failure}"
            written = Written(request_id=waiting.request_id, outcome="unknown", rc=Rc.TIMEOUT, reason=reason)
        else:
            reason = f"cannot change the configuration: this partition has no quorum, and {failure}"
            written = Written(request_id=waiting.request_id, outcome="refused", rc=Rc.QUORUM, reason=reason)
        self._finish(waiting, written)

    def review_held(self) -> None:
        """Send the held writes if there is a primary with quorum, and fail them if none is expected any more."""
        if not self._held:
            return
        if self._peer_wait.is_over:
            self.on_primary_changed()
        elif failure := self._peer_wait.failure:
            for waiting in list(self._held.values()):
                self._fail_held(waiting, failure)

    def _release_held(self) -> None:
        """End the hold. All writes get the present version, so only the first of those that name one can succeed."""
        held, self._held = self._held.values(), {}
        position = self._replica.position() if any(each.change for each in held) else None
        for waiting in held:
            waiting.deadline = self._deadline(waiting.forward)
            if waiting.change is not None and position is not None:
                write = waiting.change.for_cib(position.version, position.configuration)
                waiting.forward, waiting.change = replace(waiting.forward, write=write), None

    def on_primary_changed(self) -> None:
        """Send all unanswered writes to the new CIB primary."""
        if self._held and self._peer_wait.is_over:
            self._release_held()
        for waiting in list(self._waiting.values()):
            waiting.resend_ms = RESEND_MS
            self._route(waiting)

    def on_outcome(self, written: Written) -> None:
        """Answer the callers of a write with the outcome that the CIB primary has reported."""
        waiting = self._waiting.get(written.request_id)
        if waiting is None or written.outcome == "unknown":
            return
        view = self._context.view
        lacks_quorum = written.rc == Rc.QUORUM or view is None or not self._context.quorate(view)
        if written.outcome == "refused" and lacks_quorum and len(waiting.sent_to) > 1:
            # An earlier primary may have applied it in another partition, so it may reappear when the partitions merge.
            reason = f"the previous CIB primary was lost before it answered; the retry failed: {written.reason}"
            written = Written(request_id=written.request_id, outcome="unknown", rc=Rc.TIMEOUT, reason=reason)
        self._finish(waiting, written)

    def _finish(self, waiting: _PendingWrite, written: Written) -> None:
        """Answer all callers of a write. A commit is answered only once the new version is in shared memory."""
        self._waiting.pop(written.request_id, None)
        self._held.pop(written.request_id, None)
        if written.outcome == "unknown":
            self._unknown_outcomes[written.request_id] = None
            while len(self._unknown_outcomes) > MAX_WAITING:
                del self._unknown_outcomes[next(iter(self._unknown_outcomes))]
        else:
            self._unknown_outcomes.pop(written.request_id, None)
        for caller in waiting.callers:
            if written.outcome == "committed":
                self._readers.answer_when_published(caller, written)
            else:
                self._context.answer(caller, written)
        if not self._waiting:
            self._context.disarm("callers")

    def on_timer(self) -> None:
        """Fail the writes that have timed out, and resend those whose answer is overdue."""
        now = self._context.now
        for waiting in list(self._waiting.values()):
            if now - waiting.reported_at >= PROGRESS_MS:
                self._report_progress(waiting)
            if now >= waiting.deadline and waiting.request_id in self._held:
                self._fail_held(waiting, f"the fencing of the peer has not ended in {MAX_HOLD_MS // 60_000} minutes")
            elif now >= waiting.deadline:
                self._finish(waiting, self._failure(waiting))
            elif now - waiting.sent_at >= waiting.resend_ms:
                if self._context.writer not in ("", self._context.node):
                    waiting.resend_ms *= 2
                self._route(waiting)
        if self._waiting:
            self._context.arm_in("callers", RESEND_MS)

    def _report_progress(self, waiting: _PendingWrite) -> None:
        waiting.reported_at = self._context.now
        progress = StillWaiting(request_id=waiting.request_id, for_fencing=waiting.request_id in self._held)
        for caller in waiting.callers if waiting.forward.write.wants_progress else ():
            self._context.answer(caller, progress)

    def forget(self, caller: Caller) -> None:
        """Stop answering a caller that has disconnected. Its writes are still executed."""
        for waiting in self._waiting.values():
            waiting.callers.pop(caller, None)
