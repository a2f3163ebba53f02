# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the end of ha-log, in the text or JSON format that `ha.logd.model` writes."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from datetime import datetime
from pathlib import Path
from typing import Any, BinaryIO

import msgspec

from ha.lib.escaping import printable
from ha.lib.log_events import LogEvent, event_of
from ha.logd.io.settings import read_settings
from ha.logd.model import EVENT_SEPARATOR
from ha.root import Root

MAX_LOG_BYTES = 32 * 1024 * 1024
"""At most this much is read, from the end of a log."""
MAX_LINE_BYTES = 64 * 1024
"""Longer lines are rejected. logd never writes one, because it limits texts and events."""

_TEXT = re.compile(
    r"(?P<time>\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z) (?P<node>\S{1,100}) "
    r"(?P<module>[^\s\[]{1,64})\[(?P<pid>\d{1,10})\]: (?P<level>debug|info|notice|warning|error|critical): (?P<text>.*)"
)
_FIELDS = msgspec.json.Decoder(dict[str, Any])


class LogLine(msgspec.Struct, frozen=True):
    """One parsed log line. `at_ms` is Unix time by the clock of `node`. The text has no control characters."""

    at_ms: int
    node: str
    module: str
    pid: int
    level: str
    text: str
    event: LogEvent | None = None
    """The line's structured event. None if it has none, or one that this release does not know."""

    @property
    def process(self) -> tuple[str, str, int]:
        return self.node, self.module, self.pid


class _JsonLine(msgspec.Struct, frozen=True):
    time: str
    node: str
    module: str
    pid: int
    level: str
    text: str
    event: msgspec.Raw = msgspec.Raw()


class LogFile(msgspec.Struct):
    """The lines parsed from one log file, which is local or was sent by another node."""

    name: str
    lines: list[LogLine]
    unreadable: int = 0
    """The number of lines that are not in logd's format."""
    is_cut: bool = False
    """True if only the end of the file was read."""

    @property
    def begins_ms(self) -> int | None:
        return min((line.at_ms for line in self.lines), default=None)


def parse(raw: bytes) -> LogLine | None:
    """Parse one line without its newline. Return None if it is not in logd's format."""
    if len(raw) > MAX_LINE_BYTES:
        return None
    try:
        if raw.startswith(b"{"):
            found = msgspec.json.decode(raw, type=_JsonLine)
            return LogLine(_unix_ms(found.time), printable(found.node), printable(found.module), found.pid,
                           printable(found.level), printable(found.text), _event(bytes(found.event)))  # fmt: skip
        match = _TEXT.fullmatch(raw.decode("utf-8"))
        if match is None:
            return None
        text, _, event = match["text"].partition(EVENT_SEPARATOR)
        return LogLine(_unix_ms(match["time"]), printable(match["node"]), printable(match["module"]),
                       int(match["pid"]), match["level"], printable(text), _event(event.encode()))  # fmt: skip
    except (msgspec.DecodeError, ValueError, OverflowError, RecursionError):
        return None


def _event(data: bytes) -> LogEvent | None:
    """Decode an event and escape its strings. Return None for a damaged one, so that its line is still shown."""
    if not data:
        return None
    try:
        fields = _FIELDS.decode(data)
    except msgspec.DecodeError:
        return None
    return event_of({name: _printable_value(value) for name, value in fields.items()})


def _printable_value(value: Any) -> Any:
    if isinstance(value, list):
        return [_printable_value(item) for item in value]
    return printable(value) if isinstance(value, str) else value


def _unix_ms(stamp: str) -> int:
    """Convert an ISO 8601 timestamp to Unix milliseconds. Raises ValueError if it is invalid or has no time zone."""
    moment = datetime.fromisoformat(stamp)
    if moment.tzinfo is None:
        raise ValueError(stamp)
    return round(moment.timestamp() * 1000)


def read_log(path: Path, *, containing: Sequence[bytes] = (), max_bytes: int = MAX_LOG_BYTES) -> LogFile:
    """Return the lines of a log; with `containing`, only those with one of these marks. Raises OSError."""
    with path.open("rb") as file:
        return read_from(file, str(path), 0, containing=containing, max_bytes=max_bytes)[0]


def read_from(
    file: BinaryIO, name: str, offset: int, *, containing: Sequence[bytes] = (), max_bytes: int = MAX_LOG_BYTES
) -> tuple[LogFile, int]:
    """Return the whole lines from `offset` on, and the offset after them. Raises OSError."""
    begin = file.seek(max(offset, file.seek(0, 2) - max_bytes))
    data = file.read(max_bytes)
    return lines_of(name, data, containing=containing, is_cut=begin > offset), begin + data.rfind(b"\n") + 1


def lines_of(name: str, data: bytes, *, containing: Sequence[bytes] = (), is_cut: bool = False) -> LogFile:
    """Parse the complete lines of a log's text. With `is_cut`, the text starts in the middle of the file."""
    raws = data.split(b"\n")
    # Skip the unterminated last line, which logd may still be writing, and a first line that may be partial.
    raws = raws[1 if is_cut else 0 : -1]
    found = LogFile(name, [], is_cut=is_cut)
    for raw in (each.removesuffix(b"\r") for each in raws):
        if not raw or (containing and not any(mark in raw for mark in containing)):
            continue
        line = parse(raw)
        if line is None:
            found.unreadable += 1
        else:
            found.lines.append(line)
    return found


def own_logs(root: Root) -> Iterator[Path]:
    """Yield the paths of this node's logs: the last rotated one, then the current one. Raises
    ha.logd.model.ConfigError.
    """
    logfile = read_settings(root).logfile
    if not logfile:
        return
    path = root.path(logfile)
    for candidate in (path.with_name(path.name + ".1"), path):
        if candidate.exists():
            yield candidate
