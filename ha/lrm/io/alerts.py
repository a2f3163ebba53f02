# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds the job for an alert agent: its user and its environment.

Source: Pacemaker Explained, "Alerts". Agents run as the cluster's user. CRM_alert_timestamp has the configured strftime
format, in which %N stands for nanoseconds and its width for the number of digits.
"""

from __future__ import annotations

import datetime
import re

from ha.lrm.model.alerts import SHIPPED_NAMES
from ha.lrm.model.execution import RunAlertAgent
from ha.root import shipped
from ha.runner.model import Job

ALERT_JOB_PREFIX = "alert-"
MAX_OUTPUT_BYTES = 4_096
MAX_TIMESTAMP_LENGTH = 256

_FRACTION = re.compile(r"%%|%([0-9]{0,2})N")


def timestamp(form: str, at_ms: int) -> str:
    """Format the Unix time `at_ms` in the local time zone. An unusable format gives ISO 8601."""
    moment = datetime.datetime.fromtimestamp(at_ms // 1000, tz=datetime.UTC).astimezone()
    digits = f"{at_ms % 1000:03d}000000"
    plain = _FRACTION.sub(lambda m: m[0] if m[0] == "%%" else digits[: int(m[1] or 9)], form)
    try:
        text = moment.strftime(plain)
    except (ValueError, UnicodeError):
        text = moment.isoformat()
    return text[:MAX_TIMESTAMP_LENGTH]


def alert_job(request: RunAlertAgent, surroundings: dict[str, str], owner: tuple[int, int] | None, title: str) -> Job:
    """Return the job that runs an alert agent.

    `owner` is the cluster user's (uid, gid), or None to keep lrmd's user.
    """
    environment = {
        **surroundings,
        "CRM_alert_recipient": "",
        **request.environment,
        "CRM_alert_timestamp": timestamp(request.timestamp_format, request.at_ms),
        "CRM_alert_timestamp_epoch": str(request.at_ms // 1000),
        "CRM_alert_timestamp_usec": str(request.at_ms % 1000 * 1000),
    }
    # Pacemaker 2.1 also sets each variable under its former name.
    environment |= {
        name.replace("CRM_alert_", "CRM_notify_", 1): value
        for name, value in environment.items()
        if name.startswith("CRM_alert_")
    }
    name = SHIPPED_NAMES.get(request.path)
    return Job(
        id=request.job,
        argv=(str(shipped("resource.d") / "alerts" / name) if name else request.path,),
        environment=environment,
        timeout_ms=request.timeout_ms,
        max_stdout_bytes=MAX_OUTPUT_BYTES,
        max_stderr_bytes=MAX_OUTPUT_BYTES,
        owner=owner,
        title=title,
    )
