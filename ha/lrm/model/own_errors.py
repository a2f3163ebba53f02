# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides when an operation is tried again, because its attempt has shown nothing about the resource.

Problem. An attempt can fail by lrmd's own error: no process can be forked, a runner is killed, systemd does not answer.
Or it finds a unit that has a job of systemd. Reported as a failure, that would ban or fence a healthy node.

Rule. Nothing is reported. The operation stays pending and is tried again, so a probe leaves the resource's state
unknown. It fails only when that has gone on for `stall_timeout_ms`, because a failure of the resource would otherwise
never be found.

* Once its agent may have run, only a monitor or a stop is repeated. Any other operation has left the resource in an
  unknown state, which needs a recovery.
* A start, promotion or migration waits no longer than its own timeout, because another node may be able to run it.
"""

from __future__ import annotations

from ha.lib.machine import Instant
from ha.lrm.model.execution import AgentResult
from ha.lrm.model.queue import ACTIVATIONS, Task, timeout_ms

REPEATABLE = frozenset({"monitor", "status", "stop"})
MIN_PAUSE_MS, MAX_PAUSE_MS = 100, 1_000


def is_repeatable(task: Task, outcome: AgentResult) -> bool:
    """Return True if the attempt is no result of the agent, and another one is safe."""
    return outcome.is_unlaunched or (outcome.is_inconclusive and task.request.operation in REPEATABLE)


def limit_ms(task: Task, stall_timeout_ms: int) -> int:
    """Return for how long the task is tried again."""
    if task.request.operation in ACTIVATIONS:
        return min(stall_timeout_ms, timeout_ms(task.request))
    return stall_timeout_ms


def next_attempt_at(since: Instant, limit_ms: int, now: Instant) -> Instant | None:
    """Return when to try again after attempts have failed `since` that time, or None if the operation must fail."""
    if now >= since + limit_ms:
        return None
    return min(now + min(max(now - since, MIN_PAUSE_MS), MAX_PAUSE_MS), since + limit_ms)
