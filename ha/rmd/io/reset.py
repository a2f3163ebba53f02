# SPDX-License-Identifier: GPL-2.0-or-later
"""Resets the machine, where rmd.cf allows it.

Source: Linux Documentation/admin-guide/sysrq.rst ('b'), reboot(2).
"""

from __future__ import annotations

import ctypes
import os

from ha.rmd.model import Reset
from ha.root import Root

RB_AUTOBOOT = 0x01234567


def reset_machine(how: Reset, root: Root) -> str:
    """Reset the machine. If the call returns, its result is a sentence for the log about the outcome.

    SYSRQ and REBOOT do not return when they succeed.
    """
    match how:
        case Reset.SYSRQ:
            try:
                with root.path("/proc/sysrq-trigger").open("w", encoding="ascii") as trigger:
                    trigger.write("b")
            except OSError as error:
                return f"sysrq-trigger: {error.strerror}"
            return "triggered sysrq 'b'"
        case Reset.REBOOT:
            libc = ctypes.CDLL(None, use_errno=True)
            libc.reboot(RB_AUTOBOOT)
            return f"reboot(2): {os.strerror(ctypes.get_errno())}"
        case Reset.WATCHDOG:
            return "the watchdog is no longer fed"
    return "rmd.cf does not allow a reset of the machine"
