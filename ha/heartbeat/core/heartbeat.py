# SPDX-License-Identifier: GPL-2.0-or-later
"""heartbeat's Machine: builds the parts, and passes each event to the one that handles it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from msgspec.structs import replace

from ha.heartbeat.core.announcements import Announcements
from ha.heartbeat.core.api import Api
from ha.heartbeat.core.context import Context
from ha.heartbeat.core.detector import Punctuality
from ha.heartbeat.core.failure_reports import FailureReports
from ha.heartbeat.core.inquiries import TIMER as INQUIRY
from ha.heartbeat.core.inquiries import Inquiries
from ha.heartbeat.core.legacy import Legacy
from ha.heartbeat.core.liveness import Liveness
from ha.heartbeat.core.modules import CCM, HARESOURCES, STONITHD
from ha.heartbeat.core.node_list import NodeList
from ha.heartbeat.core.notifier import Notifier
from ha.heartbeat.core.own_node import CHANGE_TIMER, OwnNode
from ha.heartbeat.core.peers import Peers
from ha.heartbeat.core.pings import Ping, Pings
from ha.heartbeat.core.power_off import TIMER as POWER_OFF_TIMER
from ha.heartbeat.core.power_off import PowerOffDetection
from ha.heartbeat.core.probes import TIMER as PROBE_TIMER
from ha.heartbeat.core.probes import Probes
from ha.heartbeat.core.receiver import Receiver
from ha.heartbeat.core.reception import Reception
from ha.heartbeat.core.reload import merge
from ha.heartbeat.core.run_records import RunRecords
from ha.heartbeat.core.sender import Sender
from ha.heartbeat.core.workers import MANAGERS, Workers
from ha.heartbeat.model.authkeys import AuthKeys, WatchKeys
from ha.heartbeat.model.ha_cf import PING, HaCf, WatchHaCf
from ha.heartbeat.model.peer_settings import pace_of, settings_of
from ha.heartbeat.model.ticks import next_tick
from ha.heartbeat.msg import (
    LEAST_LINK_GRACE_MS,
    Announce,
    ApiFrame,
    Backlog,
    DetectPowerOff,
    GetAccusations,
    GetNodes,
    GetPeerSettings,
    GetStrangers,
    NodeFenced,
    NodeLine,
    Nodes,
    NodeSettings,
    NothingRuns,
    PortClosed,
    PowerIsOff,
    ResourcesHeld,
    SetNodes,
    Strangers,
    Transmit,
)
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
    Packet,
    Received,
    Started,
    Stopping,
    Wall,
    Wire,
)

KEEPALIVE = "keepalive"
KEYS_OPERATION = "authkeys"
HA_CF_OPERATION = "ha.cf"


class Heartbeat:
    """The failure detector and message transport of one node. `building.build` explains the arguments."""

    def __init__(self, node: str, ha_cf: HaCf, keys: AuthKeys, boot_id: str, pair_id: str, watch_keys: bool) -> None:
        assert node == node.lower()
        self.context = context = Context(node, ha_cf, keys, boot_id)
        self.peers = peers = Peers(context)
        self.punctuality = Punctuality(context.times)
        self.probes = Probes(context, peers.nodes)
        self.run_records = RunRecords(context, pair_id)
        self.sender = sender = Sender(context, peers)
        self.announcements = Announcements(context, peers, sender)
        ping_nodes: dict[str, Ping] = {}
        self.api = Api(context, peers, sender, self.announcements, ping_nodes)
        self.notifier = notifier = Notifier(context, self.api)
        self.pings = Pings(context, ping_nodes, notifier.ping_changed)
        reports = FailureReports()
        self.inquiries = Inquiries(context, node, reports, sender.send_to_heartbeat, self._settings)
        self.liveness = liveness = Liveness(context, peers, sender, notifier, self.punctuality, self.probes, reports)
        self.power_off = PowerOffDetection(context, peers, liveness)
        self.node_list = NodeList(context, peers, liveness, notifier)
        self.own_node = OwnNode(context, peers, notifier, self.probes, self.run_records)
        self.workers = Workers(
            context, peers, sender, notifier, self.announcements, self.node_list, self.own_node, self.pings
        )
        self.legacy = Legacy(context, self.announcements, liveness, self.api)
        receiver = Receiver(context, sender, liveness, notifier, self.api, self.inquiries)
        self.reception = Reception(
            context, peers, self.node_list, liveness, receiver, self.legacy, self.probes, reports
        )
        self.watch_keys = watch_keys
        self.started: Started | None = None
        self.began = False
        self.stopping = False

    def step(self, event: Event, now: Instant) -> list[Effect]:
        context = self.context
        assert now >= context.now, f"time went back: {context.now} => {now}"
        context.begin(now)
        if self.stopping:
            return []
        stall_ms = self.punctuality.stall_ms(now)
        if stall_ms:
            self.liveness.on_stall(stall_ms)
            self.pings.on_stall(stall_ms)
        _EVENTS[type(event)](self, event)
        if self.began and not self.stopping:
            if self.power_off.overdue:
                self.power_off.review()
            self.own_node.announce_changes()
        return context.take()

    # Start and end ---------------------------------------------------------------------------------------------------

    def _on_started(self, event: Started) -> None:
        assert self.started is None
        self.started = event
        self.context.random.seed(event.seed)
        for warning in self.context.ha_cf.warnings:
            self.context.log("warning", warning)
        if self.watch_keys:
            self.context.emit(Execute(KEYS_OPERATION, WatchKeys(self.context.keys)))
            self.context.emit(Execute(HA_CF_OPERATION, WatchHaCf()))

    def _on_wall(self, event: Wall) -> None:
        self.context.transmitter.set_wall_offset(event.offset_ms)
        if not self.began:
            assert self.started is not None
            self._begin(self.started)

    def _begin(self, started: Started) -> None:
        """Save a new generation and send the first status. This waits for the wall clock, which the generation uses."""
        context = self.context
        restarted = self.run_records.is_restart(started)
        if self.run_records.was_running(started):
            self.workers.assume_resources_run()
        self.run_records.start_generation(started)
        self.began = True
        # After a worker's restart the peers are already running. After a start of the node they may be booting too.
        wait_ms = context.times.deadtime_ms if restarted else context.times.initdead_ms
        context.log(
            "notice",
            f"node {context.node} starting: generation {context.generation}, keepalive "
            f"{context.times.keepalive_ms} ms, deadtime {context.times.deadtime_ms} ms"
            f"{self._describe_adaptive_mode()}; nodes that stay silent for {wait_ms} ms will be declared dead",
        )
        self.node_list.load(started, context.now + wait_ms)
        self.pings.begin()
        self.own_node.announce_start()
        for node in self.peers.nodes.values():
            self.notifier.send_node_status(node.status("no packet received yet"))
        self._on_keepalive()

    def _describe_adaptive_mode(self) -> str:
        least_ms = self.context.times.least_deadtime_ms
        return f" ({least_ms} ms for nodes whose packets arrive regularly)" if least_ms else ""

    def _on_stopping(self, _event: Stopping) -> None:
        """Send the leave message, which spares the other nodes a timeout, if no resource can be running here.

        The other nodes take the message as proof that all resources are stopped (single instance), which only the
        resource manager can confirm. It has not if heartbeat alone is restarted or the crmd was too slow to stop.
        """
        self.stopping = True
        if not self.began:
            return
        if blocker := self.workers.leave_blocker():
            text = "shutting down without a leave message, so the other nodes will treat this node as failed"
            self.context.log("warning", f"{text}: {blocker}")
        else:
            self.own_node.leave(has_haresources=self.workers.manager == HARESOURCES)

    # Timers ----------------------------------------------------------------------------------------------------------

    def _on_fired(self, event: Fired) -> None:
        kind, _, name = event.timer.partition(":")
        if kind == KEEPALIVE:
            self._on_keepalive()
            return
        if kind == CHANGE_TIMER:
            self.context.fired(CHANGE_TIMER)  # `step` announces the changes
            return
        if kind == PROBE_TIMER:
            self.probes.on_timer()
            return
        if kind == POWER_OFF_TIMER:
            self.power_off.on_timer()
            return
        if kind == INQUIRY:
            self.inquiries.finish(int(name))
            return
        node = self.peers.nodes.get(name)
        if node is None:
            return  # the node was deleted just before its timer could be disarmed
        if kind == "dead":
            self.liveness.on_deadline(node)
        else:
            assert kind == "association", event.timer
            self.context.fired(event.timer)
            self.sender.flush(node)

    def _on_keepalive(self) -> None:
        context = self.context
        context.fired(KEEPALIVE)
        self.own_node.send_keepalive()
        self.liveness.check_links()
        self.liveness.watch_deadlines()
        self.probes.watch()
        self.power_off.watch()
        self.pings.send_requests()
        for node in self.peers.nodes.values():
            if not node.ours:
                self.legacy.request_missing(node)
        next_at = next_tick(context.now, context.transmitter.wall_offset_ms, context.times.keepalive_ms)
        context.wake_by(KEEPALIVE, next_at)
        self.punctuality.expect(next_at)

    # Workers of this node --------------------------------------------------------------------------------------------

    def _on_connected(self, event: Connected) -> None:
        self.workers.on_connected(event.peer, has_begun=self.began)
        if event.peer.module == STONITHD:
            self.power_off.set_enabled(False)

    def _on_lost(self, event: Lost) -> None:
        if isinstance(event.peer, Local) and event.peer.module in self.context.modules.up:
            self.workers.on_disconnected(event.peer.module)
        elif isinstance(event.peer, Client):
            self.api.on_disconnected(event.peer)

    # Messages --------------------------------------------------------------------------------------------------------

    def _on_received(self, event: Received) -> None:
        message, sender = event.message, event.sender
        if isinstance(sender, Wire) and isinstance(message, PortClosed):
            self.liveness.on_port_closed(sender)
        elif isinstance(sender, Wire):
            assert isinstance(message, Packet)
            if self.began and sender.medium.startswith(PING):
                self.pings.on_echo(sender, message.data)
            elif self.began:
                self.reception.on_packet(sender, message.data)
        elif isinstance(sender, Local):
            if isinstance(message, Transmit):
                self.workers.transmit(sender.module, message)
            elif isinstance(message, Backlog):
                self.workers.on_backlog(sender.module, message.congested)
            elif isinstance(message, GetNodes):
                self.context.send(sender, self._nodes())
            elif isinstance(message, NothingRuns) and sender.module in MANAGERS:
                self.workers.on_nothing_runs()
            elif isinstance(message, NodeFenced) and sender.module == CCM:
                self.liveness.on_fenced(message.node)
            elif isinstance(message, DetectPowerOff) and sender.module == STONITHD:
                self.power_off.set_enabled(message.is_enabled)
            elif isinstance(message, PowerIsOff) and sender.module == STONITHD:
                self.power_off.on_power_is_off(message)
            elif isinstance(message, SetNodes) and sender.module == CCM:
                if self.began:  # otherwise ccm sends it again later
                    self.node_list.on_set_nodes(message)
            elif isinstance(message, Announce) and sender.module == HARESOURCES:
                self.announcements.send(message)
            elif isinstance(message, ResourcesHeld) and sender.module == HARESOURCES:
                self.api.on_resources_held(message.rsc_hold)
            else:
                self.context.log("error", f"ignoring unexpected message {type(message).__name__} from {sender.module}")
        elif isinstance(sender, Client):
            self._on_client_request(sender, message)

    def _on_client_request(self, client: Client, message: object) -> None:
        if isinstance(message, GetNodes):
            signing, accepted = self.context.keys.signing, tuple(key.number for key in self.context.keys.keys)
            pace = pace_of(self.context.times)
            self.context.reply(client, replace(self._nodes(), signing_key=signing, accepted_keys=accepted, pace=pace))
        elif isinstance(message, GetPeerSettings):
            self.inquiries.ask_for_settings(client, self._live_peers())
        elif isinstance(message, GetStrangers):
            deleted = self.context.node in self.peers.deleted
            strangers = Strangers(unopened=self.reception.recent_auth_failures(), deleted=deleted)
            self.context.reply(client, strangers)
        elif isinstance(message, GetAccusations):
            known = {line.node: line.state for line in self._node_lines()}
            peers = self._live_peers()
            self.inquiries.ask(client, message.node, known, peers, self.context.transmitter.wall_offset_ms)
        elif isinstance(message, ApiFrame) and self.began:
            self.api.on_message(client, message.data)
        else:
            self.context.log_throttled(
                "asked", "warning", f"ignoring unexpected message {type(message).__name__} from {client.program}"
            )

    def _live_peers(self) -> list[str]:
        """Return the live nodes that can answer an inquiry, which Heartbeat 3 cannot."""
        return [peer.name for peer in self.peers.nodes.values() if peer.alive and peer.ours]

    def _settings(self) -> NodeSettings:
        return settings_of(self.context.keys, self.context.times)

    def _nodes(self) -> Nodes:
        return Nodes(nodes=self._node_lines(), media=self.context.transmitter.media())

    def _node_lines(self) -> list[NodeLine]:
        new_since = self.context.now - max(self.context.times.deadtime_ms, LEAST_LINK_GRACE_MS)
        own = NodeLine(node=self.context.node, kind="normal", state=self.context.state, links={})
        others = [
            NodeLine(
                node=node.name,
                kind="normal",
                state=node.state,
                links={link.name: link.up for link in node.links.values()},
                long_silence=node.silence.longest_recent(self.context.now, self.context.times),
                is_new=node.alive and node.alive_since > new_since,
            )
            for node in self.peers.nodes.values()
        ]
        pings = [
            NodeLine(node=ping.node.name, kind="ping", state="active" if ping.state == "ping" else ping.state, links={})
            for ping in self.pings.pings.values()
        ]
        return sorted([own, *others, *pings], key=lambda line: line.node)

    def _on_finished(self, event: Finished) -> None:
        """Apply new keys or a new ha.cf. Completed sends to API clients also arrive here, and are ignored."""
        if event.operation == HA_CF_OPERATION:
            self._reload(event.outcome)
            return
        if event.operation != KEYS_OPERATION:
            return
        keys = event.outcome
        assert isinstance(keys, AuthKeys)
        context = self.context
        numbers = ", ".join(str(key.number) for key in keys.keys)
        context.log("notice", f"authkeys has changed: accepting keys {numbers}, signing with key {keys.signing}")
        context.keys = keys
        context.transmitter.set_keys(keys)
        context.emit(Execute(KEYS_OPERATION, WatchKeys(keys)))

    def _reload(self, read: object) -> None:
        assert isinstance(read, HaCf)
        context = self.context
        merged, applied, refused = merge(context.ha_cf, read)
        context.configure(merged)
        self.punctuality.configure(context.times)
        context.log("notice", f"reloaded ha.cf: {', '.join(applied) or 'nothing new to apply'}")
        if refused:
            context.log(
                "warning", f"these changes to ha.cf take effect only after a restart of heartbeat: {', '.join(refused)}"
            )
        for warning in read.warnings:
            context.log("warning", warning)
        context.emit(Execute(HA_CF_OPERATION, WatchHaCf()))


_EVENTS: dict[type, Callable[[Heartbeat, Any], None]] = {
    Started: Heartbeat._on_started,
    Wall: Heartbeat._on_wall,
    Connected: Heartbeat._on_connected,
    Lost: Heartbeat._on_lost,
    Received: Heartbeat._on_received,
    Fired: Heartbeat._on_fired,
    Finished: Heartbeat._on_finished,
    Stopping: Heartbeat._on_stopping,
}
