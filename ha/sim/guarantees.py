# SPDX-License-Identifier: GPL-2.0-or-later
"""Checkers of the cluster's guarantees, which run after every step, effect and agent call.

A checker can see what no worker can, such as where resources really run, and compares the workers' actions and messages
with that and with each other. The first violation ends the run.
"""

from __future__ import annotations

import hashlib

from msgspec import Struct

from ha.ccm.model import state as ccm_state
from ha.ccm.msg import MembershipEvent, Multicast, NodesInForce, View, ViewId
from ha.cib.model.store import PublishCib
from ha.cib.msg import Changed, Follow, Lead, Version
from ha.crm.msg import Batch, JoinRelease
from ha.heartbeat.msg import Deliver, Transmit
from ha.ipc import cluster_layer, codec
from ha.lib.machine import Connected, Effect, Event, Everyone, Execute, Local, Received, Remote, Send, Started
from ha.lrm.msg import RunOperation
from ha.rmd.msg import LeftCluster
from ha.sim.agents import AgentCall
from ha.sim.computer import Computer
from ha.sim.process import Process
from ha.sim.world import Violation, Watcher, World


def membership_event(process: Process, effect: Effect) -> MembershipEvent | None:
    """Return the event that a ccm sends with this effect, or None for any other effect."""
    if process.name == "ccm" and isinstance(effect, Send) and isinstance(effect.message, MembershipEvent):
        return effect.message
    return None


class SingleInstance(Watcher):
    """Checks single instance: no resource starts on a node while it may be active on another.

    A resource may be active from the beginning of its start until its stop ends or its node loses power. Anonymous
    clones may run everywhere, but must not be promoted on more nodes than configured. A node that is fenced through
    storage does not count.
    """

    def __init__(self, world: World) -> None:
        self.world = world
        self.armed = True

    def agent_begins(self, node: Computer, call: AgentCall) -> None:
        if not self.armed:
            return
        if call.operation == "promote":
            self._check_promotion(node, call)
        elif call.operation == "start" and call.unique:
            self._check_start(node, call)

    def _others(self, node: Computer) -> list[Computer]:
        unfenced = [each for each in self.world.computers.values() if each.name not in self.world.switch.blocked]
        return [each for each in unfenced if each is not node] if node in unfenced else []

    def _check_promotion(self, node: Computer, call: AgentCall) -> None:
        others = [other.name for other in self._others(node) if other.agents.may_be_promoted(call.resource_id)]
        if len(others) >= call.promoted_max:
            raise Violation(
                "single instance", f"{call.resource_id} is promoted on {node.name} while it is so on {others[0]}"
            )

    def _check_start(self, node: Computer, call: AgentCall) -> None:
        for other in self._others(node):
            if other.agents.may_be_active(call.resource_id):
                state = other.agents.state(call.resource_id)
                raise Violation(
                    "single instance", f"{call.resource_id} starts on {node.name} while it is {state} on {other.name}"
                )


def _has_forgotten(node: Computer, view: ViewId | None) -> bool:
    """Return True if ccm's state on the disk is older than this view, so that the node may boot into an older one."""
    return view is not None and ccm_state.load(node.disk.persisted("ccm")).promised < view.instance


class _SeenView(Struct):
    members: tuple[tuple[str, int], ...]
    quorate: bool
    first: str
    dc: Process | None = None


