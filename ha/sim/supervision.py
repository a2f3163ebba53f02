# SPDX-License-Identifier: GPL-2.0-or-later
"""Twins of rmd and apphbd on one node: they start the workers, restart the dead, kill and restart the hung.

rmd's conversation with the crmd (StartWorker, LeaveCluster ...) is a machine like any other, `RmdTwin`, so that it is
linked, traced and ordered like the workers; the rest of the pair acts on processes directly.
"""

from __future__ import annotations

from collections.abc import Callable

from ha.ipc import codec
from ha.machine import Connected, Effect, Event, Execute, Instant, Local, Received, Reply, Send, Stopping
from ha.rmd.core import actions
from ha.rmd.core.departure import Managers
from ha.rmd.core.lifecycle import Lifecycle, LifecycleEvent, StopRequested, TimePassed, WorkerGivenUp
from ha.rmd.model import Escalation, Settings
from ha.rmd.msg import (
    GetWorkers,
    LeaseKept,
    LeftCluster,
    ReleaseLease,
    RenewLease,
    ResetNode,
    ResourcesStopped,
    StartWorker,
    StopWorker,
    WatchdogArmed,
    WorkerLine,
    Workers,
)
from ha.sim.agenda import MS, SECOND, Ticket
from ha.sim.environment import Environment
from ha.sim.host import Host
from ha.sim.process import Process
from ha.sim.process_table import ProcessTable
from ha.sim.watchdog import WatchdogTwin
from ha.sim.workers import Installation

CRMD, LRMD = Local("crmd"), Local("lrmd")


RESTART_US = 12 * MS
"""From a worker's death to its successor's first event (measured with forked workers: 6.6 ms, under load 20)."""

SPAWN_US = 4 * MS
"""Between one worker's start and the next's when the node starts."""

STOP_US = 100 * MS
"""What a worker gets after Stopping before it is killed."""

BEAT_US = 100 * MS
"""A frozen worker may have beaten up to this long before it froze."""

INTENSITY = 50
INTENSITY_PERIOD_US = 60 * SECOND
"""More restarts of one worker in the period than this are a crash loop: the run stops with a broken invariant."""


class RmdTwin:
    """What rmd answers to the crmd and to programs."""

    def __init__(self, supervisor: Supervisor) -> None:
        self.supervisor = supervisor

    def step(self, event: Event, now: Instant) -> list[Effect]:
        if isinstance(event, Connected):
            watchdog, armed = self.supervisor.watchdog, []
            if event.peer == CRMD and watchdog is not None:
                armed.append(Send(CRMD, WatchdogArmed(timeout_ms=watchdog.timeout_ms, leased=watchdog.leased)))
            return [*armed, *self.supervisor.decide(event)]
        if not isinstance(event, Received):
            return []
        message, sender = event.message, event.sender
        if isinstance(message, StartWorker):
            self.supervisor.want(message.worker)
        elif isinstance(message, StopWorker):
            self.supervisor.stop(message.worker)
        elif isinstance(message, LeftCluster | ResourcesStopped | ResetNode):
            return [*self.supervisor.decide(message, str(sender))]
        elif isinstance(message, RenewLease):
            self.supervisor.lease(message.until)
            return [Send(CRMD, LeaseKept())]
        elif isinstance(message, ReleaseLease):
            self.supervisor.lease(None)
        elif isinstance(message, GetWorkers) and not isinstance(sender, Local):
            return [Reply(sender, self._workers())]  # type: ignore[arg-type]
        else:
            raise AssertionError(f"rmd does not know {type(message).__name__}")
        return []

    def _workers(self) -> Workers:
        restarts = self.supervisor.restarts
        return Workers(
            workers=[
                WorkerLine(worker=name, pid=1, state="RUNNING", restarts=len(restarts.get(name, [])), ready_ms=0)
                for name in self.supervisor.table.running
            ]
        )


