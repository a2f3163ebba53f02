# SPDX-License-Identifier: GPL-2.0-or-later
"""Dispatches gatewayd's events, admits its clients, and ends the worker when it is unused."""

from __future__ import annotations

import errno
from functools import partial

from ha.cib.msg import Changed
from ha.gateway.core import followers, sbd, turns
from ha.gateway.core.sbd import Sbd, is_sbd_process, names_sbd
from ha.gateway.core.servers import Servers
from ha.gateway.core.session import STALL_MS, STALL_TIMER, LocalSession, describe
from ha.gateway.model.connections import Accept, Admit, Caller, Chunk, Ended, ExitIfUnused, NodeIds, Reject
from ha.gateway.model.messages import ProtocolError
from ha.ipc.log_limits import Moderation
from ha.lib.escaping import printable
from ha.lib.machine import (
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
    Outbox,
    Received,
    Started,
    Wall,
)
from ha.proxy.core import tasks
from ha.proxy.core.calls import Refused
from ha.stonith.msg import SbdLease

MAX_SESSIONS = 64
"""sbd's sessions are not counted."""
MAX_UNPRIVILEGED_SESSIONS = 48
"""The part of MAX_SESSIONS that users other than root and hacluster may have together."""
MAX_UNSENT_BYTES = 128 * 1024 * 1024
"""For all clients together. Beyond it, the client with the most is disconnected."""
CIB_RING_BYTES = 512 * 1024
RING_BYTES = 192 * 1024
IDLE_EXIT_MS = 60_000
IDLE_TIMER = "idle"


