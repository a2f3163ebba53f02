# SPDX-License-Identifier: GPL-2.0-or-later
"""A fake of `ha.remote.io`: connectd's channels over simulated TCP. Not simulated: keys, ports and overflows."""

from __future__ import annotations

from ha.remote.model.channel import MAX_READ_BYTES, Close, Data, Done, Exit, Failed, Open, Opened, Read, Write
from ha.sim.agenda import MS, SECOND
from ha.sim.process import Process
from ha.sim.remote import tcp
from ha.sim.remote.hosts import RemoteHost, remote_hosts
from ha.sim.world import Service, World

MEMORY = "channels"
HANDSHAKE_US = 5 * MS
SYN_RETRY_US = 1 * SECOND

SHORT_READ_SHARE = 0.1
"""The fraction of reads that end at a random byte."""

CLOSED = Failed("closed", "the connection was closed")


class Channel:
    """One channel, from its Open until it fails or is closed."""

    def __init__(self, world: World, process: Process, operation: str) -> None:
        self._world = world
        self._process = process
        self._pending = operation
        """The Open or Read that has no outcome yet, or ""."""
        self._socket: tcp.Socket | None = None
        self._is_closed = False

    def open(self, request: Open) -> None:
        host = next((host for host in remote_hosts(self._world) if host.address == request.host), None)
        if host is None:
            self.fail(Failed("resolve", f"cannot resolve {request.host}"))
            return

        def time_out() -> None:
            if self._socket is None:
                self.fail(Failed("timeout", f"{request.host} does not answer"))

        self._world.agenda.after(request.timeout_ms * MS, time_out)
        self._world.agenda.after(HANDSHAKE_US, lambda: self._shake_hands(host, SYN_RETRY_US))

    def _shake_hands(self, host: RemoteHost, retry_us: int) -> None:
        world, node = self._world, self._world.nodes[self._process.host.name]
        if self._is_closed:
            return
        daemon = host.daemon
        if not (tcp.passes(world, node, host) and tcp.passes(world, host, node)) or (daemon and daemon.is_frozen):
            world.agenda.after(retry_us, lambda: self._shake_hands(host, 2 * retry_us))
        elif daemon is None or daemon.is_shutting_down:
            self.fail(Failed("refused", f"{host.address} refuses the connection"))
        else:
            self._socket, accepted = tcp.connect(world, node, host)
            self._socket.on_readable = self._deliver
            daemon.accept(accepted)
            self._finish(Opened())

    def read(self, operation: str) -> None:
        assert not self._pending, f"{self._process!r} reads from a channel that has a pending Open or Read"
        self._pending = operation
        if self._is_closed:
            self._finish(CLOSED)
        else:
            self._deliver()

    def _deliver(self) -> None:
        assert self._socket is not None
        if not self._pending:
            return
        chance = self._world.chance("reads")
        limit = chance.randrange(1, 500) if chance.random() < SHORT_READ_SHARE else MAX_READ_BYTES
        if data := self._socket.read(limit):
            self._finish(Data(data))
        elif self._socket.has_ended:
            self.fail(CLOSED)

    def write(self, records: tuple[bytes, ...]) -> None:
        if self._socket is not None:
            self._socket.write(b"".join(records))

    def fail(self, failure: Failed) -> None:
        """Close the channel, and end a pending Open or Read with this failure."""
        self._is_closed = True
        if self._socket is not None:
            self._socket.abort()
        if self._pending:
            self._finish(failure)

    def _finish(self, outcome: object) -> None:
        operation, self._pending = self._pending, ""
        self._process.finish(operation, outcome)


def _channels(process: Process) -> dict[int, Channel]:
    """Return the channels of this process. They are closed when it dies."""
    memory = process.host.memory
    if MEMORY not in memory:
        created: dict[int, Channel] = {}
        memory[MEMORY] = created

        def close_all() -> None:
            del memory[MEMORY]
            for channel in created.values():
                channel.fail(CLOSED)

        process.at_exit.append(close_all)
    channels = memory[MEMORY]
    assert isinstance(channels, dict)
    return channels


def serve(world: World, process: Process, operation: str, request: object) -> None:
    channels = _channels(process)
    match request:
        case Open(number):
            assert number not in channels, f"{process!r} reuses the channel {number}"
            channels[number] = Channel(world, process, operation)
            channels[number].open(request)
        case Read(number):
            channels[number].read(operation)
        case Write(number, records):
            channels[number].write(records)
            process.finish(operation, Done())
        case Close(number):
            channels[number].fail(CLOSED)
            process.finish(operation, Done())
        case Exit():
            process.finish(operation, Done())
            world.nodes[process.host.name].supervisor.stop(process.name)
        case _:
            raise AssertionError(f"invalid request for a channel: {request!r}")


SERVICES: dict[type, Service] = dict.fromkeys((Open, Read, Write, Close, Exit), serve)