class AgreedViews(Watcher):
    """Checks single DC: a view id has the same members and quorum on all nodes, is never reused, and has at most one
    DC.

    Another crmd may become DC of the same view after the DC has died or resigned, but not while the DC is merely
    frozen.
    """

    WORKERS = ("ccm", "crmd")

    def __init__(self) -> None:
        self.views: dict[ViewId, _SeenView] = {}
        self.newest: dict[str, ViewId] = {}

    def powered_on(self, node: Computer) -> None:
        if _has_forgotten(node, self.newest.get(node.name)):
            del self.newest[node.name]

    def carrying_out(self, process: Process, effect: Effect) -> None:
        if not isinstance(effect, Send):
            return
        message = effect.message
        if isinstance(message, MembershipEvent) and process.name == "ccm" and message.view is not None:
            self._on_view(process, message, message.view)
        elif isinstance(message, Lead) and process.name == "crmd":
            self._on_lead(process, message)
        elif isinstance(message, (Follow, LeftCluster, JoinRelease)) and process.name == "crmd":
            self._on_resignation(process)

    def _on_view(self, process: Process, event: MembershipEvent, view: View) -> None:
        name = process.host.name
        members = tuple((member.node, member.born_on) for member in view.members)
        if name not in view.names():
            raise Violation("single DC", f"{name} reports a view that it is not a member of: {view}")
        known = self.views.setdefault(view.id, _SeenView(members, view.quorate, name))
        if known.members != members:
            raise Violation("single DC", f"view {view.id} is {known.members} on {known.first}, but {members} on {name}")
        if known.quorate != view.quorate:
            raise Violation(
                "single DC", f"view {view.id} has quorum {known.quorate} on {known.first}, but not so on {name}"
            )
        if event.event == "NEW_MEMBERSHIP" and not view.quorate:
            raise Violation("single DC", f"{name} calls the view {view.id} without quorum a new membership")
        newest = self.newest.get(name)
        if newest is not None and view.id < newest:
            raise Violation("single DC", f"{name} goes back from view {newest} to {view.id}")
        self.newest[name] = view.id

    def _on_lead(self, process: Process, message: Lead) -> None:
        name = process.host.name
        known = self.views.get(message.view)
        if known is None:
            raise Violation("single DC", f"{name} leads in view {message.view}, which no ccm has announced")
        if known.dc is not None and known.dc is not process and known.dc.alive:
            raise Violation(
                "single DC", f"two DCs in view {message.view}: {known.dc!r} is still alive, and {process!r} leads"
            )
        known.dc = process

    def _on_resignation(self, process: Process) -> None:
        for view in self.views.values():
            if view.dc is process:
                view.dc = None


class OneQuorum(Watcher):
    """Checks single DC against split brain: two views without a common member never have quorum at the same time.

    A view no longer counts once any of its members has left it, or all of them have lost power or ended their workers.
    """

    WORKERS = ("ccm",)

    def __init__(self, world: World) -> None:
        self.world = world
        self.held: dict[str, View | None] = {}
        self._rmds: dict[str, Process | None] = {}
        """The rmd under which each node has reported its view."""
        self.armed = True

    def carrying_out(self, process: Process, effect: Effect) -> None:
        if (event := membership_event(process, effect)) is None:
            return
        view = event.view
        self.held[process.host.name] = view
        self._rmds[process.host.name] = self.world.nodes[process.host.name].processes.get("rmd")
        if not self.armed or view is None or not self._is_current(view):
            return
        for other in self.held.values():
            if other is not None and not set(other.names()) & set(view.names()) and self._is_current(other):
                raise Violation(
                    "single DC", f"{view.names()} and {other.names()} have quorum at once: {view.id}, {other.id}"
                )

    def _is_current(self, view: View) -> bool:
        held = [self.held.get(name) for name in view.names()]
        lives = any((rmd := self._rmds.get(name)) is not None and rmd.alive for name in view.names())
        return view.quorate and lives and all(one is not None and one.id == view.id for one in held)


class EqualCibs(Watcher):
    """Checks durable configuration: CIBs with the same version have the same bytes and digest on all nodes."""

    WORKERS = ("cib",)

    def __init__(self) -> None:
        self.digests: dict[Version, tuple[str, str]] = {}
        self.bytes: dict[Version, tuple[str, bytes]] = {}
        self.armed = True

    def carrying_out(self, process: Process, effect: Effect) -> None:
        if not self.armed:
            return
        if isinstance(effect, Send) and isinstance(effect.message, Changed):
            self._check_digest(process.host.name, effect.message)
        elif isinstance(effect, Execute) and isinstance(effect.request, PublishCib):
            self._check_bytes(process.host.name, effect.request)

    def _check_bytes(self, node: str, request: PublishCib) -> None:
        data = hashlib.sha256(b"".join(request.parts)).digest()
        first, known = self.bytes.setdefault(request.version, (node, data))
        if known != data:
            raise Violation("durable configuration", f"CIB {request.version} has other bytes on {node} than on {first}")

    def _check_digest(self, node: str, changed: Changed) -> None:
        first, digest = self.digests.setdefault(changed.version, (node, changed.digest))
        if digest != changed.digest:
            raise Violation(
                "durable configuration",
                f"CIB {changed.version} differs: digest {digest} on {first}, {changed.digest} on {node}",
            )


