# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes that were requested on this node: forwards them to the CIB primary, and answers their callers.

A write is resent when the primary changes or does not answer. The primary recognises retries by their request_id. After
WRITE_TIMEOUT_MS the caller gets the outcome "unknown" if the write was ever forwarded, and a refusal otherwise.
"""

from __future__ import annotations

from collections.abc import Callable

import msgspec
from msgspec.structs import replace

from ha.ccm.msg import ViewId
from ha.cib.core.context import Caller, Context
from ha.cib.core.readers import Readers
from ha.cib.language.refusal import Rc
from ha.cib.model.acl import User
from ha.cib.model.ticket_writes import may_concern_tickets
from ha.cib.msg import Forward, Write, Written
from ha.machine import Client, Instant, Local

WRITE_TIMEOUT_MS = 20_000
RESEND_MS = 1_000
"""An unanswered write is resent after this time, which doubles with each resend."""
MAX_WAITING = 4096
MAX_REQUEST_ID_LENGTH = 256
_EARLIER_TERM = (None, "")
"""Stands for a primary that received the request before its caller got "unknown" and retried."""


class _PendingWrite(msgspec.Struct):
    forward: Forward
    callers: dict[Caller, None]
    deadline: Instant
    sent_at: Instant = -1
    resend_ms: int = RESEND_MS
    sent_to: dict[tuple[ViewId | None, str], None] = {}
    """The view and node of each CIB primary that the write was sent to."""


class Callers:
    """Holds this node's unanswered writes.

    `write_locally` gives a write to this node's own CIB primary, and returns False if this node is not leading.
    """

    def __init__(self, context: Context, readers: Readers, write_locally: Callable[[Forward], bool]) -> None:
        self._context = context
        self._readers = readers
        self._write_locally = write_locally
        self._waiting: dict[str, _PendingWrite] = {}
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
        waiting = _PendingWrite(forward, {caller: None}, self._context.now + WRITE_TIMEOUT_MS)
        if not self._waiting:
            self._context.arm_in("callers", RESEND_MS)
        if write.request_id in self._unknown_outcomes:
            waiting.sent_to[_EARLIER_TERM] = None
        self._waiting[write.request_id] = waiting
        self._route(waiting)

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
        term = (context.view, context.writer)
        if context.writer and context.writer != context.node:
            waiting.sent_at, waiting.sent_to[term] = context.now, None
            context.send_to_cib(context.writer, waiting.forward)
        elif context.writer and self._offer_to_local_primary(waiting):
            waiting.sent_at = context.now
        elif not (self._is_primary_expected() or may_concern_tickets(waiting.forward.write)):
            self._finish(waiting, self._failure(waiting))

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
        """Return True if a CIB primary may soon be ready: one has been named, the view has quorum, or ccm has not
        reported yet.
        """
        context = self._context
        if context.writer or not context.ccm_has_reported:
            return True
        return context.membership is not None and context.membership.quorate

    def _failure(self, waiting: _PendingWrite) -> Written:
        """Return the answer to a write that no CIB primary has answered: "unknown" if it was ever sent, else
        a refusal.
        """
        request_id = waiting.forward.write.request_id
        if waiting.sent_to:
            reason = "the CIB primary was lost before it answered"
            return Written(request_id=request_id, outcome="unknown", rc=Rc.TIMEOUT, reason=reason)
        membership = self._context.membership
        if not self._context.ccm_has_reported:
            reason = "the cluster membership is not known yet"
        elif membership is None:
            reason = "this node is not a cluster member"
        else:
            reason = "no DC was elected in time" if membership.quorate else "this partition has no quorum"
        return Written(
            request_id=request_id, outcome="refused", rc=Rc.QUORUM, reason=f"cannot change the CIB now: {reason}"
        )

    def on_primary_changed(self) -> None:
        """Send all unanswered writes to the new CIB primary."""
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
            if now >= waiting.deadline:
                self._finish(waiting, self._failure(waiting))
            elif now - waiting.sent_at >= waiting.resend_ms:
                if self._context.writer not in ("", self._context.node):
                    waiting.resend_ms *= 2
                self._route(waiting)
        if self._waiting:
            self._context.arm_in("callers", RESEND_MS)

    def forget(self, caller: Caller) -> None:
        """Stop answering a caller that has disconnected. Its writes are still executed."""
        for waiting in self._waiting.values():
            waiting.callers.pop(caller, None)
