# SPDX-License-Identifier: GPL-2.0-or-later
"""Simulates the attrds of several nodes, with one shared CIB and a reliable network."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from lxml import etree

from ha.attrd.core.attrd import build
from ha.attrd.model import Interface, WatchInterfaces
from ha.attrd.msg import Attributes, QueryAttributes, Updated
from ha.ccm.msg import MAX_MULTICAST_BYTES, Member, MembershipEvent, View, ViewId
from ha.cib.language.refusal import Refusal
from ha.cib.model.document import Document
from ha.cib.model.operations import perform
from ha.cib.model.query import answer
from ha.cib.msg import Answer, Query, Write, Written
from ha.ipc import codec
from ha.lib.machine import (
    Client,
    Connected,
    Effect,
    Event,
    Execute,
    Finished,
    Local,
    Lost,
    Members,
    Message,
    Note,
    Received,
    Remote,
    Reply,
    Send,
)
from tests.harness import Simulation, Worker

CRMD = Local("crmd")
TOOL = Client("attrd_updater", 1, 0)


class Node(Worker):
    """A machine and its attrd."""

    def __init__(self, world: World, name: str) -> None:
        super().__init__(world, name)
        self.world = world
        self.life = ""
        self.boots = 0
        self.answers: list[Message] = []
        self.interfaces: tuple[Interface, ...] | OSError = ()
        self.watch: tuple[int, str, WatchInterfaces] | None = None
        """The pending request, with the number of the attrd that made it."""

    def set_interfaces(self, interfaces: tuple[Interface, ...] | OSError) -> None:
        self.interfaces = interfaces
        if self.watch is not None and self.watch[0] == self.starts and self.watch[2].known != interfaces:
            (_, operation, _), self.watch = self.watch, None
            self.give(Finished(operation, interfaces))

    def carry_out(self, effect: Effect) -> None:
        world = self.world
        match effect:
            case Send(Local("cib"), message):
                world.after(2, partial(world._at_cib, self.name, self.starts, message))
            case Send(Local(_), message) | Reply(_, message):
                self.answers.append(message)
            case Send(Remote(other, _), message):
                world.after(1, partial(world._deliver, self.name, other, codec.encode(message)))
            case Send(Members(_), message):
                assert len(codec.encode(message)) <= MAX_MULTICAST_BYTES, "ccm would drop it"
                for other in world.names:
                    world.after(1, partial(world._deliver, self.name, other, codec.encode(message)))
            case Execute(operation, WatchInterfaces() as request):
                assert self.watch is None or self.watch[0] != self.starts, "the adapter serves one request at a time"
                self.watch = self.starts, operation, request
                self.set_interfaces(self.interfaces)
            case Note(_, text):
                self.notes.append(text)
            case _:
                super().carry_out(effect)


class World(Simulation):
    def __init__(self, *names: str, ids: dict[str, str] | None = None) -> None:
        super().__init__()
        self.names = names
        self.nodes = {name: Node(self, name) for name in names}
        self.cib = Document.empty()
        self.writes: list[Write] = []
        self.cib_up = True
        self.refuse: Callable[[Write], Written | None] = lambda write: None
        self.view: View | None = None
        self.sides: tuple[tuple[str, ...], ...] = (names,)
        self._answered: dict[str, Written] = {}
        status = self.cib.root.find("status")
        assert status is not None
        for name in names:
            etree.SubElement(status, "node_state", {"id": (ids or {}).get(name, name), "uname": name})

    def add_remote(self, name: str) -> None:
        state = {"id": name, "uname": name, "remote_node": "true"}
        etree.SubElement(self.cib.root.find("status"), "node_state", state)

    def partition(self, *sides: tuple[str, ...]) -> None:
        """Give each side a view of its own, oldest member first. One side ends the partition."""
        assert self.view is not None
        before, self.sides, view_id = self.sides, sides, ViewId(self.view.id.instance + 1, "ccm")
        for side in sides:
            members = tuple(Member(name, 1, self.nodes[name].life) for name in side)
            for name in side:
                joined = tuple(other for other in side if not any(name in old and other in old for old in before))
                self.view = View(view_id, members, 2 * len(side) > len(self.names), joined=joined)
                self._tell(name)

    def start(self, *names: str, boot: bool = True) -> None:
        """Start a new incarnation of these nodes, then announce one view of all running nodes."""
        for name in names:
            node = self.nodes[name]
            node.boots += boot
            node.life = f"{name}-life-{node.starts + 1}"
            self._spawn(name)
        self.tell_view(joined=names)

    def tell_view(self, joined: tuple[str, ...] = (), lost: tuple[str, ...] = ()) -> None:
        running = [node for node in self.nodes.values() if node.core is not None]
        instance = 1 if self.view is None else self.view.id.instance + 1
        members = tuple(Member(node.name, 1, node.life) for node in running)
        self.view = View(ViewId(instance, "ccm"), members, True, joined=joined, lost=lost)
        for node in running:
            self._tell(node.name)

    def stop(self, name: str) -> None:
        """Power off a node, and send the others a view without it."""
        self.kill(name)
        self.tell_view(lost=(name,))

    def kill(self, name: str) -> None:
        self.nodes[name].kill()

    def restart_worker(self, name: str) -> None:
        self.kill(name)
        self._spawn(name)
        self._tell(name)

    def run(self, duration_ms: int = 50, until: Callable[[], bool] = lambda: False) -> bool:
        return super().run(duration_ms, until)

    def say(self, name: str, message: Message, sender: Local | Client = CRMD) -> None:
        self.step(name, Received(sender, message))

    def ask(self, name: str, message: Message, duration_ms: int = 50) -> Updated | None:
        """Send a request as the crmd, and return the answer if it comes in time."""
        self.say(name, message)
        self.run(duration_ms)
        wanted = getattr(message, "request_id", "")
        found = [m for m in self.nodes[name].answers if isinstance(m, Updated) and m.request_id == wanted]
        return found[-1] if found else None

    def table(self, name: str, node: str = "") -> dict[str, str]:
        self.say(name, QueryAttributes(request_id="q", node=node), TOOL)
        found = self.nodes[name].answers.pop()
        assert isinstance(found, Attributes)
        return {f"{a.node}:{a.name}": a.value for a in found.attributes}

    def written(self, node: str) -> dict[str, str]:
        """Return the node's transient attributes in the CIB."""
        path = f"status/node_state[@uname='{node}']/transient_attributes/instance_attributes/nvpair"
        return {pair.get("name", ""): pair.get("value", "") for pair in self.cib.root.iterfind(path)}

    # Internals -------------------------------------------------------------------------------------------------------

    def _spawn(self, name: str) -> None:
        node = self.nodes[name]
        node.spawn(build(node=name, boot_id=f"boot-{node.boots}"), seed=1)
        self.step(name, Connected(Local("heartbeat")))
        if self.cib_up:
            self.step(name, Connected(Local("cib")))

    def _tell(self, name: str) -> None:
        self.step(name, Received(Local("ccm"), MembershipEvent(event="NEW_MEMBERSHIP", view=self.view)))

    def cib_goes(self) -> None:
        self.cib_up = False
        for name in self.names:
            self.step(name, Lost(Local("cib")))

    def cib_comes(self) -> None:
        self.cib_up = True
        for name in self.names:
            self.step(name, Connected(Local("cib")))

    def step(self, name: str, event: Event) -> None:
        self.nodes[name].give(event)

    def _deliver(self, sender: str, receiver: str, body: bytes) -> None:
        if any(sender in side and receiver in side for side in self.sides):
            self.step(receiver, Received(Remote(sender, "attrd"), codec.decode(body)))

    def _at_cib(self, name: str, starts: int, message: Message) -> None:
        if not self.cib_up or self.nodes[name].starts != starts:
            return
        if isinstance(message, Write) and any(name in side and 2 * len(side) <= len(self.names) for side in self.sides):
            return  # the CIB of a minority is discarded at the merge
        if isinstance(message, Query):
            reply: Message = self._read(message)
        else:
            assert isinstance(message, Write)
            reply = self._answered.get(message.request_id) or self._perform(message)
            if isinstance(reply, Written) and reply.outcome == "committed":
                self._answered[message.request_id] = reply
        self.step(name, Received(Local("cib"), reply))

    def _read(self, query: Query) -> Answer:
        try:
            found = answer(self.cib.root, query.scope, query.xpath, query.no_children)
        except Refusal as refusal:
            return Answer(request_id=query.request_id, rc=int(refusal.rc), reason=str(refusal))
        return Answer(request_id=query.request_id, xml=etree.tostring(found, encoding="unicode"))

    def _perform(self, write: Write) -> Written:
        refused = self.refuse(write)
        if refused is not None:
            return refused
        self.writes.append(write)
        try:
            perform(self.cib, write)
        except Refusal as refusal:
            return Written(request_id=write.request_id, outcome="refused", rc=int(refusal.rc), reason=str(refusal))
        return Written(request_id=write.request_id, outcome="committed")
