# SPDX-License-Identifier: GPL-2.0-or-later
"""Announces that the watchdog will reset the machine after rmd's exit."""

from __future__ import annotations

import os
import socket
import syslog
from collections.abc import Callable

from ha.apphbd.model.driver import StopNotice
from ha.rmd.io import log_files
from ha.root import Root


def announce(root: Root, notice: StopNotice, log: Callable[[str], None]) -> None:
    """Log the notice durably. Send a certain reset to syslog as an emergency, which goes to all terminals.

    `systemctl stop` shows none of rmd's output, and the reset may come before the kernel writes the log to disk.
    """
    log(notice.text)
    priority = syslog.LOG_DAEMON | (syslog.LOG_EMERG if notice.is_certain else syslog.LOG_WARNING)
    try:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as out:
            out.sendto(f"<{priority}>rmd: {notice.text}".encode(), str(root.path("/dev/log")))
    except OSError as error:
        log(f"cannot send the watchdog's announcement to syslog: {error.strerror}")
    log_files.WRITER.flush(log_files.LAST_LINES_S)
    try:
        with (root.log_dir / "rmd.log").open("rb") as file:
            os.fsync(file.fileno())
    except OSError as error:
        log(f"cannot flush rmd.log before the reset: {error.strerror}")
