# SPDX-License-Identifier: GPL-2.0-or-later
"""Transports joined by a minimal corosync, which a test can make refuse, lose or delay pieces."""

from __future__ import annotations

from collections import deque

from ha.corosync.core.transport.machine import build
from ha.corosync.model import api
from ha.corosync.model.settings import Node, Settings
from ha.heartbeat.msg import Deliver, GetNodes, ModuleStatus, Transmit
from ha.lib.machine import (
    Arm,
    Client,
    Connected,
    Disarm,
    Execute,
    Finished,
    Fired,
    Local,
    Note,
    Received,
    Reply,
    Send,
    Started,
)

CLIENT = Client("test", 1, 0)
MODULES = ("cib", "crmd")


class Host:
    def __init__(self, world, node_id, pid):
        self.world = world
        self.name = f"n{node_id}"
        self.process = api.Process(node_id, pid)
        self.machine = build(node=self.name, boot_id=f"boot-{node_id}")
        self.outcomes = deque()
        self.callbacks = []
        self.listening = None
        self.timers = {}
        self.sent, self.replies, self.notes = [], [], []
        self.room = None
        """How many more pieces corosync accepts, or None for all."""
        self.losses = 0
        """How many of the next pieces of other nodes are lost to this one. A member's first piece always arrives."""
        self.heard = set()

    def step(self, event):
        for effect in self.machine.step(event, self.world.now):
            match effect:
                case Execute(operation, request):
                    self.serve(operation, request)
                case Arm(timer, deadline):
                    self.timers[timer] = deadline
                case Disarm(timer):
                    self.timers.pop(timer, None)
                case Send(Local(module), message):
                    self.sent.append((module, message))
                case Reply(_, message):
                    self.replies.append(message)
                case Note():
                    self.notes.append(effect)

    def serve(self, operation, request):
        world = self.world
        match request:
            case api.Listen():
                assert self.listening is None
                self.listening = operation
                return
            case api.Connect() if world.is_running:
                outcome = api.Attached(self.process, world.settings)
                world.join(self)
            case api.Connect():
                outcome = api.Unavailable("corosync is not running")
            case api.SendPieces(pieces):
                accepted = pieces[: self.room] if self in world.group else ()
                self.room = None if self.room is None else self.room - len(accepted)
                for piece in accepted:
                    world.multicast(self.process, piece)
                outcome = api.Accepted(len(accepted))
            case api.ReadLinks():
                outcome = world.links
        self.outcomes.append(Finished(operation, outcome))

    def advance(self):
        """Pass the machine its next event. Return False if there is none."""
        due = [timer for timer, deadline in self.timers.items() if deadline <= self.world.now]
        if self.outcomes:
            self.step(self.outcomes.popleft())
        elif self.listening and self.callbacks:
            event, self.listening, self.callbacks = Finished(self.listening, tuple(self.callbacks)), None, []
            self.step(event)
        elif due:
            del self.timers[due[0]]
            self.step(Fired(due[0]))
        else:
            return False
        return True

    def tell(self, module, message):
        self.step(Received(Local(module), message))

    def transmit(self, to_node, body, module="cib"):
        self.tell(module, Transmit(to_node=to_node, to_module=module, body=body))

    def ask(self, request):
        self.step(Received(CLIENT, request))
        self.world.run(0)
        return self.replies.pop()

    def states(self):
        return {line.node: line.state for line in self.ask(GetNodes()).nodes}

    def seen(self, node, module="cib"):
        """Return what the module has received about a node: bodies, and "up" or "down" for its peer daemon."""
        return [
            message.body if isinstance(message, Deliver) else "up" if message.up else "down"
            for to, message in self.sent
            if to == module
            and (
                (isinstance(message, Deliver) and message.from_node == node)
                or (isinstance(message, ModuleStatus) and message.node == node)
            )
        ]


class World:
    def __init__(self, size=3, is_running=True):
        self.now = 0
        self.is_running = is_running
        nodes = tuple(Node(f"n{number}", number) for number in range(1, size + 1))
        self.settings = Settings("test", nodes, token_ms=1000, consensus_ms=1200)
        self.links = ()
        self.hosts, self.group, self.pieces = {}, [], []
        self.serial = 0
        for node in nodes:
            self.start(node.node_id)
        self.run()

    def __iter__(self):
        return iter(list(self.hosts.values()))

    def start(self, node_id):
        self.serial += 1
        host = self.hosts[node_id] = Host(self, node_id, self.serial)
        host.step(Started(str(self.serial), 0))
        for module in MODULES:
            host.step(Connected(Local(module)))
        return host

    def kill(self, host, reason="process down"):
        del self.hosts[host.process.node_id]
        self.leave(host, reason)

    def members(self):
        return tuple(host.process for host in self.group)

    def announce(self, callback):
        for host in self.group:
            host.callbacks.append(callback)

    def join(self, host):
        self.group.append(host)
        host.heard.clear()
        for member in self.group:
            member.heard.discard(host.process)
        self.announce(api.GroupChanged(self.members(), joined=(host.process,)))

    def leave(self, host, reason):
        if host in self.group:
            self.group.remove(host)
            self.announce(api.GroupChanged(self.members(), left=((host.process, reason),)))

    def disconnect(self, host):
        if host in self.group:
            self.leave(host, "node down")
            host.callbacks.append(api.Disconnected("corosync has ended"))

    def new_ring(self):
        self.serial += 1
        self.announce(api.RingChanged(api.RingId(1, self.serial), tuple(self.hosts)))

    def multicast(self, sender, piece):
        assert len(piece) <= api.MAX_PIECE_BYTES
        self.pieces.append(len(piece))
        for host in self.group:
            if host.losses and host.process != sender and sender in host.heard:
                host.losses -= 1
            else:
                host.heard.add(sender)
                host.callbacks.append(api.Delivered(sender, piece))

    def run(self, duration_ms=600):
        end = self.now + duration_ms
        while True:
            while sum(host.advance() for host in self):
                pass
            if self.now == end:
                return
            self.now = min([end, *(deadline for host in self for deadline in host.timers.values())])
