# SPDX-License-Identifier: GPL-2.0-or-later
"""The call of an alert agent and the reason for its failure, for lrmd and for `ha alert test`."""

from __future__ import annotations

from ha.lrm.model.alerts import settings_of
from ha.lrm.model.execution import AgentResult, RunAlertAgent
from ha.lrm.msg import RunAlert


def agent_request(message: RunAlert, job: str, timeout_ms: int) -> RunAlertAgent:
    return RunAlertAgent(
        job=job,
        path=message.path,
        timeout_ms=timeout_ms,
        timestamp_format=message.timestamp_format,
        at_ms=message.at_ms,
        environment=message.environment,
        alert=message.alert,
        settings=settings_of(message),
    )


def failure_of(outcome: AgentResult) -> str:
    """Return why an alert agent has failed, or ""."""
    if outcome.status == "done" and outcome.rc == 0:
        return ""
    return outcome.exit_reason or outcome.output.rpartition("\n")[2] or f"the agent has exited with {outcome.rc}"
