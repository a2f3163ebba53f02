# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds out how a service has ended, for the exit reason. Source: org.freedesktop.systemd1(5)."""

from __future__ import annotations

import re
import string
from collections.abc import Generator, Sequence
from typing import Any

from msgspec import Struct

from ha.lib.masking import MASK, is_secret_name, mask
from ha.lrm.core.unit_steps import SERVICE, Step, get_property
from ha.lrm.model.classes import MAX_EXIT_REASON_LENGTH, clean
from ha.lrm.model.units import unit_path

JOURNAL_LINES = 3
MAX_LINE_LENGTH = 250
_KEY_LINE = re.compile(r"[A-Za-z0-9+/]{20,}=*|[A-Za-z0-9+/]+=+")
"""A line of base64, as in a private key."""
_EXITED, _KILLED, _DUMPED = 1, 2, 3
"""The values of si_code, as in waitid(2)."""


class Ending(Struct, frozen=True):
    text: str
    """For example "its process exited with status 1"."""
    since_s: float
    """The Unix time at which the command that has ended was started."""
    is_by_signal: bool


def find_ending(unit: str) -> Generator[Step, Any, Ending | None]:
    """Return the end of the command that has failed, or else of the main process. None if systemd knows of neither."""
    if not unit.endswith(".service"):
        return None
    path = unit_path(unit)
    for setting in ("ExecStartPre", "ExecStart", "ExecStartPost"):
        for command in (yield from get_property(path, SERVICE, setting, list)):
            match command:
                case (_, _, False, int() as since_us, *_, int() as code, int() as status) if code and status:
                    return _ending(f"its {setting}", code, status, since_us)
    code = yield from get_property(path, SERVICE, "ExecMainCode", int)
    if code not in (_EXITED, _KILLED, _DUMPED):
        return None
    status = yield from get_property(path, SERVICE, "ExecMainStatus", int)
    since_us = yield from get_property(path, SERVICE, "ExecMainStartTimestamp", int)
    return _ending("its main process", code, status, since_us)


def _ending(subject: str, code: int, status: int, since_us: int) -> Ending:
    how = "exited with status" if code == _EXITED else "was killed by signal"
    return Ending(f"{subject} {how} {status}", since_us / 1_000_000, is_by_signal=code != _EXITED)


def explained(reason: str, ending: Ending | None, journal: Sequence[str]) -> str:
    """Return the exit reason with the ending, and with as many of the last lines as fit. Their secrets are masked."""
    reason = f"{reason}: {ending.text}" if ending is not None else reason
    lines = [clean(_masked(line), MAX_LINE_LENGTH) for line in journal if line.strip()][-JOURNAL_LINES:]
    while len(lines) > 1 and len(reason) + len(" | ".join(lines)) > MAX_EXIT_REASON_LENGTH:
        del lines[0]
    return f"{reason}; its last lines: {' | '.join(lines)}" if lines else reason


def _masked(line: str) -> str:
    """Also mask the word after the name of a secret, because programs quote a wrong line of their settings."""
    if _KEY_LINE.fullmatch(line.strip()):
        return MASK
    words = mask(line).split()
    follows_name = [False, *(is_secret_name(each.strip(string.punctuation)) and MASK not in each for each in words)]
    return " ".join(MASK if is_secret else each for each, is_secret in zip(words, follows_name, strict=False))
