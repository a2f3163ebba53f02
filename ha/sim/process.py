# SPDX-License-Identifier: GPL-2.0-or-later
"""One run of one worker under virtual time: the simulator's replacement for `ha.shell`.

Rules:

* Each event causes one step, whose effects are queued and carried out strictly in order. A Persist holds back all later
  effects, including those of later steps, for as long as `ha.shell.saving` says. Steps continue meanwhile.
* The process can die between any two effects (`crash_after`).
* A frozen process takes no step and carries out no effect. Its events wait.
* A slow process (`Host.slow_workers`) is busy after each step. Its timers overtake its waiting messages, as they
  overtake the unread contents of real sockets.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import Any, Protocol, TypeVar

from ha.heartbeat.msg import Deliver
from ha.ipc import cluster_layer, codec, links
from ha.lib.machine import (
    Arm,
    Client,
    Connected,
    Disarm,
    Effect,
    Event,
    Execute,
    Fence,
    Finished,
    Fired,
    Keep,
    Local,
    Machine,
    Message,
    Note,
    Packet,
    Persist,
    Received,
    Remote,
    Reply,
    Send,
    Stopping,
    Wire,
)
from ha.shell.saving import Saver
from ha.sim.agenda import Ticket
from ha.sim.environment import Environment
from ha.sim.host import Host
from ha.sim.links import Connection
from ha.sim.worker_files import WorkerFiles

STEP_US = 20
"""The virtual time that a step takes: enough to slow a message storm down, and too little to affect any deadline."""

MAX_UNSENT = 10_000
"""How many messages are queued for a disconnected worker. The production shell limits bytes (ha.ipc.limits)."""

MAX_INBOX = 200_000
"""A worker with this many waiting events indicates a message storm, which fails the run."""

M = TypeVar("M", bound=Message)


class ProcessHooks(Protocol):
    """Observes processes, and carries out those of their effects that reach beyond the host."""

    def spawned(self, process: Process) -> None: ...
    def stepped(self, process: Process, event: Event, effects: list[Effect]) -> None: ...
    def carrying_out(self, process: Process, effect: Effect) -> None: ...
    def execute(self, process: Process, operation: str, request: object) -> None: ...
    def transmit(self, process: Process, wire: Wire, data: bytes) -> None: ...


class Parent(Protocol):
    """The supervisor of a process. `died` and `exited` must remove the process from the process table."""

    def on_busy(self, process: Process, duration_us: int) -> None: ...
    def died(self, process: Process) -> None: ...
    def exited(self, process: Process) -> None: ...


class ConnectedProgram(Protocol):
    """The other end of a client connection."""

    def answer(self, data: bytes) -> None: ...
    def lose(self) -> None: ...


class Process:
    """One process of a worker, from its start until `die`. A restart creates a new Process."""

    def __init__(
        self, env: Environment, host: Host, name: str, machine: Machine, incarnation: str, hooks: ProcessHooks,
        parent: Parent,
    ) -> None:  # fmt: skip
        self.env = env
        self.host = host
        self._hooks = hooks
        self._parent = parent
        self.name = name
        self.label = f"{host.name}/{name}"
        self.machine = machine
        self.incarnation = incarnation
        self.alive = True
        self.frozen = False
        self.ending = False
        """The core has received Stopping. The process exits when its last effects are carried out."""
        self.steps = 0
        self.crash_after: int | None = None
        """If set, the process dies after it has carried out this many more effects."""
        self.at_exit: list[Callable[[], None]] = []
        """Called when the process dies. Fake adapters close their connections with it."""
        self.connections: dict[str, Connection] = {}
        self.programs: dict[Client, ConnectedProgram] = {}
        self.unsent: dict[str, deque[bytes]] = {}
        self.running: dict[str, object] = {}
        self._inbox: deque[Event | tuple[Local | Client, bytes]] = deque()
        self._outbox: deque[Effect] = deque()
        self._timers: dict[str, Ticket | None] = {}
        self._turn: Ticket | None = None
        self.files = WorkerFiles(host, self)
        self._saver = Saver(self.files, host.name, self.files.folder, self.files.stashed().values())
        self._saver_ticket: Ticket | None = None
        self._write_outcomes: list[OSError | None] = []
        """The end of a write, while the process is frozen and cannot notice it."""
        self._last_now = 0
        self._busy_until_us = 0
        self._follow_saver()

    def __repr__(self) -> str:
        return self.label

    # Signals ---------------------------------------------------------------------------------------------------------

    def die(self) -> None:
        """End the process at once, like SIGKILL. Queued effects are discarded."""
        assert self.alive, f"{self!r} dies twice"
        self.alive = False
        if self._turn is not None:
            self._turn.cancel()
        for ticket in self._timers.values():
            if ticket is not None:
                ticket.cancel()
        self._timers.clear()
        self._inbox.clear()
        self._outbox.clear()
        for connection in list(self.connections.values()):
            connection.hang_up(self)
        for program in self.programs.values():
            program.lose()
        self.programs.clear()
        for close in self.at_exit:
            close()

    def freeze(self) -> None:
        """Suspend the process, like SIGSTOP."""
        self.frozen = True
        if self._turn is not None:
            self._turn.cancel()
            self._turn = None

    def thaw(self) -> None:
        """Resume the process, like SIGCONT."""
        self.frozen = False
        self._serve_saver()
        self._want_turn()

    # Events ----------------------------------------------------------------------------------------------------------

    def post(self, event: Event | tuple[Local | Client, bytes]) -> None:
        """Queue an event for the core. A tuple is a sender and a message that is still encoded."""
        if not self.alive:
            return
        self._inbox.append(event)
        assert len(self._inbox) < MAX_INBOX, f"{self!r} has {MAX_INBOX} events waiting"
        self._want_turn()

    def finish(self, operation: str, outcome: object) -> None:
        """Report the outcome of an Execute or Fence to the core. It is dropped if the process has died."""
        if self.alive and operation in self.running:
            del self.running[operation]
            self.post(Finished(operation, outcome))

    def _want_turn(self) -> None:
        if self._turn is None and self._inbox and self._is_running():
            agenda = self.env.agenda
            self._turn = agenda.after(max(STEP_US, self._busy_until_us - agenda.now_us), self._take_turn)

    def _take_turn(self) -> None:
        self._turn = None
        assert self.alive
        assert self._inbox, f"{self!r} has a turn but no event"
        entry = self._inbox.popleft()
        event = self._from_socket(*entry) if isinstance(entry, tuple) else entry
        if event is not None:
            self._step(event)
        if self.alive:
            self._want_turn()

    def _from_socket(self, sender: Local | Client, data: bytes) -> Event:
        message = codec.decode(data)
        if isinstance(message, Deliver) and isinstance(sender, Local):
            assert sender in cluster_layer.CARRIERS, f"{self!r}: only the cluster layer delivers, not {sender}"
            return Received(Remote(message.from_node, message.from_module), codec.decode(message.body))
        return Received(sender, message)

    def _step(self, event: Event) -> None:
        now = self._now()
        assert now >= self._last_now, "a machine's time never goes back"
        self._last_now = now
        self.steps += 1
        if isinstance(event, Fired):
            self._timers.pop(event.timer, None)
        effects = self.machine.step(event, now)
        assert isinstance(effects, list), f"{self!r} returned {type(effects).__name__}, not a list of effects"
        self._hooks.stepped(self, event, effects)
        if slowness := self.host.slow_workers.get(self.name):
            duration_us = slowness.step_us + slowness.effect_us * len(effects)
            self._busy_until_us = self.env.agenda.now_us + duration_us
            self._parent.on_busy(self, duration_us)
        self._outbox.extend(effects)
        self.ending = self.ending or isinstance(event, Stopping)
        self.carry_out()

    def peek(self, sender: Local | Client, question: Message, kind: type[M]) -> M | None:
        """Return the core's answer to a question that changes nothing, or None if it gives none at once.

        No time passes and no packet is sent, so that asking does not alter the run of a seed.
        """
        if self.frozen or self.host.paused or self.ending:
            return None
        answer = None
        for effect in self.machine.step(Received(sender, question), self._now()):
            if isinstance(effect, Send | Reply) and effect.to == sender and isinstance(effect.message, kind):
                answer = effect.message
            else:
                self._outbox.append(effect)
        self.carry_out()
        return answer

    # Effects ---------------------------------------------------------------------------------------------------------

    def carry_out(self) -> None:
        while self._outbox and not self._saver.is_holding and self._is_running():
            if self.crash_after is not None:
                if self.crash_after == 0:
                    self.env.log(self.label, "crash", "dies between two effects")
                    self._parent.died(self)
                    return
                self.crash_after -= 1
            effect = self._outbox.popleft()
            self._hooks.carrying_out(self, effect)
            handler = _HANDLERS.get(type(effect))
            assert handler is not None, f"{self!r} wants {type(effect).__name__}, which a worker cannot do"
            handler(self, effect)
        if self.ending and self.alive and not self._outbox and not self._saver.is_holding:
            self._parent.exited(self)

    def _is_running(self) -> bool:
        return self.alive and not self.frozen and not self.host.paused

    def _now(self) -> int:
        return self.host.clock.instant(self.env.agenda.now_us)

    def _send(self, effect: Send) -> None:
        to = effect.to
        if isinstance(to, Local):
            self.send_local(to.module, codec.encode(effect.message))
        elif isinstance(to, Wire):
            assert isinstance(effect.message, Packet), f"{self!r}: only packets travel on a wire"
            self._hooks.transmit(self, to, effect.message.data)
        else:
            carrier, envelope = cluster_layer.envelope(to, effect.message)
            self.send_local(carrier, codec.encode(envelope))

    def send_local(self, module: str, data: bytes) -> None:
        """Send an encoded message to a worker on this node, or queue it until that worker is connected."""
        assert links.linked(self.name, module), f"{self!r} sends to {module}, which ha.ipc.links forbids"
        self.env.digest(data)
        connection = self.connections.get(module)
        if connection is not None:
            connection.send(self, data)
            return
        waiting = self.unsent.setdefault(module, deque())
        if len(waiting) < MAX_UNSENT:
            waiting.append(data)

    def linked(self, connection: Connection, peer: str) -> None:
        """Report a new link to the core, then send the messages that were queued for this peer."""
        self.connections[peer] = connection
        self.post(Connected(Local(peer)))
        for data in self.unsent.pop(peer, ()):
            connection.send(self, data)

    def unlinked(self, peer: str) -> None:
        self.connections.pop(peer, None)

    def _reply(self, effect: Reply) -> None:
        program = self.programs.get(effect.to)
        if program is not None:
            program.answer(codec.encode(effect.message))

    def _arm(self, effect: Arm) -> None:
        self._cancel(effect.timer)
        at_us = max(self.host.clock.reaches(effect.deadline), self.env.agenda.now_us)
        self._timers[effect.timer] = self.env.agenda.at(at_us, lambda: self._expire(effect.timer))

    def armed(self) -> list[str]:
        """Return the names of the core's armed timers."""
        return list(self._timers)

    def _expire(self, timer: str) -> None:
        self._timers[timer] = None  # expired, but the core has not received Fired yet
        if self.name in self.host.slow_workers:
            first_message = next((at for at, e in enumerate(self._inbox) if not isinstance(e, Fired)), len(self._inbox))
            self._inbox.insert(first_message, Fired(timer))
            self._want_turn()
        else:
            self.post(Fired(timer))

    def _disarm(self, effect: Disarm) -> None:
        self._cancel(effect.timer)

    def _cancel(self, timer: str) -> None:
        if timer not in self._timers:
            return
        ticket = self._timers.pop(timer)
        if ticket is not None:
            ticket.cancel()
        else:
            self._inbox = deque(e for e in self._inbox if not (isinstance(e, Fired) and e.timer == timer))
            if not self._inbox and self._turn is not None:  # an effect behind a Persist has cancelled the only event
                self._turn.cancel()
                self._turn = None

    def _save(self, effect: Persist | Keep) -> None:
        self._saver.save(effect, self._now())
        self._follow_saver()

    def written(self, error: OSError | None) -> None:
        self._write_outcomes.append(error)
        self._serve_saver()

    def _serve_saver(self) -> None:
        """Pass the end of a write and the time to the saver, and continue with the effects that it no longer holds."""
        if not self._is_running():
            return
        if self._write_outcomes:
            self._saver.on_written(self._write_outcomes.pop(), self._now())
        self._saver.on_deadline(self._now())
        self._follow_saver()
        self.carry_out()

    def _follow_saver(self) -> None:
        for news in self._saver.take_news():
            if isinstance(news, Note):
                self._note(news)
            else:
                self.post(news)
        if self._saver_ticket is not None:
            self._saver_ticket.cancel()
        if (deadline := self._saver.deadline) is not None:
            at_us = max(self.host.clock.reaches(deadline), self.env.agenda.now_us)
            self._saver_ticket = self.env.agenda.at(at_us, self._serve_saver)

    def _execute(self, effect: Execute | Fence) -> None:
        assert effect.operation not in self.running, f"{self!r} runs {effect.operation!r} twice"
        self.running[effect.operation] = effect.request
        self._hooks.execute(self, effect.operation, effect.request)

    def _note(self, effect: Note) -> None:
        self.env.log(self.label, effect.level, effect.text)
        self.files.on_logged(effect.event)


_HANDLERS: dict[type, Any] = {
    Send: Process._send,
    Reply: Process._reply,
    Arm: Process._arm,
    Disarm: Process._disarm,
    Persist: Process._save,
    Keep: Process._save,
    Execute: Process._execute,
    Fence: Process._execute,
    Note: Process._note,
}
