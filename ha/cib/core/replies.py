# SPDX-License-Identifier: GPL-2.0-or-later
"""The CIB primary's answers to writes: those that wait for a commit, and those remembered for retries."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from msgspec import Struct

from ha.cib.core.context import Context
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.replica import Replica
from ha.cib.model.store import MAX_REQUESTS
from ha.cib.msg import Forwarded, Written


class Requester(Struct, frozen=True):
    """A node whose cib waits for the answer to one write."""

    node: str
    request_id: str


class Replies:
    """Sends the outcome of each write to the node that requested it. `answer_locally` receives this node's own."""

    def __init__(self, context: Context, replica: Replica, answer_locally: Callable[[Written], None]) -> None:
        self._context = context
        self._replica = replica
        self._answer_locally = answer_locally
        self._waiting: dict[int, list[Requester]] = {}
        """The requesters to answer when an entry is committed, by the entry's sequence number."""
        self._answers: dict[str, Written] = {}
        """The answers to this ballot's writes that made no entry. A late retry must not be applied to a newer CIB."""
        self._postponed: dict[Requester, set[str]] = {}
        """The writes of tickets that wait for the next ballot, each with its tickets."""
        self._warnings: dict[str, str] = {}
        """The warnings for the writes that wait for their commit, by the request's id."""

    def reset(self) -> None:
        """Forget all waiting requesters and remembered answers. The requesters retry with the next CIB primary."""
        self._waiting.clear()
        self._answers.clear()
        self._postponed.clear()
        self._warnings.clear()

    def postpone(self, requester: Requester, tickets: set[str]) -> bool:
        """Remember that a write of these tickets waits for the next ballot. Return False if too many do."""
        if requester not in self._postponed and len(self._postponed) >= MAX_REQUESTS:
            return False
        self._postponed[requester] = tickets
        return True

    def refuse_postponed(self, withdrawn: set[str]) -> None:
        """Refuse the postponed writes of these tickets, which would otherwise undo their later withdrawal."""
        for requester in [each for each, tickets in self._postponed.items() if tickets & withdrawn]:
            del self._postponed[requester]
            self.refuse(requester, Refusal(Rc.QUORUM, "the ticket was withdrawn while this change waited for the DC"))

    def answer_at_commit(self, seq: int, requester: Requester) -> None:
        """Register a requester that is to be answered when entry `seq` is committed."""
        self._waiting.setdefault(seq, []).append(requester)

    def warn_at_commit(self, request_id: str, warnings: Sequence[str]) -> None:
        """Log the warnings about an applied write, and keep them for its answer."""
        for text in warnings:
            self._context.log("warning", text)
        if warnings:
            self._warnings[request_id] = "\n".join(warnings)

    def take_warnings(self, request_id: str) -> str:
        """Remove and return the warnings about a write, as lines."""
        return self._warnings.pop(request_id, "")

    def join_waiting(self, requester: Requester) -> int | None:
        """Let a retry wait with the original request, and return the entry that both wait for.

        Return None if no request with this id is waiting.
        """
        for seq, requesters in self._waiting.items():
            if any(other.request_id == requester.request_id for other in requesters):
                if requester not in requesters:
                    requesters.append(requester)
                return seq
        return None

    def take_committed(self, committed: int) -> list[Requester]:
        """Remove and return the requesters that wait for entries up to `committed`."""
        return [each for seq in list(self._waiting) if seq <= committed for each in self._waiting.pop(seq)]

    def earlier_answer(self, request_id: str) -> Written | None:
        """Return the answer already given in this ballot to a write that changed nothing, or None."""
        return self._answers.get(request_id)

    def refuse(self, requester: Requester, refusal: Refusal) -> None:
        """Answer that the write is refused, with the exit code and text of `refusal`."""
        written = Written(request_id=requester.request_id, outcome="refused", rc=refusal.rc, reason=str(refusal))
        self.answer(requester.node, written)

    def answer(self, node: str, written: Written) -> None:
        """Send the outcome of a write to `node`, and remember it if the log has no record of the request."""
        if written.request_id not in self._replica.requests and not written.xml:
            self._answers[written.request_id] = written
            if len(self._answers) > MAX_REQUESTS:
                del self._answers[next(iter(self._answers))]
        if node == self._context.node:
            self._answer_locally(written)
        else:
            self._context.send_to_cib(node, Forwarded(written=written))
