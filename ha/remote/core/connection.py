# SPDX-License-Identifier: GPL-2.0-or-later
"""The connection resource (ocf:pacemaker:remote) of one remote node.

    stopped ──start, migrate_from, restore──► dialing ──► connected ──failure──► lost
       ▲─────────────────────── stop, in any state ───────────────────────────────┘

pacemaker-remoted serves any number of clients, and notifies the others of each new one. After a migrate_to, that
notification is the expected takeover. At any other time it means that another node manages the host, so the connection
is closed and counts as failed. Source: daemons/controld/controld_remote_ra.c of Pacemaker 2.1.5.
"""

from __future__ import annotations

from msgspec import Struct
from msgspec.structs import replace

from ha.lrm.model import codes
from ha.lrm.model.queue import DEFAULT_TIMEOUT_MS
from ha.lrm.msg import RunOperation
from ha.remote.core.calls import Calls
from ha.remote.core.context import CRMD, LRMD, Context
from ha.remote.core.dialer import Address, Dialer, address_of
from ha.remote.core.link import Link
from ha.remote.core.proxy.router import Proxy
from ha.remote.core.requests import HeldRequests, Request, answer_unconnected
from ha.remote.core.session import Session
from ha.remote.model import protocol
from ha.remote.model.channel import Data, Failed, Opened
from ha.remote.model.frames import ProtocolError
from ha.remote.msg import ConnectionLost, ConnectionOperation, ConnectionOperationDone, SessionBegun

MIN_RESTORE_TIMEOUT_MS = 60_000
UNMONITORED_AFTER_MS = 5_000
"""lrmd runs the monitor of a lost connection at once. If none comes in this time, it was paused for maintenance."""
NOT_STARTED = "its connection resource is not started on this node"
_PERMANENT_FAILURES = {"key": codes.ERR_ARGS, "library": codes.ERR_INSTALLED}
_STARTS = ("start", "migrate_from")


class _Action(Struct):
    """The action of the connection resource that lrmd waits for."""

    request_id: str
    name: str
    begun_ms: int
    timer: str = ""
    poke_id: int = 0


