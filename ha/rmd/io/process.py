# SPDX-License-Identifier: GPL-2.0-or-later
"""One supervised process: a worker that is forked from rmd's image, or an external program.

Differences from supervisor's Subprocess:

* A worker becomes RUNNING with its first heartbeat.
* A process that dies is restarted at once, or within a second, until `ha.rmd.core.restarts` decides otherwise.
* A worker whose code cannot be imported becomes FATAL.
"""

from __future__ import annotations

import errno
import os
import signal
import sys
import time
from collections.abc import Callable
from typing import Any, NoReturn, Protocol

from supervisor.options import BadCommand
from supervisor.process import Subprocess
from supervisor.states import RUNNING_STATES, ProcessStates

from ha.apphbd.io.realtime import hurry, slow_down
from ha.lib.log_events import WorkerFailed, WorkerReady
from ha.lib.machine import Instant
from ha.rmd.core.handover import FormerWorker
from ha.rmd.core.restarts import Exit, Response, Restarts
from ha.rmd.io import child, clock, image, log_files
from ha.rmd.io.launcher import Launcher
from ha.rmd.io.loading import LoadError, load
from ha.rmd.io.log import Log
from ha.rmd.io.monitoring import Monitoring
from ha.rmd.io.options import WorkerConfig
from ha.rmd.io.systemd import VARIABLES as SYSTEMD_VARIABLES
from ha.rmd.model import APPHBD, HEARTBEAT, Recovery, recovery, worker_function
from ha.root import Root


class WorkerObserver(Protocol):
    """What a worker reports to the rest of rmd, and asks of it."""

    def holds_back(self, worker: Worker) -> bool:
        """Return True if the first start of `worker` must wait."""

    def apphbd_pid(self) -> int:
        """Return the pid of apphbd, or 0 if it is not running."""

    def on_starting(self, worker: Worker) -> None: ...
    def on_forked(self, worker: Worker) -> None: ...
    def on_ready(self, worker: Worker) -> None: ...
    def on_reaped(self, worker: Worker, pid: int) -> None: ...
    def on_restarting(self, worker: Worker) -> None: ...
    def on_given_up(self, worker: Worker, reason: str) -> None: ...


