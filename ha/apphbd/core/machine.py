# SPDX-License-Identifier: GPL-2.0-or-later
"""apphbd's Machine, which dispatches events to the parts of its core."""

from __future__ import annotations

from ha.apphbd.core.applications import Applications
from ha.apphbd.core.deadlines import Deadlines
from ha.apphbd.core.feeder import WatchdogFeeder
from ha.apphbd.core.lease import LeaseWatch
from ha.apphbd.core.programs import Programs
from ha.apphbd.core.reporter import RMD, Reporter
from ha.apphbd.core.rmd_monitor import RMD_START_MS, RmdMonitor
from ha.apphbd.core.timers import Timers
from ha.apphbd.core.watched import Key, Watched
from ha.apphbd.model.registrations import SAVE_DELAY_MS, Ended, KeepRegistrations, LoadRegistrations
from ha.apphbd.model.starvation import Usage
from ha.apphbd.msg import (
    Beat,
    ClientEvent,
    Expect,
    ExpectProgram,
    GetClients,
    Gone,
    Goodbye,
    Lease,
    Notice,
    ShuttingDown,
)
from ha.lib.machine import (
    Client,
    Connected,
    Effect,
    Event,
    Execute,
    Finished,
    Fired,
    Instant,
    Local,
    Lost,
    Machine,
    Message,
    Outbox,
    Received,
    Started,
    Stopping,
    Wall,
)

LATENESS_TOLERANCE_MS = 50
"""If a timer fires later than this, apphbd itself was stalled, and every client gets a full deadline again."""


