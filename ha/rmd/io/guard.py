# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd's dealings with apphbd: what it is told, what it reports, and what becomes of the hung, apphbd included."""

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
from ha.log_events import WorkerFailed
from ha.machine import Instant, Message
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
"""apphbd beats for the first time within this, or is killed and forked again."""

UNCONFIRMED_KILL_MS = 5_000
"""A worker that was killed and has not ended by then hangs in the kernel."""


class Guard:
    """`reset(reason)` is called when a killed process does not end: nothing may be started in its place."""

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
        """Of the channel to apphbd, while that is listened to."""
        self.has_news = False
        """More than beats: rmd's loop, which takes that back, has to look at its workers."""
        self._kills: dict[int, tuple[str, Instant]] = {}
        self._starvation = Starvation()

    # Processes come and go -------------------------------------------------------------------------------------------

    def forked(self, worker: Worker) -> None:
        if worker.name != APPHBD:
            self._expect(worker)
            return
        self._channel.forked()
        self._watch.started(clock.now())
        self.descriptor = self._channel.descriptor
        assert self.descriptor is not None
        self._poller.watch(self.descriptor, self.listen)
        self._tell_everything(worker)

    def ended(self, worker: Worker, pid: int) -> None:
        self._kills.pop(pid, None)
        self._starvation.forget(pid)
        if worker.name != APPHBD:
            self._channel.send(Gone(module=worker.name, pid=pid))
            return
        self.close()
        if worker.state == ProcessStates.STOPPED and not worker.is_wanted and not self._is_shutting_down:
            self._log.warn("apphbd is stopped: hung workers are not detected, and the watchdog is not fed")

    def _tell_everything(self, apphbd: Worker) -> None:
        self._channel.beat()
        self._lease.tell()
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
            self._channel.send(notify.expectation(worker.name, worker.pid), notify.heard.fileno())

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

    def clear_news(self) -> None:
        self.has_news = False

    def due(self) -> Instant:
        """When the loop must turn for the pair's sake."""
        return min(due for due in (self._beat_at, self._watch.due, self._starvation.due()) if due is not None)

    def turn(self) -> None:
        now = clock.now()
        self._watch.held_up(now - self._beat_at, now)  # asleep or at work: apphbd beats only in answer
        apphbd = self._workers.find(APPHBD)
        if apphbd is not None and apphbd.pid and not apphbd.killing and self._watch.frozen(now):
            self._kill_hung(apphbd, f"no heartbeat for {self._watch.silent_ms(now)} ms")
            self._watch.ended()
        for pid, silent_ms in self._starvation.overdue(now).items():
            worker = next(worker for worker in self._workers.all() if worker.pid == pid)
            self._judge_again(worker, silent_ms)
        for pid, (name, deadline) in list(self._kills.items()):
            if now >= deadline:
                del self._kills[pid]
                self._does_not_end(name, pid)
        if now >= self._beat_at:
            self._beat_at = (now // self._interval_ms + 1) * self._interval_ms  # with the workers
            self._channel.beat()

    def _does_not_end(self, name: str, pid: int) -> None:
        """The cluster cannot do without a worker. A program is missed by those who use it: its stanza says how much."""
        self.has_news = True
        text = f"{name} (pid {pid}) was killed but has not exited: {evidence.of_the_hung(pid)}"
        worker = self._workers.find(name)
        if worker is None or worker.function is not None or worker.recovery.escalation is Escalation.RESET:
            self._reset(text)
        else:
            self._log.critical(f"{text}; it will be restarted when it exits")

    # What apphbd says ------------------------------------------------------------------------------------------------

    def listen(self) -> None:
        if self.descriptor is None:
            return
        try:
            while (message := self._channel.receive()) is not None:
                self._heard(message)
        except EOFError:
            self.has_news = True
            self._unwatch()  # its end follows as the end of its process
        except CodecError as error:
            self.has_news = True
            self._log.error(f"invalid message from apphbd: {error}")

    def _heard(self, message: Message) -> None:
        if isinstance(message, Beat):
            self._watch.beat(clock.now())
            apphbd = self._workers.find(APPHBD)
            if apphbd is not None and apphbd.state == ProcessStates.STARTING:
                self.has_news = True
                apphbd.become_running()
            return
        self.has_news = True
        match message:
            case ClientEvent(reset=True, event=event, module=module, pid=pid, silent_ms=silent_ms):
                self._reset(
                    f"{module} (pid {pid}) has failed and had requested a reset for that case: {event} after "
                    f"{silent_ms} ms"
                )
            case ClientEvent(event=event, module=module, pid=pid, silent_ms=silent_ms):
                worker = self._workers.find(module)
                if worker is not None and worker.pid == pid:
                    self._heard_of(worker, message)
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
                    worker.monitoring.notify.promised(message)
            case _:
                self._log.error(f"ignoring unexpected message {type(message).__name__} from apphbd")

    def _heard_of(self, worker: Worker, report: ClientEvent) -> None:
        label = f"{worker.name} (pid {worker.pid})"
        silent_ms = report.silent_ms
        match report.event:
            case "HBREG":
                worker.become_running(report.deadline_ms)
            case "HBWARN" if worker.function is None:
                self._log.warn(f"{label} is late: no WATCHDOG=1 for {silent_ms} ms")
            case "HBWARN":
                path = evidence.stacks_file(self._root, worker.name)
                self._log.warn(f"{label}: no heartbeat for {silent_ms} ms; writing its stack traces to {path}")
                evidence.ask_for_stacks(worker.pid)
                self._starvation.late(worker.pid, silent_ms, usage_of(worker.pid), clock.now())
            case "NOHB" if worker.function is None and worker.killing:
                self._log.info(f"{label}: no heartbeat for {silent_ms} ms while stopping; waiting for stopwaitsecs")
            case "NOHB":
                self._judge(worker, silent_ms)
            case "HBAGAIN":
                self._starvation.forget(worker.pid)
                self._log.warn(f"{label}: heartbeats resumed after {silent_ms} ms")
            case "HBUNREG" if worker.monitoring.notify is not None:
                self._log.info(f"{label} reports that it is stopping; no longer monitoring it")
                worker.monitoring.notify.ended_its_watch()
            case "HUP" | "HBUNREG":
                self._log.file_only.debug(f"{label}: {report.event}")

    def _judge_again(self, worker: Worker, silent_ms: int) -> None:
        """It was excused. apphbd looks at the page of one that is hung only now and then: it may beat again by now."""
        if (
            worker.monitoring.pulse is not None
            and clock.now() - last_beat(worker.monitoring.pulse) < worker.deadline_ms
        ):
            self._starvation.forget(worker.pid)
        else:
            self._judge(worker, silent_ms)

    def _judge(self, worker: Worker, silent_ms: int) -> None:
        """Its deadline has passed."""
        pid, now = worker.pid, clock.now()
        usage = None if worker.function is None else usage_of(pid)  # a program has chosen its deadline itself
        if self._starvation.excuses(pid, usage, worker.deadline_ms or worker.restarts.start_deadline_ms, now):
            self._log.warn(
                f"{worker.name} (pid {pid}): no heartbeat for {silent_ms} ms, but it is waiting for CPU time; "
                "extending its deadline"
            )
        else:
            self._kill_hung(worker, f"no heartbeat for {silent_ms} ms")

    def _kill_hung(self, worker: Worker, reason: str) -> None:
        self.has_news = True
        seen = evidence.of_the_hung(worker.pid)
        if worker.monitoring.pulse is not None:
            seen = f"{last_step(worker.monitoring.pulse)}; {seen}"
        self._log.error(
            f"{worker.name} (pid {worker.pid}) is hung: {reason}; {seen}; killing and restarting it",
            WorkerFailed(worker.name, worker.pid),
        )
        self._kills[worker.pid] = (worker.name, clock.now() + UNCONFIRMED_KILL_MS)
        worker.kill_hung()


def _expectation(worker: Worker) -> Expect:
    """One that has been ready owes its next beat within its own deadline, also to a new apphbd."""
    deadline_ms = worker.deadline_ms or worker.restarts.start_deadline_ms
    owed_ms = deadline_ms if worker.watched else 0
    return Expect(module=worker.name, pid=worker.pid, deadline_ms=owed_ms, program=worker.function is None)