def unbatched(send: Send) -> list[object]:
    """Return the messages that an effect sends: the contents of a crmd's Batch, or else its one message."""
    return [*send.message.messages] if isinstance(send.message, Batch) else [send.message]


class NoStaleRequests(Watcher):
    """Checks single DC: no crmd sends a request for an outdated view, and no lrmd carries one out.

    lrmd persists the newest view for which it has run an operation, so the check also holds across its restarts.
    """

    WORKERS = ("crmd", "lrmd")

    def __init__(self) -> None:
        self._newest_view: dict[Process, ViewId] = {}
        self._executed_view: dict[str, ViewId] = {}

    def powered_on(self, node: Computer) -> None:
        if _has_forgotten(node, self._executed_view.get(node.name)):
            del self._executed_view[node.name]

    def stepped(self, process: Process, event: Event, effects: list[Effect]) -> None:
        if process.name == "crmd":
            self._crmd(process, event, effects)
        elif process.name == "lrmd" and isinstance(event, Received) and isinstance(event.message, RunOperation):
            self._lrmd(process, event.message, effects)

    def _crmd(self, process: Process, event: Event, effects: list[Effect]) -> None:
        if isinstance(event, Received) and isinstance(event.message, MembershipEvent) and event.message.view:
            self._newest_view[process] = event.message.view.id
        newest = self._newest_view.get(process)
        for message in (each for effect in effects if isinstance(effect, Send) for each in unbatched(effect)):
            view = getattr(message, "view", None)
            if newest is not None and isinstance(view, ViewId) and view < newest:
                kind = type(message).__name__
                raise Violation("single DC", f"{process!r} sends {kind} of view {view}, after it received {newest}")

    def _lrmd(self, process: Process, order: RunOperation, effects: list[Effect]) -> None:
        node = process.host.name
        if order.view is None:
            return
        newest = self._executed_view.get(node)
        runs = any(isinstance(e, Execute) and type(e.request).__name__ == "RunAgent" for e in effects)
        if newest is not None and order.view < newest and runs:
            raise Violation("single DC", f"{process!r} runs an operation of view {order.view} after one of {newest}")
        if runs and (newest is None or newest < order.view):
            self._executed_view[node] = order.view


class NoRestarts(Watcher):
    """Checks worker recovery: no resource is started, stopped, promoted or demoted.

    The swarm sets `armed` in runs whose only faults are killed and frozen workers.
    """

    def __init__(self, armed: bool = False) -> None:
        self.armed = armed
        self._sources: set[tuple[str, str]] = set()
        """The node and resource of each live migration. It ends with a stop of what is left on its source."""

    def agent_begins(self, node: Computer, call: AgentCall) -> None:
        place = (node.name, call.resource_id)
        if call.operation == "migrate_to":
            self._sources.add(place)
        elif call.operation == "stop" and place in self._sources and not node.agents.may_be_active(call.resource_id):
            return
        if self.armed and call.operation in ("start", "stop", "promote", "demote"):
            raise Violation(
                "worker recovery", f"{call.operation} of {call.resource_id} on {node.name} after faults of workers only"
            )


