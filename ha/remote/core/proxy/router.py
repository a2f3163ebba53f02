# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps the sessions of each remote host's tools, and gives their requests to the handlers.

The requests of one session are served in order, one at a time. They are still served after the tool has exited, because
it need not wait for a result. They are dropped when the connection to the host ends.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from ha.cib.msg import StillWaiting
from ha.ipc.log_limits import Moderation
from ha.lib.escaping import printable
from ha.lib.machine import Connected, Event, Fired, Local, Lost, Outbox, Received, Started, Wall
from ha.proxy.core import cib_server, fencer_server, tasks
from ha.proxy.core.calls import Call, Element, Refused, Session, name_in
from ha.proxy.core.tasks import Task
from ha.remote.core.proxy import attrd_server, crmd_server, followers, shutdown
from ha.remote.core.proxy.sessions import HostSession, SendToHost, read_call

MAX_SESSIONS = 256
"""Like the following limits, it applies to each remote host."""
MAX_ACTIVE_REQUESTS = 16
MAX_WAITING_REQUESTS = 4_096
MAX_WAITING_BYTES = 16 * 1024 * 1024

_SERVERS: dict[str, Callable[[Call], Task]] = {
    "attrd": attrd_server.serve,
    "cib_ro": cib_server.serve,
    "cib_rw": cib_server.serve,
    "cib_shm": cib_server.serve,
    "crmd": crmd_server.serve,
    "stonith-ng": fencer_server.serve,
}
"""pacemaker-remoted itself refuses connections to pacemakerd."""


class _Host:
    """The sessions and requests of one connection to a remote host."""

    def __init__(self) -> None:
        self.sessions: dict[str, HostSession] = {}
        self.waiting: list[Call] = []
        self.active: dict[Session, Task] = {}
        self.unfinished_bytes = 0
        self.shutdown: HostSession | None = None
        """Stands for the daemon while its request to shut down is served."""


