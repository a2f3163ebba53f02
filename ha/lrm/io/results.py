# SPDX-License-Identifier: GPL-2.0-or-later
"""Converts the end of an agent's process to an AgentResult."""

from __future__ import annotations

import errno
import os
import signal
from collections.abc import Collection

from ha.lrm.model import codes
from ha.lrm.model.classes import MAX_OUTPUT_LENGTH, clean, exit_reason, guess_error, logged_error, ocf_code
from ha.lrm.model.execution import AgentResult
from ha.runner.model import End
from ha.runner.output import masked

EXEC_ERRORS = {
    errno.ENOENT: (codes.ERR_INSTALLED, "not installed"),
    errno.ENOTDIR: (codes.ERR_INSTALLED, "not installed"),
    errno.EACCES: (codes.ERR_PERM, "error"),
    errno.EPERM: (codes.ERR_PERM, "error"),
    errno.EINVAL: (codes.ERR_ARGS, "invalid"),
    errno.E2BIG: (codes.ERR_ARGS, "invalid"),
}
"""The OCF code and status for each errno of a failed exec, as in Pacemaker's executor. Any other is a generic error."""


def agent_result(agent_class: str, operation: str, end: End, secrets: Collection[str] = ()) -> AgentResult:
    """Return the result of a finished agent of the class ocf, lsb or heartbeat, with the secrets masked."""
    rc, status, reason = _fate(agent_class, operation, end, end.stdout.decode("utf-8", "replace"))
    shown = masked(end, secrets)
    stdout = shown.stdout.decode("utf-8", "replace")
    stderr = shown.stderr.decode("utf-8", "replace")
    logged = "" if rc in codes.NO_FAILURES else logged_error(stderr)
    if rc not in codes.NO_FAILURES and agent_class != "ocf":
        logged = logged or guess_error(stderr)
    if agent_class == "ocf" and end.fate == "exited" and rc != end.code:
        logged = logged or f"the agent returned {end.code}, which is not an OCF exit code"
    return AgentResult(
        rc=rc,
        status=status,  # type: ignore[arg-type]
        exit_reason=exit_reason(stderr) or reason or logged,
        output=clean(stdout + stderr, MAX_OUTPUT_LENGTH),
        started_ms=end.started_ms,
        exec_ms=end.exec_ms,
        revoked=end.fate == "revoked",
        is_inconclusive=end.is_own_error,
        is_unlaunched=end.is_own_error and end.fate == "not started",
    )


def _fate(agent_class: str, operation: str, end: End, stdout: str) -> tuple[int, str, str]:
    """Return the OCF code, the execution status and the default exit reason for the way in which a job ended."""
    match end.fate:
        case "exited" if operation == "alert":  # an alert agent may use any code
            return end.code, "done", ""
        case "exited":
            return ocf_code(agent_class, operation, end.code, stdout), "done", ""
        case "signalled":
            return (
                codes.ERR_GENERIC,
                "error",
                f"the agent was killed by signal {end.code} ({signal.strsignal(end.code)})",
            )
        case "timeout":
            return codes.ERR_GENERIC, "timeout", f"{operation} did not finish within {end.exec_ms} ms"
        case "not started":
            rc, status = EXEC_ERRORS.get(end.code, (codes.ERR_GENERIC, "error"))
            return rc, status, f"cannot execute the agent: {os.strerror(end.code)}"
        case "lost":
            return codes.ERR_GENERIC, "error", "the agent's runner died; the agent was killed"
        case "revoked":
            return codes.ERR_GENERIC, "cancelled", ""