class Apphbd:
    """Creates the parts of apphbd's core and dispatches events to them. `build` explains the arguments."""

    def __init__(
        self,
        *,
        rmd_pid: int | None,
        watchdog_interval_ms: int | None,
        watchdog_timeout_ms: int,
        short_lives: int,
        lease_until: Instant | None,
        failure: ClientEvent | None,
        watchdog_stops_on_close: bool,
        stall_timeout_ms: int,
    ) -> None:
        clients: dict[Key, Watched] = {}
        self._outbox = outbox = Outbox()
        self._timers = timers = Timers(outbox)
        self._reporter = reporter = Reporter(outbox, rmd_pid, failure)
        self._applications = Applications(outbox, clients, reporter)
        self._programs = Programs(outbox, clients, reporter)
        self._rmd = RmdMonitor(outbox, timers, clients, self._applications, rmd_pid, short_lives, stall_timeout_ms)
        self._deadlines = Deadlines(outbox, timers, clients, self._programs, self._rmd, reporter)
        self._feeder: WatchdogFeeder | None = None
        if watchdog_interval_ms is not None:
            self._feeder = WatchdogFeeder(
                outbox,
                timers,
                self._rmd,
                reporter,
                LeaseWatch(outbox, lease_until, watchdog_timeout_ms),
                interval_ms=watchdog_interval_ms,
                stops_on_close=watchdog_stops_on_close,
            )

    def step(self, event: Event, now: Instant) -> list[Effect]:
        self._outbox.begin(now)
        match event:
            case Received(sender=Local(), message=Beat() as beat):
                if self._deadlines.on_beat(beat):
                    return self._outbox.take()
            case Started():
                self._on_started()
            case Received(sender=Client() as program, message=message):
                self._on_client_message(program, message)
            case Received(message=Goodbye() as goodbye):
                self._deadlines.on_goodbye(goodbye)
            case Received(message=Notice() as notice):
                self._programs.on_notice(notice)
            case Received(sender=sender, message=message):
                assert sender == RMD, f"{sender} may not say {type(message).__name__}"
                self._on_rmd_message(message)
            case Fired(timer):
                self._on_timer(timer)
            case Lost(peer) if peer == RMD:
                assert self._rmd.pid is not None
                self._deadlines.forget(("rmd", self._rmd.pid))
                self._rmd.on_died()
            case Lost(peer=Client() as program):
                self._applications.on_disconnect(program)
            case Finished():
                self._on_finished(event)
            case Stopping():
                self._on_stopping()
            case Wall() | Connected() | Lost():
                pass
        self._deadlines.update_timer()
        if self._applications.changed and self._timers.deadline("registrations") is None:
            self._timers.arm_at("registrations", now + SAVE_DELAY_MS)
        return self._outbox.take()

    def _on_started(self) -> None:
        self._rmd.on_started()
        if self._rmd.pid is not None:
            self._deadlines.expect(Expect(module="rmd", pid=self._rmd.pid, deadline_ms=RMD_START_MS))
        if self._feeder is not None:
            self._feeder.on_started()
        self._reporter.repeat_saved_failure()
        self._outbox.emit(Execute("registrations", LoadRegistrations()))

    def _on_stopping(self) -> None:
        if self._rmd.shutting_down:
            # Applications that stop with the node must not count as failed at the next start.
            self._outbox.emit(Execute("keep", KeepRegistrations(())))
        if self._feeder is not None:
            self._feeder.on_stopping()

    def _on_client_message(self, program: Client, message: Message) -> None:
        if isinstance(message, GetClients):
            self._outbox.reply(program, self._deadlines.list_clients())
        elif self._applications.handles(message):
            self._applications.on_request(program, message)
        else:
            text = f"ignoring {type(message).__name__} from {program.program}: clients may not send it to apphbd"
            self._outbox.log("warning", text)

    def _on_rmd_message(self, message: Message) -> None:
        match message:
            case Expect():
                self._deadlines.expect(message)
            case ExpectProgram():
                self._deadlines.expect_program(message)
            case Gone(module=module, pid=pid):
                self._deadlines.forget((module, pid))
            case ShuttingDown():
                self._rmd.on_shutting_down()
            case Lease():
                if self._feeder is not None:
                    self._feeder.on_lease(message)
            case _:
                self._outbox.log("error", f"ignoring unexpected message {type(message).__name__} from rmd")

    def _on_finished(self, event: Finished) -> None:
        match event:
            case Finished("registrations", tuple() as registrations):
                self._applications.adopt(registrations)
            case Finished("roused", (Usage() | None) as usage):
                self._rmd.on_usage_after_wake_up(usage)
            case Finished("usage", (Usage() | None) as usage):
                self._rmd.on_usage_after_deadline(usage)
            case Finished(operation, Ended()):
                self._applications.on_process_ended(operation)
            case Finished(outcome=outcome):
                self._rmd.on_replacement_failed(outcome)

    def _on_timer(self, timer: str) -> None:
        late_ms = self._timers.on_fired(timer)
        if late_ms > LATENESS_TOLERANCE_MS:
            self._deadlines.on_stall(late_ms)
        match timer:
            case "clients":
                self._deadlines.on_timer()
            case "watchdog" if self._feeder is not None:
                self._feeder.on_feed_timer()
            case "lease" if self._feeder is not None:
                self._feeder.on_lease_timer()
            case "registrations":
                self._applications.save()
            case "replace":
                self._rmd.on_retry_timer()
            case _:
                raise AssertionError(timer)


def build(
    *,
    rmd_pid: int | None = None,
    watchdog_interval_ms: int | None = None,
    watchdog_timeout_ms: int = 0,
    short_lives: int = 0,
    lease_until: Instant | None = None,
    failure: ClientEvent | None = None,
    watchdog_stops_on_close: bool = False,
    stall_timeout_ms: int = 0,
) -> Machine:
    """Create apphbd's core.

    * `rmd_pid` is None if apphbd runs without rmd.
    * `watchdog_interval_ms` is None without a watchdog. If `watchdog_timeout_ms` is unknown (0), no lease is granted.
    * `short_lives` counts the preceding rmds that had to be replaced soon after their start.
    * `lease_until` is the saved watchdog lease, or None if none is in effect.
    * `failure` is a failure that a previous apphbd saved, and for which the node has not been reset yet.
    * `stall_timeout_ms` is how long rmd may wait for a disk or for memory.
    """
    return Apphbd(
        rmd_pid=rmd_pid,
        watchdog_interval_ms=watchdog_interval_ms,
        watchdog_timeout_ms=watchdog_timeout_ms,
        short_lives=short_lives,
        lease_until=lease_until,
        failure=failure,
        watchdog_stops_on_close=watchdog_stops_on_close,
        stall_timeout_ms=stall_timeout_ms,
    )