class Proxy:
    """Serves the tools of all remote hosts. `send` sends an element to the daemon of a node."""

    def __init__(self, outbox: Outbox, send: SendToHost) -> None:
        self._outbox, self._send = outbox, send
        self._tasks = tasks.Tasks(outbox)
        self._followers = followers.Followers(outbox, self._tasks, self._following)
        self._hosts: dict[str, _Host] = {}
        self._ready: dict[_Host, None] = {}
        """The hosts that may have a request to start."""
        self._wall_offset_ms = 0
        self._log_limit = Moderation("refused requests of remote hosts")

    def on_event(self, event: Event) -> bool:
        """Observe an event of the worker. Return True if it concerns only the proxy."""
        is_consumed = False
        match event:
            case Started():
                self._tasks.on_started(event.incarnation)
            case Wall(offset_ms):
                self._wall_offset_ms = offset_ms
            case Connected(worker):
                self._tasks.on_connected(worker)
            case Lost(Local() as worker):
                self._tasks.on_lost(worker)
            case Received(Local() as worker, message):
                is_consumed = self._tasks.on_message(worker, message)
                if isinstance(message, StillWaiting):
                    self._ready.update((host, None) for host in self._hosts.values() if host.waiting)
            case Fired(followers.TIMER):
                self._followers.on_timer()
                is_consumed = True
            case Fired(timer) if timer.startswith(tasks.TIMER):
                self._tasks.on_timer(timer)
                is_consumed = True
        self._start_ready()
        return is_consumed

    def on_notification(self, node: str, envelope: Element) -> None:
        """Handle an <lrmd_ipc_proxy> from the daemon of a node."""
        host = self._hosts.setdefault(node, _Host())
        session = None
        try:
            identity, operation = name_in(envelope, "lrmd_ipc_session"), name_in(envelope, "lrmd_ipc_op")
            session = host.sessions.get(identity) or HostSession(node, identity, "", self._send)
            if operation == "new":
                self._open(host, session, name_in(envelope, "lrmd_ipc_server"))
            elif operation == "request":
                self._enqueue(host, session, read_call(session, envelope))
            elif operation == "destroy":
                session.is_open = False
                host.sessions.pop(identity, None)
            elif operation == "shutdown_req":
                self._on_shutdown_request(host, HostSession(node, identity, "", self._send))
            else:
                raise Refused(f"unknown operation {operation!r}")
        except Refused as refusal:
            self._log(node, refusal)
            if session is not None:
                self._disconnect(host, session)
        self._start_ready()

    def on_disconnected(self, node: str) -> None:
        """Drop the sessions and requests of a node. Its request to shut down is still recorded."""
        host = self._hosts.pop(node, None)
        if host is None:
            return
        for session in filter(None, (*host.sessions.values(), host.shutdown)):
            session.is_open = False
        for task in host.active.values():
            self._tasks.cancel(task)
        self._ready.pop(host, None)

    def _open(self, host: _Host, session: HostSession, server: str) -> None:
        if session.identity in host.sessions:
            raise Refused(f"session {session.identity!r} is open already")
        if server not in _SERVERS:
            raise Refused(f"the server {server!r} is not available on remote hosts")
        if len(host.sessions) >= MAX_SESSIONS:
            raise Refused(f"its tools have {MAX_SESSIONS} connections already")
        session.server = server
        host.sessions[session.identity] = session

    def _enqueue(self, host: _Host, session: HostSession, call: Call) -> None:
        if session.identity not in host.sessions:
            session.disconnect()  # it was refused, or began before this connection
            return
        if len(host.waiting) >= MAX_WAITING_REQUESTS:
            raise Refused(f"{MAX_WAITING_REQUESTS} of its requests are waiting already")
        if host.unfinished_bytes + call.size > MAX_WAITING_BYTES:
            raise Refused(f"its unfinished requests would exceed {MAX_WAITING_BYTES} bytes")
        host.unfinished_bytes += call.size
        host.waiting.append(call)
        self._ready[host] = None

    def _start_ready(self) -> None:
        """Start the oldest requests whose session is idle, as far as their host's limit allows.

        Changes that wait for a fencing do not count, or they would keep agents from setting transient attributes.
        """
        while self._ready:
            host, _ = self._ready.popitem()
            is_full = len(host.active) >= MAX_ACTIVE_REQUESTS
            if is_full and len(set(host.active.values()) - self._tasks.held()) >= MAX_ACTIVE_REQUESTS:
                continue
            index = next((at for at, call in enumerate(host.waiting) if call.session not in host.active), None)
            if index is not None:
                call = host.waiting.pop(index)
                host.active[call.session] = task = _SERVERS[call.session.server](call)
                self._ready[host] = None
                self._tasks.start(task, partial(self._on_served, host, call))

    def _on_served(self, host: _Host, call: Call, refusal: Refused | None) -> None:
        del host.active[call.session]
        host.unfinished_bytes -= call.size
        self._ready[host] = None
        if refusal is not None:
            self._log(call.node, refusal)
            self._disconnect(host, call.session)
        elif call.session.follows_cib:
            self._followers.start_polling()

    def _disconnect(self, host: _Host, session: Session) -> None:
        assert isinstance(session, HostSession)
        session.disconnect()
        if host.sessions.get(session.identity) is session:
            del host.sessions[session.identity]

    def _on_shutdown_request(self, host: _Host, daemon: HostSession) -> None:
        def on_end(refusal: Refused | None) -> None:
            host.shutdown = None
            if refusal is not None:
                self._log(daemon.node, Refused(f"cannot record its shutdown: {refusal}"))

        if host.shutdown is None:
            host.shutdown = daemon
            unix_s = (self._outbox.now + self._wall_offset_ms) // 1000
            self._tasks.start(shutdown.serve(self._outbox, daemon, unix_s), on_end)

    def _following(self) -> list[Session]:
        return [session for host in self._hosts.values() for session in host.sessions.values() if session.follows_cib]

    def _log(self, node: str, refusal: Refused) -> None:
        if summary := self._log_limit.summary(self._outbox.now):
            self._outbox.log("warning", summary)
        if self._log_limit.admits(self._outbox.now):
            self._outbox.log("warning", printable(f"refused a request from remote node {node}: {refusal}"))
