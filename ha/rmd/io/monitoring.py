# SPDX-License-Identifier: GPL-2.0-or-later
"""The channels on which one supervised process shows apphbd that it is alive. They are recreated for each start."""

from __future__ import annotations

import os

from ha.apphbd.io.pulse import make_page
from ha.rmd.io.log import Log
from ha.rmd.io.notify import NotifySocket
from ha.rmd.io.options import WorkerConfig


class Monitoring:
    """Owns a worker's shared memory page, or a program's NOTIFY_SOCKET."""

    def __init__(self, config: WorkerConfig, log: Log) -> None:
        self._config = config
        self._log = log
        self.notify: NotifySocket | None = None
        """The socket of the running program; None for a worker, and for a program that gets none."""
        self.pulse: int | None = None
        """The descriptor of the page to which the running worker writes its heartbeats."""

    def open_notify_socket(self) -> None:
        """Create the socket before the fork. A failure raises OSError only if the program must report readiness."""
        self._close_notify_socket()
        config = self._config
        if not config.notify.offered:
            return
        try:
            self.notify = NotifySocket(config.options.root, config.name, config.notify, config.notify_uid)
        except OSError as error:
            self._log.warn(f"{config.name}: no NOTIFY_SOCKET: {error.strerror}")
            if config.notify.start_deadline_ms:
                raise

    def open_pulse(self) -> None:
        """Create the page before the fork. If that fails, the worker sends its heartbeats as messages."""
        self._close_pulse()
        try:
            self.pulse = make_page(self._config.name)
        except OSError as error:
            self._log.warn(
                f"{self._config.name}: cannot create shared memory for its heartbeats; sending them as messages: "
                f"{error.strerror}"
            )

    def close(self) -> None:
        self._close_pulse()
        self._close_notify_socket()

    def _close_notify_socket(self) -> None:
        if self.notify is not None:
            self.notify.close()
            self.notify = None

    def _close_pulse(self) -> None:
        if self.pulse is not None:
            os.close(self.pulse)
            self.pulse = None
