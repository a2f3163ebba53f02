# SPDX-License-Identifier: GPL-2.0-or-later
"""The transport's Machine: builds the parts, and passes each event to the one that handles it."""

from __future__ import annotations

from ha.corosync.core.session import Missed, Session, SessionEvent
from ha.corosync.core.transport.channels import Channels
from ha.corosync.core.transport.frames import (
    MAX_MODULES,
    Data,
    FrameError,
    Hello,
    ModuleDown,
    ModuleUp,
    decode_frame,
)
from ha.corosync.core.transport.nodes import Nodes, Peer
from ha.corosync.core.transport.workers import Workers
from ha.corosync.model.api import (
    Attached,
    Delivered,
    Disconnected,
    GroupChanged,
    ReadLinks,
    RingChanged,
    SettingsChanged,
)
from ha.corosync.model.settings import Settings
from ha.heartbeat import msg
from ha.heartbeat.core.failure_reports import FailureReports
from ha.heartbeat.core.inquiries import TIMER as INQUIRY_TIMER
from ha.heartbeat.core.inquiries import Inquiries
from ha.heartbeat.core.modules import CRMD, HEARTBEAT, Modules
from ha.heartbeat.core.throttle import Throttle
from ha.heartbeat.model.power_off import ON_COROSYNC
from ha.lib.machine import (
    Client,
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
    Message,
    Outbox,
    Received,
    Started,
    Wall,
)

GROUP = "ha.transport"
LINKS = "links"
"""The name of the operation that reads the links, and of the timer that repeats it."""
LINKS_INTERVAL_MS = 2_000


