# SPDX-License-Identifier: GPL-2.0-or-later
"""The fields `changed`, `plan` and `outcome` in the JSON of a command that changes the cluster."""

from __future__ import annotations

from collections.abc import Sequence

from ha.cli.render.json_answer import add_defaults, add_fields
from ha.client.plan.model import Plan
from ha.client.plan.outcome import Outcome
from ha.client.proposals import Result, TransientValue


def record_plan(plan: Plan, transient: Sequence[TransientValue] = ()) -> None:
    """Record the command's latest plan. The patch is left out, because it can contain passwords."""
    shown = {name: getattr(plan, name) for name in ("revision", "differences", "steps", "rests")}
    add_fields(plan={**shown, "transient": transient})
    add_defaults(changed=False, outcome=None)


def record_written() -> None:
    """Record that the change is made. It stays, even if the command fails afterwards."""
    add_fields(changed=True)


def record_result(result: Result) -> None:
    """Record what the cluster did after a verb."""
    add_fields(outcome={name: getattr(result, name) for name in ("failures", "stopped", "notes", "placements")})


def record_outcome(outcome: Outcome) -> None:
    """Record what the cluster did after a file or a saved plan was applied."""
    failures = [failure.text for failure in outcome.failures]
    shown = {name: getattr(outcome, name) for name in ("stopped", "notes", "running")}
    add_fields(outcome={"failures": failures, **shown})