class Supervisor:
    """The pair on one node, from power-on to power-off."""

    def __init__(
        self, env: Environment, host: Host, table: ProcessTable, installation: Installation,
        power_cycle: Callable[[str], None],
    ) -> None:  # fmt: skip
        self.env = env
        self.host = host
        self.table = table
        self._installation = installation
        self._power_cycle = power_cycle
        self.wanted: list[str] = []
        self._lifecycle = Lifecycle(Settings().leave_timeout_ms)
        self._timeout: Ticket | None = None
        self.has_given_up = False
        self.restarts: dict[str, list[int]] = {}
        self._hang: dict[Process, Ticket] = {}
        timeout_ms = int(installation.options.get("watchdog", "0"))
        self.watchdog = WatchdogTwin(env, host, timeout_ms, power_cycle) if host.powered and timeout_ms else None
        """Its `watchdog` option is the timeout in milliseconds; none without."""

    def start(self) -> None:
        """Start rmd, and all workers of the stack that start with the node, in its order."""
        self.table.spawn("rmd", RmdTwin(self), self)
        self._lifecycle = Lifecycle(Settings().leave_timeout_ms)
        self.has_given_up = False
        delay_us = 0
        for kind in self._installation.kinds.values():
            if kind.on_demand:
                continue
            self.wanted.append(kind.name)
            self._spawn_after(kind.name, delay_us)
            delay_us += SPAWN_US

    def vanish(self) -> None:
        """Start no more workers, as when rmd and apphbd have both been killed."""
        self.wanted.clear()

    def want(self, name: str) -> None:
        """Not when the workers are being ended."""
        if self.wanted and name not in self.wanted:
            self.wanted.append(name)
            self._spawn_after(name, RESTART_US)

    def restart(self, process: Process) -> None:
        """`supervisorctl restart`: SIGTERM, SIGKILL when it takes too long, and a successor."""
        process.post(Stopping())

        def overdue() -> None:
            if process.alive:
                self.died(process)

        self.env.agenda.after(STOP_US, overdue)

    def exited(self, process: Process) -> None:
        """Of itself, after its last words."""
        self.table.kill(process)
        if process.name in self.wanted:
            self._spawn_after(process.name, RESTART_US)

    def stop(self, name: str) -> None:
        """SIGTERM, and SIGKILL when it takes too long."""
        if name in self.wanted:
            self.wanted.remove(name)
        process = self.table.running.get(name)
        if process is not None:
            process.post(Stopping())
            self.env.agenda.after(STOP_US, lambda: self._end(process))

    def _end(self, process: Process) -> None:
        if process.alive and process.name not in self.wanted:
            self.table.kill(process)

    def leave(self) -> None:
        """An orderly stop of the node was asked for: the crmd moves the resources off first."""
        self._inject(StopRequested())

    def give_up(self, process: Process) -> None:
        """It has died too often, and the node cannot leave without it: the lrmd stops everything."""
        self.env.log(process.label, "supervision", "died too often: given up")
        self.has_given_up = True
        self.wanted.remove(process.name)
        self.table.kill(process)
        self._inject(WorkerGivenUp(process.name, Escalation.STOP, f"{process.name} was restarted too often"))

    def decide(self, event: LifecycleEvent, cause: str = "itself") -> list[Send]:
        """Run rmd's lifecycle core on an event. Carry out its actions, and return the messages to be sent.

        Its log lines are dropped, because the actions are traced. `cause` names the event's sender in that trace.
        """
        if not self.wanted and not isinstance(event, ResetNode):
            return []  # the workers are being ended already, which a test can force with `left`
        now, due = self.host.clock.instant(self.env.agenda.now_us), self._lifecycle.due
        has_lrmd = "lrmd" in self._installation.kinds
        managers = Managers(crmd="crmd" in self.wanted, lrmd="lrmd" in self.wanted if has_lrmd else None)
        effects = self._lifecycle.step(event, managers, now)
        if self._lifecycle.due != due or isinstance(event, TimePassed):
            self._arm_timeout(now)
        for effect in effects:
            if isinstance(effect, Execute):
                self._execute(effect.request, cause)
        return [effect for effect in effects if isinstance(effect, Send)]

    def _inject(self, event: LifecycleEvent) -> None:
        """Handle an event that does not arrive as a message to rmd."""
        for send in self.decide(event):
            assert isinstance(send.to, Local), send
            self.table.running["rmd"].send_local(send.to.module, codec.encode(send.message))

    def _execute(self, request: object, cause: str) -> None:
        match request:
            case actions.EndWorkers():
                self.left()
            case actions.ResetMachine(reason):
                self.reset(cause, reason)
            case actions.ReleaseWatchdogLease():
                self.lease(None)
            case actions.RecordStopRequest():
                pass  # the simulated rmd is never replaced
            case _:
                raise AssertionError(request)

    def _arm_timeout(self, now: Instant) -> None:
        if self._timeout is not None:
            self._timeout.cancel()
        due, boot = self._lifecycle.due, self.host.boot

        def on_timeout() -> None:
            if self.host.is_up_since(boot):
                self._inject(TimePassed())

        self._timeout = None if due is None else self.env.agenda.after(max(1, due - now) * MS, on_timeout)

    def left(self) -> None:
        """The crmd has nothing running here any more: end the workers, the latest started first."""
        self.env.log(f"{self.host.name}/rmd", "notice", "left the cluster, stopping the workers")
        self.wanted.clear()
        delay_us = 0
        for process in reversed(self.table.running.values()):
            delay_us += SPAWN_US
            self.env.agenda.after(delay_us, lambda process=process: self._term(process))  # type: ignore[misc]

    def _term(self, process: Process) -> None:
        if process.alive:
            process.post(Stopping())
            self.env.agenda.after(STOP_US, lambda: self._end(process))

    def lease(self, until: Instant | None) -> None:
        if self.watchdog is not None:
            self.watchdog.told(until)

    def reset(self, sender: str, reason: str) -> None:
        self.env.log(f"{self.host.name}/rmd", "critical", f"resets the node for {sender}: {reason}")
        self.env.agenda.after(0, lambda: self._power_cycle("reset by its own rmd"))

    def died(self, process: Process) -> None:
        """A worker is to end without a word; its successor comes at once."""
        self.table.kill(process)
        if process.name not in self.wanted:
            return
        recent = self.restarts.setdefault(process.name, [])
        recent.append(self.env.agenda.now_us)
        while recent[0] < self.env.agenda.now_us - INTENSITY_PERIOD_US:
            recent.pop(0)
        assert len(recent) <= INTENSITY, f"{process!r} is in a crash loop"
        self._spawn_after(process.name, RESTART_US)

    def froze(self, process: Process) -> None:
        """SIGSTOP: apphbd misses its beat at the deadline, rmd kills it and starts a successor."""
        early_us = self.env.chance("supervision").randrange(BEAT_US)
        deadline_us = self._installation.deadline_ms(process.name) * MS
        ticket = self.env.agenda.after(max(deadline_us - early_us, MS), lambda: self._hung(process))
        self._hang[process] = ticket

    def thawed(self, process: Process) -> None:
        ticket = self._hang.pop(process, None)
        if ticket is not None:
            ticket.cancel()

    def _hung(self, process: Process) -> None:
        self._hang.pop(process, None)
        if process.alive and process.frozen:
            self.env.log(f"{process!r}", "supervision", "hung beyond its deadline: killed")
            self.died(process)

    def _spawn_after(self, name: str, delay_us: int) -> None:
        boot = self.host.boot
        self.env.agenda.after(delay_us, lambda: self._spawn(name, boot))

    def _spawn(self, name: str, boot: int) -> None:
        if self.host.is_up_since(boot) and name in self.wanted and name not in self.table.running:
            self.table.spawn(name, self._installation.build(self.host, name), self)
