# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs `ha.rmd.core.lifecycle`: turns signals and requests into its events, and carries out its effects.

supervisor's `options.mood` is both an input and an output. Its signal handler and supervisorctl write a request into
it, and its processes read it to decide whether they may start. So a mood that differs from the core's mode is a
request: `review` passes it to the core and resets the mood.
"""

from __future__ import annotations

import contextlib
from typing import NoReturn

from supervisor.medusa import asyncore_25 as asyncore
from supervisor.states import SupervisorStates

from ha.apphbd.io import registrations
from ha.lib.log_events import NodeResetting
from ha.lib.machine import Execute, Local, Note, Send
from ha.rmd.core import actions
from ha.rmd.core.lifecycle import (
    CheckFinished,
    Lifecycle,
    LifecycleEvent,
    Mode,
    ProgramsStopped,
    ReloadRequested,
    StopRequested,
    TimePassed,
)
from ha.rmd.io import clock
from ha.rmd.io.config_check import ConfigCheck
from ha.rmd.io.lease import LeaseKeeper
from ha.rmd.io.log import Log
from ha.rmd.io.options import RootOptions
from ha.rmd.io.reset import reset_machine
from ha.rmd.io.rmd_socket import RmdSocket
from ha.rmd.io.stopping import STOP_ASKED
from ha.rmd.io.workers import WorkerTable
from ha.rmd.model import Reset, Settings
from ha.rmd.msg import ResetNode

MOODS = {
    Mode.RUNNING: SupervisorStates.RUNNING,
    Mode.RELOADING: SupervisorStates.RESTARTING,
    Mode.EXITING: SupervisorStates.SHUTDOWN,
}


class LifecycleRunner:
    """The I/O adapter of the lifecycle core. Its methods raise ExitNow to end rmd's loop for a reload or a reset."""

    def __init__(
        self, options: RootOptions, settings: Settings, workers: WorkerTable, socket: RmdSocket, lease: LeaseKeeper,
        log: Log,
    ) -> None:  # fmt: skip
        self.core = Lifecycle(settings.leave_timeout_ms)
        self.reload_is_due = False
        """The loop has been ended in order to re-execute rmd."""
        self._options = options
        self._root = options.root
        self._reset_method = settings.reset
        self._workers = workers
        self._socket = socket
        self._lease = lease
        self._log = log
        self._check: ConfigCheck | None = None

    def review(self) -> None:
        """Pass pending requests, the result of the configuration check and the time to the core. Called every turn."""
        requested, current = self._options.mood, MOODS[self.core.mode]
        if requested != current:
            self._options.mood = current
            self.handle(StopRequested() if requested == SupervisorStates.SHUTDOWN else ReloadRequested())
        if self._check is not None and self._check.reason is not None:
            problem, self._check = self._check.reason, None
            self.handle(CheckFinished(problem))
        self.handle(TimePassed())
        if self.core.mode is Mode.RELOADING and self._workers.stop_programs():
            self.handle(ProgramsStopped())

    def reset(self, reason: str) -> None:
        """Reset the node, because it cannot continue safely."""
        self.handle(ResetNode(reason=reason))

    def handle(self, event: LifecycleEvent) -> None:
        """Pass one event to the core and carry out the effects."""
        before = self.core.mode
        effects = self.core.step(event, self._workers.managers(), clock.now())
        if self.core.mode is not before:  # otherwise the mood may hold a request that `review` has not seen yet
            self._options.mood = MOODS[self.core.mode]
        for effect in effects:
            match effect:
                case Note():
                    self._log.write(effect)
                case Send(Local() as worker, message):
                    self._socket.send(worker, message)
                case Execute(request=request):
                    self._execute(request)
                case _:
                    raise AssertionError(effect)

    def _execute(self, request: object) -> None:
        match request:
            case actions.RecordStopRequest():
                with contextlib.suppress(OSError):  # a full or missing run directory must not prevent the stop
                    (self._root.run_dir / STOP_ASKED).touch()
            case actions.ReleaseWatchdogLease():
                self._lease.release()
            case actions.EndWorkers():
                assert self._options.mood == SupervisorStates.SHUTDOWN  # in this mood the loop stops the workers
            case actions.ResetMachine(reason, panics):
                self._reset_machine(reason, panics=panics)
            case actions.StartCheck():
                self._start_check()
            case actions.KillCheck():
                assert self._check is not None
                self._check.end()
            case actions.ExecuteNewImage():
                self.reload_is_due = True
                raise asyncore.ExitNow
            case _:
                raise AssertionError(request)

    def _start_check(self) -> None:
        try:
            self._check = ConfigCheck(self._root, self._options.pidhistory)
        except OSError as error:  # out of processes or descriptors, or the interpreter was removed
            self.handle(CheckFinished(str(error.strerror)))

    def _reset_machine(self, reason: str, *, panics: bool) -> NoReturn:
        """Kill all workers and reset the machine. If no reset is possible, as in a container, rmd just exits."""
        how = self._reset_method
        if panics and how is Reset.NONE and not self._root.prefix:  # a node with its own root must not reboot its host
            how = Reset.REBOOT
        self._log.critical(f"resetting this node: {reason} (rmd.cf: reset {how.value})", NodeResetting())
        self._workers.kill_all()
        self._log.flush()
        self._log.critical(f"every worker was killed; {reset_machine(how, self._root)}")
        with contextlib.suppress(OSError):  # as a reboot would; otherwise the next start finds the same failure
            (self._root.run_dir / registrations.FILE).unlink()
        raise asyncore.ExitNow
