# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd's side of the link to apphbd: registers workers, handles apphbd's reports, and kills hung processes."""

from __future__ import annotations

from collections.abc import Callable

from supervisor.states import ProcessStates

from ha.apphbd.io.progress import last_step
from ha.apphbd.io.pulse import last_beat
from ha.apphbd.io.usage import usage_of
from ha.apphbd.model.starvation import Starvation
from ha.apphbd.msg import (
    Beat,
    ClientEvent,
    Expect,
    Gone,
    LeaseLapsed,
    Promised,
    ShuttingDown,
    Watchdog,
)
from ha.ipc.codec import CodecError
from ha.lib.log_events import WorkerFailed
from ha.lib.machine import Instant, Message
from ha.rmd.core.pair import PairWatch
from ha.rmd.io import clock, evidence
from ha.rmd.io.lease import LeaseKeeper
from ha.rmd.io.log import Log
from ha.rmd.io.pair import Channel
from ha.rmd.io.poller import Poller
from ha.rmd.io.process import Worker
from ha.rmd.io.workers import WorkerTable
from ha.rmd.model import APPHBD, Escalation, Settings
from ha.root import Root

APPHBD_START_MS = 10_000
"""apphbd must send its first heartbeat within this time, or it is killed and restarted."""

UNCONFIRMED_KILL_MS = 5_000
"""A killed worker that has not exited after this time is stuck in the kernel, once the stall timeout is over too."""

STACKS_INTERVAL_MS = 30_000
"""A late worker that is running or waiting for a CPU dumps its stacks at most this often."""


