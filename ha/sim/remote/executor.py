# SPDX-License-Identifier: GPL-2.0-or-later
"""The part of the simulated pacemaker-remoted that runs resource agents.

* The operations of a resource run one at a time, in order, whether or not a client is connected.
* A recurring operation reports its first result, and then only changes if the client asked for that.
* A request for a recurring operation that exists is merged into it, and makes it run and report again.
* A stop cancels the resource's recurring operations. So does the end of the last connection.

Not simulated: start delays, and the output of agents. Source: daemons/execd/execd_commands.c of Pacemaker 2.1.5.
"""

from __future__ import annotations

import errno
from collections.abc import Callable

from msgspec import Struct

from ha.sim.agenda import MS, Agenda, Ticket
from ha.sim.agents import FAILED, AgentCall, AgentOutcome, Agents

DONE, CANCELLED, TIMED_OUT = 0, 1, 2
"""Pacemaker's execution statuses."""


class Registration(Struct, frozen=True):
    agent: tuple[str, str, str]
    """Class, provider and type."""
    drops_recurring: bool


class Result(Struct, frozen=True):
    rc: int
    status: int
    exec_ms: int = 0
    reason: str = ""


class Command(Struct, eq=False):
    """An operation that a client has requested."""

    call: AgentCall
    call_id: int
    user_data: str
    changes_only: bool
    reported: tuple[int, int] | None = None
    """The exit code and status that were last reported."""
    serial: int | None = None
    """Identifies the agent while it runs."""
    timer: Ticket | None = None
    """Set while a recurring operation waits for its next run."""


class Executor:
    """Runs commands, and passes their results to `report`. A request's method returns 0 or a negative errno."""

    def __init__(self, agenda: Agenda, agents: Agents, report: Callable[[Command, Result], None]) -> None:
        self.registered: dict[str, Registration] = {}
        self.recurring: dict[tuple[str, str, int], Command] = {}
        self._agenda = agenda
        self._agents = agents
        self._report = report
        self._queues: dict[str, list[Command]] = {}
        """By resource. Only the first command of a queue may be running."""
        self.is_held = False
        """The daemon does not run, so no further agent is started."""

    def register(self, resource_id: str, registration: Registration) -> int:
        known = self.registered.get(resource_id)
        if known is None or known.agent != registration.agent:
            self.unregister(resource_id)
            self.registered[resource_id] = registration
        return 0

    def unregister(self, resource_id: str) -> int:
        """Forget a resource and cancel its operations. One that is running and does not recur continues."""
        if self.registered.pop(resource_id, None) is None:
            return 0
        self._cancel_recurring(resource_id)
        queue = self._queues.get(resource_id, [])
        for command in [command for command in queue if command.serial is None]:
            self._cancel(command)
        return -errno.EINPROGRESS if queue else 0

    def execute(self, command: Command) -> int:
        """Queue a command. Return its call id, or a negative errno."""
        call = command.call
        if call.resource_id not in self.registered:
            return -errno.ENODEV
        if known := self.recurring.get(_key(call)):
            known.call_id, known.user_data, known.reported = command.call_id, command.user_data, None
            if known.timer is not None:
                self._enqueue(known)
            return command.call_id
        if call.operation == "stop":
            self._cancel_recurring(call.resource_id)
        if call.interval_ms:
            self.recurring[_key(call)] = command
        self._enqueue(command)
        return command.call_id

    def cancel(self, resource_id: str, operation: str, interval_ms: int) -> int:
        if resource_id not in self.registered:
            return -errno.ENODEV
        key = (resource_id, operation, interval_ms)
        waiting = (each for each in self._queues.get(resource_id, ()) if each.serial is None and _key(each.call) == key)
        command = self.recurring.get(key) or next(waiting, None)
        if command is None:
            return -errno.EOPNOTSUPP
        self._cancel(command)
        return 0

    def on_last_client_gone(self) -> None:
        for resource_id, registration in self.registered.items():
            if registration.drops_recurring:
                self._cancel_recurring(resource_id)

    def kill(self) -> None:
        """End all agents and timers without results, as when the daemon is killed with its children."""
        for command in [*self.recurring.values(), *(queue[0] for queue in self._queues.values() if queue)]:
            self._interrupt(command)
        self._queues.clear()

    def start_agents(self) -> None:
        """Start the next command of every resource that has no running agent."""
        for resource_id in self._queues:
            self._start_next(resource_id)

    def _cancel_recurring(self, resource_id: str) -> None:
        for command in [command for key, command in self.recurring.items() if key[0] == resource_id]:
            self._cancel(command)

    def _cancel(self, command: Command) -> None:
        self._interrupt(command)
        self.recurring.pop(_key(command.call), None)
        queue = self._queues[command.call.resource_id]
        if command in queue:
            queue.remove(command)
        self._report(command, Result(command.reported[0] if command.reported else FAILED, CANCELLED))
        self._agenda.after(0, self.start_agents)

    def _interrupt(self, command: Command) -> None:
        if command.timer is not None:
            command.timer.cancel()
        if command.serial is not None:
            self._agents.kill(command.serial)
        command.timer = command.serial = None

    def _enqueue(self, command: Command) -> None:
        self._interrupt(command)
        self._queues.setdefault(command.call.resource_id, []).append(command)
        self._start_next(command.call.resource_id)

    def _start_next(self, resource_id: str) -> None:
        queue = self._queues[resource_id]
        if queue and queue[0].serial is None and not self.is_held:
            command = queue[0]
            command.serial = self._agents.run(command.call, lambda outcome: self._on_exit(command, outcome))

    def _on_exit(self, command: Command, outcome: AgentOutcome) -> None:
        call = command.call
        command.serial = None
        self._queues[call.resource_id].remove(command)
        result = Result(outcome.rc, TIMED_OUT if outcome.timed_out else DONE, outcome.exec_ms, outcome.reason)
        if not command.changes_only or command.reported != (result.rc, result.status):
            command.reported = (result.rc, result.status)
            self._report(command, result)
        if call.interval_ms:
            command.timer = self._agenda.after(call.interval_ms * MS, lambda: self._enqueue(command))
        self._start_next(call.resource_id)


def _key(call: AgentCall) -> tuple[str, str, int]:
    return call.resource_id, call.operation, call.interval_ms
