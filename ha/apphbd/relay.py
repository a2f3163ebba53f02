# SPDX-License-Identifier: GPL-2.0-or-later
"""For shell scripts that want to be watched: a process holds the registration for them, and beats for each line.

A pipe ends alike when its writer has finished and when it has crashed, so its end proves nothing. A good end is known
by a last line or, of a script that is this process's child, by its exit status.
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
"""Who is stopped by one of them has not failed: a `systemctl stop` must not reset the machine."""

LOOK_S = 1.0
"""A script that hangs writes no line at which a new apphbd would be found: that is looked for so often."""

READ_BYTES = 64 * 1024


class Outcome(Enum):
    SAID_END = auto()
    INPUT_ENDED = auto()
    STOPPED = auto()
    PROCESS_ENDED = auto()


class Relay:
    """Makes beats of the lines on `descriptor`. From its making on STOP_SIGNALS end no process, but `follow`.

    `warn` is told once of each time without an apphbd: that is no reason to break the script's pipe.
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
        """The last that has come."""

    def follow(self, application: Application, life: int | None = None) -> Outcome:
        """Until something ends, and may be called again then. `life` is a pidfd."""
        while True:
            awaited = [self._signals, *self._inputs, *([] if life is None else [life])]
            ready = select.select(awaited, [], [], LOOK_S)[0]
            if self._signals in ready:  # first: the same signal may have ended the script
                self.stop_signal = os.read(self._signals, READ_BYTES)[-1]
                return Outcome.STOPPED
            if life in ready:
                return Outcome.PROCESS_ENDED
            self._tell(application.stay_registered)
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
            self._tell(application.beat)
        return Outcome.SAID_END if LAST_LINE in lines else None

    def _tell(self, say: Callable[[], None]) -> None:
        try:
            say()
        except (NotConnected, Refused) as error:
            if not self._has_warned:
                self._warn(f"not monitored until apphbd is back: {error}")
            self._has_warned = True
        else:
            self._has_warned = False
