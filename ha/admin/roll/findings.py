# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides which warnings of the resource drill stop a roll.

A roll causes no start that would fail, even if the service would end up on a third node: the attempt prolongs the
interruption, and a failed stop after it gets the node fenced. Every other warning is only shown.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import NamedTuple

from ha.admin.roll.job import Job
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.forecast.record import FailingStart
from ha.client.problems import Problem, distinct
from ha.lib.errors import with_remedy

MAX_NAMED = 10


class Findings(NamedTuple):
    """The warnings that hold after a drill."""

    failing: Sequence[FailingStart] = ()
    warnings: Sequence[Problem] = ()
    """All that are not accepted, also those about a mere difference."""
    gaps: Sequence[str] = ()
    """A sentence for each reason why the drill was incomplete."""

    @property
    def ids(self) -> tuple[str, ...]:
        """The ids of the warnings that can stop a roll."""
        return tuple(sorted({each.warning.id for each in self.failing}))

    def objection_to(self, starts: Collection[tuple[str, str]], job: Job) -> ClientError | None:
        """Return why the job may not cause these starts of a primitive on a node, or None."""
        counted = (x for x in self.failing if not x.is_accepted and x.warning.id not in job.accepted_findings)
        if not (found := distinct(each.warning for each in counted if (each.resource, each.node) in starts)):
            return None
        lines = [with_remedy(f"the roll would cause a start that fails: {x.text}", x.remedy) for x in found]
        remedy = f"To go on anyway, add --accept-problems, or accept the warning: ha problem accept {found[0].id}"
        return ClientError(Exit.UNSAFE, "\n".join((*_shortened(lines), "")), remedy)

    def sentences(self) -> list[str]:
        """Return what the operator should know although the roll goes on."""
        return [*self.gaps, *_shortened([each.text for each in self.warnings])]


def _shortened(lines: list[str]) -> list[str]:
    if len(lines) <= MAX_NAMED:
        return lines
    return [*lines[:MAX_NAMED], f"there are {len(lines) - MAX_NAMED} more such warnings; to see them: ha status"]
