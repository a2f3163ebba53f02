# SPDX-License-Identifier: GPL-2.0-or-later
"""The Machine of heartbeat: events in, effects out."""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from typing import Any

from ha.heartbeat.core.api import Api
from ha.heartbeat.core.context import Context
from ha.heartbeat.core.incoming import MAX_FRAME_BYTES
from ha.heartbeat.core.inquiries import TIMER as INQUIRY
from ha.heartbeat.core.inquiries import Inquiries
from ha.heartbeat.core.legacy import is_announcement
from ha.heartbeat.core.peers import CCM, HARESOURCES, MEMBERS_TOLD, Peers
from ha.heartbeat.core.pings import Pings, PingState
from ha.heartbeat.core.probes import TIMER as PROBE_TIMER
from ha.heartbeat.core.reception import Reception
from ha.heartbeat.core.reload import merge
from ha.heartbeat.model import AuthKeys, HaCf
from ha.heartbeat.model.authkeys import WatchKeys
from ha.heartbeat.model.ha_cf import PING, WatchHaCf
from ha.heartbeat.model.hostcache import DELHOSTCACHE, HOSTCACHE
from ha.heartbeat.model.hostcache import decode as decode_hostcache
from ha.heartbeat.model.hostcache import encode as encode_hostcache
from ha.heartbeat.model.stream import PACKING_PROTOCOL, Frame, is_module_name
from ha.heartbeat.model.wire import Nonces, Value
from ha.heartbeat.model.wire.sealed import SALT_BYTES
from ha.heartbeat.msg import (
    Announce,
    Announced,
    ApiFrame,
    Deliver,
    GetAccusations,
    GetNodes,
    GetStrangers,
    ModuleStatus,
    NodeFenced,
    NodeLine,
    Nodes,
    NodeState,
    NodeStatus,
    NothingRuns,
    PingStatus,
    PortClosed,
    ResourcesHeld,
    SetNodes,
    Strangers,
    Transmit,
)
from ha.ipc.codec import encode
from ha.machine import (
    Client,
    Connected,
    Effect,
    Event,
    Execute,
    Finished,
    Fired,
    Instant,
    Keep,
    Local,
    Lost,
    Packet,
    Persist,
    Received,
    Reply,
    Send,
    Started,
    Stopping,
    Wall,
    Wire,
)

GENERATION_FILE = "hb_generation"  # decimal, right-aligned in 15 characters, and a newline, as in Heartbeat 3.0.6
UUID_FILE = "hb_uuid"  # 16 bytes, as in Heartbeat 3.0.6
RUN_FILE = "hb_run"  # the boot in which we ran, under which pair of supervisors, and whether we stopped cleanly
RETURN_FILE = "hb_return"  # the latest generation that began after a goodbye in the same boot
PROTOCOL = f"{PACKING_PROTOCOL:x}"  # of our associations: the field `ha` of a status
CRMD = "crmd"
MANAGERS = (CRMD, HARESOURCES)
"""Who answers for resources on a node: the one or the other runs."""
KEEPALIVE = "keepalive"
NEWS = "news"
"""Timer: a change that came soon after the last status is told."""
NEWS_PER_MS = 6
"""So many statuses that tell of changes a node hears in a millisecond at most, however many nodes there are. When all
boot together each finds n others: told one by one that would be n³ packets, and nobody would hear the keepalives."""
KEYS_OPERATION = "authkeys"
HA_CF_OPERATION = "ha.cf"
GOODBYES = 3  # the last words of a node that leaves are said so often


