# SPDX-License-Identifier: GPL-2.0-or-later
"""The fields `changed`, `plan` and `outcome` in the JSON of a command that changes the cluster."""

from __future__ import annotations

from collections.abc import Sequence

from ha.cli.render.json_answer import add_fields
from ha.client.plan.model import Plan
from ha.client.plan.outcome import Outcome
from ha.client.proposals import Result, TransientValue


def record_plan(plan: Plan, transient: Sequence[TransientValue] = ()) -> None:
    """Record what the command intends to do. The patch is left out, because it can contain passwords."""
    shown = {name: getattr(plan, name) for name in ("revision", "differences", "steps", "rests")}
    add_fields(changed=False, plan={**shown, "transient": transient}, outcome=None)


def record_written() -> None:
    """Record that the change is made. It stays, even if the command fails afterwards."""
    add_fields(changed=True)


def record_result(result: Result) -> None:
    """Record what the cluster did after a verb."""
    add_fields(outcome={"failures": result.failures, "stopped": result.stopped, "placements": result.placements})


def record_outcome(outcome: Outcome) -> None:
    """Record what the cluster did after a file or a saved plan was applied."""
    failures = [failure.text for failure in outcome.failures]
    add_fields(outcome={"failures": failures, "stopped": outcome.stopped, "running": outcome.running})
