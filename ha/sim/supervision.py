# SPDX-License-Identifier: GPL-2.0-or-later
"""The simulated rmd and apphbd of one node: they start the workers, and restart those that die or hang.

Decisions on stop and escalation come from the production core, `ha.rmd.core.lifecycle`. Restart times are fixed here,
and a crash loop fails the run. rmd's messages go through a machine, `SimulatedRmd`, so that they are ordered and traced
like those of the workers.
"""

from __future__ import annotations

from collections.abc import Callable

from ha.ipc import codec
from ha.lib.machine import Connected, Effect, Event, Execute, Instant, Local, Received, Reply, Send, Stopping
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
from ha.sim.watchdog import SimulatedWatchdog
from ha.sim.workers import Installation

CRMD = Local("crmd")


RESTART_US = 12 * MS
"""The time from a worker's death to the first event of its replacement. Measured: 6.6 ms idle, 20 ms under load."""

SPAWN_US = 4 * MS
"""The time between the starts of two workers when the node starts."""

STOP_US = 100 * MS
"""The time from a worker's Stopping event until it is killed."""

BEAT_US = 100 * MS
"""A frozen worker sent its last heartbeat up to this long before it froze."""

INTENSITY = 50
INTENSITY_PERIOD_US = 60 * SECOND
"""More than INTENSITY restarts of one worker in this period are a crash loop, which fails the run."""


class SimulatedRmd:
    """The simulated rmd.sock: answers crmd, lrmd and command-line tools."""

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
        elif isinstance(message, GetWorkers) and isinstance(sender, Local):
            return [Send(sender, self.workers())]
        elif isinstance(message, GetWorkers):
            return [Reply(sender, self.workers())]  # type: ignore[arg-type]
        else:
            raise AssertionError(f"rmd does not know {type(message).__name__}")
        return []

    def workers(self) -> Workers:
        restarts, running = self.supervisor.restarts, self.supervisor.table.running
        lines = [
            WorkerLine(
                worker=name, pid=1, state="RUNNING" if name in running else "STOPPED",
                restarts=len(restarts.get(name, [])), ready_ms=0, on_demand=name == "connectd",
            )
            for name in self.supervisor.installation.kinds
        ]  # fmt: skip
        return Workers(workers=lines)


class Supervisor:
    """Supervises the simulated workers of one node, from power-on to power-off."""

    def __init__(
        self, env: Environment, host: Host, table: ProcessTable, installation: Installation,
        power_cycle: Callable[[str], None],
    ) -> None:  # fmt: skip
        self.env = env
        self.host = host
        self.table = table
        self.installation = installation
        self._power_cycle = power_cycle
        self.wanted: list[str] = []
        self._lifecycle = Lifecycle(Settings().leave_timeout_ms)
        self._timeout: Ticket | None = None
        self.has_given_up = False
        self.restarts: dict[str, list[int]] = {}
        self._hang: dict[Process, Ticket] = {}
        timeout_ms = int(installation.options.get("watchdog", "0"))
        self.watchdog = SimulatedWatchdog(env, host, timeout_ms, power_cycle) if host.powered and timeout_ms else None
        """The node's watchdog. It exists only if the option `watchdog` gives its timeout in milliseconds."""

    def start(self) -> None:
        """Start rmd, and all workers of the stack that start with the node, in its order."""
        self.table.spawn("rmd", SimulatedRmd(self), self)
        self._lifecycle = Lifecycle(Settings().leave_timeout_ms)
        self.has_given_up = False
        delay_us = 0
        for kind in self.installation.kinds.values():
            if kind.on_demand:
                continue
            self.wanted.append(kind.name)
            self._spawn_after(kind.name, delay_us)
            delay_us += SPAWN_US

    def vanish(self) -> None:
        """Start no more workers, as when rmd and apphbd have both been killed."""
        self.wanted.clear()

    def want(self, name: str) -> None:
        """Start an on-demand worker, unless the workers are being ended."""
        if self.wanted and name not in self.wanted:
            self.wanted.append(name)
            self._spawn_after(name, RESTART_US)

    def restart(self, process: Process) -> None:
        """Simulate `supervisorctl restart`: send SIGTERM, then SIGKILL after a timeout, and start a new process."""
        process.post(Stopping())

        def overdue() -> None:
            if process.alive:
                self.died(process)

        self.env.agenda.after(STOP_US, overdue)

    def exited(self, process: Process) -> None:
        """Remove a worker that has exited cleanly, and restart it if it is still wanted."""
        self.table.kill(process)
        if process.name in self.wanted:
            self._spawn_after(process.name, RESTART_US)

    def stop(self, name: str) -> None:
        """Stop a worker for good: send SIGTERM, then SIGKILL after a timeout."""
        if name in self.wanted:
            self.wanted.remove(name)
        process = self.table.running.get(name)
        if process is not None:
            self._term(process)

    def _end(self, process: Process) -> None:
        if process.alive and process.name not in self.wanted:
            self.table.kill(process)

    def leave(self) -> None:
        """Simulate `rmd --stop`."""
        self._inject(StopRequested())

    def give_up(self, process: Process) -> None:
        """Kill a worker and stop restarting it, as if it had exceeded its restart limit with HA_ESCALATION=stop."""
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
        has_lrmd = "lrmd" in self.installation.kinds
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
        """End all workers in reverse start order, whether or not resources are active."""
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
            self.watchdog.on_lease(until)

    def reset(self, sender: str, reason: str) -> None:
        self.env.log(f"{self.host.name}/rmd", "critical", f"resets the node for {sender}: {reason}")
        self.env.agenda.after(0, lambda: self._power_cycle("reset by its own rmd"))

    def died(self, process: Process) -> None:
        """Kill a worker without warning, and restart it if it is still wanted."""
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
        """Handle SIGSTOP of a worker: kill and restart it when its heartbeat deadline passes."""
        early_us = self.env.chance("supervision").randrange(BEAT_US)
        deadline_us = self.installation.deadline_ms(process.name) * MS
        ticket = self.env.agenda.after(max(deadline_us - early_us, MS), lambda: self._hung(process))
        self._hang[process] = ticket

    def on_busy(self, process: Process, duration_us: int) -> None:
        """Kill and restart a worker if the step that it has just begun outlasts its heartbeat deadline."""
        deadline_us = self.installation.deadline_ms(process.name) * MS
        if duration_us > deadline_us:
            self.env.agenda.after(deadline_us, lambda: self._kill_as_hung(process))

    def thawed(self, process: Process) -> None:
        ticket = self._hang.pop(process, None)
        if ticket is not None:
            ticket.cancel()

    def _hung(self, process: Process) -> None:
        self._hang.pop(process, None)
        if process.frozen:
            self._kill_as_hung(process)

    def _kill_as_hung(self, process: Process) -> None:
        if process.alive:
            self.env.log(f"{process!r}", "supervision", "hung beyond its deadline: killed")
            self.died(process)

    def _spawn_after(self, name: str, delay_us: int) -> None:
        boot = self.host.boot
        self.env.agenda.after(delay_us, lambda: self._spawn(name, boot))

    def _spawn(self, name: str, boot: int) -> None:
        if self.host.is_up_since(boot) and name in self.wanted and name not in self.table.running:
            self.table.spawn(name, self.installation.build(self.host, name), self)