class Heartbeat:
    """See `ha.heartbeat.core.build`."""

    def __init__(self, node: str, ha_cf: HaCf, keys: AuthKeys, boot_id: str, pair_id: str, watch_keys: bool) -> None:
        assert node == node.lower()
        self.pair_id = pair_id
        self.context = Context(node, ha_cf, keys, boot_id)
        self.peers = Peers(self.context)
        self.reception = Reception(self.context, self.peers)
        self.api = Api(self.context, self.peers)
        self.peers.audience = self.api
        self.inquiries = Inquiries(self.context, self.peers)
        self.peers.inquired = self.inquiries.received
        self.pings = Pings(self.context, self._ping_changed)
        self.api.pings = self.pings
        self.punctuality = self.peers.punctuality
        self.watch_keys = watch_keys
        self.started: Started | None = None
        self.began = False
        self.returned_in = 0
        self.stopping = False
        self.last_status_at: Instant = 0
        self.manager = CRMD
        self.manager_was_here = False
        self.nothing_runs = False
        self.agreed: frozenset[str] = frozenset()
        """The nodes that the cluster agreed on at run time; empty while ha.cf's count."""

    def step(self, event: Event, now: Instant) -> list[Effect]:
        context = self.context
        assert now >= context.now, f"time went back: {context.now} => {now}"
        context.now = now
        context.effects = []
        if self.stopping:
            return []
        absence_ms = self.punctuality.absence_ms(now)
        if absence_ms:
            self.peers.absence(absence_ms)
            self.pings.absence(absence_ms)
        _EVENTS[type(event)](self, event)
        if self.began and not self.stopping:
            self._follow_up()
        return context.effects

    def _follow_up(self) -> None:
        """After every event: what has changed is told at once, not with the next keepalive; in a large cluster what
        changes in the same moment is told together."""
        self._consider_active()
        if not self.peers.changed:
            return
        next_at = self.last_status_at + len(self.peers.nodes) // NEWS_PER_MS
        if self.context.now < next_at:
            self.context.wake_by(NEWS, next_at)
        else:
            self.peers.changed = False
            self._send_status()

    # Start and end ---------------------------------------------------------------------------------------------------

    def _on_started(self, event: Started) -> None:
        assert self.started is None
        self.started = event
        self.context.random.seed(event.seed)
        for warning in self.context.ha_cf.warnings:
            self.context.note("warning", warning)
        if self.watch_keys:
            self.context.effects.append(Execute(KEYS_OPERATION, WatchKeys(self.context.keys)))
            self.context.effects.append(Execute(HA_CF_OPERATION, WatchHaCf()))

    def _on_wall(self, event: Wall) -> None:
        self.context.transmitter.wall_offset_ms = event.offset_ms
        if not self.began:
            assert self.started is not None
            self._begin(self.started)

    def _begin(self, started: Started) -> None:
        """The clock is known: choose our generation, make it durable, and only then be heard."""
        context = self.context
        restarted = started.persisted.get(RUN_FILE) == self._run_record(clean=False)
        self.manager_was_here = self.manager_was_here or self._last_run(started) == b"running"  # it may have been
        transmitter = context.transmitter
        transmitter.generation = self._next_generation(started)
        start = f"{started.incarnation} {context.boot_id} {transmitter.generation} {started.seed}"
        transmitter.nonces = Nonces(hashlib.sha256(start.encode()).digest()[:SALT_BYTES])
        context.effects.append(Persist(GENERATION_FILE, b"%15d\n" % transmitter.generation, plain=True))
        uuid = started.persisted.get(UUID_FILE, b"")
        if len(uuid) != 16:
            uuid = context.random.randbytes(16)
            context.effects.append(Persist(UUID_FILE, uuid, plain=True))
        transmitter.uuid = uuid
        self._note_return(started)
        if not restarted:  # else it says so already, and each write costs time in which we are not heard
            context.effects.append(Persist(RUN_FILE, self._run_record(clean=False)))
        self.began = True
        # Restarted at once, our peers are where they were. Started by hand after a while, they may be starting too.
        wait_ms = context.times.deadtime_ms if restarted else context.times.initdead_ms
        context.note(
            "notice",
            f"node {context.node} starting: generation {transmitter.generation}, keepalive "
            f"{context.times.keepalive_ms} ms, deadtime {context.times.deadtime_ms} ms{self._adaptive()}; nodes that "
            f"stay silent for {wait_ms} ms will be declared dead",
        )
        self.agreed = frozenset(self._kept_names(started, HOSTCACHE))
        self.peers.begin(context.now + wait_ms, sorted(self.agreed), self._kept_names(started, DELHOSTCACHE))
        self.pings.begin()
        self._send_status()  # "init" comes first, as from a Heartbeat 3.0.6
        self._become("up")
        for node in self.peers.nodes.values():
            self.peers.tell(self.peers.status(node, "no packet received yet"))
        self._on_keepalive()

    def _adaptive(self) -> str:
        least_ms = self.context.times.least_deadtime_ms
        return f" ({least_ms} ms for nodes whose packets arrive regularly)" if least_ms else ""

    def _run_record(self, clean: bool) -> bytes:
        return f"{self.context.boot_id} {self.pair_id} {'clean' if clean else 'running'}\n".encode()

    def _last_run(self, started: Started) -> bytes:
        """If we ran in this very boot, a moment or days ago: "clean" after a goodbye, else "running"."""
        words = started.persisted.get(RUN_FILE, b"").split()
        return words[-1] if len(words) > 1 and words[0] == self.context.boot_id.encode() else b""

    def _note_return(self, started: Started) -> None:
        """ccm had ended before our goodbye: it has to learn of it now, from us or a successor."""
        record = started.persisted.get(RETURN_FILE, b"")
        if self._last_run(started) == b"clean":
            record = b"%d" % self.context.generation
            self.context.effects.append(Persist(RETURN_FILE, record))
        self.returned_in = int(record) if record.isdigit() else 0

    def _next_generation(self, started: Started) -> int:
        """More than ever before: the time, as with Heartbeat, or one more than the record where the clock went back.

        The record may be an old one, of a machine that was restored from a snapshot: its peers would take all that it
        says for a replay.
        """
        by_clock = (self.context.now + self.context.transmitter.wall_offset_ms) // 1000 + 1
        record = started.persisted.get(GENERATION_FILE, b"").strip()
        if record.isdigit() and 0 < len(record) <= 12:
            return max(int(record) + 1, by_clock)
        if record:
            self.context.note("error", f"cannot read {GENERATION_FILE}; deriving the generation from the clock")
        return by_clock

    def _kept_names(self, started: Started, name: str) -> list[str]:
        try:
            return decode_hostcache(started.persisted.get(name, b""))
        except ValueError as error:  # ccm, which has the list too, will tell it again
            self.context.note("error", f"cannot read {name}: {error}")
            return []

    def _set_nodes(self, message: SetNodes) -> None:
        """Written only when it says something new: ccm tells it at each of its starts. Nobody hears less of us while a
        slow disk writes it."""
        self.peers.farewell, self.peers.votes = message.farewell, message.nodes
        names = frozenset(message.nodes)
        if (names, frozenset(message.deleted)) == (self.agreed, self.peers.deleted):
            return
        self.agreed = names
        self.peers.set_nodes(message.nodes, message.deleted)
        uuids = {node.name: node.uuid for node in self.peers.nodes.values()}
        uuids[self.context.node] = self.context.transmitter.uuid
        self.context.effects.append(Keep(HOSTCACHE, encode_hostcache(message.nodes, uuids)))
        deleted = dict.fromkeys(message.deleted, 0)
        self.context.effects.append(Keep(DELHOSTCACHE, encode_hostcache(deleted, uuids)))

    def _take_ha_cf_again(self) -> None:
        """The node has moved from a CRM to haresources: there ha.cf alone says who the two nodes are."""
        listed = self.context.ha_cf.nodes
        self.agreed = frozenset()
        self.peers.set_nodes(listed, tuple(self.peers.nodes.keys() - set(listed)))
        self.peers.deleted = frozenset()
        self.context.effects += [Keep(name, b"") for name in (HOSTCACHE, DELHOSTCACHE)]

    def _on_stopping(self, _event: Stopping) -> None:
        """A clean leave: peers need no timeout. Persisted after it, so that a dead disk does not delay it.

        Goodbye means that no resource runs here any more (P1), and only the crmd can say that. When it has not, because
        heartbeat alone is restarted or the crmd was too slow to leave, we end without a word.
        """
        context = self.context
        self.stopping = True
        if not self.began:
            return
        if self.manager_was_here and not self.nothing_runs:
            still = "is still running" if self.manager in context.modules.up else "has exited"
            text = f"the {self.manager} {still} and has not reported that all resources are stopped"
            context.note(
                "warning",
                f"shutting down without a leave message, so the other nodes will treat this node as failed: {text}",
            )
            return
        context.state = "left"
        # A Heartbeat 3.0.6 with haresources goes by `shutdone`. Told `dead` at its own start it never takes its groups.
        if self.manager != HARESOURCES or not self.peers.legacy_alive():
            context.broadcast([*self._status_items("dead"), ("leave", "1")], times=GOODBYES)
        context.effects.append(Persist(RUN_FILE, self._run_record(clean=True)))
        context.note("notice", f"node {context.node} is leaving the cluster")

    # Our own state ---------------------------------------------------------------------------------------------------

    def _become(self, state: NodeState) -> None:
        context = self.context
        old, context.state = context.state, state
        assert (old, state) in (("init", "up"), ("up", "active"))
        context.note("notice", f"node {context.node} (this one): {old} => {state}")
        self.peers.tell(self._own_status())
        self.api.node_changed(context.node)
        self.peers.changed = True

    def _own_status(self) -> NodeStatus:
        context = self.context
        return NodeStatus(
            node=context.node,
            state=context.state,
            generation=context.generation,
            boot_id=context.boot_id,
            evidence="this node",
            returned_in=self.returned_in,
        )

    def _consider_active(self) -> None:
        """Every node has been heard or given up: we are a full member."""
        if self.context.state == "up" and all(node.state != "init" for node in self.peers.nodes.values()):
            self._become("active")

    def _status_items(self, state: str) -> list[tuple[str, Value]]:
        context = self.context
        lost = " ".join(
            f"{node.name}:{node.association.session:x}"
            for node in self.peers.nodes.values()
            if node.state == "dead" and node.ours
        )
        suspects = " ".join(node.name for node in self.peers.nodes.values() if node.suspected)
        unheard = " ".join(
            node.name for node in self.peers.nodes.values() if node.state == "dead" and not node.generation
        )
        return [
            ("t", "status"),
            ("st", state),
            ("dt", f"{context.times.deadtime_ms:x}"),
            ("protocol", "1"),
            ("ha", PROTOCOL),
            ("bootid", context.boot_id),
            *([("lost", lost)] if lost else []),
            *([("suspects", suspects)] if suspects else []),
            *([("unheard", unheard)] if unheard else []),
            *([("allup", "1")] if context.transmitter.hears_everywhere(self.peers.nodes.values()) else []),
        ]

    def _send_status(self) -> None:
        self.last_status_at = self.context.now
        self.context.transmitter.confirm(self.peers.nodes.values())
        self.peers.probes.status = self.context.broadcast(self._status_items(self.context.state), compact=True)

    # Timers ----------------------------------------------------------------------------------------------------------

    def _on_fired(self, event: Fired) -> None:
        kind, _, name = event.timer.partition(":")
        if kind == KEEPALIVE:
            self._on_keepalive()
            return
        if kind == NEWS:
            self.context.fired(NEWS)  # `_follow_up` does it
            return
        if kind == PROBE_TIMER:
            self.peers.probes.fired()
            return
        if kind == INQUIRY:
            self.inquiries.fired(int(name))
            return
        node = self.peers.nodes.get(name)
        if node is None:
            return  # deleted just now: what disarms the timer has not left yet
        if kind == "dead":
            self.peers.overdue(node)
        else:
            assert kind == "association", event.timer
            self.context.fired(event.timer)
            self.peers.flush(node)

    def _on_keepalive(self) -> None:
        context = self.context
        context.fired(KEEPALIVE)
        self._send_status()
        self.peers.changed = False
        self.peers.check_links()
        self.peers.probes.watch()
        self.pings.ask()
        for node in self.peers.nodes.values():
            self.reception.legacy.request_missing(node)
        next_at = context.now + context.times.keepalive_ms
        context.wake_by(KEEPALIVE, next_at)
        self.punctuality.expect(next_at)

    # Workers of this node --------------------------------------------------------------------------------------------

    def _on_connected(self, event: Connected) -> None:
        module = event.peer.module
        if module in self.context.modules.up:
            self._hung_up(module)
        if not is_module_name(module):
            self.context.note("error", f"ignoring a worker with the invalid name {module!a}")
            return
        if module in MANAGERS:
            self.manager = module
            self.manager_was_here, self.nothing_runs = True, False
        if module == HARESOURCES and (self.agreed or self.peers.deleted):
            self._take_ha_cf_again()
        held = self.context.modules.signed_on(module)
        if module in MEMBERS_TOLD and self.began:
            known = [
                self._own_status(),
                *(self.peers.status(node, "current state") for node in self.peers.nodes.values()),
            ]
            self.context.effects.extend(Send(event.peer, status) for status in known)
        if module == HARESOURCES:
            self.context.effects.extend(Send(event.peer, message) for message in self.peers.unheard)
            self.peers.unheard.clear()
        if module == CCM and self.began:
            for ping in self.pings.pings.values():
                self._tell_ping(ping.node.name, ping.state)
        for node in self.peers.nodes.values():
            if module in node.modules:
                status = ModuleStatus(node=node.name, module=module, up=True)
                self.context.effects.append(Send(event.peer, status))
        self.context.effects.extend(held)
        self.peers.submit_to_all(Frame("up", module))

    def _ping_changed(self, name: str, state: PingState) -> None:
        self.api.ping_changed(name, state)
        if CCM in self.context.modules.up:
            self._tell_ping(name, state)

    def _tell_ping(self, name: str, state: PingState) -> None:
        status = PingStatus(name=name, up=state == "ping")
        self.context.effects.append(Send(Local(CCM), status))

    def _on_lost(self, event: Lost) -> None:
        if isinstance(event.peer, Local) and event.peer.module in self.context.modules.up:
            self._hung_up(event.peer.module)
        elif isinstance(event.peer, Client):
            self.api.gone(event.peer)

    def _hung_up(self, module: str) -> None:
        self.context.modules.hung_up(module)
        self.peers.submit_to_all(Frame("down", module))

    # Messages --------------------------------------------------------------------------------------------------------

    def _on_received(self, event: Received) -> None:
        message, sender = event.message, event.sender
        if isinstance(sender, Wire) and isinstance(message, PortClosed):
            self.peers.port_closed(sender)
        elif isinstance(sender, Wire):
            assert isinstance(message, Packet)
            if self.began and sender.medium.startswith(PING):
                self.pings.heard(sender, message.data)
            elif self.began:
                self.reception.packet(sender, message.data)
        elif isinstance(sender, Local):
            if isinstance(message, Transmit):
                self._transmit(sender.module, message)
            elif isinstance(message, NothingRuns) and sender.module in MANAGERS:
                self.nothing_runs = True
            elif isinstance(message, NodeFenced) and sender.module == CCM:
                self.peers.fenced(message.node)
            elif isinstance(message, SetNodes) and sender.module == CCM:
                if self.began:  # else ccm says it again when we have
                    self._set_nodes(message)
            elif isinstance(message, Announce) and sender.module == HARESOURCES:
                self._announce(message)
            elif isinstance(message, ResourcesHeld) and sender.module == HARESOURCES:
                self.api.rsc_hold = message.rsc_hold
            else:
                self.context.note("error", f"ignoring unexpected message {type(message).__name__} from {sender.module}")
        elif isinstance(sender, Client):
            self._asked(sender, message)

    def _transmit(self, from_module: str, message: Transmit) -> None:
        context = self.context
        if len(message.body) > MAX_FRAME_BYTES or not is_module_name(message.to_module):
            context.note(
                "error",
                f"rejecting a message from {from_module} to {message.to_module!a}: it is too large, or the "
                "recipient's name is invalid",
            )
            return
        frame = Frame("message", from_module, message.to_module, message.body)
        if message.to_node in (None, context.node):
            deliver = Deliver(from_node=context.node, from_module=from_module, body=message.body)
            context.effects.extend(context.modules.deliver(message.to_module, deliver))
        if message.to_node is None:
            for node in self.peers.alive():
                if node.ours:
                    self.peers.submit(node, frame)
        elif message.to_node != context.node:
            self._transmit_to(message.to_node, frame)

    def _transmit_to(self, name: str, frame: Frame) -> None:
        context, node = self.context, self.peers.nodes.get(name)
        if node is None:
            context.complain(
                "to nobody", "warning", f"dropping a message from {frame.from_module} to unknown node {name!a}"
            )
        elif node.alive and node.ours:
            self.peers.submit(node, frame)
        else:
            text = f"dropping a message from {frame.from_module} to node {name} ({node.state})"
            context.complain(f"to {name}", "info", text)

    def _announce(self, message: Announce) -> None:
        """By a numbered packet to a Heartbeat 3.0.6, by the association to one of ours."""
        context = self.context
        if not is_announcement(message.fields):
            context.note("error", f"dropping an invalid announcement with the fields {sorted(message.fields)!a}"[:200])
            return
        if self.peers.legacy_alive():
            context.broadcast(list(message.fields.items()))
        body = encode(Announced(node=context.node, fields=message.fields))
        self.peers.submit_to_all(Frame("message", HARESOURCES, HARESOURCES, body))

    def _asked(self, client: Client, message: object) -> None:
        if isinstance(message, GetNodes):
            self.context.effects.append(Reply(client, Nodes(nodes=self._node_lines())))
        elif isinstance(message, GetStrangers):
            deleted = self.context.node in self.peers.deleted
            strangers = Strangers(unopened=self.reception.unopened_lately(), deleted=deleted)
            self.context.effects.append(Reply(client, strangers))
        elif isinstance(message, GetAccusations):
            self.inquiries.ask(client, message.node, {line.node: line.state for line in self._node_lines()})
        elif isinstance(message, ApiFrame) and self.began:
            self.api.received(client, message.data)
        else:
            self.context.complain(
                "asked", "warning", f"ignoring unexpected message {type(message).__name__} from {client.program}"
            )

    def _node_lines(self) -> list[NodeLine]:
        own = NodeLine(node=self.context.node, kind="normal", state=self.context.state, links={})
        others = [
            NodeLine(
                node=node.name,
                kind="normal",
                state=node.state,
                links={link.name: link.up for link in node.links.values()},
                long_silence=node.silence.longest_recent(self.context.now, self.context.times),
            )
            for node in self.peers.nodes.values()
        ]
        pings = [
            NodeLine(node=ping.node.name, kind="ping", state="active" if ping.state == "ping" else ping.state, links={})
            for ping in self.pings.pings.values()
        ]
        return sorted([own, *others, *pings], key=lambda line: line.node)

    def _on_finished(self, event: Finished) -> None:
        """New keys or a new ha.cf. What adapters were told to do for programs ends here too: nobody waits for it."""
        if event.operation == HA_CF_OPERATION:
            self._reload(event.outcome)
            return
        if event.operation != KEYS_OPERATION:
            return
        keys = event.outcome
        assert isinstance(keys, AuthKeys)
        context = self.context
        numbers = ", ".join(str(key.number) for key in keys.keys)
        context.note("notice", f"authkeys has changed: accepting keys {numbers}, signing with key {keys.signing}")
        context.keys = context.transmitter.keys = keys
        context.effects.append(Execute(KEYS_OPERATION, WatchKeys(keys)))

    def _reload(self, read: object) -> None:
        assert isinstance(read, HaCf)
        context = self.context
        context.ha_cf, applied, refused = merge(context.ha_cf, read)
        context.transmitter.configure(context.ha_cf)
        self.punctuality.configure(context.times)
        context.note("notice", f"reloaded ha.cf: {', '.join(applied) or 'nothing new to apply'}")
        if refused:
            context.note(
                "warning", f"these changes to ha.cf take effect only after a restart of heartbeat: {', '.join(refused)}"
            )
        for warning in read.warnings:
            context.note("warning", warning)
        context.effects.append(Execute(HA_CF_OPERATION, WatchHaCf()))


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
