# SPDX-License-Identifier: GPL-2.0-or-later
"""This node's share of `ha resource try`: it has lrmd validate resources, and keeps their results with the output.

The CIB has neither an agent's output nor a result that a later one has replaced.
"""

from __future__ import annotations

from collections import deque

from msgspec.structs import replace

from ha.crm.core.member.context import Context
from ha.crm.msg import FollowTrial, TrialResults
from ha.lrm.msg import History, OperationResult, RunOperation

MAX_TRIALS = 16
MAX_RESULTS = 256
RESULTS_PER_ANSWER = 8
VALIDATE = "validate-all"
_KEY_PREFIX = "trial "
"""Begins the `user_data` of a validation, in place of a transition key."""


def is_validation(operation: RunOperation | OperationResult) -> bool:
    """Return True for a trial's validation. The DC must not learn of it, because its failure needs no recovery."""
    return operation.user_data.startswith(_KEY_PREFIX)


def without_validations(history: History) -> History:
    return replace(
        history,
        results=[each for each in history.results if not is_validation(each)],
        running=[each for each in history.running if not is_validation(each)],
    )


class Trials:
    def __init__(self, context: Context) -> None:
        self._context = context
        self._trials: dict[str, tuple[frozenset[str], deque[OperationResult]]] = {}
        """The resources and the unfetched results of each trial. The trial that has asked last comes last."""

    def follow(self, request: FollowTrial) -> TrialResults:
        """Begin the request's validations, and return the oldest results that the trial has not fetched."""
        _, results = self._trials.pop(request.trial, (None, deque(maxlen=MAX_RESULTS)))
        if len(self._trials) == MAX_TRIALS:
            del self._trials[next(iter(self._trials))]
        self._trials[request.trial] = frozenset(request.resources), results
        for each in request.validations:
            operation = RunOperation(
                resource=each.resource, operation=VALIDATE, timeout_ms=each.timeout_ms, parameters=each.parameters,
                meta=each.meta, user_data=_KEY_PREFIX + request.trial,
            )  # fmt: skip
            self._context.send_to_worker("lrmd", operation)
        oldest = [results.popleft() for _ in range(min(len(results), RESULTS_PER_ANSWER))]
        return TrialResults(request_id=request.request_id, results=oldest)

    def on_result(self, result: OperationResult) -> None:
        """Keep a result for the trials of its resource. That of a validation goes only to the trial that asked."""
        for trial, (resources, results) in self._trials.items():
            is_foreign = is_validation(result) and result.user_data != _KEY_PREFIX + trial
            if result.resource.id.partition(":")[0] in resources and not is_foreign:
                results.append(replace(result, parameters={}, meta={}))
