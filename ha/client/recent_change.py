# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the recent change of the configuration without which a resource would run."""

from __future__ import annotations

import time
from collections.abc import Collection
from datetime import datetime
from itertools import pairwise

from ha.cib.language.values import integer
from ha.client import history
from ha.client.plan.model import configured_name
from ha.config.name_lists import listed
from ha.pe.explain.causes import Cause
from ha.pe.explain.search import LIMIT_S
from ha.pe.model.cluster import FailedOperation
from ha.root import Root

MAX_TRIED = 5
"""How many of the newest changes are undone on a copy of the CIB."""
FAILS_WITHIN_S = 900
"""A failure that follows a change by more than this is not blamed on it."""
CLOCK_SKEW_S = 5


def responsible_change(root: Root, missing: Collection[str], failures: Collection[FailedOperation]) -> Cause | None:
    """Return the newest change whose undoing would start or promote one of the `missing` primitives.

    `failures` are those that keep them from running. Any change of parameters makes the cluster try a failed resource
    again, so such a change counts only if a failure has followed it closely. Raises ClientError.
    """
    deadline = time.monotonic() + LIMIT_S
    for later, (change, before) in enumerate(pairwise(history.revisions(root, MAX_TRIED + 1))):
        if time.monotonic() > deadline:
            break
        steps = history.plan_restore(root, before.name).steps
        gains = (step for step in steps if step.operation in ("start", "promote") and not step.is_due)
        if any(configured_name(step.resource) in missing for step in gains):
            is_to_blame = not failures or any(_follows(each, change) for each in failures)
            return _cause(change, before, later) if is_to_blame else None
    return None


def _follows(failure: FailedOperation, change: history.Revision) -> bool:
    if not change.time:
        return False
    failed_s = integer(failure.element.get("last-rc-change")) or 0
    return -CLOCK_SKEW_S <= failed_s - datetime.fromisoformat(change.time).timestamp() <= FAILS_WITHIN_S


def _cause(change: history.Revision, before: history.Revision, later: int) -> Cause:
    """`later` counts the changes since. The text has no values, because an earlier one may be a secret."""
    which = "a recent change" if later else "the last change"
    what = listed(str(each) for each in change.differences or ())
    text = f"this began with {which} of the configuration, number {change.name} ({what})"
    undo = "to undo it and all later changes" if later else "to undo it"
    remedy = f"see it with `ha config diff {before.name} {change.name}`; {undo}: ha config restore {before.name}"
    return Cause(text, remedy, "recent-change")
