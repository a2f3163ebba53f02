# SPDX-License-Identifier: GPL-2.0-or-later
"""The promises P1 to P4 of the design, checked after every step and every act of an agent.

A checker knows the truth that no worker knows (what really runs where) and compares what the workers do and say with
it and with one another. The first broken promise ends the run.
"""

from __future__ import annotations

import hashlib

from msgspec import Struct

from ha.ccm.msg import MembershipEvent, Multicast, NodesInForce, View, ViewId
from ha.cib.model.store import PublishCib
from ha.cib.msg import Changed, Follow, Lead, Version
from ha.crm.msg import JoinRelease
from ha.heartbeat.msg import Deliver, Transmit
from ha.ipc import codec, ground
from ha.lrm.msg import RunOperation
from ha.machine import Connected, Effect, Event, Everyone, Execute, Local, Received, Remote, Send, Started
from ha.rmd.msg import LeftCluster
from ha.sim.agents import AgentCall
from ha.sim.node import Node
from ha.sim.process import Process
from ha.sim.world import Violation, Watcher, World


class OneCopy(Watcher):
    """P1: no resource starts on a node while it may be active on another one.

    Anonymous clones may run everywhere, but be promoted no more often than is configured. "Active" is the truth of the
    agents, from a start's first instant to a stop's last, or to the end of the node's power.
    """

    def __init__(self, world: World) -> None:
        self.world = world
        self.armed = True

    def agent_begins(self, node: Node, call: AgentCall) -> None:
        if not self.armed:
            return
        if call.operation == "promote":
            self._promoted(node, call)
        elif call.operation == "start" and call.unique:
            self._started(node, call)

    def _promoted(self, node: Node, call: AgentCall) -> None:
        nodes = self.world.nodes.values()
        others = [other.name for other in nodes if other is not node and other.agents.may_be_promoted(call.resource_id)]
        if len(others) >= call.promoted_max:
            raise Violation("P1", f"{call.resource_id} is promoted on {node.name} while it is so on {others[0]}")

    def _started(self, node: Node, call: AgentCall) -> None:
        for other in self.world.nodes.values():
            if other is not node and other.agents.may_be_active(call.resource_id):
                state = other.agents.state(call.resource_id)
                raise Violation("P1", f"{call.resource_id} starts on {node.name} while it is {state} on {other.name}")


class _SeenView(Struct):
    members: tuple[tuple[str, int], ...]
    quorate: bool
    first: str
    dc: Process | None = None


class AgreedViews(Watcher):
    """P2: a view id means the same members and quorum to all, is not reused, and has at most one DC.

    When the crmd that was DC has died or resigned, another may become DC in the same view; while it lives, though
    frozen, none may.
    """

    def __init__(self) -> None:
        self.views: dict[ViewId, _SeenView] = {}
        self.newest: dict[str, ViewId] = {}

    def carrying_out(self, process: Process, effect: Effect) -> None:
        if not isinstance(effect, Send):
            return
        message = effect.message
        if isinstance(message, MembershipEvent) and process.name == "ccm" and message.view is not None:
            self._said(process, message, message.view)
        elif isinstance(message, Lead) and process.name == "crmd":
            self._leads(process, message)
        elif isinstance(message, (Follow, LeftCluster, JoinRelease)) and process.name == "crmd":
            self._resigns(process)

    def _said(self, process: Process, event: MembershipEvent, view: View) -> None:
        name = process.host.name
        members = tuple((member.node, member.born_on) for member in view.members)
        if name not in view.names():
            raise Violation("P2", f"{name} is told of a view that it is no member of: {view}")
        known = self.views.setdefault(view.id, _SeenView(members, view.quorate, name))
        if known.members != members:
            raise Violation("P2", f"view {view.id} is {known.members} on {known.first}, but {members} on {name}")
        if known.quorate != view.quorate:
            raise Violation("P2", f"view {view.id} has quorum {known.quorate} on {known.first}, but not so on {name}")
        if event.event == "NEW_MEMBERSHIP" and not view.quorate:
            raise Violation("P2", f"{name} calls the view {view.id} without quorum a new membership")
        newest = self.newest.get(name)
        if newest is not None and view.id < newest:
            raise Violation("P2", f"{name} goes back from view {newest} to {view.id}")
        self.newest[name] = view.id

    def _leads(self, process: Process, message: Lead) -> None:
        name = process.host.name
        known = self.views.get(message.view)
        if known is None:
            raise Violation("P2", f"{name} leads in view {message.view}, which no ccm has announced")
        if known.dc is not None and known.dc is not process and known.dc.alive:
            raise Violation("P2", f"two DCs in view {message.view}: {known.dc!r} is still alive, and {process!r} leads")
        known.dc = process

    def _resigns(self, process: Process) -> None:
        for view in self.views.values():
            if view.dc is process:
                view.dc = None


