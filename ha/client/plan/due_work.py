# SPDX-License-Identifier: GPL-2.0-or-later
"""Separates the actions that a change causes from those that a busy cluster would take without it. No I/O."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from msgspec.structs import replace

from ha.client.plan.model import Plan, Step, configured_name

_Action = tuple[str, str, str, int]


def with_due_steps(plan: Plan, due: Sequence[Step]) -> Plan:
    """Return the plan with `is_due` set on each step that is among `due`, the actions without the change.

    If the change cancels one of a resource's due actions, all its steps count as caused by the change. For example, the
    stop that would have begun a move is the change's own if the resource then stays down, but not if only the move's
    destination changes.
    """
    planned = {(step.operation, step.resource) for step in plan.steps}
    cancelled = (step for step in due if not step.is_minor and (step.operation, step.resource) not in planned)
    diverted = {configured_name(step.resource) for step in cancelled}
    left = Counter(_action(step) for step in due if configured_name(step.resource) not in diverted)
    steps = []
    for step in plan.steps:
        steps.append(replace(step, is_due=left[_action(step)] > 0))
        left[_action(step)] -= 1
    return replace(plan, steps=tuple(steps))


def _action(step: Step) -> _Action:
    return step.operation, step.resource, step.node, step.interval_ms