class Gatewayd:
    def __init__(self, node: str) -> None:
        self._node = node
        self._outbox = Outbox()
        self._tasks = tasks.Tasks(self._outbox)
        self._sessions: dict[str, LocalSession] = {}
        self._servers = Servers(self._outbox, self._tasks, self._sessions.values(), self._warn, self._unix_s)
        self._sbd = Sbd(self._outbox, node)
        self._wall_offset_ms = 0
        self._log_limit = Moderation("refused clients and requests")

    def step(self, event: Event, now: Instant) -> list[Effect]:
        self._outbox.begin(now)
        match event:
            case Started():
                self._tasks.on_started(event.incarnation)
                self._accept_next()
            case Wall(offset_ms):
                self._wall_offset_ms = offset_ms
            case Connected(worker):
                self._tasks.on_connected(worker)
                if worker == tasks.CIB:
                    self._servers.cib_followers.on_cib_connected()
                elif worker == tasks.STONITHD:
                    self._sbd.on_stonithd(is_linked=True)
            case Lost(Local() as worker):
                self._tasks.on_lost(worker)
                if worker == tasks.STONITHD:
                    self._sbd.on_stonithd(is_linked=False)
            case Received(tasks.STONITHD, SbdLease() as lease):
                self._sbd.on_lease(lease)
            case Received(tasks.CIB, Changed() as changed):
                self._servers.cib_followers.on_changed(changed)
            case Received(Local() as worker, message):
                self._tasks.on_message(worker, message)
            case Fired(timer):
                self._on_timer(timer)
            case Finished(operation, outcome):
                self._on_finished(operation, outcome)
        self._limit_unsent_bytes()
        return self._outbox.take()

    def _on_timer(self, timer: str) -> None:
        kind, _, identity = timer.partition(" ")
        if timer.startswith(tasks.TIMER):
            self._tasks.on_timer(timer)
        elif timer == turns.TIMER:
            self._servers.turns.on_timer()
        elif timer == followers.CIB_TIMER:
            self._servers.cib_followers.on_timer()
        elif timer == followers.HISTORY_TIMER:
            self._servers.history_followers.on_timer()
        elif timer == sbd.TIMER and not self._sbd.has_lease:
            for session in [each for each in self._sessions.values() if each.is_sbd]:
                self._end(session)
        elif kind == STALL_TIMER:
            self._end(self._sessions[identity], f"it has not read its messages for {STALL_MS // 1000} s")
        elif timer == IDLE_TIMER and not self._sessions:
            self._outbox.emit(Execute("exit", ExitIfUnused()))
            self._outbox.arm_in(IDLE_TIMER, IDLE_EXIT_MS)

    def _on_finished(self, operation: str, outcome: object) -> None:
        kind, _, identity = operation.partition(" ")
        if isinstance(outcome, Caller):
            self._on_caller(outcome)
            self._accept_next()
        elif isinstance(outcome, NodeIds):
            if outcome.fault:
                self._warn(f"cannot find the node that a program has named by its id: {outcome.fault}")
            self._servers.targets.on_node_ids(outcome)
        elif (session := self._sessions.get(identity)) is None:
            pass  # it has ended
        elif isinstance(outcome, Ended):
            self._end(session, outcome.fault)
        elif isinstance(outcome, Chunk):
            self._on_chunk(session, outcome.data)
        elif kind == "transmit":
            session.on_transmitted()

    # Admission -------------------------------------------------------------------------------------------------------

    def _accept_next(self) -> None:
        self._outbox.emit(Execute("accept", Accept()))
        self._outbox.arm_in(IDLE_TIMER, IDLE_EXIT_MS)

    def _on_caller(self, caller: Caller) -> None:
        is_sbd = is_sbd_process(caller)
        if is_sbd and not self._sbd.admits():
            self._reject(caller, errno.ECONNREFUSED)
        elif caller.refusal:
            self._reject(caller, errno.EACCES, caller.refusal)
        elif not is_sbd and not self._has_room_for(caller):
            self._reject(caller, errno.EAGAIN, "too many programs are connected")
        else:
            session = LocalSession(self._outbox, self._node, caller, is_sbd=is_sbd)
            self._sessions[session.identity] = session
            ring_bytes = CIB_RING_BYTES if caller.server.startswith("cib_") else RING_BYTES
            self._outbox.emit(Execute(f"admit {session.identity}", Admit(caller.connection, ring_bytes)))
            session.read_next()

    def _has_room_for(self, caller: Caller) -> bool:
        others = [session.caller for session in self._sessions.values() if not session.is_sbd]
        unprivileged = sum(not other.is_privileged for other in others)
        return len(others) < MAX_SESSIONS and (caller.is_privileged or unprivileged < MAX_UNPRIVILEGED_SESSIONS)

    def _reject(self, caller: Caller, error: int, reason: str = "") -> None:
        if reason:
            self._warn(f"refused a connection of {describe(caller)} to {caller.server}: {reason}")
        self._outbox.emit(Execute(f"reject {caller.connection}", Reject(caller.connection, error)))

    # Sessions --------------------------------------------------------------------------------------------------------

    def _on_chunk(self, session: LocalSession, chunk: bytes) -> None:
        try:
            call = session.on_chunk(chunk)
            if call is None:
                session.read_next()
            elif not session.is_sbd and not names_sbd(call):
                self._servers.serve(session, call, partial(self._on_served, session))
            elif session.caller.uid == 0 and self._sbd.serve(call, self._wall_offset_ms):
                session.is_sbd = True
                session.read_next()
            else:
                self._end(session)
        except (ProtocolError, Refused) as error:
            self._end(session, str(error))

    def _on_served(self, session: LocalSession, refusal: Refused | None) -> None:
        if refusal is None:
            session.read_next()
        else:
            self._end(session, str(refusal))

    def _end(self, session: LocalSession, fault: str = "") -> None:
        if not session.is_open:
            return
        if fault:
            self._warn(f"disconnecting {describe(session.caller)} from {session.server}: {fault}")
        session.close()
        del self._sessions[session.identity]
        self._servers.forget(session)
        self._outbox.arm_in(IDLE_TIMER, IDLE_EXIT_MS)

    def _limit_unsent_bytes(self) -> None:
        while sum(session.unsent_bytes for session in self._sessions.values()) > MAX_UNSENT_BYTES:
            largest = max(self._sessions.values(), key=lambda session: session.unsent_bytes)
            self._end(largest, f"the unread messages of all clients exceed {MAX_UNSENT_BYTES} bytes")

    def _unix_s(self) -> int:
        return (self._outbox.now + self._wall_offset_ms) // 1000

    def _warn(self, text: str) -> None:
        if summary := self._log_limit.summary(self._outbox.now):
            self._outbox.log("warning", summary)
        if self._log_limit.admits(self._outbox.now):
            self._outbox.log("warning", printable(text))


def build(*, node: str) -> Machine:
    """Return the core of gatewayd on the node `node`."""
    return Gatewayd(node)
