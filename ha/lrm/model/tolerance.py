# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides which timeouts of a recurring monitor are only warnings, for lrmd and for connectd.

A tolerated timeout is not reported, so the previous result still holds. A first run has no previous result, and a
transition waits for it. It therefore reports the state that the scheduler expects, which the start, promotion or probe
before it has shown.

A timeout is no sign of a mere overload if the resource's process has ended, or if the resource is known to have failed.
The timeout of a connection's monitor has ended the session with the remote node. None of these is tolerated.
"""

from __future__ import annotations

from msgspec.structs import replace

from ha.cib.language.history import parse_transition_key
from ha.cib.language.tolerance import IN_OPERATION, tolerated_timeouts
from ha.lib.log_events import TimeoutTolerated
from ha.lrm.model import codes
from ha.lrm.model.queue import Recurring, ResourceQueue, is_failure
from ha.lrm.model.results import describe
from ha.lrm.msg import OperationResult, RunOperation

ASSUMED = "its first run timed out, which is tolerated"


def limit_of(request: RunOperation) -> int:
    """Return how many timeouts in a row the operation tolerates."""
    if request.resource.is_connection:
        return 0
    return tolerated_timeouts(request.operation, request.interval_ms, request.meta.get(IN_OPERATION))


def count_run(queue: ResourceQueue, known: Recurring, result: OperationResult) -> bool:
    """Count a finished run in `known.timeouts`. Return True if it is a tolerated timeout."""
    is_tolerated = (
        result.status == "timeout"
        and known.timeouts < limit_of(known.request)
        and known.process_ended_at is None
        and not _has_failed(queue, known)
    )
    known.timeouts = known.timeouts + 1 if is_tolerated else 0
    return is_tolerated


def _has_failed(queue: ResourceQueue, known: Recurring) -> bool:
    if known.last is not None:
        return is_failure(known.last)
    return queue.last_failure is not None and (queue.last is None or queue.last_failure.call_id > queue.last.call_id)


def assumed_result(timed_out: OperationResult) -> OperationResult:
    """Return what is reported for a first run whose timeout is tolerated."""
    key = parse_transition_key(timed_out.user_data)
    rc = codes.SUCCESS if key is None else key.target_rc
    return replace(timed_out, rc=rc, status="done", exit_reason=ASSUMED, output="")


def warning_of(known: Recurring) -> tuple[str, TimeoutTolerated]:
    """Return the log line and the event for the timeout that has just been tolerated."""
    request, limit = known.request, limit_of(known.request)
    where = f" on {request.node}" if request.node else ""
    text = f"{describe(request)}{where} timed out ({known.timeouts} of {limit} tolerated); this is not a failure"
    return text, TimeoutTolerated(request.resource.id, request.interval_ms, known.timeouts, limit, request.node)