class Worker(Subprocess):
    """Starts, reaps and restarts the process of one stanza, and reports these events to `observer`."""

    def __init__(self, config: WorkerConfig, *, launcher: Launcher, observer: WorkerObserver, log: Log) -> None:
        super().__init__(config)
        self._launcher = launcher
        self._observer = observer
        self.log = log
        self.name: str = config.name
        self.function = worker_function(config.command)
        self.recovery: Recovery = recovery(config.environment or {}, config.name)
        self.restarts = Restarts(self.recovery)
        self.on_demand = self.recovery.on_demand
        """A connection starts the process. False from a requested stop until the next requested start."""
        self.restart_at: Instant | None = None
        self.start_after_stop = False
        self.start_after: Worker | None = None
        """The next start waits until this other worker is running again, or is no longer restarted."""
        self.forked_at: Instant = 0
        self.ready_ms = 0
        self.deadline_ms = 0
        """The heartbeat deadline that the process announced with its first heartbeat; 0 before that."""
        self.hung = False
        self.was_ready = False
        """The worker has become ready at least once, so its configuration is usable."""
        self.monitoring = Monitoring(config, log)
        self._unloadable = False
        self._main: Callable[[Root], int] | None = None

    @property
    def watched(self) -> bool:
        """True if this is a worker that must send heartbeats to apphbd."""
        return self.function is not None and self.recovery.beats and self.name != APPHBD

    @property
    def may_start(self) -> bool:
        """True if rmd's mode allows a start. While a reload stops the external programs, only workers are restarted."""
        return bool(self.config.options.accepts_starts or (self.config.options.reloads and self.function is not None))

    @property
    def is_due_for_first_start(self) -> bool:
        """True if this is a loaded worker that `transition` is about to start for the first time."""
        if self.laststart or self._main is None or not self.config.autostart:
            return False
        return self.config.options.accepts_starts and not self._observer.holds_back(self)

    @property
    def awaits_demand(self) -> bool:
        """True if the process is not running, and a connection or a worker's request would start it."""
        return self.on_demand and self.state == ProcessStates.STOPPED and self.config.options.accepts_starts

    @property
    def is_unloadable(self) -> bool:
        """True if the last attempt to import this worker's code failed."""
        return self._unloadable

    @property
    def waits_for_beat(self) -> bool:
        notify = self.monitoring.notify
        owes_one = self.watched or self.name == APPHBD or (notify is not None and notify.owes_ready)
        return self.state == ProcessStates.STARTING and owes_one

    @property
    def is_wanted(self) -> bool:
        """True if the process is running or will be started soon, without a further request."""
        match self.state:
            case ProcessStates.STARTING | ProcessStates.RUNNING | ProcessStates.BACKOFF:
                return True
            case ProcessStates.EXITED:
                return self._is_to_restart()
            case ProcessStates.STOPPED | ProcessStates.STOPPING:
                return self.start_after_stop or (self.config.autostart and not self.laststart)
        return False

    # Loading ---------------------------------------------------------------------------------------------------------

    def load(self) -> None:
        """Import the worker's main, so that the fork need not. Raises BadCommand naming module and error."""
        if self.function is None or self._main is not None:
            return
        if self.function.module not in sys.modules:
            if self.recovery.on_request and not image.is_current():
                raise BadCommand(f"cannot load {self.name}: the installed code has changed; run: rmd --reload")
            self._launcher.channel.beat(busy=True)
        try:
            self._main = load(self.function)
        except LoadError as error:
            raise BadCommand(f"{self.name}: {error}") from error
        finally:
            self._launcher.channel.beat()

    def get_execv_args(self) -> tuple[str, list[str]]:
        if self.function is None:
            filename, arguments = super().get_execv_args()
            return filename, arguments
        try:
            self.load()
        except BadCommand as error:
            self._unloadable = True
            self.log.error(error.args[0])
            raise
        self._unloadable = False
        return self.config.command, [self.config.command]

    # Starting --------------------------------------------------------------------------------------------------------

    def spawn(self) -> int | None:
        self.on_demand = self.recovery.on_demand
        self._observer.on_starting(self)
        if self.name == APPHBD:
            self._launcher.prepare_for_apphbd()
        elif self.watched:
            self.monitoring.open_pulse()
        self.config.options.take_fork = lambda: self._launcher.first_forks.take(self.name, self._descriptors())
        pid: int | None = super().spawn()
        if self.state == ProcessStates.BACKOFF:
            self._not_started()
        return pid

    @property
    def _hurried_below(self) -> int:
        """apphbd's pid if this worker gets real-time priority while it restarts, else 0. See `realtime.hurry`."""
        return self._observer.apphbd_pid() if self.was_ready and self.watched and not self.on_demand else 0

    def _not_started(self) -> None:
        if self._unloadable:
            self.give_up()  # no retry can help: an operator starts it again when its code is repaired
            return
        self.log.error(f"cannot start {self.name}: {self.spawnerr}", WorkerFailed(self.name, 0))
        self.restart_at = clock.now() + self.restarts.died(0, clock.now()).delay_ms

    def _spawn_as_parent(self, pid: int) -> int:
        if self.name in (APPHBD, HEARTBEAT):
            hurry(self._launcher.rmd_pid, pid)  # takes effect only after a takeover, while the whole node is down
        result: int = super()._spawn_as_parent(pid)
        self.forked_at = clock.now()
        self.ready_ms = 0
        self.deadline_ms = 0
        self.restart_at = None
        self.hung = False
        self._observer.on_forked(self)
        return result

    def _spawn_as_child(self, filename: str, argv: list[str]) -> None:
        hurry(self._hurried_below)
        child.begin(executes=self.function is None)
        if self.function is not None:
            self.become(self._descriptors())
        for variable in SYSTEMD_VARIABLES:
            os.environ.pop(variable, None)
        if self.monitoring.notify is not None:
            self.monitoring.notify.set_environment(os.environ)
        super()._spawn_as_child(filename, argv)

    def _descriptors(self) -> list[int]:
        """Return the descriptors that the new process inherits: its standard streams, then a worker's heartbeat
        channels.
        """
        error = self.pipes["child_stdout" if self.config.redirect_stderr else "child_stderr"]
        streams = [self.pipes["child_stdin"], self.pipes["child_stdout"], error]
        if self.function is None:
            return streams
        return [*streams, *self._launcher.inherited_descriptors(self.name, self.monitoring.pulse)]

    def become(self, descriptors: list[int]) -> NoReturn:
        """In a fork of rmd, turn into this worker and run its main function."""
        assert self._main is not None
        self._launcher.become(self, self._main, self.recovery.rtprio, descriptors)

    def _prepare_child_fds(self) -> None:
        """Set up the standard streams of an external program before its exec."""
        child.prepare_descriptors(self._descriptors())

    def set_uid(self) -> str | None:
        """In the fork, drop privileges and arrange to die with rmd. Return an error message, or None on success."""
        refusal: str | None = super().set_uid()
        if refusal is None and self.name != APPHBD:
            child.bind_to_parent(self._launcher.rmd_pid)
        return refusal

    def as_former(self) -> FormerWorker:
        """Describe the running process for the next image in a reload."""
        outputs = (self.pipes.get("stdout"), self.pipes.get("stderr"))
        return FormerWorker(self.name, self.pid, tuple(output for output in outputs if output is not None))

    # Ending ----------------------------------------------------------------------------------------------------------

    def finish(self, pid: int, sts: int) -> None:
        """Handle the exit of the process, which supervisor has reaped: schedule a restart, or escalate."""
        super().finish(pid, sts)
        self._observer.on_reaped(self, pid)
        self.monitoring.close()
        if self.state not in (ProcessStates.EXITED, ProcessStates.BACKOFF):
            return
        if self.on_demand and self.state == ProcessStates.EXITED and self.exitstatus in self.config.exitcodes:
            self.change_state(ProcessStates.STOPPED)
            return
        now = clock.now()
        ending = f"{self.name} (pid {pid}) {_describe_exit(sts)}"
        if self.state == ProcessStates.EXITED and not self._is_to_restart():
            event = None if self.exitstatus in self.config.exitcodes else WorkerFailed(self.name, pid)
            self.log.warn(f"{ending} and is not configured to restart", event)
            return
        self.log.warn(ending, WorkerFailed(self.name, pid))
        ended = Exit(self.name, self.exitstatus, now - self.forked_at, bool(self.ready_ms), self.was_ready, self.hung)
        response, delay_ms = self.restarts.on_exit(ended, now)
        limit = f"{self.recovery.max_restarts} times in {self.recovery.period_ms // 1000} s"
        too_often = f"{self.name} was restarted more than {limit}"
        match response:
            case Response.CANNOT_START:
                self._give_up(f"{self.name} cannot start: {self.last_log_line()}")
            case Response.GIVE_UP:
                self._give_up(too_often if self.was_ready else f"{too_often}: {self.last_log_line()}")
            case Response.RESTART_OVER_LIMIT:
                self.log.error(f"{too_often}; continuing to restart it (HA_ESCALATION keep)")
                self._schedule_restart(delay_ms, now)
            case Response.RESTART:
                self._schedule_restart(delay_ms, now)

    def _schedule_restart(self, delay_ms: int, now: Instant) -> None:
        if delay_ms:
            self.restart_at = now + delay_ms
            if self.state == ProcessStates.EXITED:
                self.change_state(ProcessStates.BACKOFF)
        self._observer.on_restarting(self)

    def _is_to_restart(self) -> bool:
        how = self.config.autorestart
        return bool(how) and (not self._restarts_when_unexpected(how) or self.exitstatus not in self.config.exitcodes)

    @staticmethod
    def _restarts_when_unexpected(how: Any) -> bool:
        return getattr(how, "__name__", "") == "RestartWhenExitUnexpected"

    def _give_up(self, text: str) -> None:
        if self.state == ProcessStates.EXITED:
            self.change_state(ProcessStates.BACKOFF)
        self.give_up()
        self.spawnerr = text
        self._observer.on_given_up(self, text)

    def last_log_line(self) -> str:
        """Return the last line of the worker's log, which names the error that made it exit."""
        lines = log_files.last_output(self.config.stdout_logfile).splitlines()
        return lines[-1] if lines else "see its log"

    def kill_hung(self) -> None:
        """Send SIGKILL without telling supervisor to stop the process, so that its death causes a restart."""
        self.hung = True
        try:
            if self.monitoring.notify is not None:
                self.monitoring.notify.kill(self.pid)
            else:
                self.config.options.kill(self.pid, signal.SIGKILL)
        except OSError as error:
            if error.errno != errno.ESRCH:
                raise

    # States ----------------------------------------------------------------------------------------------------------

    def become_running(self, deadline_ms: int = 0) -> None:
        """Mark a starting process as RUNNING, because its first heartbeat has arrived and announced `deadline_ms`."""
        self.deadline_ms = deadline_ms
        if self.state != ProcessStates.STARTING:
            return
        self.was_ready = True
        if self.monitoring.notify is not None:
            self.monitoring.notify.became_ready()
        self.ready_ms = clock.now() - self.forked_at
        if self.function is not None:
            slow_down(self.pid)  # a worker that uses `ha.shell` has already done so itself
        if self.watched:
            self.restarts.became_ready(self.ready_ms, self.deadline_ms)
        self.delay = 0
        self.backoff = 0
        self.change_state(ProcessStates.RUNNING)
        self.log.info(f"{self.name} (pid {self.pid}) ready after {self.ready_ms} ms", WorkerReady(self.name, self.pid))
        self._observer.on_ready(self)

    def transition(self) -> None:
        match self.state:
            case ProcessStates.EXITED:
                if self.may_start and self._is_to_restart():
                    self.spawn()
            case ProcessStates.BACKOFF:
                if self.may_start and self._restart_is_due():
                    self.spawn()
            case ProcessStates.STARTING if self.waits_for_beat:
                pass
            case ProcessStates.STOPPED if self._observer.holds_back(self):
                pass
            case ProcessStates.STOPPED if self.start_after is not None and self.start_after.is_starting:
                pass
            case ProcessStates.STOPPED if self.start_after_stop and self.may_start:
                self.start_after_stop = False
                self.start_after = None
                self.spawn()
            case _:
                super().transition()

    def _restart_is_due(self) -> bool:
        return self.restart_at is None or clock.now() >= self.restart_at

    def change_state(self, new_state: int, expected: bool = True) -> None:
        super().change_state(new_state, expected)
        if new_state == ProcessStates.BACKOFF:
            self.delay = 0  # supervisor's delay counts whole seconds; `restart_at` replaces it

    def stop(self) -> str | None:
        self.on_demand = False
        self.start_after_stop = False
        self.start_after = None
        self.restart_at = None
        result: str | None = super().stop()
        return result

    def ensure_started(self) -> None:
        """Start the process unless it is running. If it is stopping, start it afterwards. A failure is logged, not
        raised.
        """
        if self.state == ProcessStates.STOPPING:
            self.start_after_stop = True
        elif self.state not in RUNNING_STATES:
            self.restarts.clear_limit()
            self.spawn()

    def ensure_stopped(self, *, then_start: bool = False) -> None:
        """Stop the process if it is running. With `then_start`, start it again once it has exited."""
        if self.state in RUNNING_STATES:
            self.stop()
        self.start_after_stop = then_start

    @property
    def is_starting(self) -> bool:
        """True if the process is not RUNNING yet, but will be soon."""
        return self.state != ProcessStates.RUNNING and self.is_wanted

    def restart_after(self, other: Worker) -> bool:
        """Stop the process, and start it again once `other` is running. Return False if it is not running."""
        if self.state not in RUNNING_STATES or not self.pid:
            return False
        self.stop()
        self.start_after_stop, self.start_after = True, other
        return True

    def due(self) -> float | None:
        """Return the seconds until `transition` must be called, or None if the process waits for no timeout."""
        match self.state:
            case ProcessStates.BACKOFF:
                if self.restart_at is None or not self.may_start:
                    return None
                return max(0, self.restart_at - clock.now()) / 1000
            case ProcessStates.STOPPING:
                return max(0.0, float(self.delay) - time.time())
            case ProcessStates.STARTING if not self.waits_for_beat:
                return max(0.0, float(self.laststart + self.config.startsecs) - time.time())
        return None


def _describe_exit(wait_status: int) -> str:
    code = os.waitstatus_to_exitcode(wait_status)
    return f"exited with status {code}" if code >= 0 else f"was killed by signal {-code} ({signal.strsignal(-code)})"