class OneQuorum(Watcher):
    """P2: of two views with quorum that have no member in common, one is over: some member holds another since, or
    none, or none of its members lives on."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.held: dict[str, View | None] = {}
        self.boots: dict[str, int] = {}
        self.armed = True

    def carrying_out(self, process: Process, effect: Effect) -> None:
        if process.name != "ccm" or not isinstance(effect, Send) or not isinstance(effect.message, MembershipEvent):
            return
        view = effect.message.view
        self.held[process.host.name] = view
        self.boots[process.host.name] = process.host.boot
        if not self.armed or view is None or not self._stands(view):
            return
        for other in self.held.values():
            if other is not None and not set(other.names()) & set(view.names()) and self._stands(other):
                raise Violation("P2", f"{view.names()} and {other.names()} have quorum at once: {view.id}, {other.id}")

    def _stands(self, view: View) -> bool:
        held = [self.held.get(name) for name in view.names()]
        nodes = [self.world.nodes[name] for name in view.names()]
        lives = any(node.powered and node.boot == self.boots.get(node.name) for node in nodes)
        return view.quorate and lives and all(one is not None and one.id == view.id for one in held)


class EqualCibs(Watcher):
    """P3: two CIBs of equal version are byte-equal: what every cib publishes, and the digests it tells."""

    def __init__(self) -> None:
        self.digests: dict[Version, tuple[str, str]] = {}
        self.bytes: dict[Version, tuple[str, bytes]] = {}
        self.armed = True

    def carrying_out(self, process: Process, effect: Effect) -> None:
        if not self.armed:
            return
        if isinstance(effect, Send) and isinstance(effect.message, Changed) and process.name == "cib":
            self._published(process.host.name, effect.message)
        elif isinstance(effect, Execute) and isinstance(effect.request, PublishCib):
            self._shown(process.host.name, effect.request)

    def _shown(self, node: str, request: PublishCib) -> None:
        data = hashlib.sha256(b"".join(request.parts)).digest()
        first, known = self.bytes.setdefault(request.version, (node, data))
        if known != data:
            raise Violation("P3", f"CIB {request.version} has other bytes on {node} than on {first}")

    def _published(self, node: str, changed: Changed) -> None:
        first, digest = self.digests.setdefault(changed.version, (node, changed.digest))
        if digest != changed.digest:
            raise Violation(
                "P3", f"CIB {changed.version} differs: digest {digest} on {first}, {changed.digest} on {node}"
            )


class CurrentOrders(Watcher):
    """P2: nobody orders in a view older than the newest it was told of, and no LRM obeys such an order.

    The newest view that an LRM obeyed is durable, so a restart is no excuse.
    """

    def __init__(self) -> None:
        self._told: dict[Process, ViewId] = {}
        self._obeyed: dict[str, ViewId] = {}

    def stepped(self, process: Process, event: Event, effects: list[Effect]) -> None:
        if process.name == "crmd":
            self._crmd(process, event, effects)
        elif process.name == "lrmd" and isinstance(event, Received) and isinstance(event.message, RunOperation):
            self._lrmd(process, event.message, effects)

    def _crmd(self, process: Process, event: Event, effects: list[Effect]) -> None:
        if isinstance(event, Received) and isinstance(event.message, MembershipEvent) and event.message.view:
            self._told[process] = event.message.view.id
        newest = self._told.get(process)
        for effect in effects:
            view = getattr(effect.message, "view", None) if isinstance(effect, Send) else None
            if newest is not None and isinstance(view, ViewId) and view < newest:
                assert isinstance(effect, Send)
                kind = type(effect.message).__name__
                raise Violation("P2", f"{process!r} sends {kind} of view {view}, though it was told of {newest}")

    def _lrmd(self, process: Process, order: RunOperation, effects: list[Effect]) -> None:
        node = process.host.name
        if order.view is None:
            return
        newest = self._obeyed.get(node)
        runs = any(isinstance(e, Execute) and type(e.request).__name__ == "RunAgent" for e in effects)
        if newest is not None and order.view < newest and runs:
            raise Violation("P2", f"{process!r} obeys an order of view {order.view} after one of {newest}")
        if runs and (newest is None or newest < order.view):
            self._obeyed[node] = order.view


class NoRestarts(Watcher):
    """P4: while `armed`, no agent starts or stops anything, because only workers were killed or frozen."""

    def __init__(self, armed: bool = False) -> None:
        self.armed = armed

    def agent_begins(self, node: Node, call: AgentCall) -> None:
        if self.armed and call.operation in ("start", "stop", "promote", "demote"):
            raise Violation("P4", f"{call.operation} of {call.resource_id} on {node.name} after faults of workers only")


class OrderedMessages(Watcher):
    """The contract of `ha.machine`: between nodes messages arrive in the order sent, none twice.

    A heartbeat worker that dies may lose messages; it may never turn them round. Equal bodies cannot be told apart, so
    a second delivery of one is only seen when no equal one was sent after it.
    """

    def __init__(self) -> None:
        self._sent: dict[tuple[str, str], list[tuple[str | None, str, bytes]]] = {}
        self._next: dict[tuple[str, str, str], int] = {}

    def carrying_out(self, process: Process, effect: Effect) -> None:
        if not isinstance(effect, Send):
            return
        node = process.host.name
        message = effect.message
        if isinstance(effect.to, (Remote, Everyone)):
            _, message = ground.envelope(effect.to, message)
        if isinstance(message, Transmit):
            self._sent.setdefault((node, process.name), []).append((message.to_node, message.to_module, message.body))
        elif isinstance(message, Deliver) and isinstance(effect.to, Local) and process.name == "heartbeat":
            self._arrives(node, effect.to.module, message)

    def _arrives(self, node: str, module: str, message: Deliver) -> None:
        source = (message.from_node, message.from_module)
        sent = self._sent.get(source, [])
        position = self._next.get((*source, node), 0)
        while position < len(sent):
            to_node, to_module, body = sent[position]
            position += 1
            if body == message.body and to_module == module and to_node in (None, node):
                self._next[(*source, node)] = position
                return
        said = codec.decode(message.body)
        if isinstance(said, NodesInForce):
            return  # heartbeat itself says so to a deleted node
        raise Violation("order", f"{node}/{module} hears out of order or twice from {source}: {said}")


class _Hearer(Struct):
    """A module, since its link to ccm stands. `is_whole`: it was there when `view` began; `is_early`: it is there
    before the next one that it hears of begins."""

    view: ViewId | None = None
    is_whole: bool = False
    is_early: bool = False
    heard: list[tuple[str, bytes]] = []
    latest: dict[Process, int] = {}


class ViewSynchrony(Watcher):
    """The contract of `ha.machine.Members`: multicasts arrive in their sender's order, none twice, and modules that
    hear of the same two views, one after the other, have heard the same ones between them.

    It begins anew for a module whenever its link to ccm does.
    """

    def __init__(self) -> None:
        self._said: dict[tuple[str, bytes], list[tuple[Process, int]]] = {}
        """By node and body: which ccm was told it, at which of its steps."""
        self._first_runs: set[Process] = set()
        self._hearers: dict[tuple[Process, str], _Hearer] = {}
        self._between: dict[tuple[str, ViewId, ViewId], tuple[str, list[tuple[str, bytes]]]] = {}

    def stepped(self, process: Process, event: Event, effects: list[Effect]) -> None:
        if process.name != "ccm":
            return
        if isinstance(event, Started) and not event.persisted:
            self._first_runs.add(process)
        elif isinstance(event, Connected):
            key = process, event.peer.module
            is_early = process in self._first_runs and key not in self._hearers and not effects
            self._hearers[key] = _Hearer(is_early=is_early)
        elif isinstance(event, Received) and isinstance(event.message, Multicast):
            self._said.setdefault((process.host.name, event.message.body), []).append((process, process.steps))
        for effect in effects:
            match effect:
                case Send(Local(module), Deliver() as message):
                    self._hears(process, self._hearers[process, module], message)
                case Send(Local(module), MembershipEvent(view=view)):
                    self._goes_on(process, module, None if view is None else view.id)

    def _hears(self, process: Process, hearer: _Hearer, message: Deliver) -> None:
        hearer.heard.append((message.from_node, message.body))
        said = self._said.get(hearer.heard[-1], [])
        if said and said[0][0] is not said[-1][0]:
            return  # a ccm and its successor have both said this: whose it is cannot be told
        for sender, step in said:
            if step > hearer.latest.get(sender, 0):
                hearer.latest[sender] = step
                return
        raise Violation("synchrony", f"{process!r} delivers out of order or twice: {codec.decode(message.body)}")

    def _goes_on(self, process: Process, module: str, view: ViewId | None) -> None:
        hearer, node = self._hearers[process, module], process.host.name
        if view == hearer.view:
            return
        if hearer.is_whole and hearer.view is not None and view is not None:
            first, heard = self._between.setdefault((module, hearer.view, view), (node, sorted(hearer.heard)))
            if heard != sorted(hearer.heard):
                odd = [codec.decode(body) for _, body in sorted(set(heard) ^ set(hearer.heard))]
                raise Violation("synchrony", f"of {first} and {node} only one has heard before view {view}: {odd}")
        hearer.is_whole, hearer.is_early = hearer.is_early, True
        hearer.view, hearer.heard = view, []


def all_promises(world: World) -> list[Watcher]:
    return [
        OneCopy(world), AgreedViews(), OneQuorum(world), EqualCibs(), CurrentOrders(), NoRestarts(), OrderedMessages(),
        ViewSynchrony(),
    ]  # fmt: skip
