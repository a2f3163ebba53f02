# SPDX-License-Identifier: GPL-2.0-or-later
"""Monitoring for shell scripts: a relay process holds the registration, and sends a heartbeat for each input line.

A pipe closes both when its writer finishes and when it crashes. So a clean exit is recognised only by the line `end`
or, if the script is the relay's child, by its exit status.
"""

from __future__ import annotations

import os
import select
import signal
from collections.abc import Callable
from enum import Enum, auto

from ha.apphbd.client import Application, Refused
from ha.ipc.client import NotConnected

LAST_LINE = b"end"

STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT)
"""These signals end the monitoring without a failure, because `systemctl stop` must not reset the machine."""

CHECK_INTERVAL_S = 1.0
"""How often the relay checks whether apphbd has restarted. A hung script sends no line that would reveal it."""

READ_BYTES = 64 * 1024


class Outcome(Enum):
    SAID_END = auto()
    INPUT_ENDED = auto()
    STOPPED = auto()
    PROCESS_ENDED = auto()


class Relay:
    """Turns the lines on `descriptor` into heartbeats. Once it exists, STOP_SIGNALS only make `follow` return.

    While apphbd is unreachable, the relay calls `warn` once and keeps reading, so that the script's pipe does not
    break.
    """

    def __init__(self, descriptor: int, warn: Callable[[str], None]) -> None:
        self._warn = warn
        self._inputs = [descriptor]
        self._line = b""
        self._has_warned = False
        self._signals, wake = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        signal.set_wakeup_fd(wake, warn_on_full_buffer=False)
        for number in STOP_SIGNALS:
            signal.signal(number, lambda number, frame: None)
        self.stop_signal = 0
        """The number of the last stop signal received; 0 if there was none."""

    def follow(self, application: Application, life: int | None = None) -> Outcome:
        """Relay heartbeats until the input ends, a stop signal arrives, or the process with the pidfd `life` exits.

        Return which of these happened. The method may be called again afterwards.
        """
        while True:
            awaited = [self._signals, *self._inputs, *([] if life is None else [life])]
            ready = select.select(awaited, [], [], CHECK_INTERVAL_S)[0]
            if self._signals in ready:  # first: the same signal may have ended the script
                self.stop_signal = os.read(self._signals, READ_BYTES)[-1]
                return Outcome.STOPPED
            if life in ready:
                return Outcome.PROCESS_ENDED
            self._call_apphbd(application.stay_registered)
            if ready and (outcome := self._read(application)):
                return outcome

    def _read(self, application: Application) -> Outcome | None:
        data = os.read(self._inputs[0], READ_BYTES)
        if not data:
            self._inputs.clear()
            return Outcome.SAID_END if self._line == LAST_LINE else Outcome.INPUT_ENDED
        *lines, rest = (self._line + data).split(b"\n")
        self._line = rest[: len(LAST_LINE) + 1]  # enough to tell it from the last line, however long it gets
        if lines:
            self._call_apphbd(application.beat)
        return Outcome.SAID_END if LAST_LINE in lines else None

    def _call_apphbd(self, call: Callable[[], None]) -> None:
        try:
            call()
        except (NotConnected, Refused) as error:
            if not self._has_warned:
                self._warn(f"not monitored until apphbd is back: {error}")
            self._has_warned = True
        else:
            self._has_warned = False
