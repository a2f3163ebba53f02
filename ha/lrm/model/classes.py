# SPDX-License-Identifier: GPL-2.0-or-later
"""The calling convention of each agent class: arguments, environment, and the conversion of exit codes to OCF's.

Sources: OCF Resource Agent API 1.1; LSB 5.0 for init scripts; the LRM of cluster-glue 1.0.12 for Heartbeat's resource
scripts; Pacemaker 2.1.5's executor for the environment.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from msgspec import Struct

from ha.lib.masking import mask
from ha.lrm.model import codes
from ha.lrm.msg import Resource

EXIT_REASON_PREFIX = "ocf-exit-reason:"
LOGGED_ERROR = " ERROR: "
"""The marker that `ocf_log err` of resource-agents writes after the date and the agent's name."""
ERROR_WORDS = re.compile(r"\b(alert|emerg|crit|critical|error|fatal|failed|invalid|denied|unknown|cannot)\b", re.I)
_LOG_LINE = re.compile(r"(?:^|\s)(CRIT|ERROR|WARNING|INFO|DEBUG): (.*)")
"""A line of `ocf_log`, with its level and its text."""
_MISSING_WORDS = re.compile(r"\b(does not exist|no such|not found)\b", re.I)
MAX_EXIT_REASON_LENGTH = 512
MAX_OUTPUT_LENGTH = 4_096
MAX_HEARTBEAT_ARGUMENTS = 64
PARAMETER_NAME = re.compile(r"[^\x00-\x20=]{1,256}")
NOT_RUNNING_WORDS = re.compile(r"not.*running", re.DOTALL)
NOT_PRINTABLE = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\x7f\ud800-\udfff\ufffe\uffff]")
"""The characters that XML 1.0 cannot hold, and DEL."""

LSB_STATUS = {0: codes.SUCCESS, 1: codes.NOT_RUNNING, 2: codes.NOT_RUNNING, 3: codes.NOT_RUNNING}
"""The OCF code for each exit code of an init script's `status`. Any other becomes ERR_GENERIC."""

STATUS_OPERATIONS = frozenset({"monitor", "status"})


class CallError(ValueError):
    """The agent's class is unknown, or its parameters cannot be passed to it. The message gives the reason."""


class Surroundings(Struct, frozen=True):
    """The settings that all agents on this node share: the base environment, such as PATH, and OCF_ROOT."""

    environment: Mapping[str, str]
    ocf_root: str = "/usr/lib/ocf"


class Call(Struct, frozen=True):
    """The arguments that follow the agent's path, and its complete environment."""

    arguments: tuple[str, ...]
    environment: Mapping[str, str] = {}


def call(
    resource: Resource, operation: str, parameters: Mapping[str, str], meta: Mapping[str, str], around: Surroundings
) -> Call:
    """Return the arguments and environment for one action of an agent.

    Raises CallError for a parameter that an environment or command line cannot hold.
    """
    for name, value in (*parameters.items(), *meta.items()):
        if not PARAMETER_NAME.fullmatch(name):
            raise CallError(f"invalid parameter name {name!r}: expected 1 to 256 characters without spaces or '='")
        if "\x00" in value:
            raise CallError(f"the value of parameter {name} contains a NUL character")
    match resource.agent_class:
        case "ocf":
            return Call((operation,), ocf_environment(resource, parameters, meta, around))
        case "lsb":
            return Call((_status_for_monitor(operation),), dict(around.environment))
        case "heartbeat":
            arguments = (*heartbeat_arguments(parameters), _status_for_monitor(operation))
            return Call(arguments, dict(around.environment))
        case _:
            raise CallError(f"unknown agent class {resource.agent_class!r}")


def ocf_environment(
    resource: Resource, parameters: Mapping[str, str], meta: Mapping[str, str], around: Surroundings
) -> dict[str, str]:
    environment = {
        **around.environment,
        "OCF_RA_VERSION_MAJOR": "1",
        "OCF_RA_VERSION_MINOR": "1",
        "OCF_ROOT": around.ocf_root,
        "OCF_RESOURCE_INSTANCE": resource.id,
        "OCF_RESOURCE_TYPE": resource.agent_type,
        "OCF_RESOURCE_PROVIDER": resource.provider,
        "OCF_EXIT_REASON_PREFIX": EXIT_REASON_PREFIX,
    }
    for name, value in sorted(parameters.items()):
        if name == "OCF_CHECK_LEVEL":
            environment[name] = value
        else:
            environment[f"OCF_RESKEY_{name}"] = value
    for name, value in sorted(meta.items()):
        name = name.replace("-", "_").removeprefix("CRM_meta_")
        if name in ("OCF_CHECK_LEVEL", "crm_feature_set"):
            environment[name if name.isupper() else f"OCF_RESKEY_{name}"] = value
        elif name != "op_target_rc":  # meant for the cluster, not the agent
            environment[f"OCF_RESKEY_CRM_meta_{name}"] = value
    if environment.get("OCF_RESKEY_CRM_meta_interval", "0") != "0" and _logs_by_default(around.environment):
        environment["HA_LOGFACILITY"] = ""  # many agents log a line at every monitor. lrmd logs a failure's cause
    return environment


