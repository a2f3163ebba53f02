# SPDX-License-Identifier: GPL-2.0-or-later
"""Parses a datagram of systemd's sd_notify protocol, which consists of `NAME=value` lines.

apphbd supports READY=1, WATCHDOG=1, WATCHDOG=trigger, WATCHDOG_USEC, STOPPING=1, STATUS and MAINPID. It ignores all
other names, as the protocol requires.

Source: sd_notify(3).
"""

from __future__ import annotations

from ha.apphbd.msg import Notice

MAX_NOTICE_BYTES = 4096
"""A longer datagram is refused. Source: NOTIFY_BUFFER_MAX of systemd is PIPE_BUF."""

MAX_STATUS_LENGTH = 255
"""STATUS is truncated to this many characters."""

MIN_WATCHDOG_MS = 10
MAX_WATCHDOG_MS = 7 * 86_400_000
"""Longer watchdog intervals are reduced to this: one week."""

USEC_INFINITY = 2**64 - 1
MAX_PID = 2**22
"""PID_MAX_LIMIT of 64-bit Linux, proc(5)."""


class NoticeError(ValueError):
    """The datagram is not a valid notification."""


def parse(data: bytes, module: str, pid: int) -> tuple[Notice, list[str]]:
    """Parse a datagram of the program `module`, which rmd started as `pid`. Raises NoticeError if it is malformed.

    Return the notice and an error message for each invalid value. If a name is repeated, its last value applies.
    """
    if len(data) > MAX_NOTICE_BYTES:
        raise NoticeError(f"longer than {MAX_NOTICE_BYTES} bytes")
    try:
        text = data.decode("utf-8")
    except UnicodeDecodeError as error:
        raise NoticeError(f"not UTF-8: {error.reason} at byte {error.start}") from error
    values: dict[str, str] = {}
    for line in text.split("\n"):
        name, equals, value = line.partition("=")
        if equals:
            values[name] = value
        elif line:
            raise NoticeError(f"invalid line {line[:40]!r}: expected NAME=VALUE")
    errors: list[str] = []
    watchdog_us = _number(values, "WATCHDOG_USEC", USEC_INFINITY, errors)
    return Notice(
        module=module,
        pid=pid,
        ready=_is_one_of(values, "READY", ("1",), errors) == "1",
        watchdog=_is_one_of(values, "WATCHDOG", ("1", "trigger"), errors),
        stopping=_is_one_of(values, "STOPPING", ("1",), errors) == "1",
        status=_status(values.get("STATUS")),
        watchdog_ms=None if watchdog_us is None else _watchdog_ms(watchdog_us, errors),
        main_pid=_number(values, "MAINPID", MAX_PID, errors) or None,
    ), errors


def _is_one_of(values: dict[str, str], name: str, words: tuple[str, ...], errors: list[str]) -> str:
    value = values.get(name, "")
    if value and value not in words:
        errors.append(f"invalid {name} {value[:40]!r}: expected {' or '.join(words)}")
        return ""
    return value


def _number(values: dict[str, str], name: str, high: int, errors: list[str]) -> int | None:
    value = values.get(name)
    if value is None:
        return None
    if not value.isascii() or not value.isdigit() or len(value) > len(str(high)) or int(value) > high:
        errors.append(f"invalid {name} {value[:40]!r}: expected a number up to {high}")
        return None
    return int(value)


def _watchdog_ms(usec: int, errors: list[str]) -> int | None:
    """Convert WATCHDOG_USEC to milliseconds. Return 0 if it ends the monitoring, and None if it is invalid."""
    if usec in (0, USEC_INFINITY):
        return 0
    if usec < MIN_WATCHDOG_MS * 1000:
        errors.append(f"WATCHDOG_USEC {usec} is less than {MIN_WATCHDOG_MS} ms")
        return None
    return min(usec // 1000, MAX_WATCHDOG_MS)


def _status(text: str | None) -> str | None:
    """Truncate a STATUS text and replace its control characters, so that it is safe to print on a terminal."""
    if text is None:
        return None
    return "".join(letter if letter.isprintable() else "?" for letter in text[:MAX_STATUS_LENGTH])
