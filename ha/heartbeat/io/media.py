# SPDX-License-Identifier: GPL-2.0-or-later
"""The shell adapter for all of the node's media: opens them, and sends and receives packets.

A medium that cannot be opened or that breaks is logged and retried. The others keep working.
"""

from __future__ import annotations

import errno
import socket
from collections.abc import Callable, Sequence

from ha.heartbeat.io.icmp import IcmpMedium
from ha.heartbeat.io.serial import SerialMedium
from ha.heartbeat.io.udp import MEDIA, Datagrams, OpenMedium, Ucast
from ha.heartbeat.model.medium import Medium, MediumKind
from ha.heartbeat.msg import PortClosed
from ha.lib.machine import Instant, Packet, Received, Wire
from ha.shell.loop import Loop

RETRY_MS = 2_000
MAX_PACKETS_PER_WAKE = 64  # then others have their turn; the socket stays readable
LOG_INTERVAL_MS = 10_000
BROKEN = (errno.ENODEV, errno.ENXIO, errno.EADDRNOTAVAIL, errno.EBADF, errno.ENOTSOCK, errno.EIO)
"""The errors after which a socket must be reopened, because its interface or address is gone."""

OPENERS: dict[MediumKind, Callable[[list[Medium]], OpenMedium]] = {
    **MEDIA,
    "serial": SerialMedium,
    "ping": IcmpMedium,
}


def _by_name(media: Sequence[Medium]) -> dict[str, list[Medium]]:
    """Group the lines of ha.cf that share one socket or device."""
    lines: dict[str, list[Medium]] = {}
    for medium in media:
        if medium.kind in OPENERS:
            lines.setdefault(medium.name, []).append(medium)
    return lines


def taken_ports(media: Sequence[Medium]) -> str:
    """Return a message if another program holds the port of every medium, and "" otherwise.

    A medium with another error does not count: its interface or address may come up later in the boot.
    """
    taken = []
    for name, lines in _by_name(media).items():
        if lines[0].kind not in MEDIA:
            return ""
        try:
            OPENERS[lines[0].kind](lines).close()
        except OSError as error:
            if error.errno == errno.EADDRINUSE:
                taken.append(f"{name} (UDP port {lines[0].bind_port or lines[0].port})")
                continue
        return ""
    if not taken:
        return ""
    return (
        f"another program uses the port of {', '.join(taken)}, so this node cannot reach its peers. "
        "Stop that program (see ss -ulpn), or change the port in ha.cf on all nodes"
    )


class Media:
    requests: tuple[type, ...] = ()

    def __init__(self, media: Sequence[Medium]) -> None:
        self._lines = _by_name(media)
        self._open: dict[str, OpenMedium] = {}
        self._failed: dict[str, str] = {}
        self._errors: dict[tuple[str, int], tuple[Instant, int]] = {}

    def open(self, loop: Loop) -> None:
        self._loop = loop
        for name in self._lines:
            self._try_open(name)

    def close(self) -> None:
        for name in list(self._open):
            self._close_medium(name)

    def execute(self, operation: str, request: object) -> None:
        raise AssertionError(f"media serve no requests: {operation} {request!r}")

    def _try_open(self, name: str) -> None:
        lines = self._lines[name]
        try:
            medium = OPENERS[lines[0].kind](lines)
        except OSError as error:
            if self._failed.get(name) != str(error):
                self._failed[name] = str(error)
                self._loop.note("error", f"cannot open medium {name}: {error}; retrying every {RETRY_MS // 1000} s")
            self._loop.call_at(self._loop.now() + RETRY_MS, lambda: self._try_open(name))
            return
        self._failed.pop(name, None)
        self._open[name] = medium
        self._loop.note("info", f"medium {name} is open on {medium.where}")
        for warning in medium.warnings:
            self._loop.note("warning", f"medium {name}: {warning}")
        self._loop.watch(medium.fileno(), lambda: self._on_readable(name))

    def _close_medium(self, name: str) -> None:
        medium = self._open.pop(name)
        self._loop.unwatch(medium.fileno())
        medium.close()

    def send(self, to: Wire, packet: Packet) -> None:
        """Send a packet. If that fails, the packet is lost, and the error is logged at a limited rate."""
        medium = self._open.get(to.medium)
        if medium is None:
            return
        try:
            if packet.confirmed and isinstance(medium, Ucast):
                medium.send(to.peer, packet.data, socket.MSG_CONFIRM)
            else:
                medium.send(to.peer, packet.data)
        except OSError as error:
            self._on_error(to.medium, f"to {to.peer or 'all'}", error)

    def _on_readable(self, name: str) -> None:
        medium = self._open.get(name)
        if medium is None:
            return
        has_more = medium.has_more if isinstance(medium, Datagrams) else None
        for _ in range(MAX_PACKETS_PER_WAKE):
            try:
                received = medium.receive()
            except BlockingIOError:
                for peer in medium.refused() if isinstance(medium, Ucast) else ():
                    self._loop.post(Received(Wire(name, peer), PortClosed()))
                return
            except OSError as error:
                self._on_error(name, "receiving", error)
                return
            if received is not None:
                peer, data = received
                self._loop.post(Received(Wire(name, peer), Packet(data=data)))
            if has_more is not None and not has_more():
                return

    def _on_error(self, name: str, doing: str, error: OSError) -> None:
        number = error.errno or 0
        now = self._loop.now()
        logged_at, count = self._errors.get((name, number), (None, 0))
        if logged_at is None or now >= logged_at + LOG_INTERVAL_MS:
            more = f" (repeated {count} times)" if count else ""
            self._loop.note("warning", f"medium {name}: {doing}: {error.strerror}{more}")
            self._errors[name, number] = (now, 0)
        else:
            self._errors[name, number] = (logged_at, count + 1)
        if number in BROKEN and name in self._open:
            self._close_medium(name)
            self._loop.call_at(now + RETRY_MS, lambda: self._try_open(name))