class Guard:
    """Kills workers that apphbd reports as hung, and apphbd itself if it is frozen.

    `reset(reason)` resets the node, for example if a killed worker does not exit and so cannot be replaced.
    """

    def __init__(
        self, root: Root, settings: Settings, *, workers: WorkerTable, channel: Channel, lease: LeaseKeeper,
        poller: Poller, log: Log, on_application_event: Callable[[ClientEvent], None], reset: Callable[[str], None],
    ) -> None:  # fmt: skip
        self._root = root
        self._workers = workers
        self._channel = channel
        self._lease = lease
        self._poller = poller
        self._log = log
        self._on_application_event = on_application_event
        self._is_shutting_down = False
        self._interval_ms = settings.pair_interval_ms
        self._reset = reset
        self._watch = PairWatch(APPHBD_START_MS, settings.pair_deadline_ms)
        self._beat_at: Instant = 0
        self.descriptor: int | None = None
        """The descriptor of the channel to apphbd, while rmd is reading from it."""
        self.needs_turn = False
        """Something other than a heartbeat has happened, so the loop must take a full turn."""
        self._kills: dict[int, tuple[str, Instant]] = {}
        self._stall_timeout_ms = settings.stall_timeout_ms
        self._starvation = Starvation(settings.stall_timeout_ms)
        self._apphbd_starvation = Starvation(settings.stall_timeout_ms)
        self._next_stacks: dict[int, Instant] = {}

    # Starts and exits ------------------------------------------------------------------------------------------------

    def on_forked(self, worker: Worker) -> None:
        """Register a new process with apphbd. If it is apphbd itself, send it the whole current state."""
        if worker.name != APPHBD:
            self._expect(worker)
            return
        self._channel.close_child_end()
        self._watch.started(clock.now())
        self.descriptor = self._channel.descriptor
        assert self.descriptor is not None
        self._poller.watch(self.descriptor, self.listen)
        self._send_state(worker)

    def on_reaped(self, worker: Worker, pid: int) -> None:
        """Inform apphbd that a process has exited. If it was apphbd itself, close the channel."""
        self._kills.pop(pid, None)
        self._next_stacks.pop(pid, None)
        self._starvation.forget(pid)
        if worker.name != APPHBD:
            self._channel.send(Gone(module=worker.name, pid=pid))
            return
        self._apphbd_starvation.forget(pid)
        self.listen()  # its last messages, such as a program's MAINPID
        self.close()
        if worker.state == ProcessStates.STOPPED and not worker.is_wanted and not self._is_shutting_down:
            self._log.warn("apphbd is stopped: hung workers are not detected, and the watchdog is not fed")

    def _send_state(self, apphbd: Worker) -> None:
        self._channel.share_page()
        self._lease.send_to_apphbd()
        for worker in self._workers.all():
            if worker is not apphbd and worker.pid:
                self._expect(worker)
        if self._is_shutting_down:
            self._channel.send(ShuttingDown())

    def _expect(self, worker: Worker) -> None:
        notify = worker.monitoring.notify
        if notify is None:
            self._channel.send(_expectation(worker), worker.monitoring.pulse)
        else:
            self._channel.send(notify.expectation(worker.name, worker.pid), notify.socket.fileno())

    def announce_shutdown(self) -> None:
        """Inform apphbd that the workers are being stopped, so that it does not replace rmd from now on."""
        self._is_shutting_down = True
        self._channel.send(ShuttingDown())

    def close(self) -> None:
        self._watch.ended()
        self._unwatch()
        self._channel.close()

    def _unwatch(self) -> None:
        if self.descriptor is not None:
            self._poller.unwatch(self.descriptor)
            self.descriptor = None

    # Each turn of the loop -------------------------------------------------------------------------------------------

    def on_turn_taken(self) -> None:
        self.needs_turn = False

    def due(self) -> Instant:
        """Return when `turn` must be called next."""
        beat_at = self._beat_at
        return min(beat_at, self._watch.due or beat_at, self._starvation.due() or beat_at)

    def turn(self) -> None:
        """Check the deadlines of apphbd, starved workers and killed processes, and send rmd's heartbeat if due."""
        now = clock.now()
        self._watch.on_stall(now - self._beat_at, now)  # whatever stalled rmd may have stalled apphbd too
        if (at := self._channel.last_pulse_of_apphbd()) > now - self._watch.silent_ms(now):
            self._on_apphbd_beat(at)
        if self._watch.silent_ms(now) > self._watch.limit_ms * 2 // 3:
            self._on_apphbd_late(now)
        for pid, silent_ms in self._starvation.overdue(now).items():
            worker = next(worker for worker in self._workers.all() if worker.pid == pid)
            self._on_missed_deadline(worker, silent_ms)
        for pid, (name, deadline) in list(self._kills.items()):
            if now >= deadline:
                del self._kills[pid]
                self._on_kill_timeout(name, pid)
        if now >= self._beat_at:
            self._beat_at = (now // self._interval_ms + 1) * self._interval_ms
            self._channel.pulse(now)

    def _on_apphbd_beat(self, at: Instant) -> None:
        self._watch.beat(at)
        if (apphbd := self._workers.find(APPHBD)) is not None:
            self._apphbd_starvation.forget(apphbd.pid)

    def _on_apphbd_late(self, now: Instant) -> None:
        """Note the statistics of a late apphbd. At its deadline, kill it unless it is starved or stalled."""
        apphbd, starvation = self._workers.find(APPHBD), self._apphbd_starvation
        if apphbd is None or not apphbd.pid or apphbd.killing:
            return
        pid, silent_ms = apphbd.pid, self._watch.silent_ms(now)
        if not self._watch.frozen(now):
            if pid not in starvation:
                starvation.late(pid, silent_ms, usage_of(pid), now)
            return
        silent_ms = starvation.overdue(now).get(pid, silent_ms)
        usage = usage_of(pid)
        if (at := self._channel.last_pulse_of_apphbd()) >= now:  # it has resumed, and may be asleep again
            self._on_apphbd_beat(at)
        elif starvation.excuses(pid, usage, self._watch.limit_ms, now):
            self._watch.extend(now)
            self._log_extension(apphbd, starvation, now)
        else:
            self._kill_hung(apphbd, silent_ms)
            self._watch.ended()

    def _on_kill_timeout(self, name: str, pid: int) -> None:
        """Handle a killed process that does not exit: reset the node for a worker, or if HA_ESCALATION is reset."""
        self.needs_turn = True
        text = f"{name} (pid {pid}) was killed but has not exited: {evidence.describe_process(pid)}"
        worker = self._workers.find(name)
        if worker is None or worker.function is not None or worker.recovery.escalation is Escalation.RESET:
            self._reset(text)
        else:
            self._log.critical(f"{text}; it will be restarted when it exits")

    # Messages from apphbd --------------------------------------------------------------------------------------------

    def listen(self) -> None:
        """Read and handle all pending messages from apphbd."""
        if self.descriptor is None:
            return
        try:
            while (message := self._channel.receive()) is not None:
                self._on_message(message)
        except EOFError:
            self.needs_turn = True
            self._unwatch()  # apphbd is exiting, and will be reaped
        except CodecError as error:
            self.needs_turn = True
            self._log.error(f"invalid message from apphbd: {error}")

    def _on_message(self, message: Message) -> None:
        if isinstance(message, Beat):
            self._on_apphbd_beat(clock.now())
            apphbd = self._workers.find(APPHBD)
            if apphbd is not None and apphbd.state == ProcessStates.STARTING:
                self.needs_turn = True
                apphbd.become_running()
            return
        self.needs_turn = True
        match message:
            case ClientEvent(reset=True, event=event, module=module, pid=pid, silent_ms=silent_ms):
                self._reset(
                    f"{module} (pid {pid}) has failed and had requested a reset for that case: {event} after "
                    f"{silent_ms} ms"
                )
            case ClientEvent(event=event, module=module, pid=pid, silent_ms=silent_ms):
                worker = self._workers.find(module)
                if worker is not None and worker.pid == pid:
                    self._on_worker_event(worker, message)
                    return
                if event in {"HBWARN", "NOHB", "HUP"}:
                    text = f"application {module} (pid {pid}): {event} after {silent_ms} ms"
                    self._log.warn(text)
                if message.name:
                    self._on_application_event(message)
            case Watchdog(timeout_ms=timeout_ms, stops_on_close=stops_on_close):
                self._lease.on_watchdog(timeout_ms, stops_on_close=stops_on_close)
            case LeaseLapsed(late_ms=late_ms):
                self._reset(f"self-fencing: the lease expired {late_ms} ms ago but the watchdog did not fire")
            case Promised(module=module, pid=pid):
                worker = self._workers.find(module)
                if worker is not None and worker.pid == pid and worker.monitoring.notify is not None:
                    worker.monitoring.notify.on_promised(message)
            case _:
                self._log.error(f"ignoring unexpected message {type(message).__name__} from apphbd")

    def _on_worker_event(self, worker: Worker, report: ClientEvent) -> None:
        label = f"{worker.name} (pid {worker.pid})"
        silent_ms = report.silent_ms
        match report.event:
            case "HBREG":
                worker.become_running(report.deadline_ms)
            case "HBWARN" if worker.function is None:
                self._log.warn(f"{label} is late: no WATCHDOG=1 for {silent_ms} ms")
            case "HBWARN":
                self._on_late(worker, silent_ms)
            case "NOHB" if worker.function is None and worker.killing:
                self._log.info(f"{label}: no heartbeat for {silent_ms} ms while stopping; waiting for stopwaitsecs")
            case "NOHB":
                self._on_missed_deadline(worker, silent_ms)
            case "HBAGAIN":
                self._starvation.forget(worker.pid)
                self._log.warn(f"{label}: heartbeats resumed after {silent_ms} ms")
                if worker.function is not None and not worker.hung:
                    worker.become_running(report.deadline_ms)  # its start may have outlasted the start deadline
            case "HBUNREG" if worker.monitoring.notify is not None:
                self._log.info(f"{label} reports that it is stopping; no longer monitoring it")
                worker.monitoring.notify.on_stopping()
            case "HUP" | "HBUNREG":
                self._log.file_only.debug(f"{label}: {report.event}")

    def _on_late(self, worker: Worker, silent_ms: int) -> None:
        """Note a late worker's statistics and ask for its stacks, but rarely if it may only be starved."""
        pid, now, usage = worker.pid, clock.now(), usage_of(worker.pid)
        self._starvation.late(pid, silent_ms, usage, now)
        if usage is not None and usage.is_runnable and now < self._next_stacks.get(pid, 0):
            return
        self._next_stacks[pid] = now + STACKS_INTERVAL_MS
        path = evidence.stacks_file(self._root, worker.name)
        self._log.warn(
            f"{worker.name} (pid {pid}): no heartbeat for {silent_ms} ms; writing its stack traces to {path}"
        )
        evidence.ask_for_stacks(pid)

    def _on_missed_deadline(self, worker: Worker, silent_ms: int) -> None:
        """Kill a worker that has missed its deadline, unless it has resumed or is only starved or stalled.

        On a busy machine apphbd's report may be old when rmd reads it. The page is read after the statistics, because a
        worker that has just finished its step and sleeps looks like a blocked one.
        """
        pid, now, page = worker.pid, clock.now(), worker.monitoring.pulse
        usage = None if worker.function is None else usage_of(pid)  # a program has chosen its deadline itself
        beat_at = 0 if page is None else last_beat(page)
        has_just_started = beat_at > 0 and not worker.deadline_ms  # apphbd's report of that heartbeat follows
        if has_just_started or (beat_at > 0 and now - beat_at < worker.deadline_ms):
            self._starvation.forget(pid)
        elif self._starvation.excuses(pid, usage, worker.deadline_ms or worker.restarts.start_deadline_ms, now):
            self._log_extension(worker, self._starvation, now)
        else:
            self._kill_hung(worker, silent_ms)

    def _log_extension(self, worker: Worker, starvation: Starvation, now: Instant) -> None:
        if warning := starvation.take_warning(worker.pid, now):
            self._log.warn(f"{worker.name} (pid {worker.pid}): {warning}")

    def _kill_hung(self, worker: Worker, silent_ms: int) -> None:
        """Kill a process. Its exit may wait for a disk or for memory during the rest of the stall timeout."""
        self.needs_turn = True
        seen = evidence.describe_process(worker.pid)
        if worker.monitoring.pulse is not None:
            seen = f"{last_step(worker.monitoring.pulse)}; {seen}"
        self._log.error(
            f"{worker.name} (pid {worker.pid}) is hung: no heartbeat for {silent_ms} ms; {seen}; "
            "killing and restarting it",
            WorkerFailed(worker.name, worker.pid),
        )
        exit_ms = max(UNCONFIRMED_KILL_MS, self._stall_timeout_ms - silent_ms)
        self._kills[worker.pid] = (worker.name, clock.now() + exit_ms)
        worker.kill_hung()


def _expectation(worker: Worker) -> Expect:
    """Return the message that registers a worker with apphbd. Once it has been ready, its own deadline applies."""
    deadline_ms = worker.deadline_ms or worker.restarts.start_deadline_ms
    owed_ms = deadline_ms if worker.watched else 0
    return Expect(module=worker.name, pid=worker.pid, deadline_ms=owed_ms, program=worker.function is None)
