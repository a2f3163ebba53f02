# SPDX-License-Identifier: GPL-2.0-or-later
"""The corosync daemons of a simulated cluster: an operator's actions on them, and the fake of `ha.corosync.io`."""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal

from ha.corosync.model import api
from ha.corosync.model.settings import Settings
from ha.sim.cluster import OperatorError
from ha.sim.node import Node
from ha.sim.process import Process
from ha.sim.rings import groups
from ha.sim.rings.daemon import Connection, Daemon, GroupMessage
from ha.sim.rings.totem import Totem
from ha.sim.rings.votequorum import Votequorum, report_quorum
from ha.sim.world import Watcher, World

REQUESTS = (
    api.Connect, api.Listen, api.SendPieces, api.ReadVotes, api.ReadLinks, api.CancelWaitForAll, api.AnswerShutdown,
    api.LeaveMemo,
)  # fmt: skip
NOT_RUNNING = "corosync is not running"
MAX_UNSENT = 500
"""A daemon with this many waiting messages answers "try again"."""
TRY_AGAIN_SHARE = 0.02
"""The fraction of sends that get "try again" from flow control."""
LOST_SEQUENCE_SHARE = 0.3
"""The fraction of boots after which the ring sequence starts again, because corosync does not sync its file."""


class Corosync(Watcher):
    """corosync starts with its machine, and keeps running when the workers end. Only an operator restarts it."""

    def __init__(self, world: World, settings: Settings, media: tuple[str, ...]) -> None:
        self.settings = settings
        self._world = world
        self._chance = world.chance("corosync")
        self._votequorum = Votequorum(world, settings)
        self._totem = Totem(world, settings, media, self._votequorum)
        self._connections: dict[Process, tuple[Daemon, Connection]] = {}
        self._pids: dict[Process, int] = {}
        self._asked_to_stop: set[Daemon] = set()

    def powered_on(self, node: Node) -> None:
        if self._chance.random() < LOST_SEQUENCE_SHARE:
            self._totem.sequences.pop(node.name, None)
        self._spawn(node.name)

    def _spawn(self, name: str) -> None:
        host = self._world.nodes[name].host
        node_id = next(node.node_id for node in self.settings.nodes if node.name == name)
        self._totem.daemons[name] = Daemon(host, node_id, host.boot)
        self._totem.review()

    # The operator's actions ------------------------------------------------------------------------------------------

    def runs_on(self, name: str) -> bool:
        return name in self._totem.daemons and self._totem.daemons[name].is_running

    def votes_on(self, name: str) -> api.Votes | None:
        """Return the votes that `corosync-quorumtool` reports on this node, if its corosync is in a ring."""
        ring = self._totem.daemons[name].ring if self.runs_on(name) else None
        return None if ring is None else self._votequorum.count(ring)

    def is_quorate(self, name: str) -> bool:
        """Return what `corosync-quorumtool` reports on this node."""
        ring = self._daemon(name).ring
        return ring is not None and bool(ring.is_quorate)

    def start(self, name: str) -> None:
        if name not in self._world.nodes or not self._world.nodes[name].powered or self.runs_on(name):
            raise OperatorError(f"{name} is off, or its corosync runs")
        self._world.log(name, "operator", "start corosync")
        self._spawn(name)

    def kill(self, name: str) -> None:
        self._end(self._act(name, "kill"), "killed")

    def stop(self, name: str) -> None:
        """Stop corosync as its unit does. Clients cannot refuse, and the other nodes form a new ring at once."""
        self._end(self._act(name, "stop"), "stopped")

    def ask_to_stop(self, name: str) -> None:
        """Run `corosync-cfgtool -H`, which a client can refuse."""
        daemon = self._act(name, "ask to stop")
        asked = [connection for connection in daemon.connections if connection.follows_quorum]
        self._asked_to_stop.add(daemon)
        for connection in asked:
            connection.notify("cfg", api.ShutdownRequested())
        if not asked:
            self._end(daemon, "stopped")

    def freeze(self, name: str) -> None:
        self._act(name, "freeze").is_frozen = True

    def thaw(self, name: str) -> None:
        self._act(name, "thaw").is_frozen = False

    def repair(self) -> None:
        """Thaw or start corosync on every machine that is on."""
        for name, node in self._world.nodes.items():
            if node.powered and not self.runs_on(name):
                self.start(name)
            elif node.powered and self._daemon(name).is_frozen:
                self.thaw(name)

    def _daemon(self, name: str) -> Daemon:
        if not self.runs_on(name):
            raise OperatorError(f"no corosync runs on {name}")
        return self._totem.daemons[name]

    def _act(self, name: str, action: str) -> Daemon:
        daemon = self._daemon(name)
        self._world.log(name, "operator", f"{action} corosync")
        return daemon

    def _end(self, daemon: Daemon, how: Literal["killed", "stopped"]) -> None:
        daemon.ended = how if daemon.is_awake else "killed"
        for connection in daemon.connections:
            connection.notify("cfg", api.Disconnected("corosync has ended"))
        daemon.connections.clear()
        daemon.answer_questions()
        self._totem.review()

    # Requests of workers ---------------------------------------------------------------------------------------------

    def serve(self, world: World, process: Process, operation: str, request: object) -> None:
        if isinstance(request, api.Connect):
            daemon = self._totem.daemons[process.host.name]
            self._ask(daemon, process, operation, lambda: self._connect(daemon, process, request))
            return
        assert process in self._connections, f"{process!r} requests {request} before it has connected"
        daemon, connection = self._connections[process]
        match request:
            case api.Listen():
                connection.listen(operation)
            case api.SendPieces(pieces):
                process.finish(operation, api.Accepted(self._send(daemon, connection, pieces)))
            case api.LeaveMemo(memo):
                process.host.memory[f"memo {connection.group}"] = memo
                process.finish(operation, None)
            case api.ReadVotes():
                self._ask(daemon, process, operation, lambda: daemon.ring and self._votequorum.count(daemon.ring))
            case api.ReadLinks():
                self._ask(daemon, process, operation, lambda: self._links(daemon))
            case api.CancelWaitForAll():
                self._ask(daemon, process, operation, lambda: setattr(daemon, "has_seen_all", True))
            case api.AnswerShutdown(allow):
                if allow and daemon in self._asked_to_stop and daemon.is_running:
                    self._end(daemon, "stopped")
                self._asked_to_stop.discard(daemon)
                process.finish(operation, None)

    def _ask(self, daemon: Daemon, process: Process, operation: str, outcome: Callable[[], object]) -> None:
        def answer() -> None:
            if process.alive:
                process.finish(operation, outcome() if daemon.is_running else api.Unavailable(NOT_RUNNING))

        daemon.questions.append(answer)
        daemon.answer_questions()

    def _connect(self, daemon: Daemon, process: Process, request: api.Connect) -> api.Attached:
        assert all(each.process is not process for each in daemon.connections), f"{process!r} connects twice"
        assert daemon.ring is not None
        identity = api.Process(daemon.node_id, self._pids.setdefault(process, 100 + len(self._pids)))
        connection = Connection(process, identity, request)
        daemon.connections.append(connection)
        self._connections[process] = daemon, connection
        process.at_exit.append(lambda: self._hang_up(daemon, connection))
        self._totem.send(daemon, GroupMessage(request.group, identity, "join"))
        report_quorum(connection, daemon.ring)
        if self._chance.random() < 0.5:
            groups.report_ring(connection, daemon.ring)
        memo = process.host.memory.get(f"memo {request.group}")
        assert memo is None or isinstance(memo, api.Memo)
        return api.Attached(identity, self.settings, memo)

    def _hang_up(self, daemon: Daemon, connection: Connection) -> None:
        if daemon.is_running:
            daemon.connections.remove(connection)
            reason: Literal["left", "process down"] = "left" if connection.process.ending else "process down"
            self._totem.send(daemon, GroupMessage(connection.group, connection.identity, reason))

    def _send(self, daemon: Daemon, connection: Connection, pieces: tuple[bytes, ...]) -> int:
        """Queue as many pieces as the daemon takes, and return their number."""
        assert all(len(piece) <= api.MAX_PIECE_BYTES for piece in pieces), f"{connection.process!r}: piece too long"
        if not daemon.is_running or not daemon.is_synchronized:
            return 0
        count = min(len(pieces), max(MAX_UNSENT - len(daemon.unsent), 0))
        if count and self._chance.random() < TRY_AGAIN_SHARE:
            count = self._chance.randrange(count)
        for piece in pieces[:count]:
            self._world.env.digest(piece)
            self._totem.send(daemon, GroupMessage(connection.group, connection.identity, piece))
        return count

    def _links(self, daemon: Daemon) -> tuple[api.Link, ...]:
        totem = self._totem
        return tuple(
            api.Link(node.node_id, number, other is not None and totem.is_linked(daemon, other, medium))
            for node in self.settings.nodes
            if (other := totem.daemons.get(node.name)) is not daemon
            for number, medium in enumerate(totem.media)
        )


def install(world: World, settings: Settings, media: tuple[str, ...]) -> None:
    """Give every node of the world a corosync. All nodes must still be off."""
    corosync = Corosync(world, settings, media)
    world.watch(corosync)
    world.services.update(dict.fromkeys(REQUESTS, corosync.serve))


def corosync_of(world: World) -> Corosync:
    """Return the world's corosync. Raises OperatorError if it has another cluster layer."""
    for watcher in world.watchers:
        if isinstance(watcher, Corosync):
            return watcher
    raise OperatorError("this cluster does not run on corosync: add ground=corosync")
