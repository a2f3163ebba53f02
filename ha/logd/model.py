# SPDX-License-Identifier: GPL-2.0-or-later
"""The log settings of ha.cf and logd.cf, the formats of log lines, and the requests of logd's core.

Sources: ha.cf(5) and logd.cf of Heartbeat 3.0.6 (logfile, debugfile, logfacility, debug; logmode, entity ...);
`logformat json` is an extension. RFC 5424 for syslog's numbers, RFC 3339 for time,
systemd.journal-fields(7) for the journal.
"""

from __future__ import annotations

import json
from datetime import UTC, datetime
from typing import Any, Literal, TypeAlias

import msgspec
from msgspec.structs import replace

from ha.lib.directives import ConfigError, absolute_path, directives
from ha.lib.escaping import printable
from ha.lib.log_events import DcElected, OperationFinished, event_of
from ha.lib.machine import Level
from ha.logd.msg import SEVERITY, Record

MAX_LINE_CHARACTERS = 8_192
"""A longer text is truncated, and its full length is appended."""

MAX_NAME_CHARACTERS = 64

MAX_EVENT_CHARACTERS = 24_000
"""A longer event is left out of its line."""

EVENT_SEPARATOR = "\t"
"""In the text format, precedes the event as JSON. Tabs in the sentence are escaped, so no text can forge an event."""

Format: TypeAlias = Literal["text", "json"]
Target: TypeAlias = Literal["log", "debug", "syslog"]

LEVELS: tuple[Level, ...] = ("debug", "info", "notice", "warning", "error", "critical")
"""From the least to the most urgent."""

FACILITIES: dict[str, int] = {
    "kern": 0, "user": 1, "mail": 2, "daemon": 3, "auth": 4, "syslog": 5, "lpr": 6, "news": 7, "uucp": 8, "cron": 9,
    "authpriv": 10, "ftp": 11, "local0": 16, "local1": 17, "local2": 18, "local3": 19, "local4": 20, "local5": 21,
    "local6": 22, "local7": 23,
}  # fmt: skip


DEFAULT_FACILITY = "daemon"

OCF_NOT_RUNNING = 7


class Settings(msgspec.Struct, frozen=True):
    """The log settings. File paths do not include the node's root directory, and "" disables a file."""

    logfile: str = "/var/log/heartbeat/ha-log"
    debugfile: str = "/var/log/heartbeat/ha-debug"
    facility: str = ""
    """A key of FACILITIES, or "" to disable syslog."""
    is_facility_default: bool = False
    """No file sets `facility`. syslog then gets only notices and what is more urgent, and may be absent."""
    has_journal: bool = False
    """systemd's journal serves as syslog, and is sent its native format."""
    format: Format = "text"
    level: Level = "info"
    mode: int = 0o640
    warnings: tuple[str, ...] = ()


_UNUSED_OF_LOGD_CF = frozenset({"entity", "syslogprefix", "useapphbd", "sendqlen", "recvqlen", "syslogmsgfmt"})


def read_ha_cf(text: str, source: str, settings: Settings) -> Settings:
    """Return the settings updated by the log directives of ha.cf, ignoring all others. Raises ConfigError."""
    for directive in (line.last_word for line in directives(text, source) if line.value):
        value, where = directive.value, directive.where
        match directive.name:
            case "logfile":
                settings = replace(settings, logfile=absolute_path(directive))
            case "debugfile":
                settings = replace(settings, debugfile=absolute_path(directive))
            case "logfacility":
                settings = replace(settings, facility=_facility(value, where), is_facility_default=False)
            case "logformat":
                settings = replace(settings, format=log_format(value, where))
            case "debug":
                settings = replace(settings, level="debug" if value.lstrip("+-0")[:1].isdigit() else "info")
    return settings


def read_logd_cf(text: str, source: str, settings: Settings) -> Settings:
    """Return the settings updated by logd.cf. Raises ConfigError, also for an unknown directive."""
    for directive in directives(text, source):
        value, where = directive.value, directive.where
        match directive.name:
            case "logfile":
                settings = replace(settings, logfile=absolute_path(directive))
            case "debugfile":
                settings = replace(settings, debugfile=absolute_path(directive))
            case "logfacility":
                settings = replace(settings, facility=_facility(value, where), is_facility_default=False)
            case "logformat":
                settings = replace(settings, format=log_format(value, where))
            case "logmode":
                settings = replace(settings, mode=_mode(value, where))
            case name if name in _UNUSED_OF_LOGD_CF:
                settings = replace(settings, warnings=(*settings.warnings, f"{where}: {name} has no effect"))
            case name:
                raise ConfigError(f"{where}: unknown directive {name!r}")
    return settings


def _facility(value: str, where: str) -> str:
    name = value.lower()
    if name == "none":
        return ""
    if name not in FACILITIES:
        raise ConfigError(f"{where}: invalid logfacility {value!r}: expected none or one of {', '.join(FACILITIES)}")
    return name


def log_format(value: str, where: str) -> Format:
    match value.lower():
        case "text":
            return "text"
        case "json":
            return "json"
    raise ConfigError(f"{where}: invalid log format {value!r}: expected text or json")


def _mode(value: str, where: str) -> int:
    if not value or not set(value) <= set("01234567") or int(value, 8) > 0o777:
        raise ConfigError(f"{where}: invalid logmode {value!r}: expected an octal mode such as 0640")
    return int(value, 8)


