# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs connectd's core under virtual time, against remote hosts whose every message the test writes."""

import itertools

from lxml import etree

from ha.lib.machine import Arm, Disarm, Execute, Finished, Fired, Local, Note, Received, Send, Started, Wall
from ha.lrm.msg import OperationResult, Resource, RunOperation
from ha.remote.core.connectd import build
from ha.remote.model import frames
from ha.remote.model.channel import Close, Data, Exit, Failed, Open, Opened, Read, Write
from ha.remote.msg import ConnectionOperation, ConnectionOperationDone, HoldConnections

CRMD, LRMD = Local("crmd"), Local("lrmd")
WEB = Resource("web", "ocf", "Dummy", "heartbeat")


def connection_request(action, node="r1", timeout_ms=20_000, **fields):
    resource = Resource(node, "ocf", "remote", "pacemaker")
    return RunOperation(resource=resource, operation=action, timeout_ms=timeout_ms, **fields)


def frame(tag, kind, children="", **attributes):
    root = etree.fromstring(f"<{tag}>{children}</{tag}>")
    for name, value in {"remote_msg_type": kind, **attributes}.items():
        root.set(f"lrmd_{name}", str(value))
    return b"".join(frames.encode(etree.tostring(root), 1))


class Host:
    """The far end of one channel. `requests` has the root elements that it has received."""

    def __init__(self, bench, operation, request):
        self.bench, self.request, self.pending = bench, request, operation
        self.decoder = frames.Decoder()
        self.requests = []
        self.is_closed = False

    def finish(self, outcome):
        operation, self.pending = self.pending, None
        assert operation, "neither an Open nor a Read is pending"
        self.is_closed |= isinstance(outcome, Failed)
        self.bench.step(Finished(operation, outcome))

    def send(self, data):
        self.finish(Data(data))

    def accept(self):
        self.finish(Opened())
        self.reply(self.last("register"), 0)
        return self

    def all(self, operation):
        return [each for each in self.requests if each.get("lrmd_op").endswith(operation)]

    def last(self, operation):
        return self.all(operation)[-1]

    def reply(self, request, rc, children=""):
        self.send(frame("lrmd_reply", "reply", children, remote_msg_id=request.get("lrmd_remote_msg_id"), rc=rc))

    def actions(self, operation="exec"):
        return [each[0][0].get("lrmd_rsc_action") for each in self.all(operation)]

    def begin(self, request=None):
        """Accept an operation, by default the latest. Returns a function that reports a result of it."""
        request = self.last("exec") if request is None else request
        call_id = next(self.bench.serials)
        self.reply(request, call_id)
        which = {name: request[0][0].get(f"lrmd_{name}") for name in ("rsc_id", "rsc_interval")}

        def report(rc=0, status=0, **fields):
            self.notify("lrmd_rsc_exec", **{**which, "callid": call_id, **fields}, exec_rc=rc, exec_op_status=status)

        return report

    def notify(self, operation, **attributes):
        self.send(frame("lrmd_notify", "notify", op=operation, **attributes))


class Bench:
    def __init__(self, held=()):
        """`held` is the content of lrmd's first message, or None if lrmd has not connected."""
        self.core = build(node="n1")
        self.now = 1_000
        self.serials = itertools.count(1)
        self.timers, self.hosts, self.sent, self.notes = {}, [], [], []
        self.has_exited = False
        self.step(Started("first", 1))
        self.step(Wall(1_700_000_000_000))
        if held is not None:
            self.step(Received(LRMD, HoldConnections(connections=list(held))))

    def step(self, event):
        for effect in self.core.step(event, self.now):
            match effect:
                case Send():
                    self.sent.append(effect.message)
                case Arm():
                    self.timers[effect.timer] = effect.deadline
                case Disarm():
                    self.timers.pop(effect.timer, None)
                case Note():
                    self.notes.append(effect.text)
                case Execute(_, Exit()):
                    self.has_exited = True
                case Execute(operation, Open() as request):
                    self.hosts.append(Host(self, operation, request))
                case Execute(operation, request):
                    self._use_channel(operation, request)

    def _use_channel(self, operation, request):
        host = next(each for each in self.hosts if each.request.channel == request.channel)
        assert not host.is_closed or isinstance(request, Close), f"{request} on a closed channel"
        match request:
            case Read():
                assert host.pending is None
                host.pending = operation
            case Write():
                host.requests += map(etree.fromstring, host.decoder.feed(b"".join(request.records)))
            case Close():
                host.is_closed = True

    def advance(self, delay_ms):
        end = self.now + delay_ms
        while due := [(deadline, timer) for timer, deadline in self.timers.items() if deadline <= end]:
            self.now, timer = min(due)
            del self.timers[timer]
            self.step(Fired(timer))
        self.now = end

    def take(self, kind):
        """Remove and return the sent messages of a type."""
        taken = [each for each in self.sent if isinstance(each, kind)]
        self.sent = [each for each in self.sent if not isinstance(each, kind)]
        return taken

    def act(self, action, node="r1", **fields):
        """Request an action of a connection resource, as lrmd does."""
        request = connection_request(action, node, **fields)
        message = ConnectionOperation(request_id=f"job-{next(self.serials)}", request=request)
        self.step(Received(LRMD, message))
        return message

    def done(self):
        (only,) = self.take(ConnectionOperationDone)
        return only

    def connect(self, node="r1", action="start"):
        self.act(action, node)
        host = self.hosts[-1].accept()
        assert self.done().rc == 0
        return host

    def ask(self, message):
        self.step(Received(CRMD, message))
        return message

    def run(self, operation, **fields):
        """Request an operation of a resource on a remote node, as the crmd does."""
        key = f"1:{next(self.serials)}:0:dc"
        fields = {"resource": WEB, "timeout_ms": 20_000, "node": "r1", "user_data": key, **fields}
        return self.ask(RunOperation(operation=operation, **fields))

    def results(self):
        return [(each.operation, each.status, each.rc) for each in self.take(OperationResult)]
