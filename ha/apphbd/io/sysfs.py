# SPDX-License-Identifier: GPL-2.0-or-later
"""Learns about a watchdog without opening it, because opening starts it.

Only drivers on the kernel's watchdog core appear in sysfs. Older ones, such as ib700wdt, have just /dev/watchdog.
Source: Linux Documentation/ABI/testing/sysfs-class-watchdog; older kernels lack some of its attributes.
"""

from __future__ import annotations

import os
import stat
from pathlib import Path

from ha.apphbd.model.driver import Driver, Kind

SYSFS = Path("/sys")
FIRST_WATCHDOG = os.makedev(10, 130)
"""The device number of /dev/watchdog, which the watchdog core gives to watchdog0 as its second number."""


def kind_of(status: os.stat_result) -> Kind:
    """Classify a file as a watchdog or not. A character device unknown to sysfs counts as one, as in a container."""
    if stat.S_ISREG(status.st_mode):
        return Kind.FILE
    if not stat.S_ISCHR(status.st_mode):
        return Kind.OTHER
    subsystem = folder_of(status) / "subsystem"
    if status.st_rdev == FIRST_WATCHDOG or not subsystem.exists() or subsystem.resolve().name == "watchdog":
        return Kind.WATCHDOG
    return Kind.OTHER_CHARACTER_DEVICE


def folder_of(status: os.stat_result) -> Path:
    """Return the sysfs folder of a character device, which may not exist. Both names of watchdog0 give the same."""
    if status.st_rdev == FIRST_WATCHDOG:
        return (SYSFS / "class/watchdog/watchdog0").resolve()
    return (SYSFS / f"dev/char/{os.major(status.st_rdev)}:{os.minor(status.st_rdev)}").resolve()


def read_driver(status: os.stat_result) -> Driver:
    folder = folder_of(status)
    nowayout = _number(folder / "nowayout")
    return Driver(
        nowayout=None if nowayout is None else bool(nowayout),
        options=_number(folder / "options"),
        timeout_ms=1000 * (_number(folder / "timeout") or 0),
        min_timeout_ms=1000 * (_number(folder / "min_timeout") or 0),
        max_timeout_ms=1000 * (_number(folder / "max_timeout") or 0),
    )


def _number(attribute: Path) -> int | None:
    """Return None if the kernel or the driver lacks the attribute."""
    try:
        return int(attribute.read_bytes(), 0)
    except (OSError, ValueError):
        return None
