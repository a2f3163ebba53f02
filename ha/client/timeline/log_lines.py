# SPDX-License-Identifier: GPL-2.0-or-later
"""Lines of ha-log, as text or JSON (`ha.logd.model` writes them), read from the ends of files with named limits."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from datetime import datetime
from pathlib import Path
from typing import Any, BinaryIO

import msgspec

from ha.escaping import printable
from ha.log_events import LogEvent, event_of
from ha.logd.daemon import read_settings
from ha.logd.model import EVENT_SEPARATOR
from ha.root import Root

MAX_LOG_BYTES = 32 * 1024 * 1024
"""Of a larger file only the last part is read."""
MAX_LINE_BYTES = 64 * 1024
"""logd writes no longer line: it limits texts and events."""

_TEXT = re.compile(
    r"(?P<time>\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z) (?P<node>\S{1,100}) "
    r"(?P<module>[^\s\[]{1,64})\[(?P<pid>\d{1,10})\]: (?P<level>debug|info|notice|warning|error|critical): (?P<text>.*)"
)
_FIELDS = msgspec.json.Decoder(dict[str, Any])


class LogLine(msgspec.Struct, frozen=True):
    """`at_ms` is Unix time by the clock of `node`. The text has no control characters."""

    at_ms: int
    node: str
    module: str
    pid: int
    level: str
    text: str
    event: LogEvent | None = None
    """None also for an event that this release does not know."""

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
    """What was found in one file, or in what another node has sent of one.

    `begins_ms` is the stamp of the first line that could be read, None without one.
    """

    name: str
    lines: list[LogLine]
    unreadable: int = 0
    """Lines that are not in logd's format."""
    is_cut: bool = False
    """The file is larger than was read."""

    @property
    def begins_ms(self) -> int | None:
        return min((line.at_ms for line in self.lines), default=None)


def parse(raw: bytes) -> LogLine | None:
    """One line without its end; None for what logd cannot have written."""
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
    """Return None for a damaged event, so that its line is still shown. Its strings are escaped like the text."""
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
    """Raises ValueError for what is no time, or one without its zone."""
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
    """A log's text, or the end of it."""
    raws = data.split(b"\n")
    # The last one has no end yet: logd may still be writing it. The first of a part may be half a line.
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
    """This node's log, where ha.cf and logd.cf put it; first the one that logrotate moved away last.

    Raises ha.logd.model.ConfigError.
    """
    logfile = read_settings(root).logfile
    if not logfile:
        return
    path = root.path(logfile)
    for candidate in (path.with_name(path.name + ".1"), path):
        if candidate.exists():
            yield candidate
