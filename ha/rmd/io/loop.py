# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd's main loop. It creates rmd's parts, and gives each of them a turn whenever something happens.

* A process that was reaped is restarted in the same turn, without waiting for the next poll.
* Nothing blocks the loop: every wait has a deadline, a thread writes the logs, and there are no name lookups.
* The loop itself sends the heartbeat to apphbd, at the end of a turn. So a stuck loop is detected.
"""

from __future__ import annotations

import contextlib
import math
import os
import signal
import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from supervisor import events
from supervisor.medusa import asyncore_25 as asyncore
from supervisor.options import ProcessException
from supervisor.supervisord import Supervisor

from ha.apphbd.io.realtime import become_ordinary
from ha.ipc.journal import Journal
from ha.lib.machine import Instant
from ha.rmd.core.handover import FormerWorker, Handover, rounds
from ha.rmd.core.lifecycle import Mode, StopRequested
from ha.rmd.io import clock, evidence, handover, image, watchdog_pings
from ha.rmd.io.disk_probe import DiskProbe, probes_of
from ha.rmd.io.gateway import PacemakerSockets
from ha.rmd.io.guard import UNCONFIRMED_KILL_MS, Guard
from ha.rmd.io.head_start import HeadStart
from ha.rmd.io.launcher import Launcher
from ha.rmd.io.lease import LeaseKeeper
from ha.rmd.io.lifecycle import LifecycleRunner
from ha.rmd.io.log import Log
from ha.rmd.io.on_demand import OnDemand
from ha.rmd.io.options import RootOptions
from ha.rmd.io.pair import Channel
from ha.rmd.io.poller import Poller
from ha.rmd.io.process import Worker
from ha.rmd.io.readiness import Readiness
from ha.rmd.io.recoveries import RecoveryRunner
from ha.rmd.io.requests import Requests
from ha.rmd.io.rmd_socket import RmdSocket
from ha.rmd.io.stopping import STOP_ASKED
from ha.rmd.io.systemd import Systemd
from ha.rmd.io.takeover import RmdMain
from ha.rmd.io.worker_events import WorkerEvents
from ha.rmd.io.workers import WorkerTable
from ha.rmd.model import MGMTD, Settings

TICK_S = 5
"""An idle rmd takes a turn at each multiple of this in Unix time, when supervisor's most frequent tick event is due."""

ROOT_INTERVAL_MS = 2_000
"""How often a node with its own root directory checks that the directory still exists."""


