# SPDX-License-Identifier: GPL-2.0-or-later
"""ccm workers joined by a corosync whose rings and verdicts a test dictates."""

from __future__ import annotations

import itertools
from collections import deque

from ha.ccm.msg import MembershipEvent, Synchronized
from ha.corosync.core.membership.building import build
from ha.corosync.model import api
from ha.corosync.model.settings import Node, Settings
from ha.lib.machine import (
    Arm,
    Client,
    Connected,
    Execute,
    Finished,
    Fired,
    Local,
    Persist,
    Received,
    Reply,
    Send,
    Started,
)

TOKEN_MS, DEADTIME_MS = 1_000, 3_000


class Host:
    def __init__(self, world, node_id):
        self.world, self.node_id, self.name = world, node_id, f"n{node_id}"
        self.disk, self.received, self.shutdown_answers = {}, [], []
        self.cancellations = 0
        self.boot_id = "first"
        self.group = ()
        self.machine = self.process = self.listening = self.memo = None
        self.has_corosync, self.is_stalled = True, False

    def start(self):
        self.machine = build(node=self.name, boot_id=self.boot_id)
        self.outcomes, self.callbacks, self.timers, self.listening = deque(), [], {}, None
        self.step(Started(f"run{next(self.world.serials)}", 0, dict(self.disk)))
        self.step(Connected(Local("crmd")))

    def kill(self):
        self.machine = None
        self.leave_group()

    def finish_connecting(self):
        """End the wait of a worker that was started while its corosync was stalled."""
        self.is_stalled = False
        self.outcomes.append(Finished(self.connecting, self.serve(api.Connect("ccm"))))
        self.world.run()

    def leave_group(self):
        process, self.process = self.process, None
        self.world.tell_group(self, left=((process, "process down"),))

    def step(self, event):
        for effect in self.machine.step(event, self.world.now):
            match effect:
                case Execute(operation, api.Listen()):
                    self.listening = operation
                case Execute(operation, api.Connect()) if self.is_stalled:
                    self.connecting = operation
                case Execute(operation, request):
                    self.outcomes.append(Finished(operation, self.serve(request)))
                case Arm(timer, deadline):
                    self.timers[timer] = deadline
                case Persist(name, data):
                    self.disk[name] = data
                case Send(_, message) | Reply(_, message):
                    self.received.append(message)

    def serve(self, request):
        match request:
            case api.Connect() if self.has_corosync:
                self.process = api.Process(self.node_id, next(self.world.serials))
                self.world.tell_group(self)
                self.callbacks += [api.RingChanged(self.ring.ring, self.ring.node_ids), self.ring]
                return api.Attached(self.process, self.world.settings, self.memo)
            case api.LeaveMemo(memo):
                self.memo = memo
                return None
            case api.SendPieces() if self.is_stalled:
                return api.Accepted(0)
            case api.SendPieces(pieces):
                for host in self.world.group_of(self):
                    host.callbacks += [api.Delivered(self.process, piece) for piece in pieces]
                return api.Accepted(len(pieces))
            case api.CancelWaitForAll():
                self.cancellations += 1
                return None
            case api.AnswerShutdown(allow):
                self.shutdown_answers.append(allow)
                return None
        return api.Unavailable("corosync is not running")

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
        self.world.run()

    def ask(self, request):
        self.step(Received(Client("test", 1, 0), request))
        answer = self.received.pop()
        self.world.run()
        return answer

    def all(self, kind):
        return [message for message in self.received if isinstance(message, kind)]

    @property
    def event(self):
        return self.all(MembershipEvent)[-1].event

    @property
    def view(self):
        return self.all(MembershipEvent)[-1].view


class World:
    """A cluster whose nodes have all started and synchronized their CIBs."""

    def __init__(self, size, **settings):
        self.now, self.serials = 0, itertools.count(1)
        nodes = tuple(Node(f"n{number}", number) for number in range(1, size + 1))
        self.settings = Settings("test", nodes, TOKEN_MS, DEADTIME_MS - TOKEN_MS, **settings)
        self.hosts = [Host(self, node.node_id) for node in nodes]
        for host in self.hosts:
            host.ring = api.QuorumChanged(api.RingId(1, 0), tuple(range(1, size + 1)), True)
        for host in self.hosts:
            host.start()
        self.run()
        self.synchronize(*self.hosts)

    def synchronize(self, *hosts):
        for host in hosts:
            host.tell("cib", Synchronized(view=host.view.id))

    def group_of(self, host):
        return [each for each in self.hosts if each.process and each.ring.ring == host.ring.ring]

    def tell_group(self, host, left=()):
        for each in self.group_of(host):
            each.group = tuple(member.process for member in self.group_of(host))
            each.callbacks.append(api.GroupChanged(each.group, (), left))

    def form_ring(self, *hosts, quorate):
        """Put the hosts into a ring of their own. With `quorate` None, corosync gives no verdict yet."""
        ring_id, ids = api.RingId(hosts[0].node_id, next(self.serials)), tuple(host.node_id for host in hosts)
        members = tuple(host.process for host in hosts if host.process)
        for host in hosts:
            host.ring = api.QuorumChanged(ring_id, ids, False)
            left = tuple((process, "node down") for process in host.group if process not in members)
            host.group = members
            host.callbacks += [api.GroupChanged(members, (), left), api.RingChanged(ring_id, ids)]
        if quorate is not None:
            self.give_verdict(*hosts, quorate=quorate)
        self.run()

    def give_verdict(self, *hosts, quorate):
        for host in hosts:
            host.ring = api.QuorumChanged(host.ring.ring, host.ring.node_ids, quorate)
            host.callbacks.append(host.ring)
        self.run()

    def run(self, duration_ms=0):
        end = self.now + duration_ms
        while True:
            while [host for host in self.hosts if host.machine and host.advance()]:
                pass
            if self.now >= end:
                return
            self.now += 50
