# SPDX-License-Identifier: GPL-2.0-or-later
"""Simulates the ccms of several nodes, each with a fake heartbeat and crmd, and links that can be cut.

All random numbers come from one seed. Messages stay in order per sender and receiver. They wait while a link is cut,
and are dropped when a ccm or heartbeat dies, or when the receiver has declared the sender dead.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from random import Random
from typing import Literal

from ha.ccm.core.building import build
from ha.ccm.model import STATE_NAME, decode
from ha.ccm.msg import (
    ChangeNodes,
    ConfirmedDown,
    GoingOn,
    GoOnWithout,
    MembershipEvent,
    NodesChanged,
    Synchronized,
    View,
    ViewId,
)
from ha.heartbeat.msg import ModuleStatus, NodeState, NodeStatus, SetNodes
from ha.ipc import codec
from ha.lib.machine import (
    Client,
    Connected,
    Effect,
    Event,
    Everyone,
    Local,
    Lost,
    Message,
    Note,
    Received,
    Remote,
    Reply,
    Send,
    Stopping,
)
from tests.harness import Simulation, Worker

KEEPALIVE_MS = 25
DEADTIME_MS = 150
INITDEAD_MS = 1_000
RESPAWN_MS = 20
MESSAGES_LIMIT = 20_000
"""More messages in one run indicate a message storm: nodes that keep correcting each other."""

HEARTBEAT = Local("heartbeat")
CRMD = Local("crmd")
OPERATOR = Client("ha", 1, 0)


class Broken(AssertionError):
    """A guarantee of the membership protocol was violated."""


@dataclass
class Sight:
    """How one node's heartbeat sees another."""

    state: NodeState = "init"
    generation: int = 0
    boot: str = ""
    since: int = 0


class Node(Worker):
    """A machine and its ccm."""

    CRASHES_BEFORE_EFFECT = True

    def __init__(self, world: World, name: str) -> None:
        super().__init__(world, name)
        self.world = world
        self.powered = False
        self.returned_in = 0
        self.joined = False  # its heartbeat runs and takes part
        self.boots = 0
        self.generation = 0
        self.sights: dict[str, Sight] = {}
        self.nodes: SetNodes | None = None  # the node list that its heartbeat has received and stored
        self.told: MembershipEvent | None = None  # the latest event that its crmd has received
        self.heard: list[MembershipEvent] = []

    def on_crash(self) -> None:
        self.world.kill(self.name)

    def carry_out(self, effect: Effect) -> None:
        world = self.world
        match effect:
            case Send(Local("crmd"), MembershipEvent() as event):
                world._told(self, event)
            case Send(Local("crmd"), NodesChanged() as answer):
                world.answers[answer.request_id] = answer
            case Reply(_, GoingOn() as answer):
                world.going_on.append(answer)
            case Send(Local("heartbeat"), SetNodes() as nodes):
                world.after(0, partial(world._set_nodes, self.name, nodes))
            case Send(Remote(other, _), message):
                world._send(self.name, other, message)
            case Send(Everyone(_), message):
                for other in world.names:
                    world._send(self.name, other, message)
            case Send(Local()) | Reply():
                pass  # for neighbours that this world does not have
            case Note(level, text):
                world.trace(f"{self.name}: {level}: {text}")
            case _:
                super().carry_out(effect)

    @property
    def boot(self) -> str:
        return f"{self.name}-boot{self.boots}"


