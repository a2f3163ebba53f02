# SPDX-License-Identifier: GPL-2.0-or-later
"""The pengine's core. It serves one request at a time, and always the newest.

  Schedule ──► ReadCib ──► Decide ──► Scheduled

A request that arrives during a run replaces any waiting request. The result of that run is then discarded, unless the
new request is for the same CIB generation.
"""

from __future__ import annotations

from ha.cib.msg import CibCopy, CibGone, ReadCib
from ha.lib.machine import Connected, Effect, Event, Execute, Finished, Instant, Local, Lost, Machine, Outbox, Received
from ha.pe.model.requests import Decide, Decided
from ha.pe.msg import Schedule, Scheduled

CRMD = Local("crmd")


class PolicyEngine:
    """The state machine that receives the crmd's requests, has the adapter run the scheduler, and sends the results."""

    def __init__(self) -> None:
        self.current: Schedule | None = None
        """The request that is being served."""
        self.waiting: Schedule | None = None
        """The newer request that will be served next."""
        self.operations = 0
        self._outbox = Outbox()

    def step(self, event: Event, now: Instant) -> list[Effect]:
        self._outbox.begin(now)
        if isinstance(event, Received):
            self._on_message(event)
        elif isinstance(event, Finished):
            self._on_finished(event.outcome)
        elif isinstance(event, Connected | Lost):
            # After reconnecting, the crmd repeats any request that it still needs.
            self.waiting = None
        return self._outbox.take()

    def _on_message(self, event: Received) -> None:
        message = event.message
        if event.sender != CRMD or not isinstance(message, Schedule):
            self._outbox.log("warning", f"ignoring unexpected message {type(message).__name__} from {event.sender}")
        elif self.current is not None:
            self.waiting = message
        else:
            self._start_request(message)

    def _start_request(self, request: Schedule) -> None:
        assert self.current is None
        self.current = request
        self._execute("read", ReadCib(generation=request.generation))

    def _execute(self, label: str, request: object) -> None:
        self.operations += 1
        self._outbox.emit(Execute(f"{label}-{self.operations}", request))

    def _on_finished(self, outcome: object) -> None:
        request = self.current
        assert request is not None
        if self.waiting is not None:
            newer, self.waiting, self.current = self.waiting, None, None
            if not isinstance(outcome, Decided) or newer.generation != request.generation:
                self._start_request(newer)
                return
            request = newer  # a retry of a slow request: starting again would be just as slow
        if isinstance(outcome, CibCopy):
            self._execute("decide", Decide(outcome.xml, request.now_s, outcome.generation))
            return
        self.current = None
        self._send_result(request, outcome)

    def _send_result(self, request: Schedule, outcome: object) -> None:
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
            units=result.units,
        )
        if result.error:
            self._outbox.log("error", f"the scheduler failed: {result.error}")
        if result.fault:
            self._outbox.log(
                "error",
                f"scheduled the whole cluster after an internal error in the incremental scheduler: {result.fault}",
            )
        self._outbox.send(CRMD, scheduled)


def build() -> Machine:
    """Return the core of the pengine worker, which needs no settings."""
    return PolicyEngine()
