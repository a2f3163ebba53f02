# SPDX-License-Identifier: GPL-2.0-or-later
"""gatewayd's core on n2, with the real cib cores of n1 and n2. The test plays the adapter and stonithd."""

from lxml import etree

from ha.gateway.core.gatewayd import build
from ha.gateway.model.connections import Accept, Admit, Caller, Chunk, Close, Done, Receive, Reject, Transmit
from ha.ipc import codec
from ha.lib.machine import Arm, Connected, Disarm, Execute, Finished, Fired, Local, Note, Received, Send, Started, Wall
from tests.unit.gateway.wire import WAITS, old_chunk
from tests.unit.remote.proxy_world import CibWorld

GATEWAYD, STONITHD = Local("gatewayd"), Local("stonithd")
ALICE = 1007
UNIX_S = 1_700_000_000


class GatewayWorld(CibWorld):
    def __init__(self):
        super().__init__()
        self.core = build(node="n2")
        self.now = 0
        self.programs, self.timers = {}, {}
        self.logged, self.to_stonithd, self.to_cib = [], [], []
        self.other_requests = []
        """What the adapter was asked that concerns no connection, as Execute."""
        self.give(Started("n2-1", 1), Wall(UNIX_S * 1000), Connected(Local("cib")), Connected(STONITHD))

    def give(self, *events):
        """Run the core until it and the cib have nothing left to do."""
        queue, cib = list(events), self.cibs.nodes["n2"]
        while True:
            replies, cib.replies[:] = cib.replies[:], []
            queue += [Received(Local("cib"), reply) for reply in replies]
            if not queue:
                return
            for effect in self.core.step(queue.pop(0), self.now):
                queue += self._carry_out(effect) or []

    def _carry_out(self, effect):
        match effect:
            case Send(Local("cib"), message):
                self.to_cib.append(message)
                self.cibs.nodes["n2"].receive(GATEWAYD, codec.decode(codec.encode(message)))
                self.cibs.run(1)
            case Send(Local("stonithd"), message):
                self.to_stonithd.append(codec.decode(codec.encode(message)))
            case Arm(timer, deadline):
                self.timers[timer] = deadline
            case Disarm(timer):
                self.timers.pop(timer, None)
            case Note(_, text):
                self.logged.append(text)
            case Execute(operation, Admit() | Reject() | Receive() | Transmit() | Close() as request):
                return self.programs[request.connection].carry_out(operation, request)
            case Execute(_, request) if not isinstance(request, Accept):
                self.other_requests.append(effect)
        return None

    def wait(self, duration_ms):
        end = self.now + duration_ms
        self.give()
        while due := sorted((at, timer) for timer, at in self.timers.items() if at <= end):
            self.now = self.timers.pop(due[0][1])
            self.give(Fired(due[0][1]))
        self.now = end

    def connect(self, server, uid=0, program="tool", refusal=""):
        number = len(self.programs) + 1
        self.programs[number] = Program(self)
        caller = Caller(
            connection=number, server=server, pid=100 + number, uid=uid, gid=uid, program=program, refusal=refusal,
            is_privileged=uid == 0,
        )  # fmt: skip
        self.give(Finished("accept", caller))
        return self.programs[number]

    def answer(self, kind, **fields):
        """Answer the oldest request to stonithd, and return that request."""
        request = self.to_stonithd.pop(0)
        self.give(Received(STONITHD, kind(request_id=request.request_id, **fields)))
        return request


class Program:
    def __init__(self, world):
        self.world = world
        self.is_connected, self.error, self.reads = False, 0, True
        self.responses, self.events = [], []
        self.receiving = self.sending = ""

    def carry_out(self, operation, request):
        match request:
            case Admit():
                self.is_connected = True
            case Reject(_, error):
                self.error = error
            case Close():
                self.is_connected = False
            case Receive():
                self.receiving = operation
            case Transmit(_, message, is_event):
                (self.events if is_event else self.responses).append(etree.fromstring(message.text))
                self.sending = operation
                return [Finished(operation, Done())] if self.reads else []
        return None

    def resume_reading(self):
        self.reads = True
        self.world.give(Finished(self.sending, Done()))

    def send(self, xml, flags=WAITS):
        self.send_chunk(old_chunk(xml, flags=flags))

    def send_chunk(self, chunk):
        operation, self.receiving = self.receiving, ""
        assert operation, "gatewayd does not read"
        self.world.give(Finished(operation, Chunk(chunk)))

    def ask(self, xml):
        self.send(xml)
        self.world.wait(10)
        return self.responses.pop()