class OrderedMessages(Watcher):
    """Checks that messages between nodes arrive in the order sent, and at most once (see `ha.lib.machine`).

    A restart of heartbeat may lose messages, but never reorder them. Messages with equal bodies are indistinguishable,
    so a duplicate is detected only if no equal message was sent later.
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
            _, message = cluster_layer.envelope(effect.to, message)
        if isinstance(message, Transmit):
            self._sent.setdefault((node, process.name), []).append((message.to_node, message.to_module, message.body))
        elif isinstance(message, Deliver) and isinstance(effect.to, Local) and process.name == "heartbeat":
            self._on_arrival(node, effect.to.module, message)

    def _on_arrival(self, node: str, module: str, message: Deliver) -> None:
        source = (message.from_node, message.from_module)
        sent = self._sent.get(source, [])
        position = self._next.get((*source, node), 0)
        while position < len(sent):
            to_node, to_module, body = sent[position]
            position += 1
            if body == message.body and to_module == module and to_node in (None, node):
                self._next[(*source, node)] = position
                return
        payload = codec.decode(message.body)
        if isinstance(payload, NodesInForce):
            return  # heartbeat itself sends this to a deleted node
        raise Violation("order", f"{node}/{module} receives out of order or twice from {source}: {payload}")


class _Receiver(Struct):
    """What one module has received since it connected to ccm."""

    view: ViewId | None = None
    is_whole: bool = False
    """The module was already connected when `view` began."""
    is_early: bool = False
    """The module is connected before the beginning of the next view that it will receive."""
    received: list[tuple[str, bytes]] = []
    latest: dict[Process, int] = {}


class ViewSynchrony(Watcher):
    """Checks the contract of `ha.lib.machine.Members`.

    Multicasts arrive in their sender's order, and at most once. Modules that receive the same two consecutive views
    receive the same multicasts between them. The check starts again for a module whenever it reconnects to ccm.
    """

    WORKERS = ("ccm",)

    def __init__(self) -> None:
        self._multicasts: dict[tuple[str, bytes], list[tuple[Process, int]]] = {}
        """By node and message body: each ccm process that was asked to multicast it, and the number of that step."""
        self._first_runs: set[Process] = set()
        self._receivers: dict[tuple[Process, str], _Receiver] = {}
        self._between: dict[tuple[str, ViewId, ViewId], tuple[str, list[tuple[str, bytes]]]] = {}

    def stepped(self, process: Process, event: Event, effects: list[Effect]) -> None:
        if isinstance(event, Started) and not event.persisted:
            self._first_runs.add(process)
        elif isinstance(event, Connected):
            key = process, event.peer.module
            is_early = process in self._first_runs and key not in self._receivers and not effects
            self._receivers[key] = _Receiver(is_early=is_early)
        elif isinstance(event, Received) and isinstance(event.message, Multicast):
            self._multicasts.setdefault((process.host.name, event.message.body), []).append((process, process.steps))
        for effect in effects:
            match effect:
                case Send(Local(module), Deliver() as message):
                    self._on_delivery(process, self._receivers[process, module], message)
                case Send(Local(module), MembershipEvent(view=view)):
                    self._on_next_view(process, module, None if view is None else view.id)

    def _on_delivery(self, process: Process, receiver: _Receiver, message: Deliver) -> None:
        receiver.received.append((message.from_node, message.body))
        senders = self._multicasts.get(receiver.received[-1], [])
        if senders and senders[0][0] is not senders[-1][0]:
            return  # both a ccm and its successor have sent this body, so the sender is ambiguous
        for sender, step in senders:
            if step > receiver.latest.get(sender, 0):
                receiver.latest[sender] = step
                return
        raise Violation("synchrony", f"{process!r} delivers out of order or twice: {codec.decode(message.body)}")

    def _on_next_view(self, process: Process, module: str, view: ViewId | None) -> None:
        receiver, node = self._receivers[process, module], process.host.name
        if view == receiver.view:
            return
        if receiver.is_whole and receiver.view is not None and view is not None:
            first, received = self._between.setdefault((module, receiver.view, view), (node, sorted(receiver.received)))
            if received != sorted(receiver.received):
                odd = [codec.decode(body) for _, body in sorted(set(received) ^ set(receiver.received))]
                raise Violation("synchrony", f"of {first} and {node} only one has received before view {view}: {odd}")
        receiver.is_whole, receiver.is_early = receiver.is_early, True
        receiver.view, receiver.received = view, []


def all_checkers(world: World) -> list[Watcher]:
    return [
        SingleInstance(world), AgreedViews(), OneQuorum(world), EqualCibs(), NoStaleRequests(), NoRestarts(),
        OrderedMessages(), ViewSynchrony(),
    ]  # fmt: skip