# Lines ---------------------------------------------------------------------------------------------------------------


def stamp(at_ms: int) -> str:
    """Format Unix milliseconds as RFC 3339 in UTC, so that the logs of nodes in different time zones sort together."""
    try:
        return datetime.fromtimestamp(at_ms / 1000, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
    except (OverflowError, ValueError, OSError):
        return f"@{at_ms}ms"


def text_line(record: Record) -> str:
    """Format the record as one line of text, without a newline. Control characters are escaped."""
    name = printable(record.module)[:MAX_NAME_CHARACTERS]
    node = printable(record.node)[:MAX_NAME_CHARACTERS]
    line = f"{stamp(record.at_ms)} {node} {name}[{record.pid}]: {record.level}: {shortened(printable(record.text))}"
    event = _event_json(record.event)
    return line if event is None else f"{line}{EVENT_SEPARATOR}{event}"


def _event_json(event: dict[str, Any] | None) -> str | None:
    """Return the event as printable ASCII, or None if there is none or JSON cannot hold it within the limit."""
    if event is None:
        return None
    try:
        text = json.dumps(event, separators=(",", ":"), allow_nan=False)
    except (TypeError, ValueError, RecursionError):
        return None
    return text if len(text) <= MAX_EVENT_CHARACTERS else None


def json_line(record: Record) -> str:
    fields = {
        "time": stamp(record.at_ms),
        "node": record.node[:MAX_NAME_CHARACTERS],
        "module": record.module[:MAX_NAME_CHARACTERS],
        "pid": record.pid,
        "level": record.level,
        "text": shortened(record.text),
        "boot_ms": record.boot_ms,
    }
    if (event := _event_json(record.event)) is not None:
        fields["event"] = msgspec.Raw(event)
    return msgspec.json.encode(fields).decode("utf-8")


def system_log_line(record: Record, settings: Settings) -> str | None:
    """Return the record as it is sent to the journal or to syslog, or None if it does not belong there."""
    if record.level == "info" and _is_milestone(record.event):
        record = replace(record, level="notice")
    if settings.is_facility_default and record.level == "info":
        return None
    if record.is_in_journal and settings.facility == DEFAULT_FACILITY:  # systemd's facility for standard error
        return None
    return (journal_entry if settings.has_journal else syslog_line)(record, settings.facility)


def _is_milestone(fields: dict[str, Any] | None) -> bool:
    """Return True for the routine events that syslog gets as notices: a new DC, or a change of a resource's state."""
    match event_of(fields) if fields else None:
        case DcElected():
            return True
        case OperationFinished(operation="monitor" | "status") as monitor:
            return monitor.interval_ms > 0 and monitor.rc == OCF_NOT_RUNNING
        case OperationFinished(operation=operation):
            return operation != "notify"
        case _:
            return False


def syslog_line(record: Record, facility: str) -> str:
    """Format the record for the local syslog socket: priority, tag and text (RFC 3164, section 4.1)."""
    priority = FACILITIES[facility] * 8 + SEVERITY[record.level]
    return f"<{priority}>{_identifier(record)}[{record.pid}]: {_message(record)}"


def journal_entry(record: Record, facility: str) -> str:
    """Format the record as a datagram for the journal's native socket. No value contains a newline."""
    fields = {
        "MESSAGE": _message(record),
        "PRIORITY": SEVERITY[record.level],
        "SYSLOG_FACILITY": FACILITIES[facility],
        "SYSLOG_IDENTIFIER": _identifier(record),
        "SYSLOG_PID": record.pid,
        "HA_EVENT": _event_name(record),
    }
    return "".join(f"{name}={value}\n" for name, value in fields.items() if value != "")


def _identifier(record: Record) -> str:
    return f"ha-{printable(record.module)[:MAX_NAME_CHARACTERS]}"


def _message(record: Record) -> str:
    label = f"[{name}] " if (name := _event_name(record)) else ""
    return f"{record.level}: {label}{shortened(printable(record.text))}"


def _event_name(record: Record) -> str:
    name = (record.event or {}).get("name")
    return printable(name)[:MAX_NAME_CHARACTERS] if isinstance(name, str) else ""


def shortened(text: str) -> str:
    if len(text) <= MAX_LINE_CHARACTERS:
        return text
    return f"{text[:MAX_LINE_CHARACTERS]} ... ({len(text)} characters)"


# Requests of the core ------------------------------------------------------------------------------------------------


class Write(msgspec.Struct, frozen=True):
    """Append these lines to the target. Outcome: Written, or the OSError that prevented it."""

    target: Target
    lines: tuple[str, ...]


class Written(msgspec.Struct, frozen=True):
    """All lines have been passed to the kernel. They are not synced."""


class ReopenFiles(msgspec.Struct, frozen=True):
    """Close and reopen the log files. Outcome: Written."""


class Collect(msgspec.Struct, frozen=True):
    """Run `ha report` for the last `seconds` on this node. Outcome: Collected."""

    seconds: int
    logs_only: bool
    max_bytes: int


class Collected(msgspec.Struct, frozen=True):
    """The archive that `ha report` has written, or in `trouble` the reason why there is none."""

    archive: bytes = b""
    trouble: str = ""
