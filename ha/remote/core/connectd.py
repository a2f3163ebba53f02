# SPDX-License-Identifier: GPL-2.0-or-later
"""Dispatches connectd's events to its connections and its proxy."""

from __future__ import annotations

from lxml import etree
from msgspec.structs import replace

from ha.ccm.msg import ViewId
from ha.lib.machine import Connected, Effect, Event, Execute, Finished, Fired, Instant, Machine, Received, Started, Wall
from ha.lrm.model.account import account_of
from ha.lrm.model.admission import check_view
from ha.lrm.model.results import refused_result
from ha.lrm.msg import Account, CancelOperation, ForgetResource, GetAccount, Metadata, RunOperation
from ha.remote.core.connection import NOT_STARTED, Connection
from ha.remote.core.context import CRMD, LRMD, Context
from ha.remote.core.proxy.router import Proxy
from ha.remote.core.requests import HeldRequests, Request, answer_unconnected
from ha.remote.model.channel import Data, Done, Exit, Failed, Opened
from ha.remote.model.protocol import Forward
from ha.remote.msg import ConnectionLost, ConnectionOperation, GetRemoteHistories, HoldConnections, RemoteHistories

IDLE_EXIT_MS = 60_000


class Connectd:
    def __init__(self, node: str) -> None:
        self._context = Context(node)
        self._outbox = self._context.outbox
        self._proxy = Proxy(self._outbox, self._forward)
        self._connections: dict[str, Connection] = {}
        """By the name of the remote node. A stopped one is removed when it next matters."""
        self._early: HeldRequests | None = HeldRequests(self._context)
        """The crmd's requests, until lrmd has named the connections that should exist."""
        self._newest_view: ViewId | None = None
        self._idle_timer = ""

    def step(self, event: Event, now: Instant) -> list[Effect]:
        self._outbox.begin(now)
        if not self._proxy.on_event(event):
            self._dispatch(event)
        return self._outbox.take()

    def _dispatch(self, event: Event) -> None:
        match event:
            case Started():
                self._context.incarnation = event.incarnation
            case Wall(offset_ms):
                self._context.wall_offset_ms = offset_ms
            case Received():
                self._on_message(event)
            case Fired(timer):
                self._context.on_timer(timer)
            case Finished(operation, outcome):
                self._on_finished(operation, outcome)
            case Connected(peer) if peer == LRMD:
                for node, connection in sorted(self._connections.items()):
                    if connection.is_lost:
                        self._outbox.send(LRMD, ConnectionLost(node=node))
            case _:
                pass  # a peer that reconnects repeats its requests, and the resources outlive the connections

    def _on_message(self, event: Received) -> None:
        match message := event.message:
            case HoldConnections() if event.sender == LRMD:
                self._restore(message)
            case ConnectionOperation() if event.sender == LRMD and self._early is not None:
                pass  # it was meant for the previous connectd, and lrmd repeats it after HoldConnections
            case ConnectionOperation() if event.sender == LRMD:
                self._connection_to(message.request.resource.id).on_operation(message)
                self._restart_idle_timer()
            case RunOperation() | CancelOperation() | ForgetResource() if event.sender == CRMD:
                self._on_request(message)
            case Metadata() if event.sender == LRMD:
                self._context.secrets.on_metadata(message)
            case GetRemoteHistories() if event.sender == CRMD:
                self._send_histories()
            case GetAccount() if event.sender == CRMD:
                self._outbox.send(CRMD, self.account(message.serial, self._outbox.now))
            case _:
                self._outbox.log("warning", f"ignoring unexpected message {type(message).__name__} from {event.sender}")

    def _on_finished(self, operation: str, outcome: object) -> None:
        if isinstance(outcome, Done):
            return
        assert isinstance(outcome, (Opened, Data, Failed)), f"{operation} ended in {outcome!r}"
        _, channel, node = operation.split(" ", 2)
        if (connection := self._connections.get(node)) is not None:
            connection.on_channel_outcome(int(channel), outcome)

    def _connection_to(self, node: str) -> Connection:
        if node not in self._connections:
            self._connections[node] = Connection(self._context, self._proxy, node)
        return self._connections[node]

    def _forward(self, node: str, element: etree._Element) -> None:
        if (connection := self._connections.get(node)) is not None:
            connection.forward(Forward(element))

    def _restore(self, message: HoldConnections) -> None:
        """Reconnect after a restart. On a later link, close the connections that lrmd has stopped in the meantime."""
        early, self._early = self._early, None
        if early is None:
            for node in sorted(self._connections.keys() - {request.resource.id for request in message.connections}):
                self._connections[node].on_unlisted()
            return
        for request in message.connections:
            if request.operation != "migrate_to":  # the target may have connected, and would take this for a failure
                self._connection_to(request.resource.id).restore(request)
        for held in early.take():
            self._on_request(held)
        self._restart_idle_timer()

    def _on_request(self, request: Request) -> None:
        if self._early is not None:
            self._early.add(request)
        elif isinstance(request, RunOperation) and (refusal := self._check_view(request.view)):
            self._outbox.send(CRMD, replace(refused_result(request, refusal, stale=True), node=request.node))
        elif (connection := self._connections.get(request.node)) is not None:
            connection.on_request(request)
        else:
            answer_unconnected(self._context, request, NOT_STARTED)

    def _check_view(self, view: ViewId | None) -> str:
        """Return the reason to reject a request from an older membership view, or "". A newer view is remembered."""
        refusal = check_view(view, self._newest_view)
        if not refusal:
            self._newest_view = view or self._newest_view
        return refusal

    def _send_histories(self) -> None:
        """Send the history of each session, except a migrated one, which the DC would take for the newest."""
        sessions = [each.session for _, each in sorted(self._connections.items()) if each.session is not None]
        for session in sessions:
            session.cancel_activations()
        histories = [session.history() for session in sessions if not session.has_moved]
        self._outbox.send(CRMD, RemoteHistories(histories=histories))

    def account(self, serial: int, now: Instant) -> Account:
        """Return the recurring and the pending operations of all sessions, except migrated ones. It changes nothing."""
        sessions = [each.session for _, each in sorted(self._connections.items()) if each.session is not None]
        sessions = [each for each in sessions if not each.has_moved]
        account = account_of(serial, (queue for each in sessions for queue in each.queues), now)
        return replace(account, remote_nodes=[each.begun.node for each in sessions])

    def _restart_idle_timer(self) -> None:
        self._context.cancel_timer(self._idle_timer)
        self._idle_timer = self._context.start_timer("idle", IDLE_EXIT_MS, self._exit_if_unused)

    def _exit_if_unused(self) -> None:
        self._connections = {node: each for node, each in self._connections.items() if not each.is_stopped}
        if self._connections:
            self._restart_idle_timer()
        else:
            self._outbox.log("info", "exiting: no connection resource runs on this node")
            self._outbox.emit(Execute("exit", Exit()))


def build(*, node: str) -> Machine:
    """Return the core of connectd on the cluster node `node`."""
    return Connectd(node)