def _logs_by_default(environment: Mapping[str, str]) -> bool:
    """Return True if agents log to syslog although no environment file has asked for that, or for debugging."""
    is_asked = "PCMK_logfacility" in environment or environment.get("HA_debug", "0") != "0"
    return environment.get("HA_LOGFACILITY") == "daemon" and not is_asked


def heartbeat_arguments(parameters: Mapping[str, str]) -> tuple[str, ...]:
    """Return the values of the parameters named 1, 2, 3 and so on, in numeric order. Gaps are skipped."""
    numbered = sorted((int(name), value) for name, value in parameters.items() if name.isascii() and name.isdigit())
    if len(numbered) > MAX_HEARTBEAT_ARGUMENTS:
        raise CallError(f"{len(numbered)} arguments exceed the limit of {MAX_HEARTBEAT_ARGUMENTS}")
    return tuple(value for _, value in numbered)


def ocf_code(agent_class: str, operation: str, exit_code: int, stdout: str) -> int:
    """Return the OCF code for the exit code and output of an agent of any class."""
    match agent_class:
        case "lsb" if operation in STATUS_OPERATIONS:
            return LSB_STATUS.get(exit_code, codes.ERR_GENERIC)
        case "heartbeat" if operation in STATUS_OPERATIONS:
            return heartbeat_status(exit_code, stdout)
        case "lsb" | "heartbeat":
            return exit_code if exit_code <= codes.NOT_RUNNING else codes.ERR_GENERIC
        case _:
            is_defined = exit_code <= codes.FAILED_PROMOTED or exit_code in codes.WITHOUT_DEGRADATION
            return exit_code if is_defined else codes.ERR_GENERIC


def heartbeat_status(exit_code: int, stdout: str) -> int:
    """Return the OCF code for `status` of a Heartbeat script.

    Its output decides, except for exit code 5 (not installed).
    """
    if exit_code == codes.ERR_INSTALLED:
        return codes.ERR_INSTALLED
    words = stdout.lower()
    if "stopped" in words or NOT_RUNNING_WORDS.search(words):
        return codes.NOT_RUNNING
    if "running" in words or "OK" in stdout:
        return codes.SUCCESS
    return codes.NOT_RUNNING


def exit_reason(stderr: str) -> str:
    """Return the last `ocf-exit-reason:` that the agent printed, or ""."""
    return _last_after(EXIT_REASON_PREFIX, stderr)


def logged_error(stderr: str) -> str:
    """Return the last error that the agent logged with ocf_log, or "". Many agents give no other reason."""
    return _last_after(LOGGED_ERROR, stderr)


def guess_error(stderr: str) -> str:
    """Return the first line that looks like an error message, or else the last line.

    Init scripts have no exit reason.
    """
    lines = [line for line in stderr.splitlines() if line.strip()]
    chosen = next(filter(ERROR_WORDS.search, lines), lines[-1] if lines else "")
    return clean(chosen, MAX_EXIT_REASON_LENGTH)


def agent_message(output: str, reason: str, *, with_warnings: bool = False) -> str:
    """Return the last error in an agent's output that adds to its exit reason, or "".

    An agent often logs the cause, or lets a program print it, and then gives a general exit reason. The line goes into
    the CIB, which more users can read than the log. So other output, such as a shell's trace, is never chosen.
    """
    if len(output) >= MAX_OUTPUT_LENGTH:
        return ""  # the end is cut off, and an earlier error need not be the cause
    levels = ("CRIT", "ERROR", "WARNING") if with_warnings else ("CRIT", "ERROR")
    for line in reversed(output.splitlines()):
        if line.startswith((EXIT_REASON_PREFIX, "+")):
            continue
        if logged := _LOG_LINE.search(line):
            text = logged[2] if logged[1] in levels else ""
        elif line[:1].isspace():
            continue  # it continues another line
        else:
            text = line if ERROR_WORDS.search(line) or _MISSING_WORDS.search(line) else ""
        if (text := clean(text, MAX_EXIT_REASON_LENGTH)) and text not in reason:
            return mask(text)
    return ""


def _last_after(mark: str, text: str) -> str:
    for line in reversed(text.splitlines()):
        _, found, reason = line.partition(mark)
        if found:
            return clean(reason, MAX_EXIT_REASON_LENGTH)
    return ""


def clean(text: str, limit: int) -> str:
    """Return at most `limit` characters of the text, with those replaced that a log or XML attribute cannot hold."""
    return NOT_PRINTABLE.sub("?", text).strip()[:limit]


def _status_for_monitor(operation: str) -> str:
    return "status" if operation == "monitor" else operation
