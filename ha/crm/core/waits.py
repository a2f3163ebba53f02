# SPDX-License-Identifier: GPL-2.0-or-later
"""What the DC is waiting for, in an operator's words (P8). The CIB tells what ought to happen, not why it has not yet.

What is over within a moment in any case, such as a decision or a write, is left out.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain, islice
from typing import TYPE_CHECKING

from ha.lrm.msg import RunOperation

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd

MAX_WAITS = 10


def waits(crmd: Crmd) -> tuple[str, ...]:
    """Causes before what follows from them; none on a node that is not the DC."""
    if not crmd.election.is_dc or not crmd.ground.loaded:
        return ()
    found = chain(_for_nodes(crmd), _for_fences(crmd), _for_another_try(crmd), _for_agents(crmd))
    first = tuple(islice(found, MAX_WAITS))
    return (*first, "and more") if next(found, "") else first


def _for_nodes(crmd: Crmd) -> Iterator[str]:
    now = crmd.context.now
    if (hold_ms := crmd.cold_start.hold_until() - now) > 0:
        names = ", ".join(crmd.cold_start.unseen())
        yield f"{names} may still be starting: nothing is decided for up to {_seconds(hold_ms)} (initdead)"
    for node, until in sorted(crmd.takeover_grace.waiting.items()):
        yield f"the takeover grace of {node} ends in {_seconds(until - now)}"
    for node in crmd.context.members():
        if now >= crmd.join.deadline and not crmd.join.is_confirmed(node):
            yield f"{node} is a member but has not joined the DC: run `ha status` there"


def _for_fences(crmd: Crmd) -> Iterator[str]:
    targets = {shot.message.target: shot.message.action for shot in crmd.fencing.shots.values()}
    for node, action in targets.items():
        yield f"{node} is being {'unfenced' if action == 'on' else 'fenced'}"
    for node in sorted(crmd.fencing.tries.keys() - targets.keys()):
        yield f"fencing of {node} failed and is being retried"


def _for_another_try(crmd: Crmd) -> Iterator[str]:
    if crmd.scheduling.resting:
        yield from crmd.transition.vetoes.given or [f"{crmd.scheduling.reason}; it is tried again"]


def _for_agents(crmd: Crmd) -> Iterator[str]:
    ordered = ((order.node, order.what) for order in crmd.transition.outstanding.values())
    running_on = ((node, what) for (node, _, _), what in crmd.transition.running_on.items())
    for node, what in chain(running_on, ordered):
        if isinstance(what, RunOperation):
            yield f"{what.operation} of {what.resource.id} on {node} (timeout {_seconds(what.timeout_ms)})"


def _seconds(time_ms: int) -> str:
    """Rounded up: what is not over yet has more than 0 s to go."""
    return f"{-(-time_ms // 1000)} s"