class RootSupervisor(Supervisor):
    """supervisor's main class with rmd's loop. `rmd_main` is what a forked apphbd calls to take over as rmd."""

    def __init__(
        self, options: RootOptions, *, node: str, settings: Settings, systemd: Systemd, rmd_main: RmdMain
    ) -> None:
        super().__init__(options)
        self._root = root = options.root
        self._systemd = systemd
        self._log = log = Log(options.logger, Journal("rmd", node, root))
        self.workers = workers = WorkerTable(self.process_groups)
        self._stall_timeout_ms = stall_timeout_ms = settings.stall_timeout_ms
        ping = partial(systemd.watchdog, watchdog_pings.timeout_ms(systemd.watchdog_ms, settings))
        self._pings = watchdog_pings.WatchdogPings(systemd.watchdog_ms, ping, clock.now)
        self.channel = channel = Channel(settings, on_beat=self._pings.send_early)
        self._poller = poller = Poller(log)
        self._socket = RmdSocket(root, node)
        lease = LeaseKeeper(root, channel, self._socket, log)
        self._lifecycle = lifecycle = LifecycleRunner(options, settings, workers, self._socket, lease, log)
        self._recoveries = RecoveryRunner(options, settings.recoveries, poller, log)
        self._guard = Guard(
            root, settings, workers=workers, channel=channel, lease=lease, poller=poller, log=log,
            on_application_event=self._recoveries.on_client_event, reset=lifecycle.reset,
        )  # fmt: skip
        self._readiness = Readiness(workers, lifecycle, systemd, stall_timeout_ms)
        self._disk_probe = DiskProbe(probes_of(root), stall_timeout_ms, log, lifecycle.reset)
        self._requests = Requests(options, workers, self._socket, lease, lifecycle, self._readiness, poller)
        self._head_start = HeadStart(workers, log)
        pacemaker_sockets = PacemakerSockets(root)
        self._on_demand = OnDemand(root, workers, poller, log, pacemaker_sockets)
        observer = WorkerEvents(workers, self._guard, lifecycle, self._head_start, self._on_demand, log)
        self._launcher = launcher = Launcher(root, node, channel, rmd_main, pacemaker_sockets, stall_timeout_ms)
        options.attach(partial(Worker, launcher=launcher, observer=observer, log=log))
        self.stopping = False
        self._is_fresh = True
        self._abort_reason = ""
        self._resumes_stop = False
        self._former: Handover | None = None
        self._kept_channel: int | None = None
        self.has_outlasted_stall = False
        """The node has failed while a disk hung, and that disk responds again."""
        self._root_at: Instant = 0
        self._pid_file = str(root.run_dir / "rmd.pid")

    @property
    def failure(self) -> str:
        """The failure that ended the loop; empty if rmd was asked to stop or reload."""
        return self._abort_reason or self._lifecycle.core.failure

    def continue_after_takeover(self, reason: str) -> None:
        """Prepare to replace an rmd that died or hung. If that one was stopping the node, the stop continues."""
        self._log.critical(f"a new rmd (pid {os.getpid()}) was started by apphbd; the previous one: {reason}")
        self._is_fresh = False
        self._head_start.begin()
        self._resumes_stop = (self._root.run_dir / STOP_ASKED).exists()

    def continue_after_reload(self, former: Handover) -> None:
        """Prepare to replace the workers of the image that re-executed this process. They are still running."""
        self._is_fresh = False
        self._former = former
        self._pings.send_if_due()  # systemd's timer has been running since the previous image's last ping
        if former.channel is not None:
            self.channel.adopt(former.channel)
            self.channel.beat(busy=True)

    def run(self, on_ready: Callable[[], None] = lambda: None) -> str:
        """Supervise the node. Return "stopped", or "reload" if rmd must re-execute itself.

        `on_ready` is called once, when all workers have started.
        """
        self._readiness.begin(on_ready, is_fresh=self._is_fresh)
        self._launcher.is_fresh_start = self._is_fresh
        events.clear()
        self.options.setsignals()
        self._poller.wake_on_signals()
        handover.unblock_signals()
        try:
            self._socket.listen(self._requests)
            for config in self.options.process_group_configs:
                self.add_process_group(config)
            self.options.openhttpservers(self)
            self.runforever()
        except asyncore.ExitNow:
            pass
        finally:
            if self.failure:
                self._systemd.status(self.failure)
            if self._lifecycle.reload_is_due:
                self.channel.beat(busy=True)
                self._kept_channel = self.channel.detach()
            self._close()
        if self._lifecycle.core.failure and self._disk_probe.is_stalled:
            self._outlast_stall()
        return "reload" if self._lifecycle.reload_is_due else "stopped"

    def _outlast_stall(self) -> None:
        """Wait until the disk responds. rmd could not exit sooner, and its log can be written only then."""
        self._disk_probe.await_response(self._pings.send_if_due)
        self._log.info("the disk responds again, so this node can start again")
        self._log.flush()
        self.has_outlasted_stall = True

    def hand_over(self, lock: int) -> Handover:
        """Return what the next image inherits, after `run` returned "reload". `lock` is the pid file's descriptor."""
        kept = [worker.as_former() for worker in self.workers.all() if worker.function is not None and worker.pid]
        return Handover(tuple(kept), lock, self._kept_channel)

    def add_process_group(self, config: Any) -> bool:
        self.workers.invalidate()
        return bool(super().add_process_group(config))

    def remove_process_group(self, name: str) -> bool:
        self.workers.invalidate()
        return bool(super().remove_process_group(name))

    def runforever(self) -> None:
        events.notify(events.SupervisorRunningEvent())
        self._start_workers()
        if self._resumes_stop:
            self._lifecycle.handle(StopRequested())  # only now: the peers are waiting for a heartbeat
        while True:
            self._lifecycle.review()
            self._readiness.review()
            if self._lifecycle.core.mode is Mode.EXITING:
                self._stop_next_group()
            self._turn()

    # Start -----------------------------------------------------------------------------------------------------------

    def _start_workers(self) -> None:
        """Load the workers' code, then fork them. apphbd gets the whole image too: it may become the next rmd.

        A worker with HA_ON_REQUEST is loaded now only if it ran before a reload, because it will be asked for again.
        """
        were_running = {worker.name for worker in self._former.workers} if self._former else set()
        for worker in self.workers.all():
            if worker.recovery.on_request and worker.name not in were_running:
                continue
            with contextlib.suppress(ProcessException):  # already logged, and logged again at the worker's start
                worker.get_execv_args()
        image.freeze()
        if self._head_start.until is not None:
            self._head_start.begin()  # a fresh interpreter has used it up on loading
        if self._former is not None:
            self._end_former_workers(self._former)
        with self._first_forks():
            for group in self.workers.groups():
                group.transition()
                self._guard.listen()
                self.channel.beat()  # on a busy machine ten starts may take longer than rmd's heartbeat deadline
        become_ordinary()

    def _first_forks(self) -> contextlib.AbstractContextManager[None]:
        due = {worker.name: worker.become for worker in self.workers.all() if worker.is_due_for_first_start}
        return self._launcher.first_forks.prepared(due)

    def _end_former_workers(self, former: Handover) -> None:
        """Kill the workers of the previous image. The node is silent from here until the new heartbeat has started."""
        names = {worker.name for worker in former.workers}
        broken = [worker.name for worker in self.workers.all() if worker.is_unloadable and worker.name in names]
        if broken:
            # The old apphbd then takes over as rmd, with the old image.
            self._abort_reason = f"the new code cannot load {', '.join(broken)}; continuing with the old code"
            self._log.critical(self._abort_reason)
            raise asyncore.ExitNow
        down_since = None
        for together in rounds(former.workers):
            down_since = clock.now()
            self._kill_and_await(together)
            for worker in together:
                if output := handover.last_output(worker):
                    self._log.info(f"last output of {worker.name} (pid {worker.pid}) before it was replaced: {output}")
        self._former = None
        self._head_start.begin(down_since=down_since)

    def _kill_and_await(self, workers: Sequence[FormerWorker]) -> None:
        """Kill workers of the previous image. Reset the node if one has not exited within the stall timeout."""
        give_up_at = clock.now() + self._stall_timeout_ms
        while workers:
            self.channel.beat(busy=True)  # the old apphbd still monitors rmd while it waits for the exits
            workers = handover.kill_and_reap(workers, UNCONFIRMED_KILL_MS)
            if workers and clock.now() >= give_up_at:
                name, pid = workers[0].name, workers[0].pid
                seen = evidence.describe_process(pid)
                self._lifecycle.reset(f"{name} (pid {pid}) was killed but has not exited: {seen}")

    # One turn --------------------------------------------------------------------------------------------------------

    def _turn(self) -> None:
        self._wait_for_event()
        self.reap()
        with self._first_forks():  # for the workers that have waited for heartbeat's head start
            for group in self.workers.groups():
                group.transition()
        self.handle_signal()
        self.tick()
        self._check_root()
        for warning in self.workers.manual_stops.warnings(clock.now()):
            self._log.critical(warning)
        self._guard.turn()
        self._disk_probe.turn(clock.now())
        self._recoveries.turn()
        self._on_demand.turn()
        self._pings.send_if_due()

    def _wait_for_event(self) -> None:
        """Serve descriptors until something needs a full turn.

        Most wake-ups are for rmd's heartbeat. They are handled here, without a look at every worker.
        """
        turn_at = clock.now() + math.ceil(self._idle_time_s() * 1000)
        poll = self._poller.prepare({**self.options.get_socket_map(), **self.get_process_map()})
        self._guard.on_turn_taken()
        while True:
            self._log.flush()
            ready = poll.poll(max(0, min(turn_at, self._guard.due()) - clock.now()))
            now = clock.now()
            others = False
            for descriptor, mask in ready:
                self._poller.dispatch(descriptor, mask)
                others |= descriptor != self._guard.descriptor
            if now >= turn_at or others or self._guard.needs_turn:
                return
            if now >= self._root_at:
                self._check_root()
            self._guard.turn()
            if self._guard.needs_turn:
                return

    def _idle_time_s(self) -> float:
        """Return the time until a part other than the guard needs a turn."""
        now = clock.now()
        deadlines = (self._head_start.until, self._recoveries.due, self._readiness.due, self._pings.due)
        waits = [TICK_S - time.time() % TICK_S, *(max(0, due - now) / 1000 for due in deadlines if due is not None)]
        if (departure_due := self._lifecycle.core.due) is not None:
            waits.append(max(0.001, (departure_due - now) / 1000))
        waits += [due for worker in self.workers.all() if (due := worker.due()) is not None]
        # An unfinished call of supervisorctl is polled again after its own delay.
        waits += [channel.delay for channel in asyncore.socket_map.values() if getattr(channel, "delay", False)]
        return min(waits)

    def _check_root(self) -> None:
        """Kill the node if its own root directory was removed. This does not apply to the machine's real root."""
        now = clock.now()
        if now < self._root_at:
            return
        self._root_at = now + ROOT_INTERVAL_MS
        if self._root.prefix and not os.path.exists(self._pid_file):
            self._abort_reason = f"{self._root.prefix} was removed"
            self._log.critical(f"{self._abort_reason}; stopping this node")
            self.workers.kill_all()
            raise asyncore.ExitNow

    # Exit ------------------------------------------------------------------------------------------------------------

    def _stop_next_group(self) -> None:
        """Stop the process groups one by one in reverse start order, and end the loop when none is left."""
        if not self.stopping:
            self.stopping = True
            self.stop_groups = list(self.workers.groups())
            if (mgmtd := self.workers.find(MGMTD)) is not None and mgmtd.pid:
                mgmtd.kill(signal.SIGKILL)  # it keeps no state, and may be hung
            self._guard.announce_shutdown()
            events.notify(events.SupervisorStoppingEvent())
        while self.stop_groups:
            self.stop_groups[-1].stop_all()
            if self.stop_groups[-1].get_unstopped_processes():
                break
            self.stop_groups.pop()  # at once, because a group without a process causes no further event
        if not self.shutdown_report():
            raise asyncore.ExitNow

    def _close(self) -> None:
        self._poller.close()
        self._socket.close()
        self._guard.close()
        self._on_demand.close()
        self.options.close_httpservers()
        self.options.cleanup()
        self._log.flush()