class Transport:
    def __init__(self, node: str, boot_id: str) -> None:
        assert node == node.lower()
        self._node = node
        self._node_id = 0
        self._wall_offset_ms = 0
        self._outbox = outbox = Outbox()
        self._throttle = Throttle(outbox)
        self._session = Session(outbox, GROUP)
        self._modules = modules = Modules(outbox)
        reports = FailureReports()
        self._nodes = nodes = Nodes(outbox, node, modules, reports)
        self._channels = Channels(outbox, self._session, nodes, modules, boot_id)
        own = msg.NodeStatus(node=node, state="active", boot_id=boot_id)
        self._workers = Workers(outbox, own, modules, nodes, self._channels)
        self._inquiries = Inquiries(outbox, node, reports, self._send_to_transport)

    def step(self, event: Event, now: Instant) -> list[Effect]:
        self._outbox.begin(now)
        if self._session.owns(event):
            for session_event in self._session.on_event(event):
                self._on_session_event(session_event)
        else:
            self._on_event(event)
        self._session.flush()
        return self._outbox.take()

    def _on_event(self, event: Event) -> None:
        match event:
            case Received(Local(module), message):
                self._on_worker_message(module, message)
            case Received(Client() as client, message):
                self._on_client_request(client, message)
            case Started():
                self._session.connect()
            case Wall(offset_ms):
                self._wall_offset_ms = offset_ms
            case Connected(Local(module)):
                self._workers.on_connected(module)
            case Lost(Local(module)):
                self._workers.on_disconnected(module)
            case Fired(timer):
                self._on_timer(timer)
            case Finished(operation, outcome):
                assert operation == LINKS, operation
                self._nodes.on_links(outcome if isinstance(outcome, tuple) and self._session.process else ())
                self._outbox.arm_in(LINKS, LINKS_INTERVAL_MS)
            case _:
                pass  # A client has gone, or this worker stops. corosync reports the latter to the peers.

    def _on_timer(self, timer: str) -> None:
        kind, _, number = timer.partition(":")
        if kind == INQUIRY_TIMER:
            self._inquiries.finish(int(number))
        elif kind != LINKS:
            self._channels.on_timer(kind, int(number))
        elif self._session.process is None:
            self._outbox.arm_in(LINKS, LINKS_INTERVAL_MS)
        else:
            self._outbox.emit(Execute(LINKS, ReadLinks()))

    # corosync --------------------------------------------------------------------------------------------------------

    def _on_session_event(self, event: SessionEvent) -> None:
        match event:
            case Delivered(sender, data) if peer := self._channels.peer_of(sender):
                self._on_frame(peer, data)
            case Missed(sender) if peer := self._channels.peer_of(sender):
                self._channels.on_loss(peer)
            case Attached(process, settings):
                if not self._node_id:  # from now on, each reading schedules the next
                    self._outbox.arm_in(LINKS, 0)
                self._node_id = process.node_id
                self._outbox.log("notice", f"node {self._node} is connected to corosync as node {process.node_id}")
                self._on_settings(settings)
            case SettingsChanged(settings):
                self._on_settings(settings)
            case GroupChanged():
                self._channels.on_group_changed(event)
            case RingChanged():
                self._channels.on_ring_changed(event)
            case Disconnected():
                self._channels.on_disconnected()
            case _:
                pass  # This worker's own messages, those of unlisted nodes, and what the session has logged.

    def _on_settings(self, settings: Settings) -> None:
        others = (node for node in settings.nodes if node.node_id != self._node_id and node.name != self._node)
        self._channels.on_node_list(settings, {node.node_id: node.name for node in others})

    def _on_frame(self, peer: Peer, frame: bytes) -> None:
        try:
            header, body = decode_frame(frame)
        except FrameError as error:
            self._throttle.log(peer.name, "warning", f"invalid message from node {peer.name}: {error}")
            self._channels.on_loss(peer)
            return
        match header:
            case Data(module, to_module) if to_module != HEARTBEAT:
                self._modules.deliver(to_module, msg.Deliver(from_node=peer.name, from_module=module, body=body))
            case Data():
                self._inquiries.on_message(peer.name, body, self._wall_offset_ms)
            case Hello():
                self._channels.on_hello(peer, header)
            case ModuleUp(module, epoch) if module in peer.modules or len(peer.modules) < MAX_MODULES:
                self._nodes.mark_module_up(peer, module, epoch)
            case ModuleUp():
                self._throttle.log(peer.name, "warning", f"node {peer.name} announces more than {MAX_MODULES} workers")
            case ModuleDown(module):
                self._nodes.mark_module_down(peer, module)

    def _send_to_transport(self, node: str, body: bytes) -> None:
        peer = self._nodes.named(node)
        assert peer is not None
        self._channels.send(peer, Data(HEARTBEAT, HEARTBEAT), body)

    # Workers and clients ---------------------------------------------------------------------------------------------

    def _on_worker_message(self, module: str, message: Message) -> None:
        match message:
            case msg.Transmit():
                self._workers.transmit(module, message)
            case msg.Backlog():
                self._workers.on_backlog(module, message.congested)
            case msg.GetNodes():
                self._outbox.send(Local(module), msg.Nodes(nodes=self._node_lines(), cluster_layer="corosync"))
            case msg.DetectPowerOff():
                self._outbox.send(Local(module), msg.SilentNodes(obstacle=ON_COROSYNC))
            case msg.NothingRuns() if module == CRMD:
                self._workers.on_nothing_runs()
            case _:
                self._outbox.log("error", f"ignoring unexpected message {type(message).__name__} from {module}")

    def _on_client_request(self, client: Client, message: Message) -> None:
        match message:
            case msg.GetNodes():
                self._outbox.reply(client, msg.Nodes(nodes=self._node_lines(), cluster_layer="corosync"))
            case msg.GetAccusations():
                known = {line.node: line.state for line in self._node_lines()}
                peers = [peer.name for peer in self._nodes.reachable()]
                self._inquiries.ask(client, message.node, known, peers, self._wall_offset_ms)
            case msg.GetStrangers():
                # corosync authenticates the packets, and does not report the failures to its clients.
                settings = self._session.settings
                is_deleted = settings is not None and self._node_id not in settings.names()
                self._outbox.reply(client, msg.Strangers(unopened=[], deleted=is_deleted))
            case _:
                text = f"ignoring unexpected message {type(message).__name__} from {client.program}"
                self._throttle.log("asked", "warning", text)

    def _node_lines(self) -> list[msg.NodeLine]:
        state: msg.NodeState = "init" if self._session.process is None else "active"
        own = msg.NodeLine(node=self._node, kind="normal", state=state, links={}, node_id=self._node_id)
        deadtime_ms = 0 if self._session.settings is None else self._session.settings.deadtime_ms
        new_since = self._outbox.now - max(deadtime_ms + LINKS_INTERVAL_MS, msg.LEAST_LINK_GRACE_MS)
        return sorted([own, *(peer.line(new_since) for peer in self._nodes)], key=lambda line: line.node)


def build(*, node: str, boot_id: str) -> Machine:
    """Create the transport of `node`. `boot_id` changes only when the machine boots."""
    return Transport(node, boot_id)