class World(Simulation):
    def __init__(
        self,
        names: str | tuple[str, ...],
        seed: int = 0,
        *,
        delay_ms: tuple[int, int] = (1, 4),
        listed: str = "",
        autojoin: bool = False,
    ) -> None:
        """`listed` are the nodes in ha.cf (default: all). Other nodes have the same ha.cf plus `autojoin any`.
        With `autojoin`, all nodes have that directive."""
        super().__init__(between_actions=lambda: self._check_quorum())  # noqa: PLW0108  # a test replaces the method
        self.random = Random(seed)
        self.names = tuple(names)
        self.listed = tuple(listed or names)
        self.autojoin = autojoin
        self.nodes = {name: Node(self, name) for name in self.names}
        self.delay_ms = delay_ms
        self.cuts: set[tuple[str, str]] = set()
        self.cibs = True
        """If True, every CIB is synchronized at once. If False, the test calls `synchronize`."""
        self.log: list[str] = []
        self.agreed: dict[ViewId, tuple[object, ...]] = {}
        self.instances: dict[str, int] = {}
        self.lives: dict[str, tuple[str, int]] = {}
        self.answers: dict[str, NodesChanged] = {}
        self.going_on: list[GoingOn] = []
        self._requests = 0
        self.messages = 0
        self._queues: dict[tuple[str, str], list[tuple[int, object]]] = {}
        self._arrival: dict[tuple[str, str], int] = {}

    def trace(self, text: str) -> None:
        self.log.append(f"{self.now:6} {text}")

    # Faults and repairs ----------------------------------------------------------------------------------------------

    def power_on(self, name: str, *, same_boot: bool = False) -> None:
        node = self.nodes[name]
        if node.powered:
            return
        self.trace(f"{name}: {'stack started' if same_boot else 'power on'}")
        node.powered = node.joined = True
        node.boots += 0 if same_boot else 1
        node.generation += 1
        node.sights = {other: Sight(since=self.now) for other in self.names if other != name}
        self._spawn(name)
        for other in self.names:
            if other != name:
                self._look(name, other)
                self._look(other, name)
                self.after(INITDEAD_MS, partial(self._initdead, name, other, node.generation))

    def power_off(self, name: str) -> None:
        node = self.nodes[name]
        if not node.powered:
            return
        self.trace(f"{name}: power off")
        node.powered = node.joined = False
        node.kill()
        node.told = None
        self._forget(name)
        for other in self.names:
            if other != name:
                self._look(other, name)

    def leave(self, name: str) -> None:
        """Shut the node down cleanly. Its leave message reaches the nodes that it is connected to."""
        node = self.nodes[name]
        if not node.powered or node.core is None:
            return
        self.trace(f"{name}: leaves")
        generation = node.generation
        node.returned_in = generation + 1
        self._step(name, Stopping())
        for other in self.names:
            if other != name and self.nodes[other].joined and (name, other) not in self.cuts:
                self.after(self._delay(), partial(self._goodbye, other, name, generation))
        self.power_off(name)

    def kill(self, name: str, *, after_effects: int = 0, respawn_ms: int = RESPAWN_MS) -> None:
        """SIGKILL the ccm. It is restarted after `respawn_ms`, as rmd would do."""
        node = self.nodes[name]
        if node.core is None:
            return
        if after_effects:
            node.effects_left = after_effects
            return
        self.trace(f"{name}: ccm killed")
        node.kill()
        node.effects_left = None
        self._forget(name)
        self._module_status(name, up=False)
        boots, generation = node.boots, node.generation
        self.after(respawn_ms, lambda: self._respawn(name, boots, generation))

    def restart_heartbeat(self, name: str) -> None:
        node = self.nodes[name]
        if not node.joined:
            return
        self.trace(f"{name}: heartbeat restarts")
        node.generation += 1
        node.joined = False
        self._forget(name)
        if node.core is not None:
            self._step(name, Lost(HEARTBEAT))
        generation = node.generation
        self.after(RESPAWN_MS, lambda: self._heartbeat_back(name, generation))

    def cut(self, sender: str, receiver: str) -> None:
        if (sender, receiver) not in self.cuts:
            self.trace(f"cut {sender} -> {receiver}")
            self.cuts.add((sender, receiver))
            self._look(receiver, sender)

    def cut_off(self, one: str, other: str) -> None:
        self.cut(one, other)
        self.cut(other, one)

    def heal(self) -> None:
        self.trace("heal")
        for sender, receiver in sorted(self.cuts):
            self.cuts.discard((sender, receiver))
            self._look(receiver, sender)
            self._flush(sender, receiver)

    def fence(self, by: str, victim: str, *, confirm_ms: int = 5) -> None:
        """Power off the victim, and confirm that to the ccm of `by` if it is still running."""
        actor = self.nodes[by]
        self.power_off(victim)
        boots = actor.boots

        def confirmed() -> None:
            if actor.powered and actor.boots == boots and actor.core is not None:
                self.trace(f"{by}: fencing of {victim} confirmed")
                self._step(by, Received(CRMD, ConfirmedDown(nodes=(victim,))))

        self.after(confirm_ms, confirmed)

    def go_on(self, by: str, *, without: str) -> str:
        """Ask the ccm of `by` to continue without these nodes until it does. Return the reason for a refusal, or ""."""
        answer = GoingOn()
        for _ in range(100):
            assert self.nodes[by].core is not None
            self._step(by, Received(OPERATOR, GoOnWithout(nodes=tuple(without))))
            answer = self.going_on.pop()
            if answer.done or answer.refused:
                break
            self.run(100)
        assert answer != GoingOn(), self.log[-40:]
        return answer.refused

    def change(self, by: str, change: Literal["add", "delete"], node: str, votes: int = 1) -> str:
        """Request a node change from the ccm of `by`, as its crmd. Return the request id, a key of `answers`."""
        self._requests += 1
        request = f"r{self._requests}"
        self.trace(f"{by}: {change} {node} is asked for")
        if self.nodes[by].core is not None:
            self._step(by, Received(CRMD, ChangeNodes(request_id=request, node=node, change=change, votes=votes)))
        return request

    # Heartbeat -------------------------------------------------------------------------------------------------------

    def reachable(self, listener: str, speaker: str) -> bool:
        return (
            self.nodes[listener].joined
            and self.nodes[speaker].joined
            and (speaker, listener) not in self.cuts
            and self._listens(listener, speaker)
            and self._listens(speaker, listener)  # else there is no association
        )

    def _listens(self, listener: str, speaker: str) -> bool:
        """Return True if the listener's heartbeat accepts packets from the speaker."""
        nodes = self.nodes[listener].nodes
        if nodes is not None and speaker in nodes.deleted:
            return False
        known = speaker in self.listed or (nodes is not None and speaker in nodes.nodes)
        return known or self.autojoin or listener not in self.listed

    def _set_nodes(self, name: str, nodes: SetNodes) -> None:
        if not self.nodes[name].joined:
            return
        self.nodes[name].nodes = nodes
        for other in self.names:
            if other != name:
                self._look(name, other)
                self._look(other, name)
                if self.nodes[name].core is not None:
                    self._tell_status(name, other)

    def _look(self, listener: str, speaker: str) -> None:
        """Schedule heartbeat's reaction to a change of the path from `speaker` to `listener`."""
        if self.reachable(listener, speaker):
            self.after(self.random.randint(1, KEEPALIVE_MS), lambda: self._seen(listener, speaker))
        else:
            delay = DEADTIME_MS - self.random.randint(0, KEEPALIVE_MS)
            began = self.now
            self.after(delay, lambda: self._missed(listener, speaker, began))

    def _seen(self, listener: str, speaker: str) -> None:
        if not self.reachable(listener, speaker):
            return
        sight, node = self.nodes[listener].sights[speaker], self.nodes[speaker]
        sight.since = self.now
        if (sight.state, sight.generation, sight.boot) == ("active", node.generation, node.boot):
            return
        if sight.state == "left" and sight.generation == node.generation:
            return
        sight.state, sight.generation, sight.boot = "active", node.generation, node.boot
        self._tell_status(listener, speaker)

    def _missed(self, listener: str, speaker: str, began: int) -> None:
        node = self.nodes[listener]
        if not node.joined or self.reachable(listener, speaker):
            return
        sight = node.sights[speaker]
        if sight.state == "active" and sight.since <= began:
            sight.state = "dead"
            self._queues.pop((speaker, listener), None)
            self._tell_status(listener, speaker)

    def _initdead(self, listener: str, speaker: str, generation: int) -> None:
        node = self.nodes[listener]
        if node.joined and node.generation == generation and node.sights[speaker].state == "init":
            node.sights[speaker].state = "dead"
            self._tell_status(listener, speaker)

    def _goodbye(self, listener: str, speaker: str, generation: int) -> None:
        node = self.nodes[listener]
        if not node.joined:
            return
        sight = node.sights[speaker]
        if sight.generation > generation or (self.nodes[speaker].powered and sight.generation == generation):
            return
        sight.state, sight.generation = "left", generation
        self._tell_status(listener, speaker)

    def _heartbeat_back(self, name: str, generation: int) -> None:
        node = self.nodes[name]
        if not node.powered or node.generation != generation:
            return
        node.joined = True
        node.sights = {other: Sight(since=self.now) for other in self.names if other != name}
        if node.core is not None:
            self._meet_heartbeat(name)
        for other in self.names:
            if other != name:
                self._look(name, other)
                self._look(other, name)
                self.after(DEADTIME_MS, partial(self._initdead, name, other, generation))

    def _tell_status(self, listener: str, speaker: str) -> None:
        node = self.nodes[listener]
        if node.core is None:
            return
        sight = node.sights[speaker]
        self._step(
            listener,
            Received(
                HEARTBEAT,
                NodeStatus(
                    node=speaker,
                    state=sight.state,
                    generation=sight.generation,
                    boot_id=sight.boot,
                    evidence=f"{sight.state} by test",
                ),
            ),
        )

    def _module_status(self, name: str, *, up: bool) -> None:
        for other in self.names:
            if other != name and self.reachable(other, name) and self.nodes[other].core is not None:
                status = ModuleStatus(node=name, module="ccm", up=up)
                self.after(self._delay(), partial(self._deliver_status, other, status))

    def _deliver_status(self, name: str, status: ModuleStatus) -> None:
        if self.nodes[name].core is not None and self.nodes[name].joined:
            self._step(name, Received(HEARTBEAT, status))

    # Workers ---------------------------------------------------------------------------------------------------------

    def _spawn(self, name: str) -> None:
        node = self.nodes[name]
        core = build(
            node=name,
            nodes=self.listed,
            autojoin=self.autojoin or name not in self.listed,
            keepalive_ms=KEEPALIVE_MS,
            deadtime_ms=DEADTIME_MS,
            initdead_ms=INITDEAD_MS,
        )
        node.spawn(core)
        if node.core is core and node.joined:
            self._meet_heartbeat(name)
        if node.core is core:
            self._step(name, Connected(CRMD))
            self._module_status(name, up=True)

    def _respawn(self, name: str, boots: int, generation: int) -> None:
        node = self.nodes[name]
        if node.powered and node.core is None and node.boots == boots:
            self._spawn(name)

    def _meet_heartbeat(self, name: str) -> None:
        node = self.nodes[name]
        core = node.core
        self._step(name, Connected(HEARTBEAT))
        own = NodeStatus(
            node=name, state="active", generation=node.generation, boot_id=node.boot, returned_in=node.returned_in
        )
        if node.core is core:
            self._step(name, Received(HEARTBEAT, own))
        for other in node.sights:
            if node.core is core and core is not None:
                self._tell_status(name, other)

    def _step(self, name: str, event: Event) -> None:
        assert self.nodes[name].core is not None
        self.nodes[name].give(event)

    # Messages --------------------------------------------------------------------------------------------------------

    def _delay(self) -> int:
        return self.random.randint(*self.delay_ms)

    def _send(self, sender: str, receiver: str, message: Message) -> None:
        if not self.nodes[sender].joined or not self.nodes[receiver].joined:
            return
        body = codec.encode(message)
        self.messages += 1
        if self.messages > MESSAGES_LIMIT:
            self.fail(f"more than {MESSAGES_LIMIT} messages")
        queue = self._queues.setdefault((sender, receiver), [])
        arrival = max(self.now + self._delay(), self._arrival.get((sender, receiver), 0))
        self._arrival[sender, receiver] = arrival
        queue.append((arrival, body))
        self.after(arrival - self.now, lambda: self._flush(sender, receiver))

    def _flush(self, sender: str, receiver: str) -> None:
        if (sender, receiver) in self.cuts:
            return
        if not self._listens(receiver, sender):
            self._queues.pop((sender, receiver), None)
            return
        node = self.nodes[receiver]
        queue = self._queues.get((sender, receiver), [])
        while queue and queue[0][0] <= self.now:
            _, body = queue.pop(0)
            assert isinstance(body, bytes)
            if node.joined and node.core is not None:
                self._step(receiver, Received(Remote(sender, "ccm"), codec.decode(body)))

    def _forget(self, name: str) -> None:
        for pair in [pair for pair in self._queues if name in pair]:
            del self._queues[pair]

    # Checks ----------------------------------------------------------------------------------------------------------

    def fail(self, text: str) -> None:
        raise Broken(f"{self.now} ms: {text}\n" + "\n".join(self.log[-60:]))

    def _told(self, node: Node, event: MembershipEvent) -> None:
        self.trace(f"{node.name}: {event.event} {describe(event.view)}")
        view = event.view
        if view is not None:
            self._check_view(node, view)
        node.told = event
        node.heard.append(event)
        if view is not None and self.cibs:
            self.after(0, lambda: self.synchronize(node.name, view.id))

    def synchronize(self, name: str, view: ViewId) -> None:
        """Report to the node's ccm that its CIB has every change acknowledged before the view."""
        if self.nodes[name].core is not None:
            self._step(name, Received(Local("cib"), Synchronized(view=view)))

    def _check_view(self, node: Node, view: View) -> None:
        content = (view.members, view.quorate)
        if self.agreed.setdefault(view.id, content) != content:
            self.fail(f"{node.name}: view {view.id} has two contents: {self.agreed[view.id]} and {content}")
        if view.id.instance < self.instances.get(node.name, 0):
            self.fail(f"{node.name}: instance went back from {self.instances[node.name]} to {view.id.instance}")
        self.instances[node.name] = view.id.instance
        if list(view.members) != sorted(view.members, key=lambda m: (m.born_on, m.node)):
            self.fail(f"{node.name}: members are not in the order of age: {view.members}")
        if node.name not in view.names():
            self.fail(f"{node.name} was told a view without itself: {describe(view)}")
        for member in view.members:
            owner = (member.node, self.nodes[member.node].boots)
            known = self.lives.setdefault(member.life, owner)
            if known[0] != member.node:
                self.fail(f"life {member.life} of two nodes")
        assert node.core is not None
        self._check_promises(node, view)
        own = next(member for member in view.members if member.node == node.name)
        if self.lives[own.life] != (node.name, node.boots):
            self.fail(f"{node.name}: life {own.life} outlived its boot")
        self._check_difference(node, view)

    def _check_promises(self, node: Node, view: View) -> None:
        """Check that every member has durably accepted the view before any node reports it."""
        for member in view.members:
            data = self.nodes[member.node].durable.get(STATE_NAME)
            kept = decode(data) if data is not None else None
            if kept is not None and kept.life == member.life and kept.promised < view.id.instance:
                self.fail(f"{node.name} was told {describe(view)}, to which {member.node} has not agreed durably")

    def _check_difference(self, node: Node, view: View) -> None:
        before = node.told.view if node.told is not None else None
        if before is None or before.id == view.id:
            return
        old = {member.node: member.life for member in before.members}
        new = {member.node: member.life for member in view.members}
        lost = {name for name, life in old.items() if new.get(name) != life}
        if not before.quorate and not view.quorate:
            lost |= set(before.lost) - set(before.left) - old.keys() - new.keys()
        joined = {name for name, life in new.items() if old.get(name) != life}
        if (lost, joined) != (set(view.lost), set(view.joined)):
            self.fail(f"{node.name}: {describe(before)} => {describe(view)}: joined {view.joined}, lost {view.lost}")

    def _check_quorum(self) -> None:
        """No two disjoint sets are quorate at once."""
        quorate = [
            set(node.told.view.names())
            for node in self.nodes.values()
            if node.powered and node.told is not None and node.told.view is not None and node.told.view.quorate
        ]
        for index, one in enumerate(quorate):
            for other in quorate[index + 1 :]:
                if not one & other:
                    self.fail(f"{sorted(one)} and {sorted(other)} are quorate at once")

    # Questions -------------------------------------------------------------------------------------------------------

    def members(self, name: str) -> str:
        """The members of the view the node's crmd holds, oldest first; with ? in doubt, with - without quorum."""
        told = self.nodes[name].told
        if told is None or told.view is None:
            return ""
        mark = {"NOT_PRIMARY": "?", "INVALID": "-"}.get(told.event, "")
        return "".join(told.view.names()) + mark

    def at_rest(self) -> bool:
        """Return True if no ccm is waiting for anything."""
        return all(
            node.core is not None and node.joined and not any(timer == "repeat" for timer in node.timers)
            for node in self.nodes.values()
            if node.powered
        )

    def agreement(self, members: str, among: str | None = None) -> bool:
        """Return True if all of `among` (default: the members) are idle and hold the same quorate view of `members`."""
        names = among or members
        told = [self.nodes[n].told for n in names]
        views = {event.view.id if event is not None and event.view is not None else None for event in told}
        return (
            len(views) == 1
            and all("".join(sorted(self.members(n))) == "".join(sorted(members)) for n in names)
            and self.at_rest()
        )


def describe(view: View | None) -> str:
    if view is None:
        return "-"
    members = ",".join(f"{m.node}@{m.born_on}" for m in view.members)
    quorum = "with" if view.quorate else "without"
    return f"{view.id.instance}/{view.id.coordinator} [{members}] {quorum} quorum +{view.joined} -{view.lost}"
