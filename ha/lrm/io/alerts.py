# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds the job for an alert agent: its user, its environment and its secrets.

Source: Pacemaker Explained, "Alerts". Agents run as the cluster's user. CRM_alert_timestamp has the configured strftime
format, in which %N stands for nanoseconds and its width for the number of digits.
"""

from __future__ import annotations

import datetime
import re

from ha.lrm.model.alerts import SHIPPED_NAMES, stored_secrets
from ha.lrm.model.execution import RunAlertAgent
from ha.root import Root, shipped
from ha.runner import secrets
from ha.runner.model import Job
from ha.runner.output import secrets_of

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


def alert_job(
    root: Root, request: RunAlertAgent, surroundings: dict[str, str], owner: tuple[int, int] | None, title: str
) -> Job:
    """Return the job that runs an alert agent, with the alert's stored secrets. Raises SecretError.

    `owner` is the cluster user's (uid, gid), or None to keep lrmd's user.
    """
    name = SHIPPED_NAMES.get(request.path)
    names = stored_secrets(request.path, request.environment)
    stored = {variable: secrets.read(root, request.alert, secret) for variable, secret in names.items()}
    environment = {
        **surroundings,
        "CRM_alert_recipient": "",
        **request.environment,
        **stored,
        **({"CRM_alert_settings": request.settings} if name else {}),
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
    return Job(
        id=request.job,
        argv=(_shipped_path(name) if name else request.path,),
        environment=environment,
        secrets=secrets.stored_values(dict.fromkeys(stored, secrets.MAGIC), stored),
        timeout_ms=request.timeout_ms,
        max_stdout_bytes=MAX_OUTPUT_BYTES,
        max_stderr_bytes=MAX_OUTPUT_BYTES,
        owner=owner,
        title=title,
    )


def output_secrets(job: Job) -> set[str]:
    """Return the secrets to mask in the output of an alert agent.

    The agent `webhook` prints no part of its address. A plain word of that, as in /hook, would garble its sentences.
    """
    found = secrets_of(job)
    if job.argv[0] != _shipped_path("webhook"):
        return found
    return {each for each in (*found, job.environment["CRM_alert_recipient"]) if each and not each.isalpha()}


def _shipped_path(name: str) -> str:
    return str(shipped("resource.d") / "alerts" / name)
