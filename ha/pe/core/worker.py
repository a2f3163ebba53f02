# SPDX-License-Identifier: GPL-2.0-or-later
"""The pengine's Machine: one decision at a time, always the newest that is wanted.

    Schedule ──► ReadCib ──► Decide ──► Scheduled

A request that comes while a decision is under way replaces the one that waits; the decision under way is then
thrown away, because nobody waits for it any more.

Where many resources are to be decided, what may be asked next is worked out when it has been quiet for a while, in
steps so short that a request can wait for one.
"""

from __future__ import annotations

from ha.cib.msg import CibCopy, CibGone, ReadCib
from ha.machine import (
    Arm,
    Connected,
    Effect,
    Event,
    Execute,
    Finished,
    Fired,
    Instant,
    Local,
    Lost,
    Machine,
    Note,
    Received,
    Send,
)
from ha.pe.model.requests import Decide, Decided, LookAhead, LookedAhead
from ha.pe.msg import Schedule, Scheduled

CRMD = Local("crmd")

QUIET_MS = 1_000
"""After a decision come the results of what was done, and decisions on them."""


class PolicyEngine:
    """`current` is the request that is worked on, `waiting` the newer one that will be next. Of the last decision
    `decided_s` is the date."""

    def __init__(self) -> None:
        self.current: Schedule | None = None
        self.waiting: Schedule | None = None
        self.looks_ahead = False
        self.decided_s = 0
        self.operations = 0

    def step(self, event: Event, now: Instant) -> list[Effect]:
        if isinstance(event, Received):
            return self._received(event)
        if isinstance(event, Finished):
            return self._looked_ahead(event.outcome) if self.looks_ahead else self._finished(event, now)
        if isinstance(event, Fired) and self.current is None:
            return self._look_ahead()
        if isinstance(event, Connected | Lost):
            # A crmd that was away repeats what it still wants to know.
            self.waiting = None
        return []

    def _received(self, event: Received) -> list[Effect]:
        message = event.message
        if event.sender != CRMD or not isinstance(message, Schedule):
            return [Note("warning", f"ignoring unexpected message {type(message).__name__} from {event.sender}")]
        if self.current is not None or self.looks_ahead:
            self.waiting = message
            return []
        return self._begin(message)

    def _begin(self, request: Schedule) -> list[Effect]:
        assert self.current is None
        self.current = request
        return [self._execute("read", ReadCib(generation=request.generation))]

    def _execute(self, what: str, request: object) -> Effect:
        self.operations += 1
        return Execute(f"{what}-{self.operations}", request)

    def _finished(self, event: Finished, now: Instant) -> list[Effect]:
        request = self.current
        assert request is not None
        outcome = event.outcome
        if self.waiting is not None:
            newer, self.waiting, self.current = self.waiting, None, None
            if not isinstance(outcome, Decided) or newer.generation != request.generation:
                return self._begin(newer)
            request = newer  # repeated because it took so long: begun anew, it would take as long again
        if isinstance(outcome, CibCopy):
            return [self._execute("decide", Decide(outcome.xml, request.now_s, outcome.generation))]
        self.current = None
        self.decided_s = request.now_s
        ahead = isinstance(outcome, Decided) and outcome.can_look_ahead
        return [*self._answer(request, outcome), *([Arm("quiet", now + QUIET_MS)] if ahead else [])]

    def _look_ahead(self) -> list[Effect]:
        self.looks_ahead = True
        return [self._execute("look-ahead", LookAhead(self.decided_s))]

    def _looked_ahead(self, outcome: object) -> list[Effect]:
        assert isinstance(outcome, LookedAhead)
        self.looks_ahead = False
        notes: list[Effect] = (
            [Note("error", f"internal error in the incremental scheduler: {outcome.fault}")] if outcome.fault else []
        )
        if self.waiting is not None:
            newer, self.waiting = self.waiting, None
            return [*notes, *self._begin(newer)]
        return [*notes, *(self._look_ahead() if outcome.more else [])]

    def _answer(self, request: Schedule, outcome: object) -> list[Effect]:
        if isinstance(outcome, Decided):
            result = outcome
        elif isinstance(outcome, CibGone):
            result = Decided(
                error=f"generation {request.generation} of the CIB is no longer available: {outcome.reason}"
            )
        else:
            result = Decided(error=f"cannot read the CIB: {outcome}")
        scheduled = Scheduled(
            request_id=request.request_id,
            generation=request.generation,
            graph=result.graph,
            error=result.error,
            saved_as=result.saved_as,
            recheck_at_s=result.recheck_at_s,
            took_ms=result.took_ms,
            fencings=result.fencings,
            is_too_new=result.is_too_new,
        )
        notes: list[Effect] = [Note("error", f"the scheduler failed: {result.error}")] if result.error else []
        if result.fault:
            notes.append(
                Note(
                    "error",
                    f"scheduled the whole cluster after an internal error in the incremental scheduler: {result.fault}",
                )
            )
        return [*notes, Send(CRMD, scheduled)]


def build() -> Machine:
    """The machine of the pengine worker; it needs no settings."""
    return PolicyEngine()