class Connection:
    def __init__(self, context: Context, proxy: Proxy, node: str) -> None:
        self._context = context
        self._proxy = proxy
        self._node = node
        self._address: Address | None = None
        """None while the resource is stopped."""
        self._dialer: Dialer | None = None
        self._link: Link | None = None
        self.session: Session | None = None
        """Set while connected, like `_link`."""
        self._failure = NOT_STARTED
        """The reason why there is neither a dialer nor a session."""
        self._dropped_ms: int | None = None
        """The time at which the channel failed, until a monitor has reported that."""
        self._expects_takeover = False
        self._action: _Action | None = None
        self._held: HeldRequests | None = None
        """Set while a started connection is being restored."""
        self._restore_timer = ""

    @property
    def is_stopped(self) -> bool:
        return self._address is None

    @property
    def is_lost(self) -> bool:
        return not self.is_stopped and self._dialer is None and self.session is None

    def restore(self, request: RunOperation) -> None:
        """Connect again for a resource that counts as started, and hold the crmd's requests meanwhile."""
        try:
            self._dial(address_of(self._node, request.parameters))
        except ValueError as error:
            self._context.outbox.log("error", f"cannot reconnect to {self._node}: {error}")
            return
        self._held = HeldRequests(self._context)
        timeout_ms = max(request.timeout_ms, MIN_RESTORE_TIMEOUT_MS)
        self._restore_timer = self._context.start_timer("restore", timeout_ms, lambda: self._lose(self._why_silent()))

    def on_unlisted(self) -> None:
        """Stop a connection that lrmd does not count as started, unless it is starting or migrating."""
        if self._action is None and not self._expects_takeover:
            self._stop()

    def on_request(self, request: Request) -> None:
        """Handle a request of the crmd for a resource on the node."""
        if self.session is not None:
            self.session.on_request(request)
        elif self._held is not None:
            self._held.add(request)
        else:
            answer_unconnected(self._context, request, self._failure if self._dialer is None else self._dialer.failure)

    def forward(self, request: protocol.Forward) -> None:
        if self._link is not None:
            self._link.send(request)

    # Actions of the resource -----------------------------------------------------------------------------------------

    def on_operation(self, message: ConnectionOperation) -> None:
        """Begin an action. It replaces a pending one, which lrmd no longer waits for."""
        if self._action is not None and self._action.request_id == message.request_id:
            return
        request = message.request
        self._finish(codes.ERR_GENERIC, f"interrupted by {request.operation}")
        self._action = action = _Action(message.request_id, request.operation, self._context.now)
        timeout_ms = request.timeout_ms if request.timeout_ms > 0 else DEFAULT_TIMEOUT_MS
        match request.operation:
            case "start" | "migrate_from":
                self._start(request)
            case "monitor" | "migrate_to":
                self._check(request)
            case "stop":
                timeout_ms //= 2
                self._stop_when_idle()
            case "reload" | "reload-agent":
                self._finish(codes.SUCCESS)  # only the scheduler reads reconnect_interval
            case _:
                self._finish(codes.ERR_UNIMPLEMENTED, f"a connection resource has no action {request.operation}")
        if self._action is action:
            action.timer = self._context.start_timer("action", timeout_ms, self._on_action_timeout)

    def _start(self, request: RunOperation) -> None:
        try:
            address = address_of(self._node, request.parameters)
        except ValueError as error:
            self._finish(codes.ERR_CONFIGURED, str(error))
            return
        self._expects_takeover = False
        if address != self._address or self.is_lost or (self.session is not None and self.session.has_moved):
            self._close("the connection is being restarted")
            self._dial(address)
        elif self.session is not None:
            self._finish(codes.SUCCESS)

    def _check(self, request: RunOperation) -> None:
        """Begin a monitor or a migrate_to. Each succeeds when the daemon answers a poke.

        A host that was restarted during maintenance has not failed, so the first monitor afterwards reconnects.
        """
        dropped_ms, self._dropped_ms = self._dropped_ms, None
        if request.interval_ms and dropped_ms is not None and self._context.now - dropped_ms > UNMONITORED_AFTER_MS:
            self.restore(request)
        if self._link is not None:
            self._poke()
        elif self._held is not None:
            return  # the poke follows the registration
        elif self.is_lost and (request.interval_ms or request.operation == "migrate_to"):
            self._finish(codes.ERR_GENERIC, self._failure, is_lost=True)
        else:
            reason = self._failure if self.is_lost else ""
            self._stop()
            self._finish(codes.NOT_RUNNING, reason)

    def _poke(self) -> None:
        assert self._action is not None and self._link is not None
        self._action.poke_id = self._link.send(protocol.Poke())
        if self._action.name == "migrate_to":
            self._expects_takeover = True

    def _stop_when_idle(self) -> None:
        """Finish a pending stop. After a migration it first waits for the results that only this connection gets."""
        is_needed = self.session is not None and self.session.has_moved and self.session.is_busy
        if self._action is not None and self._action.name == "stop" and not is_needed:
            self._stop()
            self._finish(codes.SUCCESS)

    def _on_action_timeout(self) -> None:
        assert self._action is not None
        reason = self._why_silent()
        if self._action.name == "stop":
            self._stop()
            self._finish(codes.SUCCESS)
        elif self._action.name in _STARTS:
            self._stop()
            self._finish(codes.ERR_GENERIC, reason, timed_out=True)
        else:
            self._finish(codes.ERR_GENERIC, reason, timed_out=True)
            self._lose(reason)

    def _why_silent(self) -> str:
        if self._dialer is not None:
            return self._dialer.failure
        return f"pacemaker-remoted at {self._address} does not answer: its host is down, unreachable or hung"

    def _finish(self, rc: int, reason: str = "", *, timed_out: bool = False, is_lost: bool = False) -> None:
        """Report the result of the pending action, if there is one."""
        action, self._action = self._action, None
        if action is None:
            return
        self._context.cancel_timer(action.timer)
        exec_ms = self._context.now - action.begun_ms
        done = ConnectionOperationDone(
            request_id=action.request_id, rc=rc, timed_out=timed_out, is_lost=is_lost, exit_reason=reason,
            exec_ms=exec_ms,
        )  # fmt: skip
        self._context.outbox.send(LRMD, done)

    # The channel -----------------------------------------------------------------------------------------------------

    def on_channel_outcome(self, channel: int, outcome: Opened | Data | Failed) -> None:
        link = self._dialer.link if self._dialer is not None else self._link
        if link is None or link.channel != channel:
            return  # of a channel that was closed
        match outcome:
            case Opened():
                assert self._dialer is not None
                self._dialer.on_opened()
            case Data(data):
                try:
                    for message in link.receive(data):
                        self._on_message(message)
                except ProtocolError as error:
                    self._on_failure(f"protocol error from {self._address}: {error}")
                link.read()
                self._stop_when_idle()
            case Failed(cause, reason) if cause in _PERMANENT_FAILURES and self._held is None:
                self._stop()
                self._finish(_PERMANENT_FAILURES[cause], reason)
            case Failed(_, reason):
                self._on_failure(reason)

    def _on_message(self, message: protocol.Incoming) -> None:
        if self._dialer is not None:
            if (reply := self._dialer.on_message(message)) is not None:
                self._begin_session(reply)
            return
        assert self.session is not None
        match message:
            case protocol.Reply() if self._action is not None and message.message_id == self._action.poke_id > 0:
                self._finish(codes.SUCCESS)
            case protocol.Reply():
                self.session.calls.on_reply(message)
            case protocol.Executed():
                self.session.calls.on_executed(message)
            case protocol.Proxied(element):
                self._proxy.on_notification(self._node, element)
            case protocol.NewClient() if self._expects_takeover:
                self.session.on_moved()
            case protocol.NewClient():
                self._lose(f"another client has connected to {self._address}: check that only this cluster has its key")

    def _on_failure(self, reason: str) -> None:
        if self._dialer is not None:
            self._dialer.retry(reason)
        else:
            is_unnoticed = self._action is None and not self._expects_takeover
            if is_unnoticed and self.session is not None:
                self._context.outbox.send(CRMD, replace(self.session.begun, is_dropped=True))
            self._lose(reason)
            self._dropped_ms = self._context.now if is_unnoticed else None

    # Changes of state ------------------------------------------------------------------------------------------------

    def _dial(self, address: Address) -> None:
        self._address = address
        self._dialer = Dialer(self._context, self._node, address)

    def _begin_session(self, registered: protocol.Reply) -> None:
        assert self._dialer is not None and self._dialer.link is not None
        context, action = self._context, self._action
        self._link, self._dialer = self._dialer.link, None
        begun = SessionBegun(
            node=self._node,
            session=f"{context.host}-{context.incarnation}-{self._link.channel}",
            is_migration=action is not None and action.name == "migrate_from",
            start_state=registered.start_state if action is not None and action.name == "start" else "",
        )
        self.session = Session(context, Calls(context, self._link, registered.call_id), begun)
        context.outbox.log("notice", f"connected to {self._node} at {self._address}")
        context.outbox.send(CRMD, begun)
        if action is not None and action.name in _STARTS:
            self._finish(codes.SUCCESS)
        elif action is not None:
            self._poke()
        self._release_held()

    def _lose(self, reason: str) -> None:
        """Close a started connection that has failed."""
        has_moved = self.session is not None and self.session.has_moved
        self._close(reason)
        self._stop_when_idle()
        self._finish(codes.ERR_GENERIC, reason, is_lost=True)
        if not has_moved:
            self._context.outbox.log("error", f"lost the connection to {self._node}: {reason}")
            self._context.outbox.send(LRMD, ConnectionLost(node=self._node))

    def _stop(self) -> None:
        if self.session is not None:
            self._context.outbox.log("notice", f"disconnecting from {self._node}")
        self._close(NOT_STARTED)
        self._address = None

    def _close(self, reason: str) -> None:
        dialer, link, session = self._dialer, self._link, self.session
        self._dialer = self._link = self.session = None
        self._failure, self._expects_takeover, self._dropped_ms = reason, False, None
        if dialer is not None:
            dialer.cancel()
        if link is not None and session is not None:
            link.close()
            session.end(reason)
            self._proxy.on_disconnected(self._node)
        self._release_held()

    def _release_held(self) -> None:
        held, self._held = self._held, None
        self._context.cancel_timer(self._restore_timer)
        for request in held.take() if held is not None else ():
            self.on_request(request)
