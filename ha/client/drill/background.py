# SPDX-License-Identifier: GPL-2.0-or-later
"""Repeats the drill on the DC.

All resources are drilled every `resource-drill-interval`, and one at once if it or its nodes have changed. Those with
findings are drilled about every minute, also while the option is off, so that a warning ends after the repair.

validate-all is the expensive part. So it has a budget, and each drill continues where the previous one has stopped.
"""

from __future__ import annotations

import time

from msgspec.structs import replace

from ha.client.problems import Problem
from ha.client.source.cib import read_cib
from ha.client.source.waits import dc_state
from ha.client.status import drills
from ha.client.status.drills import Record
from ha.root import Root

CALL_EVERY_S = 60
"""A drill by hand changes no CIB, so the record is read this often."""
BUSY_S = 10
VALIDATION_BUDGET_MS = 600
RETRY_S = 60
RETRY_FACTOR = 50
"""The pause before findings are drilled again is at least this multiple of the processor time that they took."""
MAX_RETRY_S = 900
TIMEOUT_S = 720


def refresh(root: Root) -> int:
    """Drill what is due, store the record, and return the seconds until the next call. Raises ClientError."""
    state, record, now_s = dc_state(root), drills.load(root), int(time.time())
    if state is None or not state.idle or state.version is None:
        return BUSY_S
    stamp = f"{state.version.admin_epoch}.{state.version.epoch} {state.view}"
    if record is None or record.stamp != stamp or not _wait_s(record, now_s):
        record = _drill_what_is_due(root, read_cib(root, "ha"), record or Record(), stamp)
        if record is None:
            return BUSY_S
    return max(1, _wait_s(record, int(time.time())))


def _wait_s(record: Record, now_s: int) -> int:
    """Return the time until something is due, or until the next call. It is 0 if the clock was set back."""
    times = [record.retry_at_s] if _needs_retry(record) else []
    times += [record.drilled_at_s + record.interval_s] if record.interval_s else []
    if record.drilled_at_s > now_s + CALL_EVERY_S or record.retry_at_s > now_s + 2 * MAX_RETRY_S:
        return 0
    return max(0, min([CALL_EVERY_S, *(each - now_s for each in times)]))


def _needs_retry(record: Record) -> bool:
    has_failure = any(record.code_of_gap(node) != drills.NEEDS_UPGRADE for node in record.gaps)
    return bool(record.findings) or (has_failure and bool(record.interval_s))


def _drill_what_is_due(root: Root, cib: bytes, record: Record, stamp: str) -> Record | None:
    """Return the stored record, or None if the drill had to make way for a resource."""
    # Imported here, because most calls have nothing to do.
    from ha.client.drill import recording
    from ha.client.drill.running import Run, current_view
    from ha.client.drill.tasks import circumstances_of, in_turn, tasks_of

    cluster, now_s = current_view(root, cib), int(time.time())
    interval_s = drills.interval_s(cluster)
    circumstances = circumstances_of(cluster, compares_nodes=not root.prefix)
    tasks = [each for each in tasks_of(cluster) if each.is_watched] if interval_s or record.findings else []
    suspects, done = {each.resource for each in record.findings}, set(record.done)
    changed = {each.name for each in tasks if each.digest not in done}
    is_complete = bool(interval_s) and not 0 <= now_s - record.drilled_at_s < interval_s
    is_retry = not now_s < record.retry_at_s <= now_s + 2 * MAX_RETRY_S
    lacking = record.gaps.keys() if record.stamp != stamp or (is_retry and _needs_retry(record)) else set()
    due = [
        each
        for each in in_turn(tasks, record.next_validation, changed | suspects)
        if (each.name in suspects and (is_retry or each.name in changed))
        or (interval_s and (is_complete or each.name in changed or not lacking.isdisjoint(each.sites)))
    ]
    is_follow_up = not is_complete and all(each.name in suspects or lacking for each in due)
    # The nodes are compared with each complete drill, when one has joined or left, and while they have findings.
    has_new_view = bool(interval_s) and record.stamp.partition(" ")[2] != stamp.partition(" ")[2]
    if not (is_complete or has_new_view or (is_retry and "" in suspects)):
        circumstances = replace(circumstances, machines=())
    run = Run(root, due, time.monotonic() + TIMEOUT_S, VALIDATION_BUDGET_MS, suspects, circumstances)
    if run.is_interrupted:
        return None
    now_s = int(time.time())
    record = run.recorded(drills.load(root), now_s)  # a drill by hand may have run
    record = replace(recording.only_for(record, tasks), stamp=stamp, interval_s=interval_s)
    if is_retry:
        cost_s = RETRY_FACTOR * run.processor_ms // 1000 if is_follow_up else 0
        record = replace(record, retry_at_s=now_s + min(max(RETRY_S, cost_s), MAX_RETRY_S))
    if not interval_s:
        problems = tuple(each for each in record.findings if isinstance(each.coded, Problem))
        record = replace(record, findings=problems, excused={})
    if is_complete:
        record = replace(record, drilled_at_s=now_s, next_validation=next(iter(run.postponed), ""))
    drills.store(root, record)
    return record
